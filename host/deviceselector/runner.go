// SPDX-License-Identifier: Apache-2.0

package deviceselector

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"sync"
	"time"

	"github.com/google/cel-go/cel"
	"github.com/google/cel-go/common/types"
	"github.com/google/cel-go/common/types/ref"
	dracel "k8s.io/dynamic-resource-allocation/cel"
	"k8s.io/klog/v2"

	"github.com/berth-scheduler/berth/host/locked"
)

// The limits are for compiling one selector and running it on one device. The dearest that Kubernetes means to allow takes
// a tenth of a second.
const (
	MaxTime   = time.Second
	MaxMemory = 256 << 20
)

// ErrLimit is a selector that has ended its process.
var ErrLimit = fmt.Errorf("want a selector that needs at most %s and %d MiB for one device, got one that needs more; simplify it", MaxTime, MaxMemory>>20)

const idleTime = time.Minute

// Runner asks one question at a time, as there is one attempt at a time.
type Runner struct {
	features dracel.Features
	blank    func() dracel.CompilationResult // has what DeviceMatches needs besides a program
	start    func(dracel.Features) (*process, error)
	seed     maphash.Seed
	state    locked.Value[runnerState]
}

type runnerState struct {
	process *process // nil if there is none
	idle    *time.Timer
	answers answers
	inside  *dracel.Cache // nil until no process could be started
}

// NewRunner starts nothing yet.
func NewRunner(features dracel.Features) *Runner {
	blank := sync.OnceValue(func() dracel.CompilationResult {
		return dracel.GetCompiler(features).CompileCELExpression("true", dracel.Options{DisableCostEstimation: true})
	})
	return &Runner{features: features, blank: blank, start: start, seed: maphash.MakeSeed()}
}

// Search is that for one pod's devices. It ends with the first selector that exceeds a limit, or each node would take that long.
type Search struct {
	runner    *Runner
	namespace string
	ended     error // under the runner's lock
}

// Search begins one.
func (r *Runner) Search(namespace string) *Search { return &Search{runner: r, namespace: namespace} }

// Compile returns a selector whose DeviceMatches asks the child. That also reports errors of the compiler.
func (s *Search) Compile(expression string) dracel.CompilationResult {
	result := s.runner.blank()
	result.Expression, result.Program = expression, &program{s, expression, maphash.String(s.runner.seed, expression)}
	return result
}

type program struct {
	*Search
	expression string
	hash       uint64
}

func (p *program) Eval(variables any) (ref.Val, *cel.EvalDetails, error) {
	return p.ContextEval(context.Background(), variables)
}

func (p *program) ContextEval(ctx context.Context, variables any) (ref.Val, *cel.EvalDetails, error) {
	a, err := p.answer(ctx, variables, true)
	if a.Unmask {
		a, err = p.answer(ctx, variables, false)
	}
	return types.Bool(a.Matches), nil, err
}

func (p *program) answer(ctx context.Context, variables any, masked bool) (answer, error) {
	device, err := encodeDevice(variables, func(id string) bool { return masked && masks(p.expression, id) })
	if err != nil {
		return answer{}, err
	}
	r := p.runner
	k := key{p.hash, maphash.Bytes(r.seed, device), masked}
	x := r.state.Lock()
	defer r.state.Unlock()
	if a, ok := x.answers.of[p.namespace][k]; ok {
		return a, nil
	}
	if err := cmp.Or(p.ended, ctx.Err()); err != nil { // it may have waited for the selectors of other nodes
		return answer{}, err
	}
	a, err := r.ask(ctx, x, question{p.expression, device, masked})
	if p.ended = err; err != nil {
		return answer{}, err
	}
	if a.Error != "" {
		return answer{}, errors.New(a.Error)
	}
	x.answers.add(p.namespace, k, a)
	return a, nil
}

// ask blames a selector only in a new process, because an earlier one can have left its memory full.
// The pod that ends a process also waits for the next, which pods of others then needn't do.
func (r *Runner) ask(ctx context.Context, x *runnerState, q question) (answer, error) {
	defer r.endLater(x)
	for x.inside == nil {
		if x.process == nil {
			if err := r.renew(ctx, x); err != nil {
				return answer{}, err
			}
			continue
		}
		first := !x.process.asked
		a, err := x.process.ask(q)
		if err == nil {
			return a, nil
		}
		if x.end(); first {
			_ = r.renew(ctx, x) // or the next question reports it
			return a, ErrLimit
		}
	}
	return evaluate(ctx, x.inside, q), nil
}

func (r *Runner) renew(ctx context.Context, x *runnerState) (err error) {
	x.process, err = r.start(r.features)
	if errors.Is(err, errForbidden) {
		klog.FromContext(ctx).Error(err, "Device selectors run in the scheduler's process, without limits on time and memory")
		x.inside, err = dracel.NewCache(keptCompiled, r.features), nil
	}
	return err
}

func (r *Runner) endLater(x *runnerState) {
	if x.idle != nil {
		x.idle.Reset(idleTime)
		return
	}
	x.idle = time.AfterFunc(idleTime, r.endProcess)
}

func (r *Runner) endProcess() {
	defer r.state.Unlock()
	r.state.Lock().end()
}

func (x *runnerState) end() {
	if x.process != nil {
		x.process.end()
		x.process = nil
	}
}
