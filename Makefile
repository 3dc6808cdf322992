# Run `make` without arguments to list the common targets.

GO := go

# All builds use the same flags, so that nothing is compiled twice. Nothing needs a C compiler but
# the race detector.
export CGO_ENABLED := 0

# Without this tag, a dependency of pebble refuses to compile with a Go version that is newer than itself.
ANY_GO := -tags untested_go_version

# Pinned tools. The Go tool builds each of them once on a machine; the linters take up to eight minutes.
ROOT := $(CURDIR)
LINT := $(GO) tool -modfile=$(ROOT)/tools/go.mod golangci-lint
BUF  := $(GO) tool -modfile=$(ROOT)/tools/buf/go.mod buf

# Parameters of the targets below.
SEED      ?= 1
HOURS     ?= 1000
FUZZTIME  ?= 20s
BENCH     ?= .
MINUTES   ?= 0.2
OPS       ?= 250
KILLS     ?= 1000
KEYS      ?= 20000
SCRIPTS   ?= 100000
ENGINES   ?= pebble lss bolt badger memory

.DEFAULT_GOAL := help
.NOTPARALLEL: # so that the output of the stages is not mixed

# Linters allocate a lot and keep little. They take a quarter less time if the
# garbage collector runs less often.
RARE_GC := GOGC=300 GOMEMLIMIT=3GiB

.PHONY: help help-all
help: LISTED := build|test|lint|fmt|long|race|stress|sim|bench|docs|help-all
help-all: LISTED := [a-z0-9-]+
help-all: ## list all targets: further suites, measurements, clients, the console and releases
help help-all:
	@awk -F ':.*## ' '/^($(LISTED)):.*## / { printf "  %-18s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

.PHONY: build
build: ## build bin/dynamo
	@$(GO) build $(ANY_GO) -o bin/dynamo ./cmd/dynamo

.PHONY: test
test: ## the quick tests, which need only Go and git
	@$(GO) test $(ANY_GO) -vet=off ./...

.PHONY: slowest
slowest: ## run the quick tests again, and list the ten slowest packages and tests
	@$(GO) test -json -count=1 ./... | $(GO) run ./test/slowest

.PHONY: interfaces
interfaces: ## run all operations on keys through all interfaces, and print their table
	@$(GO) test -tags long -count=1 -v ./test/interfaces -run Table

.PHONY: lint
lint: ## run the linters of .golangci.yml, which also check the formatting; the first run builds them for minutes
	@$(RARE_GC) $(LINT) run ./...
	@$(MAKE) --no-print-directory deadcode

# Only Windows calls RetryOpen, and only other modules use shop.go and debian.go. Users call the public packages.
USED_ELSEWHERE := RetryOpen|busyOnOpen|ops/bench/shop.go|test/internal/debian/debian.go
SUITE_TAGS := $(shell sed -n 's/.*build-tags: \[\(.*\)\].*/\1/p' .golangci.yml | tr -d ' ')

.PHONY: deadcode
deadcode: ## the part of lint that finds functions which no program and no test can reach
	@found=$$($(RARE_GC) $(GO) tool -modfile=$(ROOT)/tools/go.mod deadcode -test -tags untested_go_version,$(SUITE_TAGS) -filter '/dynamo/(internal|cmd|test)/' ./...) && \
		! echo "$$found" | grep -vE '^$$|$(USED_ELSEWHERE)'

# The folders of the other modules with Go code.
MODULES = $(dir $(shell git ls-files '*/go.mod' ':!tools' ':!test/redis/applications/envoy'))

# The linters need only the types of these modules' dependencies, which compile faster without optimization. Packages that
# the tests or the linters themselves have compiled keep their flags, so that the build cache has them.
COMPILED    = std golang.org/x/... $(addsuffix /...,$(sort $(shell $(GO) list -deps -test -f '{{with .Module}}{{.Path}}{{end}}' ./...)))
UNOPTIMIZED = '-gcflags=all=-N -l -dwarf=false' $(foreach pattern,$(COMPILED),-gcflags=$(pattern)=)

