// SPDX-License-Identifier: Apache-2.0

package guest

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/fuel"
)

// Call is what a frame says. The pod is that of SetPod unless NoPod is set.
type Call struct {
	Point  abi.Point
	Phase  abi.Phase
	Cycle  uint64
	Now    int64 // Unix nanoseconds
	Total  int   // nodes in the snapshot
	NoPod  bool
	Nodes  []NodeRef
	Pods   int    // that a pod group's point is about
	Listed uint64 // fuel to read them
	State  uint32
	Lost   bool   // the state, with its instance
	Group  uint32 // state of the pod's group
	Arg    []byte
	Scores []int64 // normalize_score has them in place of Arg, and changes them
	Owner  string  // the namespace whose share has the strings that the guest interns
}

// Verdict is a status code with its reasons, which are shared and must not be
// changed.
type Verdict struct {
	Code    abi.Code
	Reasons []string
}

// Result is what a call answered, checked and copied out of guest memory. A
// caller may use one Result for many calls.
type Result struct {
	Verdict            // of the call as a whole
	State    uint32    // handle of the cycle state; 0: as before
	List     []string  // pre_filter: node names
	ListSet  bool      // List counts, even when empty
	Verdicts []Verdict // one a node, where the point has items
	Static   bool      // see abi.ResultStatic
	Scores   []int64   // one a node, at score
	Next     bool      // post_filter, pod_group_post_filter: Reply is a question
	Payload  []byte    // a value record
	Reply    abi.Value // Payload, checked; null where there is none, and at describe
	Intents  []Intent  // of Reply
	items    abi.Item  // what the point has
	_        [0]func() // not comparable
}

// Call runs one call. The error is a *Fault, after which the instance is dead
// (but for a result that breaks the rules, which kills it all the same).
func (in *Instance) Call(c *Call, out *Result) error {
	f := in.points[c.Point]
	if in.dead {
		return in.deadError(c.Point)
	}
	if f == nil {
		return in.kill(c.Point, BadResult, fmt.Errorf("export %q: want a function, got none", c.Point))
	}
	if err := in.syncStrings(c.Point); err != nil {
		return err
	}
	info := &abi.Points[c.Point]
	itemSize := info.Item.ItemSize()
	if c.Phase == abi.Begin || c.Phase == abi.End {
		itemSize = 0
	}
	if len(c.Nodes) == 0 && c.Phase == abi.Whole && c.Point != abi.Filter && c.Point != abi.Score {
		itemSize = 0
	}
	size := uint32(abi.ResultSize) + itemSize*uint32(len(c.Nodes))
	if err := in.heap.grow(&in.result, size); err != nil {
		return in.memoryFault(c.Point, err)
	}
	if err := in.writeArg(c); err != nil {
		return err
	}
	if err := in.writeRefs(c); err != nil {
		return err
	}
	if err := in.writeFrame(c, size); err != nil {
		return err
	}
	if err := in.clearResult(c.Point, itemSize, len(c.Nodes)); err != nil {
		return err
	}
	in.calling = c.Point != abi.Describe && c.Point != abi.Configure
	budget := restOfStart
	if in.calling {
		budget = in.opts.Budgets.Call + in.opts.Budgets.PerNode*uint64(c.parts()) + in.ReadingFuel(c)
	}
	in.stack[0] = uint64(in.frame.ptr)
	in.owner = c.Owner
	err := in.run(f, in.stack[:], budget, c.Point)
	in.calling, in.owner, in.lastRead = false, "", reading{}
	in.EndTurn()
	if err != nil {
		if f, ok := AsFault(err); ok {
			f.Large = in.large(c)
		}
		return err
	}
	if answer := uint32(in.stack[0]); answer != abi.Answered {
		return in.kill(c.Point, BadResult, fmt.Errorf("phase %s: want the call answered (0), got %d", c.Phase, answer))
	}
	return in.readResult(c, out, info, itemSize)
}

