# The main targets need only Go. The integration tests and the linters download further tools into WEIR_CACHE, which all
# checkouts share, and install Debian packages where they are missing.

SHELL       := bash
.SHELLFLAGS := -euo pipefail -c
MAKEFLAGS   += --no-print-directory
.DEFAULT_GOAL := help

export WEIR_CACHE ?= $(or $(XDG_CACHE_HOME),$(HOME)/.cache)/weir

GOLANGCI_VERSION  := v2.15.0
GOLANGCI          := $(WEIR_CACHE)/bin/golangci-lint-$(GOLANGCI_VERSION)
BENCHSTAT_VERSION := v0.0.0-20260929162123-406019bb8b68
BENCHSTAT         := $(WEIR_CACHE)/bin/benchstat-$(BENCHSTAT_VERSION)
BEAM_DIR          := $(WEIR_CACHE)/beam
BENCH_CASES       ?= wordcount keyed passthrough window latency

# All is compiled in one way, so that tests, linters and programs share what is compiled, and in
# a second one for the race detector alone. Without the paths of this folder in it, other clones and
# worktrees share it too. The first tag leaves out Google Cloud Storage over gRPC, which nothing here
# speaks: 150 packages, and 20 MB of cmd/weir. The second leaves out a page of gRPC with templates, for which
# each program would keep all methods of all types: 9 MB. What only debuggers read takes a part of the compiler's
# time, and is left out; profiles and the traces of panics don't need it.
tags := disable_grpc_modules,grpcnotrace
export CGO_ENABLED := 0
goflags := -trimpath -gcflags=all=-dwarf=false -tags=$(tags)
export GOFLAGS := $(strip $(filter-out $(goflags),$(GOFLAGS)) $(goflags))

# Property tests try the same cases in each run, so that a change fails for what it changed. make properties tries others.
export RAPID_SEED ?= 1

# stage NAME,COMMAND says what runs and how long it took.
stage = @printf '==> %s\n' '$(1)'; s=$$SECONDS; $(2); printf '    %s: %d s\n' '$(1)' $$((SECONDS - s))

# listed KINDS prints the packages that .ci/race-exceptions has under those kinds.
listed    = go list $$(sed -nE 's,^($(1)) +([^ ]+) .*,./\2,p' .ci/race-exceptions)
tested    = go list -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}' ./...
race_test = $(race_cgo) bin/gotest $(race) -tags invariants$(comma)$(tags)

# make test runs these packages with -short, and make system runs them in full. The others must not get the flag: it also cuts the
# cases of every property test.
shortened = $$(grep -rl --include='*_test.go' --exclude-dir='.?*' 'testing\.Short()' . | xargs -n1 dirname | sort -u | grep -vx ./cmd/weir)

# These tests of the command start clusters, or compile the engine for a new project; make system runs them.
commands := ^(TestAgentScripts|TestSecureScripts)$$|TestScripts/^new$$

# The compiler and the linker are faster if they collect their garbage less often.
gotest      := go test -toolexec 'env GOGC=400' -vet=off
integration := $(gotest) -count=1 -v -timeout 2h -tags integration,$(tags)

comma := ,

# The race detector wants a C compiler; without one the tests run without it.
race      := $(if $(shell command -v gcc || command -v clang || command -v cc),-race)
race_cgo  := $(if $(race),CGO_ENABLED=1)
race_note := $(if $(race), and the race detector, (no C compiler: without the race detector))

.PHONY: help
help: ## list the targets
	@sed -nE 's/^([a-z-]+):.*## (.*)/  make \1\t\2/p' $(MAKEFILE_LIST) | expand -t 22

# Without inlining it compiles sooner, and runs slower: measure nothing with it.
.PHONY: demo
demo: ## run the clickstream example on its sample data
	@scripts/compile -o bin/demo -gcflags='all=-l -dwarf=false' -ldflags=-w ./examples/clickstream
	@bin/demo

.PHONY: warehouse
warehouse: server ## run a real-time warehouse until Ctrl-C; with CLUSTER=DIR, on the cluster of make cluster
	@go build -o bin/warehouse ./examples/warehouse
	@exec bin/warehouse --weir bin/weir --cluster '$(CLUSTER)'