.PHONY: lint-modules
lint-modules: ## run these linters on the other Go modules; the first run compiles their dependencies for minutes
	@set -e; lint=$$($(GO) tool -n -modfile=$(ROOT)/tools/go.mod golangci-lint); \
	export GOFLAGS="$$($(GO) env GOFLAGS) $(UNOPTIMIZED)"; \
	for module in $(MODULES); do \
		echo "== lint $$module"; \
		(cd $$module && $(RARE_GC) "$$lint" run ./...); \
	done; \
	cd web && $(RARE_GC) "$$lint" run --build-tags simbugs ./lab/...

.PHONY: fmt
fmt: ## format the code
	@$(LINT) fmt ./...

# The suites below take longer or need more than Go and git. .ci/run and the workflow ci.yml list those that each
# change must pass, and test/all those that a release must also pass.

.PHONY: long
long: ## the quick tests at their full size, and the long tests
	@$(GO) test -tags long -vet=off -timeout 20m ./...

# This program selects tests by reading their source.
SUITES := $(GO) run ./test/suites

.PHONY: long-only
long-only: ## the part of long that differs from the quick tests
	@tests=$$($(SUITES) long) && $(GO) test -tags long -vet=off -timeout 30m $$tests

# The groups of packages without goroutines and locks; archtest checks this list. The race detector can find
# nothing in them, nor in the simulator, which runs in one goroutine.
PURE := model|calc|machine

# The C code of pebble compiles faster without optimization. By default, each program waits a second before it exits.
RACE_ENV  := CGO_CFLAGS=-O0 GORACE=atexit_sleep_ms=0
RACE_TEST := CGO_ENABLED=1 $(RACE_ENV) $(GO) test -race -vet=off -shuffle=on -timeout 40m

# race_packages prints the packages outside of /test that can have races with the build tags $(1).
race_packages = $(SUITES) concurrent $(1) | grep -vE '/internal/($(PURE))/|/testkit/(archtest|bugedit|sim|usermodel)$$|/test/'

.PHONY: race
race: ## run the quick tests of packages with goroutines in random order, with the race detector; needs a C compiler
	@packages=$$($(call race_packages,race)) && $(RACE_TEST) $$packages

.PHONY: race-library
race-library: ## do so with the tests of embedded nodes in test/library
	@$(RACE_TEST) ./test/library

.PHONY: race-long
race-long: ## do both with the long tests too
	@packages=$$($(call race_packages,"race long")) && $(RACE_TEST) -tags long $$packages ./test/library

.PHONY: stress
stress: ## repeat new and changed tests under CPU load, with the race detector: make stress BASE=main ROUNDS=50 FOR=20m
	@$(RACE_ENV) $(SUITES) stress -base=$(or $(BASE),$(shell cat test/internal/released/latest.txt)) -rounds=$(or $(ROUNDS),50) \
		-for=$(or $(FOR),20m) -race=$(or $(RACE),true) -tags=untested_go_version,$(or $(TAGS),long)

.PHONY: stress-all
stress-all: ## repeat all quick tests under CPU load, without the race detector: make stress-all ROUNDS=20
	@$(SUITES) stress -rounds=$(or $(ROUNDS),20) -for=$(or $(FOR),0) -tags=untested_go_version

.PHONY: transports
transports: ## test nodes that use HTTP between each other
	@DYNAMO_TRANSPORT=http $(GO) test -tags long -vet=off -skip '^TestVirtual' ./test/library

.PHONY: tier3
tier3: ## test processes in network namespaces, as root, and syncs of folders with strace: make tier3 MINUTES=10
	@$(GO) test -tags tier3 -vet=off -count=1 ./internal/osutil/safefile -run '^TestTier3'
	@$(GO) test -tags long,tier3 -vet=off -count=1 -timeout 24h ./test/cluster -run '^TestTier3' -tier3.minutes=$(MINUTES)