// podParts is how many nodes' fuel a call gets for each pod of its group. A Go guest
// takes 20,000 units to look at a pod's labels, 10,000 to read where it would go, and
// 20,000 to nominate it; a node's fuel is 50,000.
const podParts = 2

// scoresPerPart is how many scores of normalize_score bring the fuel of one node.
const scoresPerPart = 50

// parts is what a call is about, in nodes: its own, its scores, and the pods of a group before the
// nodes are shown and after.
func (c *Call) parts() int {
	if c.Phase == abi.Chunk {
		return len(c.Nodes)
	}
	return len(c.Nodes) + podParts*c.Pods + len(c.Scores)/scoresPerPart
}

// PaidView is how much of a view the fuel of a call pays for: of a node perNode, of the pod
// and the argument the base. What is larger brings more in proportion, since it is as large
// as tenants make it: they put pods on nodes and labels on pods, and looking at each of them
// mustn't end a policy. [measured] A Go guest that goes over all labels of all pods on a node takes
// up to 40 units a byte; 50,000 units pay for 49.
const (
	PaidView = 1 << 10
	paidPod  = 8 << 10
)

// ReadingFuel is what a call gets in addition, for the size of what it is shown.
func (in *Instance) ReadingFuel(c *Call) uint64 {
	more := uint64(0)
	add := func(bytes, paid uint32) { more += uint64(max(bytes, paid) - paid) }
	for i := range c.Nodes {
		add(c.Nodes[i].len, PaidView)
	}
	add(in.podRef.cap, paidPod)
	switch c.Point {
	case abi.QueueingHint, abi.AddPod, abi.RemovePod, abi.PostFilter: // an object, or the reasons that others gave in dry runs
		add(uint32(len(c.Arg)), paidPod)
	}
	more = more * in.opts.Budgets.PerNode / PaidView
	if c.Phase != abi.Chunk {
		more += c.Listed
	}
	return more
}

// large says whether the pod or the argument of a call is far larger than ordinary ones.
func (in *Instance) large(c *Call) bool {
	return in.LargePod() || len(c.Arg) > paidPod && c.Point == abi.QueueingHint
}

// ViewBytes is the size of the views of a call's nodes.
func (c *Call) ViewBytes() (n int) {
	for i := range c.Nodes {
		n += int(c.Nodes[i].len)
	}
	return n
}

// LargePod says whether the pod of SetPod is so large that it brings fuel.
func (in *Instance) LargePod() bool { return in.podRef.cap > paidPod }

// argLen is the size of a call's argument in the guest.
func (c *Call) argLen() uint32 { return uint32(len(c.Arg) + 8*len(c.Scores)) }

func (in *Instance) writeArg(c *Call) error {
	if c.argLen() == 0 {
		return nil
	}
	if err := in.heap.grow(&in.arg, c.argLen()); err != nil {
		return in.memoryFault(c.Point, err)
	}
	b, err := in.own(c.Point, in.arg.ptr, c.argLen())
	if err != nil {
		return err
	}
	copy(b, c.Arg)
	for i, score := range c.Scores {
		binary.LittleEndian.PutUint64(b[8*i:], uint64(score))
	}
	return nil
}

func (in *Instance) writeRefs(c *Call) error {
	if len(c.Nodes) == 0 {
		return nil
	}
	size := uint32(len(c.Nodes)) * abi.NodeRefSize
	if err := in.heap.grow(&in.refs, size); err != nil {
		return in.memoryFault(c.Point, err)
	}
	b, err := in.own(c.Point, in.refs.ptr, size)
	if err != nil {
		return err
	}
	b, le := b[:0], binary.LittleEndian
	for _, n := range c.Nodes {
		b = le.AppendUint32(b, n.ptr)
		b = le.AppendUint32(b, n.len)
		b = le.AppendUint32(b, n.slot)
		b = le.AppendUint32(b, n.flags)
		b = le.AppendUint64(b, n.version)
	}
	return nil
}