.PHONY: build
build: ## build bin/weir
	@go build -o bin/weir ./cmd/weir

# server builds bin/weir without weir bench, which takes a sixth of the time to compile.
.PHONY: server
server:
	@go build -tags nobench,$(tags) -o bin/weir ./cmd/weir

.PHONY: bin/gotest
bin/gotest:
	@go build -o $@ ./scripts/gotest

# PACKAGES runs only those, and in full. Programs are left out of what is compiled first, since go build would link them too.
.PHONY: test
test: bin/gotest ## run all tests that need no external server, with the slow suites shortened
	@printf '==> compile\n'
	@scripts/compile $$(go list -f '{{if and .GoFiles (ne .Name "main")}}{{.ImportPath}}{{end}}' $(or $(PACKAGES),./...))
ifdef PACKAGES
	$(call stage,tests,bin/gotest -timeout 30m $(PACKAGES))
else
	$(call stage,tests,bin/gotest -timeout 15m -skip '$(commands)' $$($(tested) | grep -vxFf <(go list $(shortened))))
	$(call stage,slow suites in their short form,bin/gotest -timeout 10m -short $(shortened))
endif

.PHONY: system
system: bin/gotest ## run the slow suites in full: crash recovery of jobs and clusters, and the benchmarks
	$(call stage,slow suites,bin/gotest -timeout 15m $(shortened))
	$(call stage,commands,bin/gotest -timeout 10m -run '$(commands)' ./cmd/weir)

.PHONY: goflags
goflags:
	@echo $(GOFLAGS)

.PHONY: raced
raced:
	@$(tested) | grep -vxFf <($(call listed,nightly|never))

.PHONY: race
race: bin/gotest ## run the tests with assertions and the race detector, except for the packages in .ci/race-exceptions
	$(call stage,tests with invariants$(race_note),$(race_test) -timeout 30m $$($(MAKE) raced))

.PHONY: race-nightly
race-nightly: bin/gotest ## like make race, for the packages that are too slow for it, or for PACKAGES
	$(call stage,slow tests with invariants$(race_note),$(race_test) -timeout 90m $(or $(PACKAGES),$$($(call listed,nightly))))

SUITES ?= $(shell scripts/suites names)

.PHONY: integration
integration: bin/gotest ## test against real servers and clients; SUITES selects from .ci/suites
	@scripts/suites run $(SUITES)

.PHONY: old-releases
old-releases: ## run every release beside today's version; make integration runs only the latest
	@WEIR_ALL_RELEASES=1 $(MAKE) integration SUITES=upgrade

# The servers under test get the race detector too, and exit at the first race, which fails their test.
RACED_SUITES ?= streams mysql cdc-model postgres database

.PHONY: race-integration
race-integration: bin/gotest ## run the integration tests of CDC, streams and views, or RACED_SUITES, with the race detector
	$(call stage,build weir with the race detector,CGO_ENABLED=1 go build -race -tags nobench$(comma)$(tags) -o bin/weir-race ./cmd/weir)
	@CGO_ENABLED=1 GORACE=halt_on_error=1 WEIR_BINARY=$(CURDIR)/bin/weir-race TEST_FLAGS='-race -timeout 2h' LANES=1 scripts/suites run $(RACED_SUITES)

# Packages that set their own number of cases keep it; those that set their own seed yield to the flag alone.
# A failure prints its seed.
CASES ?= 1000
SEED  ?= $$RANDOM$$RANDOM

.PHONY: properties
properties: ## run the property tests with new seeds and CASES cases each, and random SQL queries with a new seed
	$(call stage,properties,RAPID_CHECKS=$(CASES) $(gotest) -count=1 -timeout 1h -skip '$(commands)' \
		$$(go list -f '{{.ImportPath}} {{.TestImports}} {{.XTestImports}}' ./... | awk '/rapid|statetest/ { print $$1 }') -rapid.seed=0)
	$(call stage,random queries,WEIR_SEED=$(SEED) scripts/with lake $(integration) -run '^TestRandom(InDuckDB|Edits)?$$' ./sql/session)
	$(call stage,random lookups,WEIR_SEED=$(SEED) $(gotest) -count=1 -v -run '^TestAsked$$' ./sdk/run)

SCHEDULES ?= 10000

