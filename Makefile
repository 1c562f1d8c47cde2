# `make` says what there is. Nothing but Go 1.26 and Node 20 is needed for `make run`; `make test` wants Chromium and Firefox too.

.DEFAULT_GOAL := help
.DELETE_ON_ERROR:
SHELL := /bin/bash
.SHELLFLAGS := -eu -o pipefail -c
MAKEFLAGS += --no-print-directory
# For all Go commands, so that builds, tests and linters share one compilation.
export GOFLAGS := $(sort $(shell go env GOFLAGS 2>/dev/null) -trimpath)
# As in a release, which then shares that compilation too.
export CGO_ENABLED := 0

STATICCHECK := bin/staticcheck-v0.8.2
ACTIONLINT := bin/actionlint-v1.7.12
PYTHON_TOOLS := bin/python-tools/bin
SEEDS ?= 2000
FUZZTIME ?= 20s
MINUTES ?= 10
LISTEN ?= localhost:8080
DATA ?= data/node
ARCH ?= $(shell go env GOARCH)
# The first tool that works: Docker's command may be there without its daemon.
BUILDER ?= $(shell for tool in docker podman buildah; do $$tool images >/dev/null 2>&1 && echo $$tool && break; done)
PLATFORMS ?= linux/amd64 linux/arm64 linux/arm darwin/amd64 darwin/arm64 windows/amd64 windows/arm64