func (in *Instance) writeFrame(c *Call, resultLen uint32) error {
	b := in.frameBuf[:]
	clear(b)
	le := binary.LittleEndian
	le.PutUint32(b[abi.FrameSizeField:], abi.FrameSize)
	le.PutUint16(b[abi.FramePoint:], uint16(c.Point))
	le.PutUint16(b[abi.FramePhase:], uint16(c.Phase))
	le.PutUint64(b[abi.FrameCycle:], c.Cycle)
	le.PutUint64(b[abi.FrameNow:], uint64(c.Now))
	le.PutUint32(b[abi.FrameStringsPtr:], in.index.ptr)
	le.PutUint32(b[abi.FrameStringsLen:], uint32(len(in.shadow))/abi.StringRefSize)
	if !c.NoPod {
		le.PutUint32(b[abi.FramePodPtr:], in.podRef.ptr)
		le.PutUint32(b[abi.FramePodLen:], in.podRef.cap)
	}
	if len(c.Nodes) > 0 {
		le.PutUint32(b[abi.FrameNodesPtr:], in.refs.ptr)
		le.PutUint32(b[abi.FrameNodesLen:], uint32(len(c.Nodes)))
	}
	le.PutUint32(b[abi.FrameState:], c.State)
	if c.Lost {
		le.PutUint32(b[abi.FrameFlags:], abi.FrameStateLost)
	}
	if c.argLen() > 0 {
		le.PutUint32(b[abi.FrameArgPtr:], in.arg.ptr)
		le.PutUint32(b[abi.FrameArgLen:], c.argLen())
	}
	le.PutUint32(b[abi.FrameGroup:], c.Group)
	le.PutUint32(b[abi.FrameResultPtr:], in.result.ptr)
	le.PutUint32(b[abi.FrameResultLen:], resultLen)
	le.PutUint32(b[abi.FrameCluster:], uint32(c.Total))
	in.now = c.Now
	in.wasi.SetClock(c.Now)
	return in.write(c.Point, in.frame.ptr, b)
}

// clearResult fills the result area so that what the guest leaves out is seen.
func (in *Instance) clearResult(p abi.Point, itemSize uint32, nodes int) error {
	b, err := in.own(p, in.result.ptr, abi.ResultSize+itemSize*uint32(nodes))
	if err != nil {
		return err
	}
	clear(b)
	unset := func(at int) { binary.LittleEndian.PutUint32(b[at:], uint32(abi.Unset)) }
	unset(abi.ResultCode)
	code := abi.VerdictCode
	if itemSize == abi.ScoreSize {
		code = abi.ScoreCode
	}
	for at := abi.ResultSize; at < len(b); at += int(itemSize) {
		unset(at + code)
	}
	return nil
}