.PHONY: view-model
view-model: ## run SCHEDULES simulated schedules of a database with faults, and a tenth as many rounds of random views
	$(call stage,view model,WEIR_SCHEDULES=$(SCHEDULES) WEIR_RANDOM_VIEWS=$$(($(SCHEDULES) / 10)) WEIR_BLOCK_SCHEDULES=$$(($(SCHEDULES) / 10)) WEIR_TRAVEL_SCHEDULES=$$(($(SCHEDULES) / 100)) \
		WEIR_STANDBY_SCHEDULES=$$(($(SCHEDULES) / 10)) WEIR_BACKUP_SCHEDULES=$$(($(SCHEDULES) / 100)) \
		$(gotest) -count=1 -timeout 2h -tags $(tags) -parallel 16 -run '^Test(SimulatedSchedules|SimulatedStandbys|SimulatedBackups|SimulatedHistories|SimulatedBlocks|RandomViews|RandomTimeTravel)$$' ./database)
	$(call stage,takeovers,WEIR_TAKEOVER=all $(gotest) -count=1 -tags $(tags) -run '^Test(Takeover|Moves)$$' ./database/internal/storage)

SQL_ROUNDS ?= 600

.PHONY: sql-postgres
sql-postgres: ## compare SQL_ROUNDS rounds of random expressions, queries and views with PostgreSQL, beginning with SEED
	$(call stage,random SQL in PostgreSQL,WEIR_SEED=$(SEED) WEIR_RANDOM_ROUNDS=$(SQL_ROUNDS) \
		scripts/with postgres $(integration) -run '^TestRandomInPostgreSQL$$' ./database/pgwire)

FUZZ_TIME ?= 60s

.PHONY: fuzz
fuzz: ## run each fuzz function for FUZZ_TIME
	$(call stage,fuzzing,scripts/fuzz $(FUZZ_TIME))

# Loopback only, in a temporary directory; Ctrl-C ends it.
.PHONY: cluster
cluster: server ## start a local cluster of 3 servers and 2 workers with TLS and tokens, until Ctrl-C
	@go build -o bin/weir-cluster ./cmd/weir-cluster
	@exec bin/weir-cluster -weir bin/weir

PLANTED ?= engine cluster streams views

.PHONY: planted
planted: ## inject bugs into the engine, the cluster, stream storage and the views, one at a time, and check that the tests detect each
	$(if $(filter engine,$(PLANTED)),@WEIR_METAMORPHIC_PLANTS=all go test -count=1 -v -timeout 60m -run Plant ./internal/test/kit/metamorphic)
	$(if $(filter cluster,$(PLANTED)),@WEIR_SIM_PLANTS=all go test -count=1 -v -timeout 60m -run Plant ./internal/test/kit/sim)
	$(if $(filter streams,$(PLANTED)),@WEIR_STREAM_PLANTS=all go test -count=1 -v -timeout 60m -run Plant ./streamlog/internal/simulation)
	$(if $(filter views,$(PLANTED)),@WEIR_VIEW_PLANTS=all go test -count=1 -v -timeout 60m -run Plant ./database)

# In process a job dies where a seed says; a real process dies when SIGKILL comes. The seeds of a lake share
# a table that is read after each of them, so their time grows with the square of their number.
.PHONY: chaos
chaos: ## kill jobs: 200 seeds in process, 50 for each source and sink (10 for lakes), 20 of real processes, an example, and Kafka to Kafka
	$(call stage,kills in process,WEIR_CHAOS_SEEDS=200 go test -count=1 -v -timeout 15m -run '^TestSurvives' ./internal/test/kit/metamorphic)
	$(call stage,kills of sources and sinks,WEIR_CHAOS_SEEDS=50 go test -count=1 -timeout 15m -run 'Surviv|Kill' $$(go list ./connector/... | grep -vE '/(iceberg|delta)$$'))
	$(call stage,kills of the sinks of lakes,WEIR_CHAOS_SEEDS=10 go test -count=1 -timeout 15m -run 'Surviv|Kill' ./connector/iceberg ./connector/delta)
	$(call stage,kills of processes,WEIR_CHAOS=1 scripts/with kafka $(integration) -skip '^TestClusters$$' ./internal/test/system/chaos)

CDC_SEED  ?= 1
CDC_SEEDS ?= 200