sources = $(shell find $(1) \( -name node_modules -o -name dist -o -name testdata \) -prune -o -type f \( $(2) \) -print 2>/dev/null)
go_sources := $(call sources,cmd host identity internal node p2p runtime stubs web,-name '*.go') go.mod go.sum web/package.json
module_sources := $(call sources,runtime wasm internal/congestion,-name '*.go') go.mod
web_sources := $(call sources,web,-name '*.ts' -o -name '*.mjs' -o -name '*.js' -o -name '*.css' -o -name '*.html' -o -name '*.json') index.html
# The npm package contains the manual.
manual_sources := $(call sources,docs,-name '*') $(wildcard *.md */README.md examples/*/README.md)
# The end-to-end tests need Linux network namespaces.
portable := $(patsubst %,./%/...,cmd host identity internal node p2p runtime stubs wasm web)
# The core, its simulator and the module tools run on one goroutine, so the race detector has nothing to find there.
concurrent := $(patsubst %,./%/...,cmd e2e host identity internal node p2p stubs)
# These are slow under the race detector. The tests of the server and the client run most of the same code.
node_services := node/(broker|stomp|internal/rooms)|httpapi|webhook|events|logouts|durable|natsfiles|roomlog
slow_under_race := /(cmd/.*|e2e/.*|internal/tests/.*|host/machine|relaycrypt|$(node_services))$$
race_packages = $$(go list $(concurrent) $(if $(SHORT),| grep -vE '$(slow_under_race)'))
# Also slow there: the tests that move bulk data, and those that walk through a model or through hours of virtual time.
bulk_tests := ^Test(WalkOf|Transfer|.*Import|Full.*NATS|.*MaxBytes|.*MaxPayload|Offloading|AFleet|SavedFile|LaneBeside)
long_tests := Model$$|^Test(KilledInMidTraffic|ValuesArrive|FaultyNode|NodesInService|MessagesOfAllSizes)
# These read source code, or restart a cluster several times.
other_slow_tests := OwnTheirFields$$|AtATimeUnderLoad$$|^Test(EditedPEM|MemberIsReplaced|ClusterIsRestored)
skipped_under_race := $(bulk_tests)|$(long_tests)|$(other_slow_tests)
# Seeded runs in virtual time, which only compute.
simulations := ./scenarios/world ./runtime/session
# A static binary with the demo page inside.
build_release := go build -tags release -ldflags="-s -w"
# Leaves the user's own images alone.
private_buildah := buildah --root "$(CURDIR)/bin/buildah" --storage-driver vfs

.PHONY: help build run cluster editor chat test test-all test-rest test-go test-unit test-main-job test-web test-simulations test-setup test-builds quick quick-go quick-web race check dist docs docs-test release image kubernetes monitoring scenarios sim fuzz size bench e2e edge interop soak endurance compat package api pages openapi access conservation events documents secrets links slow-links damage syscalls power needs clean

help: ## list the targets
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## / {printf "  make %-12s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

## What is built

build: bin/hyroute bin/hyroute.wasm web/dist/.built web/server/dist/index.js ## build the command, the WebAssembly module and the npm packages

bin/hyroute: $(go_sources)
	go build -o $@ ./cmd/hyroute

bin/hyroute.wasm: $(module_sources)
	go run ./wasm/build $@

# npm writes .package-lock.json last, so it is newer than the lock exactly when the installation is whole.
web/node_modules/.package-lock.json: web/package-lock.json
	cd web && npm ci --ignore-scripts --no-audit --no-fund
	@touch $@

web/dist/.built: web/node_modules/.package-lock.json $(web_sources) $(manual_sources) bin/hyroute.wasm
	cd web && npm run --silent build
	@touch $@

web/server/dist/index.js: web/node_modules/.package-lock.json $(wildcard web/server/src/* web/server/*.json)
	rm -rf web/server/dist
	web/node_modules/.bin/tsc -p web/server/tsconfig.build.json

run: build ## serve the demo page and a node on http://localhost:8080 (LISTEN=host:port, DATA=folder)
	bin/hyroute serve --listen $(LISTEN) --data $(DATA)

cluster: build ## run three nodes as one domain on ports 8081 to 8083, with their data in data/cluster
	deploy/local-cluster

# npm would keep its copy of an earlier build.
editor: build ## run examples/editor on http://localhost:5173
	cd examples/editor && rm -rf node_modules/hyroute{,-server} && npm install --no-audit --no-fund
	cd examples/editor && HYROUTE="$(CURDIR)/bin/hyroute" npm start

chat: build ## run examples/chat on http://localhost:5173
	cd examples/chat && rm -rf node_modules/hyroute{,-server} && npm install --no-audit --no-fund
	cd examples/chat && HYROUTE="$(CURDIR)/bin/hyroute" npm start

dist: bin/hyroute.wasm web/dist/.built web/server/dist/index.js ## build one binary with the demo page inside, and the npm tarballs
	@mkdir -p dist && rm -rf dist/hyroute-*.tgz dist/server/*.tgz dist/server/no-registry
	$(build_release) -o dist/hyroute ./cmd/hyroute
	cd web && npm pack --silent --pack-destination ../dist
	node web/server/pack.mjs dist/server $$(go env GOOS)/$$(go env GOARCH)=dist/hyroute
	@ls -l dist dist/server

docs: web/node_modules/.package-lock.json site/node_modules/.package-lock.json ## build the manual and the TypeScript reference as a static site in dist/site
	node site/build.mjs

site/node_modules/.package-lock.json: site/package-lock.json
	cd site && npm ci --ignore-scripts --no-audit --no-fund
	@touch $@

release: bin/hyroute.wasm web/dist/.built web/server/dist/index.js ## build dist/release: a binary for each of PLATFORMS, the npm tarballs and SHA256SUMS
	@rm -rf dist/release && mkdir -p dist/release
	version=$$(node -p 'require("./web/package.json").version'); \
	for platform in $(PLATFORMS); do \
	  export GOOS=$${platform%/*} GOARCH=$${platform#*/}; \
	  binary=dist/release/hyroute-$$version-$$GOOS-$$GOARCH$$(go env GOEXE); \
	  $(build_release) -o $$binary ./cmd/hyroute; \
	  binaries+=("$$platform=$$binary"); \
	done; \
	node web/server/pack.mjs dist/release/server "$${binaries[@]}"
	cd web && npm pack --silent --pack-destination ../dist/release
	cd dist/release && $$(command -v sha256sum || echo shasum -a 256) hyroute-* server/*.tgz server/*/*.tgz | \
	  tee SHA256SUMS

# Node.js brings Mozilla's CA roots. This computer's own file may hold private ones.
image: bin/hyroute.wasm web/dist/.built ## build the container image `hyroute` for ARCH, with BUILDER=buildah, podman or docker
	@[ -n "$(BUILDER)" ] || .ci/needs containers
	@rm -rf dist/image && mkdir -p dist/image/data
	GOOS=linux GOARCH=$(ARCH) $(build_release) -o dist/image/hyroute ./cmd/hyroute
	node -p 'tls.rootCertificates.join("\n")' >dist/image/ca-certificates.crt
	@chmod -R a+rX dist/image
	$(or $(BUILDER),buildah) build --platform linux/$(ARCH) -t hyroute -f deploy/Containerfile dist/image

