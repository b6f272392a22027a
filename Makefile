# SPDX-License-Identifier: Apache-2.0
#
# `make help` lists the targets. CI runs `make test`.

# Static binaries, and one build cache for all: see RATIONALE.md.
export CGO_ENABLED = 0

SHELL := bash
.SHELLFLAGS := -eu -o pipefail -c

# Settings, as `make demo OUTPUT=json`.
OUTPUT ?= text
SWAPS ?= 1000
SEEDS ?= 1-100
FUZZTIME ?= 20s
VERSION ?= dev
IMAGE ?= ghcr.io/berth-scheduler/berth-scheduler
TRIMPATH ?= true
SHORT ?= false

EXAMPLES := $(notdir $(patsubst %/,%,$(wildcard examples/*/)))
KUBERNETES := $(shell awk '$$1 == "k8s.io/kubernetes" {print $$2}' go.mod)
LDFLAGS := -s -w -X k8s.io/component-base/version.gitVersion=$(KUBERNETES)

# What runs concurrently and doesn't import Kubernetes, which -race would build anew.
RACE_PKGS ?= ./host/answers ./host/engine/... ./host/guest/... ./host/weave/...

# Tests that give the compiler's process less memory than the race detector takes by itself, or that count allocations.
NOT_RACE := ^TestSketchOfLargePods$$|^TestCompileMemory$$|^TestShare$$|^TestBombs$$/^memory$$

# Tests that take minutes under the race detector. `make test` runs them without it, and `make race` with it.
SLOW_RACE := ^(TestWeavingMemory|TestCollectorGetsIn|TestMutatedGoModule|FuzzRegisters)$$

# What is built for the engine wasmtime, too.
WASMTIME := -tags netgo,osusergo,wasmtime $(RACE_PKGS) ./host/codecache ./host/module ./test/conformance ./test/bench/eval

# Without cached results: Go doesn't see the sources of guests and schedulers that tests build.
# Without vet: `make check` runs it.
TEST := go test -count=1 -timeout 30m -vet=off

# Shows how many packages are compiled, if any must be.
PROGRESS := go run ./test/progress

.PHONY: help
## help: this list
help:
	@awk 'sub(/^## /, "  ") && sub(/: /, "\t")' Makefile | expand -t 13

.PHONY: demo
## demo: a local cluster, two schedulers, a policy updated while pods arrive (OUTPUT=json)
demo: policies
	@bin/berth-lab demo -o $(OUTPUT)

.PHONY: picture
## picture: the table that the demo prints, for the README
picture: policies
	bin/berth-lab demo | sed '/^Update:/,$$d' > docs/pictures/demo.txt
	go run ./test/picture 'make demo' docs/pictures/demo.txt

.PHONY: build
## build: the three commands, into bin/ (the first time takes about 10 minutes on two cores)
build:
	$(PROGRESS) go build -ldflags '$(LDFLAGS)' -o bin/ ./cmd/berth-lab
	$(PROGRESS) go build -ldflags '$(LDFLAGS)' -o bin/ ./cmd/berth
	$(PROGRESS) go build -ldflags '$(LDFLAGS)' -o bin/ ./cmd/berth-scheduler

.PHONY: policies
## policies: the examples, as bin/policies/NAME.wasm, and a second version for the demo
policies: build
	mkdir -p bin/policies
	for name in $(EXAMPLES); do bin/berth build -f bin/policies/$$name.wasm ./examples/$$name >&2; done
	bin/berth build --version demo-v2 -f bin/policies/team-pools-v2.wasm ./examples/team-pools >&2

.PHONY: test
## test: all that must pass before a change lands (the first time takes about 40 minutes on two cores)
test: check
	time $(TEST) ./...
	$(MAKE) -j2 short-race wasmtime SHORT=true

.PHONY: wasmtime
## wasmtime: the tests of engines and the conformance suite, on wasmtime (SHORT=true: without the long cases about the host)
wasmtime:
	time CGO_ENABLED=1 $(TEST) -short=$(SHORT) -skip TestWazero/. $(WASMTIME)

.PHONY: short-race
## short-race: the packages that don't import Kubernetes, under the race detector
# One package at a time, because `make test` runs wasmtime's conformance suite meanwhile.
short-race:
	time CGO_ENABLED=1 $(TEST) -p 1 -race -skip '$(SLOW_RACE)' $(RACE_PKGS)

.PHONY: race
## race: all that runs concurrently, under the race detector (compiles Kubernetes anew)
race:
	time CGO_ENABLED=1 go test -race -timeout 60m -skip '$(NOT_RACE)' ./host/... ./test/conformance/...

.PHONY: check
## check: gofmt, vet, lint
check:
	test -z "$$(git ls-files '*.go' | xargs gofmt -l | tee >(cat >&2))"
	time $(PROGRESS) go vet ./...
	time CGO_ENABLED=1 $(PROGRESS) go vet $(WASMTIME)
	time go tool revive -config revive.toml -formatter plain ./...

.PHONY: e2e
## e2e: what needs a real API server, which runs in the tests' process
e2e:
	go test -count=1 -v -timeout 30m ./test/lab/... ./test/e2e/...

.PHONY: update
## update: two replicas of the commit PREVIOUS are replaced by this version while pods come
update:
	rm -rf bin/previous
	mkdir -p bin/previous
	git archive '$(PREVIOUS)' | tar -x -C bin/previous
	go build -C bin/previous -o ../berth-scheduler-previous ./cmd/berth-scheduler
	BERTH_PREVIOUS_SCHEDULER='$(CURDIR)/bin/berth-scheduler-previous' go test -count=1 -v ./test/e2e -run TestRollingUpdate

.PHONY: compat
## compat: end-to-end tests and examples on the API servers of docs/compatibility.md (VERSIONS=1.36.8: on this one)
compat:
	go run ./test/compat $(VERSIONS)

.PHONY: upstream
## upstream: Kubernetes' own scheduler tests with Berth, 12 minutes (PACKAGES=all: an hour)
upstream:
	go run ./test/upstream $(PACKAGES)

.PHONY: equality
## equality: ports of in-tree plugins against the originals, on random clusters; SEED= plays the same again
equality:
	@go test -count=1 -v -timeout 20m ./test/equality -full $(if $(SEED),-rapid.seed=$(SEED)) | tee >(cat >&2) | sed -n '/^equality: policies/p'

.PHONY: quality
## quality: how much of a GPU cluster gets used, on a paper's traces in the folder DATA (docs/quality.md; TRACES=all, RUNS=10)
quality:
	go run ./test/quality -data '$(DATA)' $(if $(TRACES),-traces $(TRACES)) $(if $(RUNS),-runs $(RUNS))

.PHONY: bench
## bench: how fast Berth is, into bench/results.md (BENCH=quick, ROWS=regexp)
bench:
	go run ./test/bench $(if $(filter quick,$(BENCH)),-quick) $(if $(ROWS),-rows '$(ROWS)')

.PHONY: soak
## soak: two schedulers while everything around them fails, for DURATION (10m; OUTPUT=json; TENANTS=only: nothing else fails)
soak:
	@go run ./test/soak -o $(OUTPUT) $(if $(DURATION),-duration $(DURATION)) $(if $(TENANTS),-tenants)

.PHONY: tenants
## tenants: random pods make a policy fail, and its rules must hold for others; one run for each of SEEDS (1-100)
tenants:
	BERTH_SEEDS=$(SEEDS) go test -count=1 -timeout 120m ./test/conformance -run TestWazero/Any_tenant

.PHONY: mix
## mix: test the scheduler with random policies, profiles, feature gates and objects; one run for each of SEEDS (1-100)
mix:
	BERTH_SEEDS=$(SEEDS) go test -count=1 -timeout 120m ./test/conformance -run TestWazero/Any_mix

.PHONY: swaps
## swaps: a policy replaced SWAPS (1000) times while pods come
swaps:
	BERTH_SWAPS=$(SWAPS) go test -count=1 -v -timeout 60m ./test/conformance -run TestWazero/C11

.PHONY: vuln
## vuln: what Go's vulnerability database knows of the code that is called
vuln:
	go run golang.org/x/vuln/cmd/govulncheck@v1.11.0 -format json $(if $(DB),-db $(DB)) ./... | go run ./test/vuln

.PHONY: fuzz
## fuzz: every fuzz test, each for FUZZTIME (20s)
fuzz:
	.ci/fuzz $(FUZZTIME)

.PHONY: site
## site: the documentation as a site with search, into bin/site (SITE=serve: look at it on port 1313)
site:
	go run github.com/gohugoio/hugo@v0.174.0 $(filter serve,$(SITE)) --config docs/site/hugo.toml --destination bin/site --cleanDestinationDir --noBuildLock

.PHONY: image
## image: IMAGE:VERSION (dev) for this machine's processor, with an install.yaml, into bin/image/
image:
	$(PROGRESS) GOOS=linux go build -ldflags '$(LDFLAGS) -X main.version=$(VERSION)' -o bin/image/ ./cmd/berth-scheduler
	go run ./test/release -image '$(IMAGE)' -version '$(VERSION)' -scheduler bin/image/berth-scheduler -o bin/image

.PHONY: release
## release: all files of VERSION, into dist/ (docs/releasing.md)
release:
	rm -rf dist
	go run ./test/release -image '$(IMAGE)' -version '$(VERSION)' -ldflags '$(LDFLAGS)' -platforms '$(PLATFORMS)' -trimpath=$(TRIMPATH)

.PHONY: clean
## clean: remove bin/ and dist/
clean:
	rm -rf bin dist