.PHONY: cdc-model
cdc-model: ## replicate tables under CDC_SEEDS random scripts of DML, DDL, maintenance and kills, starting with seed CDC_SEED
	@WEIR_CDC_SEED=$(CDC_SEED) WEIR_CDC_SEEDS=$(CDC_SEEDS) \
		scripts/with postgres,mysql $(integration) -run '^Test(Go|View|Replication)?Model$$' ./internal/test/system/cdcmodel

LAKE_SEED  ?= 1
LAKE_SEEDS ?= 200

.PHONY: lake-model
lake-model: ## write and follow lake tables that another engine administers by LAKE_SEEDS random scripts, starting with seed LAKE_SEED
	@WEIR_LAKE_SEED=$(LAKE_SEED) WEIR_LAKE_SEEDS=$(LAKE_SEEDS) scripts/with lake,catalog $(integration) -run '^TestModel$$' ./internal/test/system/lakemodel

STREAM_SEEDS     ?= 2000
STREAM_SCHEDULES ?= 10000

.PHONY: stream-model
stream-model: ## compare stream storage with a model under STREAM_SEEDS random scripts, and simulate transactions, compaction, shards and replication under STREAM_SCHEDULES schedules
	$(call stage,stream model,WEIR_STREAM_SEEDS=$(STREAM_SEEDS) $(gotest) -count=1 -timeout 1h -run '^TestModel$$' ./streamlog)
	$(call stage,transactions and compaction,WEIR_STREAM_SCHEDULES=$(STREAM_SCHEDULES) $(gotest) -count=1 -timeout 1h -run '^TestSimulation$$' ./streamlog)
	$(call stage,closed ranges,WEIR_STREAM_SCHEDULES=$$(($(STREAM_SCHEDULES) / 20 + 30)) $(gotest) -count=1 -timeout 1h -run '^TestClosedRangesAgainstModel$$' ./streamlog)
	$(call stage,shards,WEIR_STREAM_SCHEDULES=$(STREAM_SCHEDULES) $(gotest) -count=1 -timeout 1h -run '^TestShardSimulation$$' ./streamlog)
	$(call stage,replication,WEIR_STREAM_SCHEDULES=$(STREAM_SCHEDULES) $(gotest) -count=1 -timeout 1h -run '^TestSimulation$$' ./streamlog/replica ./streamlog/bucketstore)

TERABYTES  ?= 1000
FILE_SPANS ?= 2

.PHONY: stream-scale
stream-scale: ## check the memory and the start of 10,000 partitions with as many files as TERABYTES have, scaled down to FILE_SPANS spans each
	@WEIR_STREAM_TERABYTES=$(TERABYTES) WEIR_STREAM_FILE_SPANS=$(FILE_SPANS) go test -count=1 -v -timeout 1h -run '^TestScale$$' ./streamlog

PLACEMENT_AGENTS ?= 100 1000

.PHONY: stream-placement
stream-placement: ## simulate the balancer, the placement of replicas and the load on Raft for clusters of PLACEMENT_AGENTS agents
	@WEIR_STREAM_AGENTS='$(PLACEMENT_AGENTS)' go test -count=1 -v -run '^TestPlacement(LoadOnRaft)?$$' ./streamlog/balance ./streamlog/replica ./streamlog

STREAM_SEED     ?= 0
STREAM_RUNS     ?= 50
STREAM_CLUSTERS ?= 4

.PHONY: stream-chaos
stream-chaos: ## check the histories and backups of STREAM_RUNS real clusters, STREAM_CLUSTERS at a time, whose partitions move while brokers fail
	@WEIR_STREAM_SEED=$(STREAM_SEED) WEIR_STREAM_RUNS=$(STREAM_RUNS) $(integration) -parallel $(STREAM_CLUSTERS) -run '^TestHistories$$' ./internal/test/system/streams

VIEW_SEED ?= 1
VIEW_RUNS ?= 15

# It needs Linux and root.
.PHONY: view-chaos
view-chaos: ## check the histories and backups of VIEW_RUNS real clusters with views under kills, pauses and partitions, starting with seed VIEW_SEED
	@WEIR_VIEW_SEED=$(VIEW_SEED) WEIR_VIEW_RUNS=$(VIEW_RUNS) $(integration) -run '^TestFaults$$' ./internal/test/system/warehouse