# The same image as files, for the end-to-end tests.
bin/image/index.json: deploy/Containerfile $(go_sources) web/dist/.built
	@.ci/needs containers
	@$(MAKE) image BUILDER='$(private_buildah)'
	rm -rf bin/image && $(private_buildah) push -q hyroute oci:bin/image && $(private_buildah) rmi -af

## What is checked

# Makes a target and prints how long it took, also if it fails. The file PART_TIMES, if set, collects these lines.
timed-%:
	@status=0; $(MAKE) $* || status=$$?; \
	  printf '== %5d s  %s\n' $$SECONDS "$*$$([ $$status = 0 ] || echo ' FAILED')" | tee -a $${PART_TIMES:-/dev/null}; \
	  exit $$status

# The same, with the processor time that other work leaves unused.
idle-%:
	@nice -n 19 $(MAKE) timed-$*

test: build needs ## run the unit and integration tests, and the main job in real browsers
	@$(MAKE) timed-test-go
	@$(MAKE) timed-test-unit
	@$(MAKE) timed-test-main-job

test-go:
	go test -vet=off -timeout 15m -p 4 $$(go list ./... | grep -vxF "$$(go list . $(simulations) ./e2e/soak/endurance)")
	go test -vet=off -count=1 .

test-unit:
	cd web && npm run --silent test:unit

test-main-job:
	@$(MAKE) e2e SHORT=1 CASE=main-job PAIR=firefox-chromium

test-all: test ## run all tests
	@$(MAKE) test-rest

# The end-to-end cases need the processors at once but seldom, so only work without time limits runs beside them.
# Of the other parts, the longest start first. The endurance test runs alone, because it starts many busy processes.
# .github/workflows/ci.yml lists the same parts, and long.yml runs what SHORT=1 leaves out.
test-rest: build needs test-setup
	@$(MAKE) -j3 timed-e2e idle-test-builds idle-test-simulations SHORT=1
	@$(MAKE) -j2 $(addprefix timed-,test-web race compat package interop edge test-32bit power scenarios monitoring) \
	  CUTS=8 MODE=durable SHORT=1
	@$(MAKE) timed-endurance SHORT=1

test-web:
	cd web && npm run --silent test:real

# `make sim` runs more seeds. With SHORT=1, the search through all small worlds tries one fault in each, not two.
test-simulations:
	go test -vet=off -timeout 30m -skip '^TestSmallWorlds$$' ./scenarios/world -seeds 400
	go test -vet=off -timeout 30m -run '^TestSmallWorlds$$' $(if $(SHORT),-short) ./scenarios/world
	go test -vet=off -timeout 30m ./runtime/session -walks 400
	cd bench && go test -vet=off ./...

test-32bit: build ## run the short Go tests as 32-bit programs, on Linux for x86; SHORT=1 only those of runtime/
	@if [ "$$(go env GOHOSTOS)/$$(go env GOHOSTARCH)" != linux/amd64 ]; then echo "skipped: needs linux/amd64"; exit; fi; \
	GOARCH=386 go test -vet=off -short -timeout 15m -exec 'env -u GOARCH' $(if $(SHORT),./runtime/...,$(portable))

# What the end-to-end cases would otherwise wait for, and packages that parts side by side could not both install.
test-setup:
	@for tools in compiler clients containers monitoring; do .ci/needs $$tools; done
	$(MAKE) bin/image/index.json

# What the later parts of test-rest would otherwise compile. `go list -export` compiles without linking.
test-builds:
	for version in $$(cut -d' ' -f1 compat/releases); do compat/release $$version; done
	CGO_ENABLED=1 go list -race -test -export $(race_packages) >/dev/null

# These allocate much and keep little.
check test-simulations test-setup test-builds: export GOGC = 400

quick: build ## run the short Go tests and the web unit tests (about two minutes)
	@$(MAKE) -j2 quick-go quick-web

quick-go:
	go test -short -timeout 5m -p 4 . $(portable) ./scenarios/...

