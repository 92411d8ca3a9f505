# `make` lists the targets. Each works on a fresh clone with Rust 1.100; tests need Debian 12.
.DEFAULT_GOAL := help
.PHONY: build-benchmarks build-benchmarked-node build-benchmarked-commands profile record-release help run release deb packaging cluster debug check test test-long test-aws-lc test-databases outside mixed-cluster crash model sql-equivalence lint lint-python lint-workflows licences licenses bench bench-wal bench-engine bench-nodes bench-ingest bench-files bench-postgres bench-capture bench-replication bench-script bench-verify bench-metadata bench-history bench-search bench-clickhouse bench-mongodb bench-brokers bench-distance bench-cluster bench-ui chaos sweep-postgres sweep-mysql sweep-differential sweep-disks sweep-replication fuzz fuzz-api ui e2e docs docs-images tarball

CARGO ?= cargo
TARGET := $(abspath $(or $(CARGO_TARGET_DIR),target))
# `cargo install` puts tools there; it is not on everyone's PATH.
export PATH := $(if $(CARGO_HOME),$(CARGO_HOME),$(HOME)/.cargo)/bin:$(PATH)

# Per test binary, of which two run at a time. Many tests wait for servers, not for the CPU.
export RUST_TEST_THREADS ?= $(shell n=$$(nproc); echo $$((n > 3 ? n : 3)))