.PHONY: stream-clients
stream-clients: ## take nine Kafka clients and MirrorMaker 2 through compaction, transactions, continuous moves and failovers
	@scripts/with kafka-clients,kafka-matrix $(integration) -run '^TestClientMatrix$$' ./internal/test/system/streams

.PHONY: models
models: cdc-model lake-model stream-model view-model ## run the model tests

SIM_SEEDS ?= 500

.PHONY: sim
sim: ## simulate clusters in one process under SIM_SEEDS fault schedules, with a fake clock
	@SIM_SEEDS=$(SIM_SEEDS) go test -count=1 -v -timeout 2h -run '^TestSim$$' ./internal/test/kit/sim 2>&1 | grep --line-buffered -vE '^ *(=== |--- PASS)'

# Schedules with networks of their own or small disks want Linux and root, and are skipped
# without. CHAOS_FIRST=7 CHAOS_SEEDS=1 is one schedule, CHAOS_FAULTS=1,3 some of its faults.
CHAOS_FIRST  ?= 1
CHAOS_SEEDS  ?= 50
CHAOS_FAULTS ?=

.PHONY: chaos-cluster
chaos-cluster: ## run CHAOS_SEEDS fault schedules against clusters of five agents, and run make sim
	$(call stage,$(CHAOS_SEEDS) schedules over real clusters,WEIR_CHAOS_SEED=$(CHAOS_FIRST) WEIR_CHAOS_CLUSTERS=$(CHAOS_SEEDS) WEIR_CHAOS_FAULTS=$(CHAOS_FAULTS) \
		scripts/with kafka $(integration) -run '^TestClusters$$' ./internal/test/system/chaos)
	$(if $(CHAOS_FAULTS),,$(call stage,$(SIM_SEEDS) schedules over simulated clusters,$(MAKE) sim))

# A schedule has two kills, and runs once for each language.
BEAM_SEEDS ?= 5
.PHONY: chaos-beam
chaos-beam: ## run BEAM_SEEDS schedules of process kills against Beam pipelines in Go and Python
	$(call stage,fetch the Python SDK of Beam,scripts/beam/suites install $(BEAM_DIR) python)
	@WEIR_CHAOS_SEED=$(CHAOS_FIRST) WEIR_CHAOS_BEAM=$(BEAM_SEEDS) WEIR_BEAM_PYTHON=$(BEAM_DIR)/venv/bin/python \
		$(integration) ./internal/test/system/chaos/beam

# SOAK_TIME=4m only shows that it works.
SOAK_TIME ?= 1h
.PHONY: soak
soak: ## run the clickstream example on a cluster for SOAK_TIME; fail if the cost of checkpoints keeps growing
	@WEIR_SOAK_TIME=$(SOAK_TIME) go test -count=1 -v -timeout 0 -run '^TestSoak$$' ./internal/test/kit/soak

.PHONY: stream-soak
stream-soak: ## run transactions, retention, compaction and offloading for SOAK_TIME; fail if memory, files or disk keep growing
	@WEIR_STREAM_SOAK_TIME=$(SOAK_TIME) go test -count=1 -v -timeout 0 -run '^TestStreamSoak$$' ./internal/test/kit/soak

# Two seconds of it are part of make test.
.PHONY: fuzz-ports
fuzz-ports: ## send garbage to every port of a cluster with TLS and tokens, for FUZZ_TIME
	@WEIR_SEED=$(SEED) WEIR_FUZZ_TIME=$(FUZZ_TIME) go test -count=1 -v -timeout 30m -run '^TestPorts$$' ./internal/test/localcluster

# The tests that compare with the releases record a new one instead. Only tests and docs may differ from COMMIT.
COMMIT ?= $(shell git rev-parse --short=8 HEAD)

.PHONY: released
released: ## record COMMIT as a release: its API, names, and stored jobs, streams and databases, against which later versions are tested
	@git diff --stat --exit-code $(COMMIT) -- '*.go' go.mod ':!*_test.go' ':!internal/test' || { echo 'the source differs from $(COMMIT)'; exit 1; }
	@WEIR_RELEASED=$(COMMIT) $(gotest) -count=1 -run '^Test(API|Released|Stored.*)$$' ./internal/test/system/upgrade ./cmd/weir ./sdk/run ./agent/config ./web

