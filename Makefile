# `make` lists the main targets. `make run` needs only Go and Node.js; `make test` also needs Chromium and Firefox.

.DEFAULT_GOAL := help
.DELETE_ON_ERROR:
SHELL := /bin/bash
.SHELLFLAGS := -eu -o pipefail -c
MAKEFLAGS += --no-print-directory
# For all Go commands, so that builds, tests and linters share one compilation.
export GOFLAGS := $(sort $(shell go env GOFLAGS 2>/dev/null) -trimpath)
# As in a release, which then shares that compilation too.
export CGO_ENABLED := 0
ifdef SHORT
export TIER := integration
endif

STATICCHECK := bin/staticcheck-v0.8.2
ACTIONLINT := bin/actionlint-v1.7.12
CENTRIFUGO := bin/centrifugo-v6.9.1
PYTHON_TOOLS := bin/python-tools/bin
LISTEN ?= localhost:8080
DATA ?= data/node
ARCH ?= $(shell go env GOARCH)
# The first tool that works: Docker's command may be there without its daemon.
BUILDER ?= $(shell for tool in docker podman buildah; do $$tool images >/dev/null 2>&1 && echo $$tool && break; done)
PLATFORMS ?= linux/amd64 linux/arm64 linux/arm darwin/amd64 darwin/arm64 windows/amd64 windows/arm64

sources = $(shell find $(1) \( -name node_modules -o -name dist -o -name testdata \) -prune -o -type f \( $(2) \) -print 2>/dev/null)
go_sources := $(call sources,cmd host identity internal node p2p runtime stubs web,-name '*.go') go.mod go.sum web/package.json
module_sources := $(call sources,runtime wasm internal/congestion internal/door,-name '*.go') go.mod
web_sources := $(call sources,web,-name '*.ts' -o -name '*.mjs' -o -name '*.js' -o -name '*.css' -o -name '*.html' -o -name '*.json') index.html
# The npm package contains the manual.
manual_sources := $(call sources,docs,-name '*') $(wildcard *.md */README.md examples/*/README.md)
# A static binary with the demo page inside.
build_release := go build -tags release -ldflags="-s -w"
# Prints that binary's licence notices for a GOOS/GOARCH.
notices := node web/server/notices.mjs
# Leaves the user's own images alone.
private_buildah := buildah --root "$(CURDIR)/bin/buildah" --storage-driver vfs

# npm writes this file last, so it is newer than the lock exactly when the installation is whole.
installed := node_modules/.package-lock.json
long_runs := $(shell .ci/long --names)

.PHONY: bench build dist docs release scenarios test $(long_runs)

help: ## list the targets
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## / {printf "  make %-12s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

## What is built

build: bin/hyroute bin/hyroute.wasm web/dist/.built web/server/dist/index.js ## build the command, the WebAssembly module and the npm packages

bin/hyroute: $(go_sources)
	go build -o $@ ./cmd/hyroute

bin/hyroute.wasm: $(module_sources)
	go run ./wasm/build $@

# SQLite, in bench/yjs, needs its install script.
%/$(installed): %/package-lock.json
	cd $* && npm ci $(if $(filter bench/yjs,$*),,--ignore-scripts) --no-audit --no-fund --loglevel error
	@touch $@

web/dist/.built: web/$(installed) $(web_sources) $(manual_sources) bin/hyroute.wasm
	cd web && npm run --silent build
	@touch $@

web/server/dist/index.js: web/$(installed) $(wildcard web/server/src/* web/server/*.json)
	rm -rf web/server/dist
	web/node_modules/.bin/tsc -p web/server/tsconfig.build.json

run: build ## serve the demo page, the console and a node on http://localhost:8080 (LISTEN=host:port, DATA=folder)
	bin/hyroute serve --listen $(LISTEN) --data $(DATA) --console

cluster: build ## run three nodes as one domain on ports 8081 to 8083, with their data in data/cluster
	deploy/local-cluster

editor: ## run examples/editor on http://localhost:5173
chat: ## run examples/chat there
# npm would keep its copy of an earlier build.
editor chat: build
	cd examples/$@ && rm -rf node_modules/hyroute{,-server} && npm install --no-audit --no-fund
	cd examples/$@ && HYROUTE="$(CURDIR)/bin/hyroute" npm start

dist: bin/hyroute.wasm web/dist/.built web/server/dist/index.js ## build one binary with the demo page inside, the module and the npm tarballs
	@mkdir -p dist && rm -rf dist/hyroute-*.tgz dist/server/*.tgz dist/server/no-registry
	$(build_release) -o dist/hyroute ./cmd/hyroute
	$(notices) $$(go env GOOS)/$$(go env GOARCH) >dist/THIRD-PARTY-LICENSES-$$(go env GOOS)-$$(go env GOARCH)
	cp bin/hyroute.wasm LICENSE dist
	cd web && npm pack --silent --pack-destination ../dist
	node web/server/pack.mjs dist/server $$(go env GOOS)/$$(go env GOARCH)=dist/hyroute
	@ls -l dist dist/server

docs: web/$(installed) site/$(installed) ## build the manual and the TypeScript reference as a static site in dist/site
	node site/build.mjs

release: bin/hyroute.wasm web/dist/.built web/server/dist/index.js ## build dist/release: a binary for each of PLATFORMS, the module, the npm tarballs and SHA256SUMS
	@rm -rf dist/release && mkdir -p dist/release
	version=$$(node -p 'require("./web/package.json").version'); \
	for platform in $(PLATFORMS); do \
	  export GOOS=$${platform%/*} GOARCH=$${platform#*/}; \
	  binary=dist/release/hyroute-$$version-$$GOOS-$$GOARCH$$(go env GOEXE); \
	  $(build_release) -o $$binary ./cmd/hyroute; \
	  $(notices) $$platform >dist/release/THIRD-PARTY-LICENSES-$$GOOS-$$GOARCH; \
	  binaries+=("$$platform=$$binary"); \
	done; \
	node web/server/pack.mjs dist/release/server "$${binaries[@]}"
	cp bin/hyroute.wasm LICENSE dist/release
	cd web && npm pack --silent --pack-destination ../dist/release
	cd dist/release && $$(command -v sha256sum || echo shasum -a 256) hyroute* *LICENSE* server/*.tgz server/*/*.tgz | \
	  tee SHA256SUMS