PORT ?= 8080
DATA ?= data
CYCLES ?= 1000
FUZZ_SECONDS ?= 60
FUZZ_TARGETS ?= $(basename $(notdir $(wildcard fuzz/fuzz_targets/*.rs)))

help: ## Lists the targets
	@awk 'BEGIN { FS = ":.*## " } /^[a-z0-9%-]+:.*## / { printf "  make %-16s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

# `quick` compiles about three times faster than `release` and optimizes only the write-ahead log,
# checksums and password hashing. `make run PROFILE=release` runs the fully optimized binary.
PROFILE ?= quick
BINARY = $(TARGET)/$(if $(filter dev,$(PROFILE)),debug,$(PROFILE))/hermod
# Only the binary's own crate embeds the UI. Selecting its package gives the libraries the features that it needs.
BUILD_BESIDE_UI = scripts/ui & $(CARGO) build --profile $(PROFILE) --lib -p hermod-node -p hermod-platform -p hermod-copy -p hermod-chaos && wait $$!
run: ## Builds Hermod with the quick profile and starts a node with the example workflows
	@scripts/servers build
	$(BUILD_BESIDE_UI)
	$(CARGO) build --profile $(PROFILE) -p hermod-node --bin hermod
	@$(if $(filter release,$(PROFILE)),,echo 'This build is for trying Hermod out. For production and benchmarks, `make release` builds the fully optimized binary.')
	@exec $(BINARY) --mode=standalone --workflows examples/workflows --data-dir $(DATA) --port $(PORT)

release: ## Builds the fully optimized binary and its separate debug symbols into target/dist
	@scripts/servers build
	@scripts/ui
	@CARGO=$(CARGO) scripts/release

deb: release ## Builds a Debian package of the release binary into target/dist
	@packaging/debian/build

tarball: release ## Packs the release binary into target/dist
	@packaging/tarball

cluster: ## Starts a local three-node cluster with a load balancer and PostgreSQL
	@scripts/servers cluster
	$(BUILD_BESIDE_UI)
	$(CARGO) build --profile $(PROFILE) -p hermod-node --bin hermod
	@PORT=$(PORT) exec scripts/cluster $(BINARY)

# The `test` profile enables the tests' features, so this is the binary that they run.
# `--examples` makes Cargo resolve features with the dev-dependencies, as it does for the tests.
debug: ## Builds target/debug/hermod from the same artifacts as the tests
	@scripts/servers compilers
	$(CARGO) build --package hermod-node --bin hermod --examples

SINCE ?= HEAD
check: ## Run before a commit: formatting, Clippy, and the tests of what changed since the commit SINCE (HEAD)
	$(CARGO) fmt --all --check
	@$(CARGO) clippy --version
	@CARGO=$(CARGO) scripts/test --since $(SINCE)

test: ## Installs the test servers (Debian, as root) and runs the Rust tests
	@CARGO=$(CARGO) scripts/test

test-long: ## Runs the Rust and browser tests with the long tests, seeds and combinations
	@scripts/servers long
	@CARGO=$(CARGO) scripts/test --long
	@HERMOD_TEST_LONG=1 $(MAKE) --no-print-directory e2e test-aws-lc

test-aws-lc: ## Runs the TLS tests with the provider of `make release`
	@scripts/servers test
	$(CARGO) test --workspace --tests --features hermod-node/aws-lc -- tls certificate channel:: post_quantum

# `make test` uses Debian's servers. The two lists are run side by side, and the shorter one repeats its last entry.
MYSQL ?= mariadb 8.4 9
POSTGRES ?= 15 18
test-databases: ## Runs the CDC and SQL sink tests against every MYSQL (mariadb 8.4 9) and POSTGRES (15 18) version
	@scripts/servers test
	@CARGO=$(CARGO) scripts/test-databases "$(MYSQL)" "$(POSTGRES)"

outside: ## Builds external programs and runs `cargo install` against HEAD with the newest dependencies
	@scripts/servers test
	@CARGO=$(CARGO) scripts/outside

record-release: debug ## Records the behavior, data and API of the checked-out commit as a release
	@scripts/servers test-postgres test-tools
	tests/released/make $(TARGET)/debug/hermod $$(git rev-parse HEAD | cut -c1-7)

mixed-cluster: ## Performs a rolling upgrade under load from each release, built from the git history, or from the ready binary RELEASED_BINARY
	@scripts/servers test
	@$(if $(RELEASED_BINARY),,set -e; for release in tests/released/*/; do tests/released/build $$(basename $$release); done)
	$(if $(RELEASED_BINARY),RELEASED_BINARY=$(abspath $(RELEASED_BINARY))) $(CARGO) test -p hermod-node --test main -- --ignored $(if $(RELEASED_BINARY),cluster::versions::any_release cluster::versions::raft,cluster::versions)

# `make test` tries 20,000. A failure prints how to reproduce it and keeps the disk image.
STATES ?= 10000000
crash: ## Recovers the WAL from STATES (10000000) simulated power losses and from every single-bit flip; FIRST=n starts at a seed, SEED=n repeats one
	HERMOD_WAL_STATES=$(STATES) $(if $(FIRST),HERMOD_WAL_FIRST=$(FIRST)) $(if $(SEED),HERMOD_WAL_SEED=$(SEED)) $(CARGO) test -p hermod-wal --test main -- power:: flips:: cleaning:: --nocapture

# The simulations reuse the test build. For very long runs, PROFILE=release repays its own build.
OPTIMIZED = $(if $(filter release,$(PROFILE)),--release)

# `make test` tries 60. The progress output names the FIRST to resume from.
GRAPHS ?= 100000
model: ## Compares the engine with its model on GRAPHS (100000) random workflows; FIRST=n starts at a seed, SEED=n repeats one
	HERMOD_MODEL_RUNS=$(GRAPHS) $(if $(FIRST),HERMOD_MODEL_FIRST=$(FIRST)) $(if $(SEED),HERMOD_MODEL_SEED=$(SEED)) $(CARGO) test $(OPTIMIZED) -p hermod-engine --test main -- model:: --nocapture

sql-equivalence: ## Compares join, aggregate and deduplicate with PostgreSQL on SEEDS (1000) random inputs; FIRST=n starts at a seed
	HERMOD_SQL_RUNS=$(or $(SEEDS),1000) HERMOD_SQL_FIRST=$(or $(FIRST),0) $(CARGO) test -p hermod-engine --test main -- sql_equivalence::

# Each run is a seed with a dozen kills; `make test-long` runs one to four. FIRST=n starts at a seed, SEED=n repeats one.
RUNS ?= 100
SWEEP = HERMOD_SWEEP_RUNS=$(RUNS) $(if $(FIRST),HERMOD_SWEEP_FIRST=$(FIRST)) $(if $(SEED),HERMOD_SWEEP_SEED=$(SEED)) $(CARGO) test
SWEPT = kafka nats redis rabbitmq mqtt elasticsearch mongodb s3 http
sweep-%: ## Fault-injection sweep for kafka, nats, redis, rabbitmq, mqtt, elasticsearch, mongodb, s3 or http: RUNS (100) rounds of kills, then compares source and target
	@$(if $(filter $*,$(SWEPT)),,$(error there is no sweep of `$*`; there are $(SWEPT) mysql postgres differential disks replication))
	@scripts/servers test
	$(SWEEP) -p hermod-connectors --test main -- $(if $(filter http,$*),http_source,$*)::kills --include-ignored --nocapture

sweep-mysql: ## Fault-injection sweep for MySQL CDC
	@scripts/servers test
	$(SWEEP) -p hermod-connectors-mysql --lib -- source::tests::kills --include-ignored --nocapture

sweep-differential: ## Differential test of CDC for six database pairs, RUNS (100) seeds each; FIRST=n starts at a seed, SEED=n repeats one, PAIR=mysql_to_postgres selects one
	@scripts/servers test
	$(SWEEP) -p hermod-node --test main -- differential::i12_$(PAIR) --include-ignored --nocapture --test-threads=2

sweep-disks: ## Kills a workflow's owner and wipes its disk RUNS (100) times, with a NATS and then a Kafka buffer
	@scripts/servers test
	$(SWEEP) -p hermod-node --test main -- lost_disks --include-ignored --nocapture

sweep-replication: ## Simulates the cluster buffer's groups under RUNS (100) seeded fault schedules; FIRST=n starts at a seed, SEED=n repeats one
	$(SWEEP) $(OPTIMIZED) -p hermod-replication --test main -- sweep:: --nocapture

lint: ## Checks formatting, lints, API docs, licenses, banned crates and advisories
	$(CARGO) fmt --all --check
	@$(CARGO) clippy --version
	@CARGO=$(CARGO) scripts/test --build-only
	RUSTDOC=$(CURDIR)/.ci/rustdoc $(CARGO) test --workspace --doc --quiet
	lib/workspace-hack/generate.py --check
	@$(MAKE) --no-print-directory licenses lint-python lint-workflows

lint-workflows: ## Checks the GitHub workflows with actionlint; needs micromamba
	tools="$$(scripts/conda actionlint)" && PATH="$$tools:$$PATH" actionlint .github/workflows/*.yml

packaging: debug ## Validates packaging/ with each target system's own tools (Debian, as root; needs Python, Node.js, Go and micromamba)
	@scripts/servers packaging
	@scripts/packaging $(TARGET)/debug/hermod

PYTHON_SOURCES = scripts/checks lib/testkit/src/clickhouse tests/public_api tests/released tests/values lib/workspace-hack node/tests/main/packaging
lint-python: ## Lints and type-checks the test runner and the generators
	"$$(scripts/pypi ruff)" check --no-cache --target-version py315 $(PYTHON_SOURCES) tests/behavior node/tests/main/queue
	"$$(scripts/pypi mypy)" --strict --cache-dir=/dev/null $(PYTHON_SOURCES)
	"$$(scripts/pypi mypy)" --strict --cache-dir=/dev/null tests/behavior

licences: licenses
licenses: ## Checks dependencies for licenses, banned crates and advisories
	@scripts/tool cargo-deny cargo-deny 0.19.0
	$(CARGO) deny check --hide-inclusion-graph licenses bans sources
	@scripts/advisories

# Benchmarks and chaos tests select the same packages, so that they share every crate. HERMOD_BIN=file measures an
# existing binary. As in `debug`, `--examples` selects the features that the tests are built with.
BENCH_PROFILE = $(if $(filter file,$(origin PROFILE)),perf,$(PROFILE))
BENCH_DIR = $(TARGET)/$(patsubst dev,debug,$(BENCH_PROFILE))
BENCH = $(BENCH_WRAPPER) $(BENCH_DIR)/hermod-benches
BENCH_BUILD = $(CARGO) build --profile $(BENCH_PROFILE) $(if $(filter dev,$(BENCH_PROFILE)),--examples) \
	-p hermod-benches -p hermod-chaos -p hermod-node
build-benchmarks:
	@scripts/servers build
	$(BENCH_BUILD) --bin hermod-benches

# For the benchmarks that start a node with a metadata store.
build-benchmarked-node: build-benchmarks
	$(if $(HERMOD_BIN),,$(BENCH_BUILD) --bin hermod)

# For those that start only `hermod run`, `copy` or `verify`, and so need no optimized platform.
build-benchmarked-commands: build-benchmarks
	$(if $(HERMOD_BIN),,$(BENCH_BUILD) --bin hermod --config 'profile.$(BENCH_PROFILE).package.hermod-platform.opt-level=0')

PROFILED = $(subst /, ,$(WORKLOAD))
profile: ## Prints where the CPU time of WORKLOAD goes, given as BENCHMARK or BENCHMARK/WORKLOAD, such as files/long
	@$(if $(WORKLOAD),,$(error name a workload, as in `make profile WORKLOAD=files/long`))
	@scripts/servers profile
	@$(MAKE) --no-print-directory bench-$(word 1,$(PROFILED)) ONLY=$(word 2,$(PROFILED)) RUNS=1 BENCH_WRAPPER=scripts/profile

bench: bench-wal bench-engine bench-nodes bench-ingest bench-files bench-postgres bench-capture bench-replication bench-script bench-verify bench-metadata bench-history bench-search bench-clickhouse bench-mongodb bench-brokers bench-distance bench-cluster bench-latency bench-queue ## Runs all benchmarks; QUICK=1 shortens each to a smoke test

# The reference logs are a separate workspace, which keeps their dependencies out of the product.
bench-wal: build-benchmarks ## WAL against the raw device and other logs; writes target/bench/wal.json
	@scripts/servers build
	$(CARGO) build --release --manifest-path benches/peers/Cargo.toml
	HERMOD_PEERS=$(abspath $(or $(CARGO_TARGET_DIR),benches/peers/target))/release/hermod-peers \
		$(BENCH) wal

bench-engine: build-benchmarks ## Engine with the ring and file buffers; writes target/bench/engine.json
	$(BENCH) engine

bench-nodes: build-benchmarks ## Cost of each step type, and expressions against bare VRL; writes target/bench/nodes.json
	$(BENCH) nodes

bench-ingest: build-benchmarked-commands ## Webhook ingest against nginx and Redis; writes target/bench/ingest.json
	@scripts/servers bench
	$(BENCH) ingest

bench-files: build-benchmarked-commands ## File to file against jq and cp; writes target/bench/files.json
	$(BENCH) files

bench-postgres: build-benchmarks ## PostgreSQL sink against psql's \copy; writes target/bench/postgres.json
	@scripts/servers bench
	$(BENCH) postgres

# Debezium needs Maven; without it, its rows are omitted.
bench-capture: build-benchmarks ## CDC against the databases' own clients and Debezium; writes target/bench/capture.json
	@scripts/servers bench
	HERMOD_DEBEZIUM="$$(benches/debezium/build)" $(BENCH) capture

bench-replication: build-benchmarked-commands ## Database copies against CREATE SUBSCRIPTION, pg_restore, psql, pgloader and mysqldump; writes target/bench/replication.json
	@scripts/servers bench
	$(BENCH) replication

# Without BASELINE, the benchmark is skipped.
bench-script: build-benchmarked-commands ## Rate and CPU per row of a VRL program against the release binary BASELINE; writes target/bench/script.json
	$(BENCH) script

bench-verify: build-benchmarked-commands ## `hermod verify` against psql's \copy; writes target/bench/verify.json
	@scripts/servers bench
	$(BENCH) verify

bench-metadata: build-benchmarked-node ## Three-node metadata store against etcd; writes target/bench/metadata.json
	@scripts/servers bench
	$(BENCH) metadata

bench-history: build-benchmarks ## Metrics history for 30 days and 1,000 workflows; writes target/bench/history.json
	$(BENCH) history

bench-search: build-benchmarks ## Elasticsearch sink against raw bulk requests; writes target/bench/search.json
	@scripts/servers bench
	$(BENCH) search

bench-clickhouse: build-benchmarked-commands ## ClickHouse sink against ready-made RowBinary inserts; writes target/bench/clickhouse.json
	@scripts/servers test-python
	$(BENCH) clickhouse

bench-mongodb: build-benchmarks ## MongoDB snapshot against the official driver; writes target/bench/mongodb.json
	$(BENCH) mongodb

# Unavailable tools are reported and their rows omitted.
bench-brokers: build-benchmarks ## Kafka, NATS, Redis and RabbitMQ connectors against the brokers' own tools; writes target/bench/brokers.json
	@scripts/servers bench
	HERMOD_NATS="$$(benches/brokers/nats)" HERMOD_PERF_TEST="$$(benches/brokers/rabbitmq)" $(BENCH) brokers

bench-distance: build-benchmarked-commands ## HTTP sinks and lookups against a service that takes 100 ms; writes target/bench/distance.json
	$(BENCH) distance

bench-cluster: build-benchmarked-node ## Cluster buffer against one node and NATS, failover and catch-up; writes target/bench/cluster.json
	@scripts/servers bench
	HERMOD_NATS="$$(benches/brokers/nats cli)" HERMOD_NATS_SERVER="$$(benches/brokers/nats server)" $(BENCH) cluster

bench-latency: build-benchmarked-node ## Time from a commit or a webhook to its arrival, against a subscription and Debezium; writes target/bench/latency.json
	@scripts/servers bench
	HERMOD_DEBEZIUM="$$(benches/debezium/build)" $(BENCH) latency

bench-queue: build-benchmarked-node ## Consumers of a `queue` sink against JetStream and RabbitMQ; writes target/bench/queue.json
	@scripts/servers bench
	HERMOD_NATS="$$(benches/brokers/nats cli)" HERMOD_NATS_SERVER="$$(benches/brokers/nats server)" \
		HERMOD_PERF_TEST="$$(benches/brokers/rabbitmq)" $(BENCH) queue

bench-ui: ## Web UI against its performance budgets (MINUTES=n keeps a tab open that long); writes target/bench/ui.json
	@scripts/servers e2e browser
	@scripts/ui
	$(if $(HERMOD_BIN),,$(BENCH_BUILD) --bin hermod)
	@cd ui && HERMOD_BIN=$(abspath $(or $(HERMOD_BIN),$(BENCH_DIR)/hermod)) npm run --silent bench

# Without NEMESIS, one node is killed CYCLES times. With it, three nodes behind a load balancer run ROUNDS rounds, or
# for MINUTES. The long form is `make chaos NEMESIS=all RUNS=50 MINUTES=10`; its progress output names the FIRST to
# resume from, and SEED=n repeats one run. PROGRAM=file tests an existing binary, PROFILE=dev builds without
# optimization, and LOAD=percent lightens the load. SLOW_SECONDS (60) is the length of a slowdown, and OWNER=1 aims
# every round at the workflow's owner.
ROUNDS ?= 10
CHAOS_PROGRAM = $(or $(PROGRAM),$(BENCH_DIR)/hermod)
CHAOS_BUILD = $(BENCH_BUILD) $(if $(PROGRAM),,--bin hermod)
BUFFER ?= cluster
CHAOS_RUNS = $(if $(SEED),--seed $(SEED),$(if $(FIRST),--seed $(FIRST)) $(if $(filter-out file,$(origin RUNS)),--runs $(RUNS)))
chaos: ## Kills a node under load CYCLES (1000) times; NEMESIS=all|slow|kill,wipe,... ROUNDS=n|MINUTES=n RUNS=n FIRST=s tests a three-node cluster
ifdef NEMESIS
	@scripts/servers chaos
	@$(CHAOS_BUILD) --bin hermod-chaos
	@$(BENCH_DIR)/hermod-chaos --nemesis $(NEMESIS) --buffer $(BUFFER) --consumers \
		$(if $(MINUTES),--minutes $(MINUTES),--rounds $(ROUNDS)) $(CHAOS_RUNS) \
		$(if $(LOAD),--load $(LOAD)) $(if $(SLOW_SECONDS),--slow-seconds $(SLOW_SECONDS)) $(if $(OWNER),--owner) \
		--program $(CHAOS_PROGRAM)
else
	$(if $(PROGRAM),,$(CHAOS_BUILD))
	$(CHAOS_PROGRAM) prove --cycles $(CYCLES)
endif

sweep-postgres: ## Fault-injection sweep for PostgreSQL CDC, RUNS (100) rounds; FIRST=n starts at a seed, SEED=n repeats one
	@scripts/servers test
	HERMOD_SWEEP_RUNS=$(if $(SEED),1,$(RUNS)) HERMOD_SWEEP_FIRST=$(or $(SEED),$(FIRST),1) \
		$(CARGO) test --workspace --test main -- sweep_postgres --include-ignored --nocapture

# No sanitizer: the crates under test have no `unsafe` of their own, so the targets look for panics and violated
# invariants. (The binary has one such call, which configures its allocator.) New inputs go to `fuzz/found`, which is
# not committed; `fuzz/corpus` holds the curated ones.
fuzz: ## Runs each fuzz target for FUZZ_SECONDS (60); needs nightly Rust
	@scripts/tool cargo-fuzz cargo-fuzz 0.13.2
	@set -e; for target in $(FUZZ_TARGETS); do \
		echo "fuzz: $$target for $(FUZZ_SECONDS) s"; \
		mkdir -p fuzz/found/$$target; \
		$(CARGO) +nightly fuzz run --sanitizer none $$target fuzz/found/$$target fuzz/corpus/$$target -- -max_total_time=$(FUZZ_SECONDS) -rss_limit_mb=4096; \
	done

fuzz-api: debug ## Fuzzes the API with schemathesis for FUZZ_SECONDS (60) per role; needs Python
	@SECONDS_EACH=$(FUZZ_SECONDS) scripts/fuzz-api $(TARGET)/debug/hermod

# Without Node.js, the binary serves a page that says the UI was not built.
ui: ## Lints, tests and builds the web UI, which the next build embeds; needs Node.js 26
	@scripts/ui
	cd ui && npm run api && npx --no-install tsc --noEmit && npm run lint && npm test

e2e: ## Runs the browser tests against the debug binary; needs Node.js 26
	@scripts/servers e2e
	@scripts/ui
	@$(MAKE) --no-print-directory debug
	@mkdir -p $(TARGET)/test-logs
	@cd ui && HERMOD_BIN=$(TARGET)/debug/hermod E2E_TIMES=$(TARGET)/test-logs/browser.times npm run --silent e2e

docs-images: ## Runs the browser tests that make the manual's screenshots
	@scripts/servers e2e
	@scripts/ui
	@$(MAKE) --no-print-directory debug
	@cd ui && HERMOD_BIN=$(TARGET)/debug/hermod UPDATE_DOCS=1 node --test $$(grep -l saveManualImage e2e/*.mjs)

docs: ## Builds the manual into docs/book
	@scripts/tool mdbook mdbook 0.5.4
	mdbook build docs