# The first run for a platform compiles everything for it.
VERSION   ?=
PLATFORMS ?= linux/amd64 linux/arm64 darwin/amd64 darwin/arm64
RELEASE   ?= bin/release

.PHONY: release
release: ## build archives, Debian packages, images and checksums in bin/release: make release VERSION=v0.1.0
	@go -C scripts/release run . -root $(CURDIR) -out $(abspath $(RELEASE)) -version "$(VERSION)" -platforms "$(PLATFORMS)"

.PHONY: release-check
release-check: ## build a release for this platform, install it, and use it outside the checkout
	@scripts/release/check

.PHONY: lint
lint: $(GOLANGCI) ## check formatting, go.mod and the rules of the source tree, and run linters and type checkers
	$(call stage,gofmt,unformatted=$$(gofmt -l $$(git ls-files -co --exclude-standard '*.go')); if [[ -n $$unformatted ]]; then echo "run gofmt -w on:" $$unformatted; exit 1; fi)
	$(call stage,go mod tidy,go mod tidy -diff)
	$(call stage,golangci-lint,GOGC=400 GOMEMLIMIT=4GiB $(GOLANGCI) run ./...; $(GOLANGCI) run --build-tags invariants$(comma)$(tags) ./internal/base/invariants)
	$(call stage,shell$(comma) Python and TypeScript,scripts/lint/run)
	$(call stage,rules of the tree,go test ./internal/lint)

.PHONY: tools
tools: $(GOLANGCI) ## download all that make lint and make integration need
	$(call stage,fetch the linters for shell$(comma) Python and TypeScript,scripts/lint/run install)
	$(call stage,fetch servers and clients,scripts/with fetch)