# Node.js brings Mozilla's CA roots. This computer's own file may hold private ones.
image: bin/hyroute.wasm web/dist/.built ## build the container image `hyroute` for ARCH, with BUILDER=buildah, podman or docker
	@[ -n "$(BUILDER)" ] || .ci/needs containers
	@rm -rf dist/image && mkdir -p dist/image/data dist/image/licenses
	GOOS=linux GOARCH=$(ARCH) $(build_release) -o dist/image/hyroute ./cmd/hyroute
	node -p 'tls.rootCertificates.join("\n")' >dist/image/ca-certificates.crt
	cp LICENSE deploy/CA-CERTIFICATES-NOTICE dist/image/licenses
	$(notices) linux/$(ARCH) >dist/image/licenses/THIRD-PARTY-LICENSES
	@chmod -R a+rX dist/image
	$(or $(BUILDER),buildah) build --platform linux/$(ARCH) -t hyroute -f deploy/Containerfile dist/image

# The same image as files, for the end-to-end tests.
bin/image/index.json: deploy/Containerfile $(go_sources) web/dist/.built
	@.ci/needs containers
	@$(MAKE) image BUILDER='$(private_buildah)'
	rm -rf bin/image && $(private_buildah) push -q hyroute oci:bin/image && $(private_buildah) rmi -af

bin/e2e bin/peer: $(call sources,e2e,-name '*') $(go_sources)
	go build -o $@ ./e2e$(if $(filter %peer,$@),/peer)

