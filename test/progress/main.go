// SPDX-License-Identifier: Apache-2.0

// Command progress runs a go command that compiles packages, and shows how far it is:
//
//	go run ./test/progress go build -o bin/ ./cmd/berth
//	    1,204 of 2,310 packages
//
// Variables for the command come first, as with env: GOOS=linux go build.
//
// Packages that the build cache has count as done. Where it has all of them, nothing is
// shown and nothing is counted.
package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// every is the shortest time between two lines of progress.
const every = 10 * time.Second

func main() {
	args := os.Args[1:]
	for len(args) > 0 && strings.Contains(args[0], "=") {
		name, value, _ := strings.Cut(args[0], "=")
		_ = os.Setenv(name, value) // go says what is wrong with it
		args = args[1:]
	}
	if len(args) < 2 || args[0] != "go" {
		fmt.Fprintln(os.Stderr, "usage: go run ./test/progress [NAME=VALUE...] go build|vet ARGS...")
		os.Exit(2)
	}
	err := run(args[1], args[2:])
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		os.Exit(exit.ExitCode())
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "progress:", err)
		os.Exit(1)
	}
}

// run runs a go command, which names each package that it begins to compile.
func run(command string, args []string) error {
	cmd := exec.Command("go", slices.Concat([]string{command, "-v"}, args)...)
	cmd.Stdout = os.Stdout
	stderr, err := cmd.StderrPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	p := &progress{out: os.Stderr, list: func() (map[string]bool, error) { return list(command, args) }}
	p.read(stderr)
	return cmd.Wait()
}

// list asks which packages a go command needs, and whether each must be compiled.
func list(command string, args []string) (map[string]bool, error) {
	query := []string{"list", "-e", "-deps", "-f", "{{if .DepOnly}}{{.Stale}} {{.ImportPath}}{{end}}"}
	if command == "vet" {
		query = append(query, "-test")
	}
	for i, arg := range args {
		if strings.HasPrefix(arg, "./") || arg == "-trimpath" || arg == "-tags" || i > 0 && args[i-1] == "-tags" {
			query = append(query, arg)
		}
	}
	out, err := exec.Command("go", query...).Output()
	if err != nil {
		return nil, err
	}
	packages := map[string]bool{}
	for line := range strings.Lines(string(out)) {
		stale, name, _ := strings.Cut(strings.TrimSpace(line), " ")
		if name != "" {
			packages[name] = stale == "true"
		}
	}
	return packages, nil
}

// progress counts the packages that a go command names.
type progress struct {
	out  io.Writer
	list func() (map[string]bool, error)

	begun []string // before the list was there
	total int
	left  map[string]bool // packages that must be compiled; nil: the list isn't there
	shown time.Time
}

var importPath = regexp.MustCompile(`^[a-z][\w.~/-]*$`)

// read passes on all that isn't a package's name.
func (p *progress) read(stderr io.Reader) {
	var listed chan map[string]bool
	lines := bufio.NewScanner(stderr)
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		if !importPath.MatchString(lines.Text()) {
			fmt.Fprintln(p.out, lines.Text())
			continue
		}
		if listed == nil {
			listed = make(chan map[string]bool, 1)
			go func() {
				packages, _ := p.list() // without it the build goes on, and shows nothing
				listed <- packages
			}()
		}
		select {
		case packages := <-listed:
			p.start(packages)
		default:
		}
		p.count(lines.Text())
	}
}

// start takes the list, which was made while packages were being compiled.
func (p *progress) start(packages map[string]bool) {
	p.total, p.left = len(packages), map[string]bool{}
	for name, stale := range packages {
		if stale {
			p.left[name] = true
		}
	}
	for _, name := range p.begun {
		delete(p.left, name)
	}
}

func (p *progress) count(name string) {
	if p.left == nil {
		p.begun = append(p.begun, name)
		return
	}
	delete(p.left, name)
	if time.Since(p.shown) >= every && p.total > 0 {
		p.shown = time.Now()
		fmt.Fprintf(p.out, "    %s of %s packages\n", thousands(p.total-len(p.left)), thousands(p.total))
	}
}

// thousands writes 1204 as 1,204.
func thousands(n int) string {
	if n < 1000 {
		return strconv.Itoa(n)
	}
	return fmt.Sprintf("%s,%03d", thousands(n/1000), n%1000)
}