// readResult copies the result out and checks every field. The guest doesn't run meanwhile.
func (in *Instance) readResult(c *Call, out *Result, info *abi.PointInfo, itemSize uint32) error {
	b, ok := in.mem.Read(in.result.ptr, abi.ResultSize+itemSize*uint32(len(c.Nodes)))
	if !ok {
		return in.bad(c, "result", fmt.Errorf("outside memory"))
	}
	u32 := func(at int) uint32 { return binary.LittleEndian.Uint32(b[at:]) }

	out.State, out.ListSet, out.Payload = u32(abi.ResultState), u32(abi.ResultListSet) == 1, nil
	out.Static, out.Next, out.Reply, out.Intents = u32(abi.ResultFlags)&abi.ResultStatic != 0, false, abi.Value{}, nil
	clear(out.List) // a name behind the end of a shorter list would keep all names of its call
	out.List, out.Verdicts, out.Scores = out.List[:0], out.Verdicts[:0], out.Scores[:0]
	var err error
	if out.Verdict, err = in.verdict(info, u32(abi.ResultCode), u32(abi.ResultReasonsLen), u32(abi.ResultReasonsPtr)); err != nil {
		return in.bad(c, "result", err)
	}
	switch next := u32(abi.ResultNext); {
	case next == 1 && (c.Point == abi.PostFilter || c.Point == abi.PodGroupPostFilter) && out.Code == abi.Success:
		out.Next = true
	case next != 0:
		return in.bad(c, "next", fmt.Errorf("want 0 at %s with %s, got %d", c.Point, out.Code, next))
	}
	if err := in.readPayload(c, out, u32(abi.ResultPayloadPtr), u32(abi.ResultPayloadLen)); err != nil {
		return err
	}
	if set := u32(abi.ResultListSet); set > 1 {
		return in.bad(c, "list_set", fmt.Errorf("want 0 or 1, got %d", set))
	}
	if out.ListSet {
		// A list may take the host longer than the guest: not in each chunk.
		if c.Point != abi.PreFilter || c.Phase == abi.Chunk {
			return in.bad(c, "list", fmt.Errorf("want none at %s, phase %s", c.Point, c.Phase))
		}
		if err := in.readList(out, u32(abi.ResultListPtr), u32(abi.ResultListLen)); err != nil {
			return in.bad(c, "list", err)
		}
	}
	if len(c.Scores) > 0 {
		return in.readScores(c)
	}
	if itemSize == 0 || out.Code != abi.Success {
		return nil
	}
	if got := u32(abi.ResultItemsLen); got != uint32(len(c.Nodes)) {
		return in.bad(c, "items_len", fmt.Errorf("want %d, got %d", len(c.Nodes), got))
	}
	return in.readItems(c, out, b[abi.ResultSize:], int(itemSize))
}

// readScores copies out what normalize_score made of its argument.
func (in *Instance) readScores(c *Call) error {
	b, err := in.own(c.Point, in.arg.ptr, c.argLen())
	if err != nil {
		return err
	}
	for i := range c.Scores {
		c.Scores[i] = int64(binary.LittleEndian.Uint64(b[8*i:]))
	}
	return nil
}

// readItems copies out the answer about each node. In a chunk, the first that is neither success nor skip is the call's.
func (in *Instance) readItems(c *Call, out *Result, b []byte, size int) (err error) {
	n, le := len(c.Nodes), binary.LittleEndian
	code, reasons, ptr := abi.VerdictCode, abi.VerdictReasonsLen, abi.VerdictReasonsPtr
	if size == abi.ScoreSize {
		code, reasons, ptr = abi.ScoreCode, abi.ScoreReasonsLen, abi.ScoreReasonsPtr
		out.Scores = slices.Grow(out.Scores, n)[:n]
		for i := range out.Scores {
			out.Scores[i] = int64(le.Uint64(b[i*size+abi.ScoreValue:]))
		}
	}
	out.Verdicts = slices.Grow(out.Verdicts, n)[:n]
	clear(out.Verdicts)
	for i := range n {
		item := b[i*size:]
		if said := le.Uint32(item[code:]); abi.Code(said) != abi.Success {
			if out.Verdicts[i], err = in.verdict(&abi.Points[c.Point], said, le.Uint32(item[reasons:]), le.Uint32(item[ptr:])); err != nil {
				return in.bad(c, fmt.Sprintf("item %d", i), err)
			}
			if c.Phase == abi.Chunk && out.Code == abi.Success && abi.Code(said) != abi.Skip {
				out.Verdict = out.Verdicts[i]
			}
		}
	}
	return nil
}

// bad kills the instance: a guest that breaks the rules isn't asked again. One that
// can't pay for its answer is dead already.
func (in *Instance) bad(c *Call, field string, err error) error {
	if f, ok := AsFault(err); ok {
		return f
	}
	return in.kill(c.Point, BadResult, fmt.Errorf("%s: %w", field, err))
}