# go_tool PACKAGE@VERSION builds the target.
go_tool = $(call stage,build $(notdir $@),dir=$$(mktemp -d); GOFLAGS= GOGC=400 GOBIN=$$dir go install $(1); mkdir -p $(@D); mv $$dir/* $@; rmdir $$dir)

$(GOLANGCI):
	$(call go_tool,github.com/golangci/golangci-lint/v2/cmd/golangci-lint@$(GOLANGCI_VERSION))

# BEAM_SUITES names a directory with harnesses for Go's and Python's tests (see scripts/beam/suites),
# which run more of them; BEAM_ENDPOINT a runner that is there already, such as a cluster.
BEAM_SUITES   ?=
BEAM_ENDPOINT ?=
BEAM_RUNS     ?= go.loopback go.process $(if $(BEAM_SUITES),go.external) \
	python.loopback python.loopback-streaming python.process python.process-streaming java.loopback

# Each file has a session of its own. The test fails if fewer than LEAST statements pass.
DIR ?= $(SQL_SUITES)

.PHONY: sql-suites
sql-suites: ## run the sqllogictest files in DIR (with WIRE=1, in a database over the PostgreSQL protocol), and list the kinds of differences
	@WEIR_SUITES=$(abspath $(DIR)) WEIR_SUITES_LEAST=$(LEAST) $(gotest) -count=1 -v -timeout 1h -tags integration,$(tags) -run '^TestSuites$$' ./$(if $(WIRE),database/pgwire,sql/session) | grep -vE '^ *(=== |--- PASS)'

# The floors are the numbers of statements that pass today. Raise them when more do.
SQL_SUITES ?= $(WEIR_CACHE)/sql

.PHONY: sql-floors
sql-floors: ## fetch the SQL tests of SQLite and RisingWave from GitHub, and fail if fewer pass than the recorded minimum
	$(call stage,fetch the SQL suites,scripts/sql/suites $(SQL_SUITES))
	$(call stage,SQLite,$(MAKE) sql-suites DIR=$(SQL_SUITES)/sqllogictest LEAST=5413)
	$(call stage,RisingWave batch,$(MAKE) sql-suites DIR=$(SQL_SUITES)/risingwave/e2e_test/batch LEAST=1631)
	$(call stage,RisingWave streaming,$(MAKE) sql-suites DIR=$(SQL_SUITES)/risingwave/e2e_test/streaming LEAST=715)
	$(call stage,RisingWave streaming as materialized views,$(MAKE) sql-suites WIRE=1 DIR=$(SQL_SUITES)/risingwave/e2e_test/streaming LEAST=1176)
	$(call stage,Flink SQL Cookbook$(comma) Parquet and ORC files and lake tables,WEIR_PUBLIC=$(abspath $(SQL_SUITES)) scripts/with lake \
		$(gotest) -count=1 -timeout 30m -tags integration$(comma)$(tags) -run '^Test(Cookbook|PublicNestedParquet|PublicORC|PublicLakeTables|DeltaChangeFeed)$$' ./internal/format/orc ./sql/session)

.PHONY: beam
beam: build ## run Beam's own tests in Go, Python and Java against weir beam, and update docs/benchmarks.md
	$(call stage,fetch the tests of Beam,scripts/beam/suites install $(BEAM_DIR) $(if $(BEAM_SUITES),,go) python java)
	@rm -rf $(BEAM_DIR)/results
	@BEAM_SUITES=$(BEAM_SUITES) scripts/beam/suites run $(BEAM_DIR) $(or $(BEAM_ENDPOINT),bin/weir) $(BEAM_RUNS)
	@scripts/beam/suites table $(BEAM_DIR) docs/benchmarks.md

.PHONY: bench
bench: build ## run the benchmarks and their hand-written baselines, and print one JSON line for each
	@for case in $(BENCH_CASES); do bin/weir bench $$case -o json; done

# QUERIES names rows or sections of the page, such as "q0 q5 keyed" or "nexmark beam"; EVENTS are
# those of a query of Nexmark, and the other rows have more or less in proportion.
RUNS    ?= 5
QUERIES ?= all
EVENTS  ?= 10000000

.PHONY: bench-report
bench-report: .cache/bin/bench-report ## benchmark Weir and the other engines, and update docs/benchmarks.md; QUERIES, EVENTS, RUNS
	@$< -runs $(RUNS) -rows "$(QUERIES)" -events $(EVENTS)

# CASE names rows or sections too.
CASE ?=
.PHONY: bench-peers
bench-peers: .cache/bin/bench-report ## measure one row of docs/benchmarks.md and print the result: make bench-peers CASE=group-1M RUNS=3
	@if [[ -z "$(CASE)" ]]; then echo 'say which row of docs/benchmarks.md, such as CASE=group-1M'; exit 2; fi
	@$< -output "" -results .cache/bench/last.jsonl -runs $(if $(filter file,$(origin RUNS)),1,$(RUNS)) -rows "$(CASE)" -events $(EVENTS)

.PHONY: .cache/bin/bench-report
.cache/bin/bench-report: build
	@go build -o $@ ./bench/report
	@go build -o .cache/bin/bench-tables ./bench/tables
	@go build -o .cache/bin/bench-streams ./bench/streams
	@go build -o .cache/bin/bench-replication ./bench/replication
	@go build -o .cache/bin/bench-scaling ./bench/scaling
	@go build -o .cache/bin/bench-views ./bench/views

# What each record goes through: codecs, chains, exchanges and their frames, windows, joins, timers,
# state and its cache. Of ./state/lsm only what is quick: its other benchmarks fill millions of keys.
HOT ?= ./flow/codec ./flow/jsonvalue ./flow/keyhash ./operator ./operator/batch ./operator/join ./operator/window \
	./shuffle ./shuffle/wire ./state ./state/lsm:Hot ./beam/coder

.PHONY: bench-compare
bench-compare: $(BENCHSTAT) ## compare the Go benchmarks of the HOT packages with those of REV: make bench-compare REV=HEAD~10
	@if [[ -z "$(REV)" ]]; then echo 'say which revision to compare with, such as REV=HEAD~10'; exit 2; fi
	@scripts/bench/compare $(BENCHSTAT) $(REV) $(HOT)

$(BENCHSTAT):
	$(call go_tool,golang.org/x/perf/cmd/benchstat@$(BENCHSTAT_VERSION))

.PHONY: floor
floor: ## run the hand-written baselines of the benchmarks
	@go test -run '^$$' -bench . -benchtime 3x ./bench/floor

.PHONY: clean
clean: ## remove build outputs and benchmark data; the downloads in WEIR_CACHE stay
	rm -rf bin .cache