.PHONY: faults
faults: ## cause random faults of processes for two minutes, while clients of HTTP and Redis work; with namespaces if possible
	@$(GO) test -tags long,tier3 -vet=off -count=1 -timeout 20m ./test/cluster -run '^TestTier3AnyFault$$' -tier3.minutes=2

.PHONY: drill
drill: ## cut, lose, rebuild and drain datacentres as the runbook says, under a load of carts, as root
	@$(GO) test -tags long,tier3 -vet=off -count=1 -v ./test/cluster -run '^TestDrill$$'

.PHONY: upgrade
upgrade: ## upgrade clusters of the latest release node by node, downgrade them, and check that older ones are refused
	@$(GO) test -tags long,upgrade -vet=off -count=1 -timeout 1h ./test/cluster -run '^TestUpgrade'

.PHONY: aging
aging: ## age a cluster by 1,000 rolling restarts and 100 replaced nodes in virtual time, and print what has grown
	@$(GO) test -tags long -vet=off -count=1 -v -timeout 1h ./test/library -run '^TestVirtualAging$$' -aging.restarts 1000

.PHONY: memory-check
memory-check: ## check that nodes with 256 MiB stay below that limit while 200 clients read no replies, and with the largest transaction, on an idle machine with Linux
	@$(GO) test -tags long -vet=off -count=1 -v ./test/cluster -run '^Test(StalledClientsOf|LargestTransactionOn)SmallNode$$' -memory.tolerance=0

.PHONY: export-check
export-check: ## export keys and import them into another cluster, with rates and memory, on Linux: make export-check KEYS=1000000
	@$(GO) test -tags long,export -vet=off -count=1 -v -timeout 24h ./test/cluster -run '^TestExportVolume$$' -export.keys $(KEYS)

.PHONY: api-check
api-check: ## compare the Go API with that of the latest release, and test the module's archive
	@cd test/install && $(GO) test -count=1 -skip '^TestUse$$' ./...

.PHONY: install-test
install-test: ## test go install and go get with an empty module cache
	@cd test/install && $(GO) test -count=1 -timeout 30m -run '^TestUse$$' .

.PHONY: deploy-check
deploy-check: build ## test the files for Kubernetes, systemd and Docker, with the modules of Helm
	@cd test/deploy && $(GO) test -count=1 ./...

.PHONY: pods-check
pods-check: build ## test the Helm chart on the cluster in KUBECONFIG: make pods-check CONTEXT=name IMAGE=registry.example/dynamo:1; CHART=… tests another chart, and FROM_CHART=… with FROM_IMAGE=… begins with an older one
	@test -n '$(CONTEXT)' -a -n '$(IMAGE)' || { echo 'Name the Kubernetes context and an image of this commit: make pods-check CONTEXT=… IMAGE=…' >&2; exit 2; }
	@$(GO) test -tags pods -count=1 -v -timeout 60m ./test/pods -pods.context='$(CONTEXT)' -pods.image='$(IMAGE)' \
		-pods.chart='$(abspath $(or $(CHART),deploy/kubernetes))' -pods.from-chart='$(abspath $(FROM_CHART))' -pods.from-image='$(FROM_IMAGE)'

WITH_REDIS_CLIENTS = ./check-packages && clients=$$(./install) && server=$$(./install-server) && rust=$$(./install-rust) && \
	queues=$$(./install queues) && REDIS_CLIENTS=$$clients REDIS_SERVER=$$server REDIS_RS=$$rust REDIS_QUEUES=$$queues
WITH_QUEUES = ./check-packages && queues=$$(./install queues) && server=$$(./install-server) && REDIS_QUEUES=$$queues REDIS_SERVER=$$server

.PHONY: redis-check
redis-check: examples/python/.tools/installed examples/javascript/node_modules
redis-check: build ## test with clients of Redis in Go, Python, JavaScript, Java, Ruby, PHP and Rust; the first run installs them
	@cd test/redis && $(WITH_REDIS_CLIENTS) $(GO) test -count=1 -timeout 60m ./... && libraries/lint && libraries/lint queues