quick-web:
	cd web && npm run --silent check && node --import ./test/typescript.mjs --test --test-reporter=dot test/unit/*.test.ts

check: $(STATICCHECK) $(ACTIONLINT) $(PYTHON_TOOLS)/mypy web/node_modules/.package-lock.json bin/hyroute.wasm web/dist/.built ## run formatters, linters, type checks and size budgets
	@unformatted=$$(gofmt -l $$(find . \( -name node_modules -o -path ./bin \) -prune -o -name '*.go' -print)); \
	  if [ -n "$$unformatted" ]; then echo "not formatted:" $$unformatted; exit 1; fi
	cd web && npm run --silent check
	@node wasm/size/size.mjs
	$(ACTIONLINT) .github/workflows/*.yml
	$(PYTHON_TOOLS)/ruff check --no-cache --quiet
	$(PYTHON_TOOLS)/ruff format --no-cache --quiet --diff
	$(PYTHON_TOOLS)/mypy --strict --cache-dir bin/python-tools/cache examples/editor/backend
	go vet ./...
	GOOS=wasip1 GOARCH=wasm go vet ./wasm/...
	$(STATICCHECK) ./...
	GOOS=wasip1 GOARCH=wasm $(STATICCHECK) ./wasm/...
	cd bench && go vet ./... && ../$(STATICCHECK) ./...
	cd interop && go vet ./... && ../$(STATICCHECK) ./...

# Without -exec, the tests that run the go command would compile all dependencies a third time, with cgo.
race: build ## run the short Go tests with the race detector; SHORT=1 leaves out the slowest
	@.ci/needs compiler
	CGO_ENABLED=1 go test -race -vet=off -short -timeout 10m -exec 'env CGO_ENABLED=0' \
	  $(if $(SHORT),-skip '$(skipped_under_race)') $(race_packages)

$(STATICCHECK):
	GOBIN="$(CURDIR)/bin" go install honnef.co/go/tools/cmd/staticcheck@$(STATICCHECK:bin/staticcheck-%=%)
	mv bin/staticcheck $@

$(ACTIONLINT):
	GOBIN="$(CURDIR)/bin" go install github.com/rhysd/actionlint/cmd/actionlint@$(ACTIONLINT:bin/actionlint-%=%)
	mv bin/actionlint $@

# mypy reads the types of the example's dependencies.
$(PYTHON_TOOLS)/mypy: examples/editor/backend/requirements.txt
	@.ci/needs python
	python3 -m venv --clear bin/python-tools
	$(PYTHON_TOOLS)/pip install --quiet --no-compile --disable-pip-version-check -r $< ruff==0.17.8 mypy==2.5.0

# These three print what they found and nothing else: what make has to say goes to standard error.
scenarios: ## replay the scenario corpus on all seven hosts and compare the traces
	@$(MAKE) build needs e2e/workerd/node_modules/.package-lock.json >&2
	@go run ./scenarios/run

sim: ## run the simulator and the session's model with SEEDS=2000 seeds, and shrink a world that fails
	go test -count=1 -timeout 60m -run '^TestSeeds$$' ./scenarios/world -seeds $(SEEDS)
	go test -count=1 -timeout 60m -run '^TestModel' ./runtime/session -walks $(SEEDS)

# By default Go shrinks each new input for up to a minute, which leaves some targets no time to fuzz.
fuzz: ## run each fuzz target for FUZZTIME=20s
	@go list -f '{{.Dir}} {{join .TestGoFiles " "}} {{join .XTestGoFiles " "}}' ./... | while read -r dir files; do \
	  for target in $$(cd "$$dir" && grep -hoE '^func Fuzz\w+' $$files /dev/null | cut -d' ' -f2); do \
	    (cd "$$dir" && go test -run '^$$' -fuzz "^$$target\$$" -fuzztime $(FUZZTIME) -fuzzminimizetime 100x .); done; done

size: build ## check the download size budgets
	@node wasm/size/size.mjs

bench: ## run benchmarks; BENCH=p2p, door, machine, edge, yjs, destinations or node (see bench/README.md)
ifeq ($(BENCH),door)
	@$(MAKE) build >&2
	@node bench/door.mjs
	@go test -run '^$$' -bench Message -benchtime 50000x ./host/machine
else ifeq ($(BENCH),machine)
	@$(MAKE) build >&2
	@node bench/machine.mjs
	@go test -run '^$$' -bench Decisions -cpu 1 ./runtime/engine
else ifeq ($(BENCH),edge)
	@$(MAKE) build needs e2e/workerd/node_modules/.package-lock.json >&2
	@node bench/edge/run.mjs
else ifeq ($(BENCH),yjs)
	@$(MAKE) build needs bench/yjs/node_modules/.package-lock.json >&2
	@node bench/yjs/run.mjs
else ifeq ($(BENCH),node)
	@$(MAKE) build >&2
	@.ci/needs brokers
	@cd bench && go run ./node $(if $(PARTS),-parts $(PARTS))
else ifeq ($(BENCH),destinations)
	@$(MAKE) build >&2
	@$(if $(filter-out permissions,$(or $(PARTS),all)),.ci/needs brokers)
	@cd bench && go run ./destinations $(if $(PARTS),-parts $(PARTS))
else
	@$(MAKE) build needs $(if $(BENCH),bench/dist/.built) >&2
	@cd bench && go build -o ../bin/bench .
	@bin/bench $(if $(BENCH),-set $(BENCH)) $(if $(SUBJECTS),-subjects $(SUBJECTS)) $(if $(PARTS),-parts $(PARTS)) $(if $(ROUNDS),-rounds $(ROUNDS)) $(if $(LINKS),-links $(LINKS)) $(if $(ENDS),-ends $(ENDS)) $(if $(OTHER),-other $(OTHER)) $(if $(TRIPS),-trips $(TRIPS)) $(if $(OUT),-out $(OUT))
endif

bench/node_modules/.package-lock.json: bench/package-lock.json
	cd bench && npm ci --ignore-scripts --no-audit --no-fund --loglevel error
	@touch $@

# SQLite needs its install script.
bench/yjs/node_modules/.package-lock.json: bench/yjs/package-lock.json
	cd bench/yjs && npm ci --no-audit --no-fund --loglevel error
	@touch $@

bench/dist/.built: bench/node_modules/.package-lock.json web/dist/.built $(call sources,bench,-name '*.js' -o -name '*.mjs')
	cd bench && npm run --silent build
	@touch $@

e2e: ## test real browsers under network faults; CASE=name picks one, SHORT=1 shortens them
	@$(MAKE) build needs bin/e2e bin/peer e2e/workerd/node_modules/.package-lock.json >&2
	@$(if $(findstring kubernetes,$(or $(CASE),kubernetes)),$(MAKE) bin/image/index.json >&2)
	@bin/e2e $(if $(CASE),-case $(CASE)) $(if $(PAIR),-pair '$(PAIR)') $(if $(SHORT),-short) $(if $(LOGS),-logs $(LOGS)) $(if $(TRACE),-trace) $(if $(V),-v)

damage: SEEDS = 500
damage: build ## damage a file of a cluster's member, and of a single node, SEEDS=500 times each
	go test -count=1 -timeout 120m -parallel 6 -v -skip SystemCalls ./node/internal/tests/damagetest -seeds $(SEEDS)

syscalls: SEEDS = 190
syscalls: bin/hyroute ## fail or hang a system call of a single node, and of a cluster's member, SEEDS=190 times each
	go test -count=1 -timeout 120m -parallel 4 -v -run SystemCalls ./node/internal/tests/damagetest -seeds $(SEEDS)

power: CUTS = 200
power: bin/hyroute ## cut the power of a single node CUTS=200 times, and of a cluster half as often; needs root
	@.ci/needs filesystems || true # the test then says what it skips
	go test -count=1 -timeout 120m -parallel 2 -v -run PowerCuts ./node/internal/tests/damagetest -cuts $(CUTS)

capacity: bin/hyroute ## offer 20,000 clients of each protocol to a node in 256 MiB, with and without TLS
	go test -count=1 -timeout 30m -v ./node/internal/tests/memorytest -long

links: SEEDS = 500
links: build needs bin/e2e bin/nats-server ## cut each link of a cluster under traffic, with embedded and external NATS
	go test -count=1 -timeout 60m -run InService ./node/internal/cluster/mesh -seeds $(SEEDS)
	compat/release 0.4.0
	bin/e2e -case links $(if $(PAIR),-pair '$(PAIR)') $(if $(LOGS),-logs $(LOGS))

slow-links: SEEDS = 1000
slow-links: ## model-based test that a slow link loses nothing, SEEDS=1000 times in virtual time
	go test -count=1 -timeout 60m ./node/internal/tests/slowlinktest -seeds $(SEEDS)

overload: SEEDS = 500
overload: ## model-based test that a crowd recovers from overload and outages, SEEDS=500 times in virtual time
	go test -count=1 -timeout 60m ./node/internal/tests/overloadtest -seeds $(SEEDS)

failovers: KILLS = 10
failovers: bin/hyroute ## kill a cluster's queue owner KILLS=10 times under 1,200 clients, which must all hear again
	go test -count=1 -timeout 60m -v -run Failovers ./node/internal/tests/overloadtest -failovers $(KILLS)

.PHONY: overload failovers capacity test-32bit erasure newest newest-tests audit audit-go audit-npm wasm-compare

# The upgrade happens in a copy of go.mod, so the checkout stays as it is.
newest: NEWEST_GO = $(shell go list -m -f '{{.Version}}' go@latest)
newest: NEWEST_NATS = latest
newest: CUTS = 6
newest: ## run the tests of storage and of the module's tools with the newest Go and nats-server (NEWEST_GO, NEWEST_NATS)
	@mkdir -p bin/newest && cp go.mod go.sum bin/newest
	@$(MAKE) newest-tests CUTS=$(CUTS) NEWEST_NATS=$(NEWEST_NATS) GOTOOLCHAIN=go$(NEWEST_GO) \
	  GOFLAGS='$(GOFLAGS) -modfile=$(CURDIR)/bin/newest/go.mod'

newest-tests:
	go get github.com/nats-io/nats-server/v2@$(NEWEST_NATS)
	go build -o bin/newest/hyroute ./cmd/hyroute
	@go version -m bin/newest/hyroute | grep -E ': go|nats-server'
	status=0; \
	go test -count=1 -timeout 30m ./node/internal/storage/... ./node/internal/cluster/natsconn/... ./wasm/... || status=1; \
	go test -count=1 -timeout 60m -parallel 2 ./node/internal/tests/damagetest \
	  -hyroute "$(CURDIR)/bin/newest/hyroute" -cuts $(CUTS) || status=1; \
	exit $$status

audit: ## look for known vulnerabilities in the Go and npm dependencies
	@$(MAKE) --keep-going audit-go audit-npm

audit-go:
	go run golang.org/x/vuln/cmd/govulncheck@latest ./...

# Only web/ is shipped or builds what is shipped. The other lock files belong to tests, benchmarks and the site.
audit-npm:
	cd web && npm audit

wasm-compare: OTHER_GO = 1.27.3
wasm-compare: bin/hyroute.wasm web/node_modules/.package-lock.json ## compare the module's size and CPU time with those under OTHER_GO=1.27.3
	GOTOOLCHAIN=go$(OTHER_GO) go run ./wasm/build bin/hyroute-go$(OTHER_GO).wasm
	@node wasm/size/size.mjs bin/hyroute.wasm bin/hyroute-go$(OTHER_GO).wasm
	@MODULES='bin/hyroute.wasm bin/hyroute-go$(OTHER_GO).wasm' node bench/door.mjs

bin/nats-server: go.mod
	go build -o $@ github.com/nats-io/nats-server/v2

edge: build needs e2e/workerd/node_modules/.package-lock.json ## test hyroute/cloudflare and its example on workerd
	cd e2e/workerd && npm test

e2e/workerd/node_modules/.package-lock.json: e2e/workerd/package-lock.json
	cd e2e/workerd && npm ci --ignore-scripts --no-audit --no-fund
	@touch $@

bin/e2e bin/peer: $(call sources,e2e,-name '*') $(go_sources)
	go build -o $@ ./e2e$(if $(filter %peer,$@),/peer)

interop: export INTEROP_MODE = $(MODE)
interop: ## test third-party clients and a page on shared queues and topics; MODE=memory, durable or clustered
	@$(MAKE) build interop/node_modules/.package-lock.json >&2
	@.ci/needs browser
	@.ci/needs clients
	cd interop && go vet ./... && go test -count=1 ./...
	cd interop && node --test --test-concurrency=1 --test-timeout=1800000

interop/node_modules/.package-lock.json: interop/package-lock.json
	cd interop && npm ci --ignore-scripts --no-audit --no-fund
	@touch $@

compat: build needs e2e/workerd/node_modules/.package-lock.json ## check APIs, behaviour, the wire protocol and stored state against every release
	compat/run $(if $(SHORT),-short)

package: build needs ## install the packages outside the checkout and exchange messages from each install
	e2e/package/run

access: ## model-based test of permissions: SEEDS=2000 on one node, a tenth on a cluster, a twentieth with restarts
	go test -count=1 -timeout 120m -v ./node/internal/tests/accesstest -seeds $(SEEDS)

conservation: ## model-based test that a durable node accounts for every confirmed message, SEEDS=2000 times
	go test -count=1 -timeout 150m -parallel 4 -v ./node/internal/tests/conservationtest -seeds $(SEEDS) -outage 1m

erasure: ## the logs' models with SEEDS=2000, and a search of data folders for removed entries, which takes minutes
	go test -count=1 -timeout 60m ./node/internal/rooms/roomlog -run '^Test(Model|DeletingFreesSpace)$$' -seeds $(SEEDS)
	go test -count=1 -timeout 60m ./node/internal/rooms -run StreamModel -stream-seeds $(SEEDS)
	go test -count=1 -timeout 20m -parallel 6 -v ./node/internal/tests/erasuretest -long

events: build ## test that events are true and converge: SEEDS=2000 in virtual time, then real nodes that are killed
	go test -count=1 -timeout 60m -v ./node/internal/events -seeds $(SEEDS)
	go test -count=1 -v ./node/internal/tests/eventstest -long

# With RELEASE, the folder of a built release, the same test runs on that release's node and package. The copy lies as
# deep as the original, so that it finds the launcher.
documents: build ## model-based test of Yjs providers against a real node, SEEDS=2000 times; ONLY=storage, crowds or links
ifdef RELEASE
	rm -rf bin/test/documents && mkdir -p bin/test/documents/node_modules && cp web/test/documents/* bin/test/documents
	echo '{}' >bin/test/documents/package.json
	ln -s $(abspath $(RELEASE))/web bin/test/documents/node_modules/hyroute
	ln -s $(abspath $(RELEASE))/web/node_modules/yjs bin/test/documents/node_modules/yjs
	HYROUTE=$(abspath $(RELEASE))/bin/hyroute node bin/test/documents/run.mjs $(SEEDS) $(ONLY:%=--only %)
else
	go test -c -o bin/crashing-node ./node/internal/tests/conservationtest
	HYROUTE=$(abspath bin/crashing-node) CRASH_STAGES="$$(bin/crashing-node stages)" node web/test/documents/run.mjs $(SEEDS) \
		$(ONLY:%=--only %) $$(for v in $$(sed 1d compat/releases | cut -d' ' -f1); do echo "--release $$v=$$(compat/release $$v)"; done)
endif

secrets: web/node_modules/.package-lock.json ## test rooms with a secret against a faulty node, and unordered values, SEEDS=2000 times
	go test -count=1 -timeout 60m -run FaultyNode ./host/internal/rooms -seeds $(SEEDS)
	cd web && SEEDS=$(SEEDS) node --import ./test/typescript.mjs --test test/unit/{faulty-node,unordered}.test.ts
	go test -count=1 -timeout 60m -run MatchModel ./node/internal/rooms -match-seeds $(SEEDS)

api: build ## model-based test of the Go and JavaScript APIs against a real node, SEEDS=2000 times
	go test -count=1 -timeout 150m ./e2e/internal/apitest -seeds $(SEEDS)

pages: SEEDS = 500
pages: build needs ## seeded test of pages whose server and IndexedDB fail, SEEDS=500 times
	cd web && SEEDS=$(SEEDS) node --test --test-reporter=spec test/real/page-faults.test.mjs

openapi: bin/hyroute ## run Schemathesis against the HTTP API, with EXAMPLES=200 cases for each route (needs Python)
	e2e/openapi/run

kubernetes: ## validate deploy/kubernetes on an API server (needs etcd, Kubernetes' servers and kubectl)
	deploy/kubernetes/validate

docs-test: docs needs ## check the site's links, and use it in Chromium
	node --test --test-reporter=spec site/site.test.mjs

monitoring: ## test the alert rules and the dashboard's queries with promtool
	@.ci/needs monitoring
	deploy/monitoring/check

soak: ## run twenty runtimes under random faults for MINUTES=10, checking for loss and growth; then `make endurance`
	go test -count=1 -timeout 0 -run '^TestSoak$$' -v ./e2e/soak -minutes $(MINUTES)
	@$(MAKE) endurance

endurance: build needs e2e/workerd/node_modules/.package-lock.json ## check that ever new names wear out no node or client; SHORT=1 takes fewer rounds
	go test -vet=off -count=1 -timeout 60m -v ./e2e/soak/endurance $(if $(SHORT),,-long)

needs: ## check for browsers and network tools; as root on Debian, install them
	@.ci/needs browser

clean: ## remove build output
	rm -rf bin dist web/dist web/server/dist bench/dist