bin/firefox-visit: $(call sources,internal/testbed/firefox,-name '*') $(go_sources)
	go build -o $@ ./internal/testbed/firefox/visit

bin/gotest: $(wildcard internal/testbed/gotest/*.go internal/testbed/tier/*.go)
	go build -o $@ ./internal/testbed/gotest

bin/nats-server: go.mod
	go build -o $@ github.com/nats-io/nats-server/v2

clean: ## remove build output
	rm -rf bin dist web/dist web/server/dist bench/dist

## Checks

check: check-tools size ## run formatters, linters, type checks and size budgets
	@unformatted=$$(gofmt -l $$(find . \( -name node_modules -o -path ./bin \) -prune -o -name '*.go' -print)); \
	  if [ -n "$$unformatted" ]; then echo "not formatted:" $$unformatted; exit 1; fi
	cd web && npm run --silent check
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

# All that the checks download.
check-tools: $(STATICCHECK) $(ACTIONLINT) $(PYTHON_TOOLS)/mypy
	go -C bench list -deps -test ./... >/dev/null
	go -C interop list -deps -test ./... >/dev/null

size: web/dist/.built
	@node wasm/size/size.mjs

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

## Tests

# The race detector has nothing to find in the sequential packages. The others with a target of their own are left out.
sequential := . ./runtime/... ./scenarios/... ./wasm/... ./internal/congestion ./internal/corpus ./internal/door
concurrent = $$(go list ./... | grep -vxF "$$(go list $(sequential) ./compat ./e2e/internal/soak/endurance)")
# Their integration tests run in virtual time, so they can wait for the processors.
virtual = $$(go list ./node/internal/tests/crowdtest ./node/internal/tests/slowlinktest)
# These allocate much and keep little.
check unit-sequential integration-sequential: export GOGC = 400

test: quick test-tools ## run the unit tests, and the main job in browsers and under wazero; RACE=1 detects data races
	bin/e2e -short -case main-job -pair firefox-chromium,wazero-native

quick: build bin/gotest $(if $(RACE),needs-compiler)
	@$(MAKE) -k -j2 timed-unit-concurrent timed-unit-sequential timed-unit-web

unit-concurrent: bin/gotest $(if $(RACE),needs-compiler)
ifdef RACE
	CGO_ENABLED=1 GORACE=atexit_sleep_ms=0 \
	  bin/gotest -log bin/logs/$@.json -- -race -timeout 60m -shuffle=on -p 4 $(concurrent)
else
	bin/gotest -log bin/logs/$@.json -reuse "$(concurrent)" -- -timeout 60m -shuffle=on -p 4
endif

unit-sequential: bin/gotest
	bin/gotest -log bin/logs/$@.json -- -shuffle=on $(sequential)

unit-web: build
	cd web && npm run --silent test:unit

test-all: test ## run those and all integration tests
	@$(MAKE) test-rest

# The end-to-end cases need the processors at once but seldom, so only work without time limits runs beside them. What
# is left of that work fills the pauses of the later parts. The parts with -j1 would make each other's tests time out.
test-rest: export TIER = integration
test-rest: bin/logs/unit-concurrent.json
test-rest: needs-clients needs-filesystems needs-monitoring needs-turn test-tools workerd bin/image/index.json
	@$(MAKE) -k -j2 parts-with-limits parts-without-limits

parts-with-limits:
	@status=0; \
	$(MAKE) timed-e2e || status=1; \
	$(MAKE) -k -j2 MODE=durable $(addprefix timed-,endurance package interop compat) || status=1; \
	$(MAKE) -k -j2 MODE=durable $(addprefix timed-,edge scenarios monitoring) || status=1; \
	$(MAKE) -k -j1 $(addprefix timed-,guides integration-concurrent integration-web) && exit $$status

parts-without-limits:
	@$(MAKE) -k -j1 $(addprefix idle-,integration-binaries integration-virtual integration-sequential test-32bit)

bin/logs/unit-%.json: bin/gotest $(go_sources) $(wildcard *.go) $(call sources,e2e scenarios wasm,-name '*.go')
	@$(MAKE) unit-$* TIER=unit

# Each runs the tests that its unit-… target has skipped.
integration-concurrent: bin/logs/unit-concurrent.json test-tools needs-filesystems needs-turn
	bin/gotest -log bin/logs/$@.json -skipped-in $< -reuse "$(concurrent)" \
	  -only "$$(grep -vxF "$(virtual)" <<<"$(concurrent)")" -- -timeout 20m

integration-virtual: bin/logs/unit-concurrent.json
	bin/gotest -log bin/logs/$@.json -skipped-in $< -only "$(virtual)" -- -timeout 40m

# Builds the binaries of integration-concurrent ahead, while the processors have room.
integration-binaries: bin/logs/unit-concurrent.json
	bin/gotest -build -skipped-in $< -reuse "$(concurrent)"

integration-sequential: bin/logs/unit-sequential.json
	bin/gotest -log bin/logs/$@.json -skipped-in $< -- -timeout 60m
	cd bench && go test -vet=off ./...

integration-web: test-tools
	cd web && npm run --silent test:real

# Each guide mostly waits, so three share the processors.
guides: build workerd
	node --test --test-reporter=spec --test-concurrency=3 e2e/guides/$(or $(GUIDE),*).test.mjs

edge: test-tools workerd
	cd e2e/workerd && npm test

# Standard output has only the results.
scenarios:
	@$(MAKE) test-tools workerd >&2
	@go run ./scenarios/run

monitoring: needs-monitoring
	deploy/monitoring/check

docs-test: docs needs
	node --test --test-reporter=spec site/site.test.mjs

kubernetes:
	deploy/kubernetes/validate

e2e: ## test real browsers under network faults; CASE=name picks one, and TIER=integration shortens them
long: ## list the long runs, such as `make sim` and `make compat`
	@.ci/long --list

$(long_runs):
	@.ci/long $@

test-tools: build needs bin/e2e bin/peer bin/firefox-visit
workerd: e2e/workerd/$(installed)
needs: needs-browser
needs-%:
	@.ci/needs $*

# Makes a target and adds its time to bin/logs/times, also if it fails.
timed-%:
	@mkdir -p bin/logs; result=; $(MAKE) $* || result=FAILED; \
	  printf '== %5d s  %s\n' $$SECONDS "$* $$result" | tee -a bin/logs/times; [ -z "$$result" ]

# The same, with the processor time that other work leaves unused.
idle-%:
	@nice -n 19 $(MAKE) timed-$*

## Benchmarks

bench: ## run benchmarks; BENCH=p2p, door, machine, edge, yjs, requests, jobs, stores, spread, destinations or node (see bench/README.md)
	@bench/run

bin/centrifugo: $(CENTRIFUGO)
	ln -sf $(<F) $@

$(CENTRIFUGO):
	rm -f bin/centrifugo
	GOBIN="$(CURDIR)/bin" go install github.com/centrifugal/centrifugo/v6@$(CENTRIFUGO:bin/centrifugo-%=%)
	mv bin/centrifugo $@

bench/dist/.built: bench/$(installed) web/dist/.built $(call sources,bench,-name '*.js' -o -name '*.mjs')
	cd bench && npm run --silent build
	@touch $@

wasm-compare: OTHER_GO = 1.27.3
wasm-compare: bin/hyroute.wasm web/$(installed)
	GOTOOLCHAIN=go$(OTHER_GO) go run ./wasm/build bin/hyroute-go$(OTHER_GO).wasm
	@node wasm/size/size.mjs bin/hyroute.wasm bin/hyroute-go$(OTHER_GO).wasm
	@MODULES='bin/hyroute.wasm bin/hyroute-go$(OTHER_GO).wasm' node bench/door.mjs