.PHONY: queues-check
queues-check: examples/python/.tools/installed examples/javascript/node_modules
queues-check: build ## the part of redis-check with 15 libraries for job queues: make queues-check BENCH=celery
	@cd test/redis && $(WITH_QUEUES) $(GO) test -count=1 -v -timeout 30m -run '^TestQueue(s|Example)$$/./$(BENCH)' && libraries/lint queues

.PHONY: queues-failover
queues-failover: build ## count the jobs that ten faults cost BullMQ and Celery, beside Redis with Sentinel
	@cd test/redis && $(WITH_QUEUES) $(GO) test -count=1 -v -timeout 60m -run '^TestQueuesUnderFaults$$/$(BENCH)' -queues.failover

.PHONY: redis-defaults
redis-defaults: build ## the part of redis-check that measures failovers of clients with default options, and compares them with Redis
	@cd test/redis && $(WITH_REDIS_CLIENTS) $(GO) test -count=1 -v -timeout 20m -run '^TestDefaultOptions'

.PHONY: redis-failover
redis-failover: build ## the part of redis-check in which seven clients of Sentinel lose their node by a kill and in a rolling restart
	@cd test/redis && clients=$$(./install) && REDIS_CLIENTS=$$clients $(GO) test -count=1 -v -run '^TestSentinel/./^(kill|restarts)$$'

.PHONY: redis-scripts
redis-scripts: build ## compare generated scripts of Lua with Redis 7.2: make redis-scripts SCRIPTS=100000 SEED=1
	@cd test/redis && server=$$(./install-server) && REDIS_SERVER=$$server \
		$(GO) test -count=1 -v -timeout 24h -run '^TestGeneratedScripts$$' -scripts.count=$(SCRIPTS) -scripts.seed=$(SEED)

.PHONY: applications-check
applications-check: examples/python/.tools/installed examples/javascript/node_modules
applications-check: build ## run eight applications with their default Redis URL behind HAProxy, and compare them with Redis 7.2: make applications-check BENCH=Dapr
	@cd test/redis && applications=$$(applications/install) && server=$$(./install-server) && REDIS_SERVER=$$server \
		$(GO) test -count=1 -v -timeout 30m -run '^TestApplications$$/$(BENCH)' -applications.folder="$$applications" && libraries/lint applications

.PHONY: cache-check
cache-check: build ## overfill a limited database on small disks, and compare its hit rate with Redis 7.2: make cache-check BENCH=HitRate
	@cd test/redis && server=$$(./install-server) && REDIS_SERVER=$$server \
		$(GO) test -exec 'unshare --map-root-user --mount' -count=1 -v -timeout 30m -run '^TestCache.*$(BENCH)' -cache.check

.PHONY: full-check
full-check: build ## fill the nodes of each engine, and free their space again: make full-check BENCH=bolt
	@cd test/redis && $(GO) test -exec 'unshare --map-root-user --mount' -count=1 -v -parallel 3 -timeout 60m -run '^TestFullNodes$$/$(BENCH)' -cache.check

.PHONY: openapi-check
openapi-check: build test/openapi/.tools/installed ## test the OpenAPI description with schemathesis and a generated client: make openapi-check SEED=1
	@$(GO) test -tags openapi -vet=off -count=1 -v ./test/openapi -openapi.seed=$(SEED)

.PHONY: openapi-client
openapi-client: build test/openapi/.tools/installed ## only run the example with the generated client
	@$(GO) test -tags openapi -vet=off -count=1 ./test/openapi -run '^TestGeneratedClient$$'

