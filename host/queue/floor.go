// SPDX-License-Identifier: Apache-2.0

package queue

import (
	"runtime"
	"slices"
	"time"

	"github.com/berth-scheduler/berth/host/locked"
	"github.com/berth-scheduler/berth/host/pace"
)

// Hearings and late questions need the same instance of a policy, so one of them has the floor at
// a time. Their cost is events times pods, and either may be a tenant's doing. The time therefore
// counts for two parties, and the floor goes to the speaker whose parties have used least of late.
// Whatever a tenant adds to another party's time, it adds to its own, too. But as both sender and
// receiver it could always be ahead of an honest pair, so every second turn goes by time of waiting.
const (
	// floorSlice is how long a speaker keeps the floor, and then to the end of a call.
	floorSlice = 2 * time.Millisecond
	// halfLife is after how long used time counts half.
	halfLife = time.Second
	// hearingShare is the part of a processor for a policy's hearings, after HearingMost at once.
	hearingShare = 0.25
)

// The speakers of all policies share half of the processors. Without a free one, a goroutine that is
// interrupted while it holds the queue's lock waits 10 ms for each of them. [measured: queue_lock_ms]
// A speaker waits for a processor for processorWait at most, so that no policy's long call stops another policy.
const processorWait = 20 * time.Millisecond

// processors are those that are taken.
type processors chan struct{}

// take is false if the caller has to go on without one.
func (p processors) take() bool {
	// Timers fire just when the queue waits for an answer, and Go runs their goroutines before that call. [measured: queue_lock_ms]
	defer runtime.Gosched()
	select {
	case p <- struct{}{}:
		return true
	case <-time.After(processorWait):
		return false
	}
}

// walk does work for each of some pods, with a processor if they are many.
func (p processors) walk(pods int, work func()) {
	if pods > MaxMoved && p.take() {
		defer func() { <-p }()
	}
	work()
}

// party is a namespace in one of its roles.
type party struct {
	role      role
	namespace string
}

type role int

const (
	sends    role = iota // events, or pods to the gate
	waits                // its pods are asked about
	attended             // stands for the pods of all namespaces that hear of its events together
)

// floor is that of one policy.
type floor struct {
	taken    bool
	inTurn   bool // the next speaker is the one that has waited longest
	waiting  []*speaker
	used     map[party]time.Duration
	halved   time.Time
	hearings pace.Budget // in seconds
}

// floors are those of all policies, by name. It is safe for concurrent use.
type floors struct {
	by         locked.Value[map[string]*locked.Value[floor]]
	processors processors
}

func newFloors() *floors {
	return &floors{locked.New(map[string]*locked.Value[floor]{}), make(processors, max(1, runtime.GOMAXPROCS(0)/2))}
}

// busy says whether speakers have all their processors.
func (f *floors) busy() bool { return len(f.processors) == cap(f.processors) }

// speaker is a goroutine that has calls to make.
type speaker struct {
	floor   *locked.Value[floor]
	parties [2]party
	until   time.Time // when a hearing gives up; zero for questions, which need their answers
	called  chan struct{}
	since   time.Time // it has the floor; zero if it hasn't
	before  time.Duration

	processors processors
	running    bool          // it has one of them
	idled      time.Duration // with the floor, until it got one
}

// speaker makes one that doesn't have the floor yet. It must leave in the end.
func (f *floors) speaker(policy string, from, about party, until time.Time) *speaker {
	by := *f.by.Lock()
	defer f.by.Unlock()
	if by[policy] == nil {
		by[policy] = new(locked.New(floor{used: map[party]time.Duration{}}))
	}
	return &speaker{floor: by[policy], parties: [2]party{from, about}, until: until, called: make(chan struct{}, 1), processors: f.processors}
}

func (f *floors) forget(policy string) {
	delete(*f.by.Lock(), policy)
	f.by.Unlock()
}

func (s *speaker) hears() bool { return !s.until.IsZero() }

// spoke is for how long the speaker has had the floor.
func (s *speaker) spoke() time.Duration {
	if s.since.IsZero() {
		return s.before
	}
	return s.before + time.Since(s.since)
}

// await waits until the speaker may make a call. It is false if its time is over.
func (s *speaker) await() bool {
	now := time.Now()
	if isDue(s.until, now) {
		return false
	}
	if !s.since.IsZero() && now.Sub(s.since) < floorSlice {
		return true
	}
	f := s.floor.Lock()
	f.takeBack(s)
	f.waiting = append(f.waiting, s)
	f.callNext()
	s.floor.Unlock()

	var over <-chan time.Time
	if s.hears() {
		over = time.After(s.until.Sub(now))
	}
	select {
	case <-s.called:
		called := time.Now()
		s.running = s.processors.take()
		s.since = time.Now()
		s.idled = s.since.Sub(called)
		return true
	case <-over:
		s.leave()
		return false
	}
}

// leave gives up the floor, or the wait for it.
func (s *speaker) leave() {
	f := s.floor.Lock()
	defer s.floor.Unlock()
	select {
	case <-s.called: // just as its time was over
		f.taken = false
	default:
		f.takeBack(s)
		f.remove(s)
	}
	f.callNext()
}

func (f *floor) remove(s *speaker) {
	f.waiting = slices.DeleteFunc(f.waiting, func(w *speaker) bool { return w == s })
}

// takeBack takes the floor from a speaker, if it has it, and counts the time.
func (f *floor) takeBack(s *speaker) {
	if s.since.IsZero() {
		return
	}
	if s.running {
		s.running = false
		<-s.processors
	}
	if n := time.Since(f.halved) / halfLife; n > 0 {
		f.halved = time.Now()
		for p := range f.used {
			if f.used[p] >>= n; f.used[p] == 0 {
				delete(f.used, p)
			}
		}
	}
	took := time.Since(s.since)
	for _, p := range s.parties {
		f.used[p] += s.idled + took // others waited for all of it
	}
	if s.hears() {
		f.hearings.Used += took.Seconds()
	}
	f.taken, s.since, s.before = false, time.Time{}, s.before+took
}

// callNext gives the floor away, if it is free.
func (f *floor) callNext() {
	if f.taken || len(f.waiting) == 0 {
		return
	}
	spent := f.hearings.Spent(time.Now(), HearingMost.Seconds(), hearingShare)
	var next *speaker
	var least time.Duration
	for _, s := range f.waiting {
		if spent && s.hears() {
			continue
		}
		if used := f.used[s.parties[0]] + f.used[s.parties[1]]; next == nil || used < least && !f.inTurn {
			next, least = s, used
		}
	}
	f.taken = true
	if next == nil { // a pause, after which there may be time for hearings
		lock := f.waiting[0].floor
		time.AfterFunc(floorSlice, func() {
			f := lock.Lock()
			defer lock.Unlock()
			f.taken = false
			f.callNext()
		})
		return
	}
	f.remove(next)
	f.inTurn = !f.inTurn
	next.called <- struct{}{}
}
