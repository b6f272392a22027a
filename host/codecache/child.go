// SPDX-License-Identifier: Apache-2.0

package codecache

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime/debug"
	"sync/atomic"

	"github.com/berth-scheduler/berth/host/child"
	"github.com/berth-scheduler/berth/host/engine"
)

// childName is the name under which a program starts itself.
const childName = "berth-compile"

// Exit codes of a child whose standard output says what was wrong.
const (
	exitError    = 3
	exitShortage = 4 // the text could be a module's
)

// children says that this program calls Child.
var children atomic.Bool

// Child makes a program one that compiles in children, which are the same program
// under another name. In a child it does the work and ends the process. It
// belongs at the beginning of main or TestMain.
func Child() {
	if !child.Is(childName) {
		children.Store(true)
		return
	}
	code := 0
	if err := compileOrder(os.Stdin); err != nil {
		fmt.Println(err)
		if code = exitError; shortage(err) {
			code = exitShortage
		}
	} else {
		fmt.Println(ownResident())
	}
	os.Exit(code) //revive:disable-line:deep-exit it is the main function of the child
}

// compileOrder does what the parent asks for.
func compileOrder(r io.Reader) error {
	in := bufio.NewReader(r)
	line, err := in.ReadBytes('\n')
	if err != nil {
		return fmt.Errorf("compile: read the order: %w", err)
	}
	var o order
	if err := json.Unmarshal(line, &o); err != nil {
		return fmt.Errorf("compile: read the order: %w", err)
	}
	if err := errors.Join(child.LimitMemory(o.MemoryBytes), limitSelf(o)); err != nil {
		return fmt.Errorf("compile: limit the process: %w", err)
	}
	debug.SetGCPercent(200)
	wasm, err := io.ReadAll(in)
	if err != nil {
		return fmt.Errorf("compile: read the module: %w", err)
	}
	e, err := engine.New(o.Engine)
	if err != nil {
		return err
	}
	return e.Store(context.Background(), wasm, engine.CompileOptions{MemoryPages: o.MemoryPages, Workers: child.Processors}, o.Dir)
}