.PHONY: openapi-lint
openapi-lint: test/openapi/.tools/installed ## check the types and the style of that example
	@set -e; cd test/openapi; export PYTHONPATH="$$PWD/.tools" PATH="$$PWD/.tools/bin:$$PATH" RUFF_NO_CACHE=true; \
	example=$(ROOT)/examples/openapi; rules=$(ROOT)/examples/python/pyproject.toml; \
	rm -rf .tools/generated; mkdir .tools/generated; cd .tools/generated; \
	openapi-python-client generate --path $(ROOT)/internal/server/openapi/openapi.json --meta none --fail-on-warning --config $$example/generator.yaml; \
	mypy --config-file $$rules --follow-imports silent --cache-dir ../cache $$example/main.py; \
	ruff check --config $$rules $$example/main.py; \
	ruff format --diff --config $$rules $$example/main.py

test/openapi/.tools/installed: test/openapi/requirements.txt examples/python/requirements-dev.txt
	@echo "== install schemathesis and the generator of clients in $(@D)"
	@rm -rf $(@D) && $(EXAMPLES_PIP) --target $(@D) --requirement $< && touch $@

.PHONY: released
released: ## record a release, which all later ones are compared with: make released RELEASE=<commit>
	@$(GO) run ./test/compat/record $(RELEASE)

.PHONY: sim
sim: bug-overlay ## replay one simulated run: make sim SEED=42, or make sim LINK='…' with a link of the laboratory
	@$(if $(value LINK),$(LAB_REPLAY),$(GO) test ./internal/testkit/sim -run '^TestSeed$$' -sim.seed=$(SEED) -v)

# The features that all seeds of sim-long and sim-hunt get.
feature = $(if $(filter true,$(1)),$(2))
FEATURES = $(strip $(call feature,$(GUARDED),guarded) $(call feature,$(CACHES),caches) $(call feature,$(SWAPS),swaps) \
	$(call feature,$(RESTORES),restores) $(call feature,$(ROWS),rows) $(call feature,$(SMALLDISKS),smalldisks))

.PHONY: sim-long
sim-long: ## simulate many hours of clusters: make sim-long HOURS=1000; with GUARDED=true, CACHES=true, SWAPS=true, RESTORES=true, ROWS=true or SMALLDISKS=true, all seeds have that feature
	@$(GO) test -vet=off ./internal/testkit/sim -run '^TestHours$$' -sim.hours=$(HOURS) $(addprefix -sim.,$(FEATURES)) -sim.seed=$(SEED) -timeout 24h -v

.PHONY: sim-hunt
sim-hunt: ## count the failures among seeds that the commit determines: make sim-hunt HOURS=1000, with the features of sim-long; FOR=2h limits the real time, and COMMIT=… continues an earlier hunt
	@$(GO) run ./internal/testkit/hunt -hours=$(HOURS) -for=$(or $(FOR),0) -commit=$(or $(COMMIT),HEAD) $(FEATURES)

.PHONY: restarts
restarts: ## simulate every order in which up to four machines can restart, in about 7 minutes
	@$(GO) test -vet=off ./internal/testkit/sim -run '^TestRestarts$$' -restarts.match=. -restarts.seed=$(SEED) -timeout 1h -v

# The flags for a build with the seeded bugs. A target that uses them depends on bug-overlay.
WITH_BUGS := -tags simbugs -overlay $(ROOT)/bin/bugs/overlay.json

.PHONY: bug-overlay
bug-overlay: ## write the seeded bugs into bin/bugs, for go test -tags simbugs -overlay bin/bugs/overlay.json
	@$(GO) run ./internal/testkit/bugedit/overlay bin/bugs

.PHONY: sim-bugs
sim-bugs: bug-overlay sim-rows ## check that tests catch each seeded bug
	@echo "== seeded bugs"
	@rm -f bin/bugs/log
	@DYNAMO_BUG_LOG=$(CURDIR)/bin/bugs/log $(GO) test -count=1 -vet=off $(WITH_BUGS) ./internal/testkit/sim ./test/library ./internal/machine/replica ./internal/machine/antientropy ./internal/machine/coordinator ./internal/machine/handoff ./internal/machine/removal ./internal/machine/guarded ./internal/machine/membership/... ./internal/machine/node -run '^TestSeededBugs$$|Need(s|Their)' -timeout 20m -v
	@$(GO) run ./internal/testkit/bugedit/overlay check bin/bugs/log