func (in *Instance) readPayload(c *Call, out *Result, ptr, n uint32) error {
	most := uint32(abi.MaxPayloadBytes)
	if c.Point == abi.Describe {
		most = abi.MaxDescribeBytes
	}
	if n > most {
		return in.bad(c, "payload", fmt.Errorf("want at most %d bytes, got %d", most, n))
	}
	if n > 0 {
		if err := in.pay(c.Point, int64(n)*fuel.Payload); err != nil {
			return err
		}
		view, ok := in.mem.Read(ptr, n)
		if !ok {
			return in.bad(c, "payload", fmt.Errorf("want %d bytes inside memory, got address %d", n, ptr))
		}
		out.Payload = append([]byte(nil), view...)
	}
	if c.Point == abi.Describe {
		return nil
	}
	if err := out.reply(c); err != nil {
		return in.bad(c, "payload", err)
	}
	if n == 0 {
		return nil
	}
	return in.pay(c.Point, out.price())
}

func (in *Instance) readList(out *Result, ptr, n uint32) error {
	if n > abi.MaxListLen {
		return fmt.Errorf("want at most %d names, got %d", abi.MaxListLen, n)
	}
	refs, ok := in.mem.Read(ptr, n*abi.StringRefSize)
	if !ok {
		return fmt.Errorf("want %d names inside memory, got address %d", n, ptr)
	}
	if err := in.pay(abi.PreFilter, int64(n)*fuel.Name); err != nil {
		return err
	}
	// All are parts of one string: 100,000 would else take as many allocations.
	total := 0
	for i := range int(n) {
		if l := binary.LittleEndian.Uint32(refs[i*8+4:]); l <= abi.MaxNameBytes {
			total += int(l)
		}
	}
	if err := in.pay(abi.PreFilter, int64(total)*fuel.NameByte); err != nil {
		return err
	}
	var all strings.Builder
	all.Grow(total)
	for i := range int(n) {
		p, l := binary.LittleEndian.Uint32(refs[i*8:]), binary.LittleEndian.Uint32(refs[i*8+4:])
		name, ok := in.mem.Read(p, l)
		if !ok {
			return fmt.Errorf("name %d: want %d bytes inside memory, got address %d", i, l, p)
		}
		if l == 0 || l > abi.MaxNameBytes { // no node has such a name, which may come from a tenant's annotation
			continue
		}
		from := all.Len()
		all.Write(name)
		out.List = append(out.List, all.String()[from:])
	}
	return nil
}

// Describe asks the guest for its document: the raw bytes and what they say.
func (in *Instance) Describe() ([]byte, *abi.Description, error) {
	var out Result
	c := &Call{Point: abi.Describe, NoPod: true}
	if err := in.Call(c, &out); err != nil {
		return nil, nil, err
	}
	d, err := abi.ParseDescription(out.Payload)
	if err != nil {
		return nil, nil, err
	}
	return out.Payload, d, nil
}

// ConfigError is a guest's answer to a config that it does not take.
type ConfigError struct{ Reason string }

func (e *ConfigError) Error() string { return "config: " + e.Reason }

// Configure gives the guest its config, a value record. A guest that takes
// none need not export configure. The error is a *Fault or a *ConfigError.
func (in *Instance) Configure(config []byte) error {
	if !in.Has(abi.Configure) {
		return nil
	}
	var out Result
	saved := in.reasons.prefix
	in.reasons.prefix = ""
	err := in.Call(&Call{Point: abi.Configure, NoPod: true, Arg: config}, &out)
	in.reasons, in.started = reasonCache{prefix: saved}, in.MemoryBytes()
	if err != nil {
		return err
	}
	if out.Code != abi.Success {
		return &ConfigError{out.Reasons[0]}
	}
	return nil
}

// ScoreInRange says whether a normalised score is allowed.
func ScoreInRange(s int64) error {
	if s < abi.MinScore || s > abi.MaxScore {
		return fmt.Errorf("score: want %d to %d, got %d", abi.MinScore, abi.MaxScore, s)
	}
	return nil
}
