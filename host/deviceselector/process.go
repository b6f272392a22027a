// SPDX-License-Identifier: Apache-2.0

package deviceselector

import (
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"time"
	_ "time/tzdata" // a selector can name a time zone, and the image has none

	dracel "k8s.io/dynamic-resource-allocation/cel"

	"github.com/berth-scheduler/berth/host/child"
	"github.com/berth-scheduler/berth/host/clip"
)

// The parent writes the features and then questions. The child writes an answer to each, and ends when its input does.
type (
	question struct {
		Expression string
		Device     []byte
		Masked     bool
	}
	answer struct {
		Matches bool
		Error   string
		Unmask  bool // nothing else counts
	}
)

const (
	childName    = "berth-selectors"
	keptCompiled = 32
	errorBytes   = 1024

	// silence is how long the parent waits for a child by the clock.
	silence = 10 * time.Second
)

// A call in main would leave each program without it, and each test, unprotected.
func init() {
	if child.Is(childName) {
		serve(os.Stdin, os.Stdout)
		os.Exit(0)
	}
}

// serve keeps the time itself, so that it also ends if its parent is killed.
func serve(from io.Reader, to io.Writer) {
	in, out := gob.NewDecoder(from), gob.NewEncoder(to)
	var features dracel.Features
	if in.Decode(&features) != nil {
		return
	}
	compiled := dracel.NewCache(keptCompiled, features)
	compiled.GetOrCompile("true") // the first time takes long
	var a answer
	if err := child.LimitMemory(MaxMemory); err != nil {
		a.Error = err.Error()
	}
	for out.Encode(a) == nil {
		var q question
		if in.Decode(&q) != nil {
			return
		}
		done := make(chan struct{})
		go endAt(child.Used()+MaxTime, done)
		a = evaluate(context.Background(), compiled, q)
		close(done)
	}
}

// endAt goes by processor time, or a busy machine would fail honest selectors.
func endAt(used time.Duration, done <-chan struct{}) {
	for child.Used() < used {
		select {
		case <-done:
			return
		case <-time.After(MaxTime / 10):
		}
	}
	os.Exit(1) //revive:disable-line:deep-exit nothing else ends a selector
}

func evaluate(ctx context.Context, compiled *dracel.Cache, q question) (a answer) {
	selector := compiled.GetOrCompile(q.Expression)
	if selector.Error != nil {
		return answer{Error: clip.Dotted(selector.Error.Error(), errorBytes)}
	}
	w := &watched{Program: selector.Program, adapter: selector.Environment.CELTypeAdapter(), expression: q.Expression}
	if q.Masked {
		selector.Program = w
	}
	device, err := decodeDevice(q.Device)
	if err == nil {
		a.Matches, _, err = selector.DeviceMatches(ctx, device)
	}
	if w.read {
		return answer{Unmask: true}
	}
	if err != nil {
		a.Error = clip.Dotted(err.Error(), errorBytes)
	}
	return a
}

// process is the parent's end.
type process struct {
	cmd   *exec.Cmd
	kill  context.CancelFunc
	to    *gob.Encoder
	from  *gob.Decoder
	asked bool
}

var errForbidden = errors.New("this system doesn't allow a second process")

func start(features dracel.Features) (*process, error) {
	ctx, kill := context.WithCancel(context.Background())
	p := &process{kill: kill}
	if err := p.run(ctx); err != nil {
		kill()
		if errors.Is(err, os.ErrPermission) || errors.Is(err, os.ErrNotExist) || errors.Is(err, errors.ErrUnsupported) {
			err = fmt.Errorf("%w: %w", errForbidden, err)
		}
		return nil, fmt.Errorf("start the process for device selectors: %w", err)
	}
	a, err := p.exchange(features)
	if err == nil && a.Error != "" {
		err = errors.New(a.Error)
	}
	if err != nil {
		p.end()
		return nil, fmt.Errorf("start the process for device selectors: %w", err)
	}
	return p, nil
}

func (p *process) run(ctx context.Context) (err error) {
	if p.cmd, err = child.Command(ctx, childName); err != nil {
		return err
	}
	to, err := p.cmd.StdinPipe()
	if err != nil {
		return err
	}
	from, err := p.cmd.StdoutPipe()
	if err != nil {
		return err
	}
	p.to, p.from = gob.NewEncoder(to), gob.NewDecoder(from)
	return p.cmd.Start()
}

func (p *process) ask(q question) (answer, error) {
	p.asked = true
	return p.exchange(q)
}

func (p *process) exchange(message any) (a answer, err error) {
	defer time.AfterFunc(silence, p.kill).Stop()
	if err = p.to.Encode(message); err == nil {
		err = p.from.Decode(&a)
	}
	return a, err
}

func (p *process) end() {
	p.kill()
	_ = p.cmd.Wait() // it was killed
}