# The tests in the packages of the machines that play a scenario, with its rule and without it.
SCENARIOS := Scenario|NeedTheir|RemovalOld|ReadGap|RemovedStranger|OwnersThatStay|PullsFromEnough|DifferInOneCell

.PHONY: sim-rows
sim-rows: bug-overlay ## run the scenarios and some simulated hours with rows as keys
	@echo "== rows as keys"
	@$(GO) test -vet=off ./internal/testkit/sim -run 'Scenarios$$|^TestHours$$' -sim.rows -sim.hours=10
	@DYNAMO_ROWS=1 $(GO) test -vet=off $(WITH_BUGS) $(addprefix ./internal/machine/,antientropy coordinator removal handoff node replica) -run '$(SCENARIOS)'

.PHONY: test-engines
test-engines: ## test clusters, nodes and clients on each storage engine: make test-engines ENGINES=lss
	@set -e; for engine in $(ENGINES); do \
		echo "== test clusters on the engine $$engine"; \
		DYNAMO_ENGINE=$$engine $(GO) test -tags long -shuffle=on -timeout 20m ./test/library ./client ./test/cluster; \
	done

.PHONY: metamorphic
metamorphic: ## run the same random operations on all storage engines: make metamorphic SEED=42 OPS=250
	@$(GO) test -tags long ./internal/storage/engines -run '^TestMetamorphic$$' -count=1 -v \
		-metamorphic.seed=$(SEED) -metamorphic.ops=$(OPS) -metamorphic.seeds=1

.PHONY: metamorphic-long
metamorphic-long: ## do so with one seed after another: make metamorphic-long MINUTES=60
	@$(GO) test -tags long ./internal/storage/engines -run '^TestMetamorphic$$' -count=1 -timeout 24h -v \
		-metamorphic.seed=$(SEED) -metamorphic.ops=$(OPS) -metamorphic.minutes=$(MINUTES)

.PHONY: damage
damage: ## damage each file of a data directory on all engines, and print the outcomes: make damage SEED=42 SEEDS=10
	@$(GO) test -tags long ./internal/storage/engines -run '^TestDamageEverywhere$$' -count=1 -timeout 24h -v -damage.seed=$(SEED) -damage.seeds=$(or $(SEEDS),1)

.PHONY: kill-loops
kill-loops: ## kill -9 processes that write to a storage engine, and check the data: make kill-loops KILLS=1000
	@$(GO) test -tags long ./internal/storage/engines -run '^TestKill$$' -count=1 -timeout 24h -v -storage.kills=$(KILLS)

.PHONY: fuzz
fuzz: ## run every fuzzer for FUZZTIME: make fuzz FUZZTIME=1m
	@set -e; packages=$$($(GO) list ./...); \
	for pkg in $$packages; do \
		listed=$$($(GO) test -list '^Fuzz' $$pkg); \
		for f in $$(echo "$$listed" | grep '^Fuzz' || true); do \
			echo "== fuzz $$pkg $$f"; \
			$(GO) test $$pkg -run '^$$' -fuzz "^$$f$$" -fuzztime $(FUZZTIME); \
		done; \
	done

.PHONY: cover
cover: ## print the total test coverage
	@$(GO) test -tags long -coverprofile=coverage.out ./... && $(GO) tool cover -func=coverage.out | tail -n 1

.PHONY: generate-check
generate-check: generate ## fail if the committed protobuf code is not up to date
	@git diff --exit-code -- api internal/net/transport/peerpb

.PHONY: generate
generate: ## generate the protobuf code and the documentation of settings; the first run builds buf for minutes
	@$(BUF) generate api --template api/buf.gen.yaml
	@$(MAKE) docs

# Folders bring their own targets.
include $(wildcard */*.mk)

.PHONY: clean
clean: ## remove bin and coverage.out
	@rm -rf bin coverage.out
