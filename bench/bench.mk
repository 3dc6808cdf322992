# Benchmarks and measurements. They need an idle machine; contributing/speed.md says how to compare their results.

BENCHTIME ?= 1s
RATE      ?= 200
CUT       ?= 10m
COUNTS    ?= 10000
VOLUME    ?= 1000000,10000000
MEASURE   ?= 20s

.PHONY: bench
bench: ## run benchmarks: make bench BENCH=Put; BENCHTIME=1x only checks that they run
	@$(GO) test -tags long -run '^$$' -bench '$(BENCH)' -benchtime '$(BENCHTIME)' -benchmem -timeout 1h ./...

.PHONY: peers
peers: build ## compare the store with others, in 15 minutes; sessions, rate limits, carts and refills beside Redis: make peers PEERS=-jobs
	@cd bench/peers && $(GO) build -o ../../bin/peer-bench . && $(GO) build -o ../../bin/etcd go.etcd.io/etcd/server/v3
	@DYNAMO=$(CURDIR)/bin/dynamo ETCD=$(CURDIR)/bin/etcd bin/peer-bench $(PEERS)

.PHONY: volume
volume: ## measure nodes with 1 GB and 10 GB of JSON sessions each, beside Cassandra and cp, in 75 minutes: make volume VOLUME=100000 for 0.1 GB
	@$(MAKE) --no-print-directory peers PEERS='-volume $(VOLUME) -warm 20 -seconds 20 $(PEERS)'

.PHONY: peers-check
peers-check: ## test bench/peers, which needs the modules of other stores
	@cd bench/peers && $(GO) test ./...

.PHONY: redis-load
redis-load: build ## measure rate limiters and a lock with 150 callers, beside Redis 7.2: make redis-load BENCH=redisson
	@cd test/redis && clients=$$(./install) && server=$$(./install-server) && REDIS_CLIENTS=$$clients REDIS_SERVER=$$server \
		$(GO) test -count=1 -v -timeout 30m -run '^TestLoad$$/$(BENCH)' -load.time=5s

.PHONY: changes
changes: ## let nodes come, go and fail with 200,000 keys under load, in 20 minutes
	@$(GO) test -vet=off -count=1 -v -timeout 1h -tags long,changes ./test/cluster \
		-run '^(TestNodesComeAndGo|TestRollingRestart|TestKillsDuringLeave|TestRemovalWithoutLostNode)$$' \
		-changes.keys 200000 -changes.rate 300 -changes.copy 8388608 -changes.ttl 7m

.PHONY: expiry
expiry: ## let a million values of 1 KiB expire within a minute under load, in 20 minutes
	@$(GO) test -vet=off -count=1 -v -timeout 1h -tags long ./test/cluster -run '^TestManyValuesExpire$$' \
		-expiry.keys 1000000 -expiry.over 1m -expiry.rate 500 -expiry.fill 4000

.PHONY: churn
churn: ## write keys with a TTL for 45 minutes, and check that the nodes stop growing: make churn CHURN='-churn.engine memory'
	@$(GO) test -vet=off -count=1 -v -timeout 24h -tags long,churn ./test/cluster -run '^TestChurn$$' $(CHURN)

.PHONY: key-life
key-life: ## measure the CPU time of a key from its put to its removal, in 20 minutes: make key-life CHURN='-churn.keys 100000'
	@$(GO) test -vet=off -count=1 -v -timeout 24h -tags long,churn ./test/cluster -run '^TestKeyLife$$' $(CHURN)

.PHONY: datacentres
datacentres: ## measure two datacentres with a long link, and cut it under load: make datacentres CUT=1m RATE=200 KEYS=20000
	@$(GO) test -vet=off -count=1 -v -parallel 1 -timeout 24h -tags long,tier3 ./test/cluster -run '^TestTier3(LongLink|CutLink)$$' \
		-datacentres.defaults -datacentres.rate $(RATE) -datacentres.keys $(KEYS) -datacentres.measure $(MEASURE) -datacentres.cut $(CUT) -datacentres.counts $(COUNTS)
