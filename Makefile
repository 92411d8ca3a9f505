# `make` alone shows what there is. Every target works on a fresh clone with Rust 1.95 and, for tests, on Debian 12.
.DEFAULT_GOAL := help
.PHONY: help run release deb packaging cluster test outside mixed-cluster crash model lint licences bench bench-wal bench-engine bench-nodes bench-ingest bench-files bench-postgres bench-capture bench-metadata bench-history bench-search bench-brokers bench-ui chaos sweep-postgres sweep-mysql sweep-disks fuzz fuzz-api ui e2e docs

CARGO ?= cargo
# `cargo install` puts tools there; it is not on everyone's PATH.
export PATH := $(if $(CARGO_HOME),$(CARGO_HOME),$(HOME)/.cargo)/bin:$(PATH)

# Most tests wait for servers, not for a processor.
export RUST_TEST_THREADS ?= $(shell n=$$(nproc); echo $$((n > 4 ? n : 4)))

PORT ?= 8080
DATA ?= data
CYCLES ?= 1000
FUZZ_SECONDS ?= 60
FUZZ_TARGETS ?= $(basename $(notdir $(wildcard fuzz/fuzz_targets/*.rs)))

help: ## Shows this list
	@awk 'BEGIN { FS = ":.*## " } /^[a-z0-9%-]+:.*## / { printf "  make %-16s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

# The release profile: the first build takes longer, but what a newcomer tries is the real thing, in
# speed and in memory. `make run PROFILE=dev` builds sooner.
PROFILE ?= release
run: ## Builds all and starts a node with the ready-made workflow of examples/workflows
	@scripts/servers build
	@scripts/ui
	$(CARGO) build --profile $(PROFILE) --bin hermod
	@exec $(or $(CARGO_TARGET_DIR),target)/$(if $(filter dev,$(PROFILE)),debug,$(PROFILE))/hermod \
		--mode=standalone --workflows examples/workflows --data-dir $(DATA) --port $(PORT)

release: ## Builds the program to install, and its debug information as a file of its own; both in target/dist
	@scripts/servers build
	@scripts/ui
	@CARGO=$(CARGO) scripts/release

deb: release ## Builds a Debian package of that program, into the same folder
	@packaging/debian/build

cluster: ## Starts three local nodes, a balancer and a PostgreSQL, and says what to send and what to kill
	@scripts/servers cluster
	@scripts/ui
	$(CARGO) build --profile $(PROFILE) --bin hermod
	@PORT=$(PORT) exec scripts/cluster $(or $(CARGO_TARGET_DIR),target)/$(if $(filter dev,$(PROFILE)),debug,$(PROFILE))/hermod

test: ## Installs the servers that tests need (Debian, as root) and runs all tests
	@scripts/servers test
	@scripts/ui
	$(CARGO) test --workspace --all-features

outside: ## Builds and runs outside programs and `cargo install` against the committed HEAD, with the newest dependencies
	@scripts/servers test
	@CARGO=$(CARGO) scripts/outside

mixed-cluster: ## Builds every release from its source, and upgrades a cluster of each under load
	@scripts/servers test
	@set -e; for source in tests/released/*/source.tar.gz; do tests/released/build $$(basename $$(dirname $$source)); done
	$(CARGO) test --workspace --all-features --test main -- --ignored cluster::versions

# `make test` tries 100,000. A failure says how to see it again, and keeps the disk.
STATES ?= 10000000
crash: ## Recovers the log from STATES (10000000) simulated power losses and from each flipped bit of a segment; FIRST=n begins with that seed, SEED=n repeats one
	HERMOD_WAL_STATES=$(STATES) $(if $(FIRST),HERMOD_WAL_FIRST=$(FIRST)) $(if $(SEED),HERMOD_WAL_SEED=$(SEED)) $(CARGO) test -p hermod-wal --test main -- power:: flips:: cleaning:: --nocapture

# `make test` tries some hundred. What is printed on the way says with which FIRST to go on.
GRAPHS ?= 100000
model: ## Runs GRAPHS (100000) random workflows beside a model of the engine, and compares all that comes out; FIRST=n begins with that seed, SEED=n repeats one
	HERMOD_MODEL_RUNS=$(GRAPHS) $(if $(FIRST),HERMOD_MODEL_FIRST=$(FIRST)) $(if $(SEED),HERMOD_MODEL_SEED=$(SEED)) $(CARGO) test --release -p hermod-engine --test main -- model:: --nocapture

# Each run is a seed with a dozen kills; `make test` makes one to four. FIRST=n begins with that seed, SEED=n repeats one.
RUNS ?= 100
SWEEP = HERMOD_SWEEP_RUNS=$(RUNS) $(if $(FIRST),HERMOD_SWEEP_FIRST=$(FIRST)) $(if $(SEED),HERMOD_SWEEP_SEED=$(SEED)) $(CARGO) test
SWEPT = kafka nats redis rabbitmq mqtt elasticsearch mongodb s3 http
sweep-%: ## For kafka, nats, redis, rabbitmq, mqtt, elasticsearch, mongodb, s3, http: kills all that takes part RUNS (100) times over while messages flow, and compares both ends
	@$(if $(filter $*,$(SWEPT)),,$(error there is no sweep of `$*`; there are $(SWEPT) mysql postgres disks))
	@scripts/servers test
	$(SWEEP) -p hermod-connectors --all-features --test main -- $(if $(filter http,$*),http_source,$*)::kills --nocapture

sweep-mysql: ## The same with a capture of MySQL
	@scripts/servers test
	$(SWEEP) -p hermod-connectors --all-features --lib -- mysql::capture::tests::kills --nocapture

sweep-disks: ## Kills the owner of a workflow and wipes its disk RUNS (100) times over, with the buffer in NATS and then in Kafka
	@scripts/servers test
	$(SWEEP) -p hermod-node --all-features --test main -- lost_disks --nocapture

lint: ## Checks format, lints, API docs, licences, bans and advisories
	$(CARGO) fmt --all --check
	$(CARGO) clippy --workspace --all-targets --all-features -- -D warnings
	RUSTDOCFLAGS="-D warnings" $(CARGO) doc --workspace --no-deps --all-features --quiet
	@$(MAKE) --no-print-directory licences

packaging: ## Checks what is in packaging/ with the tools of those it is for (Debian, as root; needs Python, Node and Go)
	@scripts/servers packaging
	$(CARGO) build --bin hermod
	@scripts/packaging $(or $(CARGO_TARGET_DIR),target)/debug/hermod

licences: ## Checks the dependencies: licences, bans and advisories
	@scripts/tool cargo-deny cargo-deny 0.20.2
	$(CARGO) deny check --hide-inclusion-graph licenses bans sources
	@scripts/advisories

bench: bench-wal bench-engine bench-nodes bench-ingest bench-files bench-postgres bench-capture bench-metadata bench-history bench-search bench-brokers ## Runs all benches; QUICK=1 makes each a short check

# The peers are a workspace of their own: what they bring along is none of the product's dependencies.
bench-wal: ## The log beside the raw device and other logs; writes target/bench/wal.json
	@scripts/servers build
	$(CARGO) build --release --manifest-path benches/peers/Cargo.toml
	HERMOD_PEERS=$(abspath $(or $(CARGO_TARGET_DIR),benches/peers/target))/release/hermod-peers \
		$(CARGO) run --release -p hermod-benches -- wal

bench-engine: ## The engine in memory and through the file buffer; writes target/bench/engine.json
	$(CARGO) run --release -p hermod-benches -- engine

bench-nodes: ## What each type of node costs, and programs beside the library vrl alone; writes target/bench/nodes.json
	$(CARGO) run --release -p hermod-benches -- nodes

bench-ingest: ## Webhooks beside nginx and Redis; writes target/bench/ingest.json
	@scripts/servers bench
	$(CARGO) run --release -p hermod-benches -- ingest

bench-files: ## A file into another beside jq and a plain copy; writes target/bench/files.json
	$(CARGO) run --release -p hermod-benches -- files

bench-postgres: ## The PostgreSQL sink beside psql's \copy; writes target/bench/postgres.json
	@scripts/servers bench
	$(CARGO) run --release -p hermod-benches -- postgres

# The peer is written in Java; without Maven its rows are left out.
bench-capture: ## Change capture beside the databases' own clients and Debezium; writes target/bench/capture.json
	@scripts/servers bench
	HERMOD_DEBEZIUM="$$(benches/debezium/build)" $(CARGO) run --release -p hermod-benches -- capture

bench-metadata: ## Three nodes of the metadata store beside three of etcd; writes target/bench/metadata.json
	@scripts/servers bench
	$(CARGO) run --release -p hermod-benches -- metadata

bench-history: ## What a node remembers of thirty days with a thousand workflows; writes target/bench/history.json
	$(CARGO) run --release -p hermod-benches -- history

bench-search: ## The sink of Elasticsearch and OpenSearch beside bulk requests by hand; writes target/bench/search.json
	@scripts/servers bench
	$(CARGO) run --release -p hermod-benches -- search

# Tools that cannot be had here are named, and their rows left out.
bench-brokers: ## Sinks and sources of Kafka, NATS, Redis and RabbitMQ beside the brokers' own tools; writes target/bench/brokers.json
	@scripts/servers bench
	HERMOD_NATS="$$(benches/brokers/nats)" HERMOD_PERF_TEST="$$(benches/brokers/rabbitmq)" $(CARGO) run --release -p hermod-benches -- brokers

bench-ui: ## The web interface in a browser beside its limits; writes target/bench/ui.json; MINUTES=n watches a tab so long
	@scripts/servers e2e
	@scripts/ui
	$(CARGO) build --release --bin hermod
	@cd ui && HERMOD_BIN=$(abspath $(or $(CARGO_TARGET_DIR),target))/release/hermod npm run --silent figures

# Without NEMESIS: one node, which is killed CYCLES times. With one: three nodes behind a balancer, ROUNDS times.
ROUNDS ?= 10
chaos: ## Kills a node CYCLES times (1000) under load; NEMESIS=kill|pause|partition|mix ROUNDS=n SEED=s: three nodes
ifdef NEMESIS
	@scripts/servers chaos
	@$(CARGO) build --release --bin hermod --bin hermod-chaos -p hermod-node -p hermod-chaos
	@$(or $(CARGO_TARGET_DIR),target)/release/hermod-chaos --nemesis $(NEMESIS) --rounds $(ROUNDS) $(if $(SEED),--seed $(SEED)) \
		--program $(or $(CARGO_TARGET_DIR),target)/release/hermod
else
	$(CARGO) run --release --bin hermod -- prove --cycles $(CYCLES)
endif

sweep-postgres: ## Kills node, server and connections under a capture of PostgreSQL, RUNS (100) times; FIRST=n begins with that seed, SEED=n repeats one
	@scripts/servers test
	HERMOD_SWEEP_RUNS=$(if $(SEED),1,$(RUNS)) HERMOD_SWEEP_FIRST=$(or $(SEED),$(FIRST),1) \
		$(CARGO) test --workspace --all-features --test main -- sweep_postgres --nocapture

# No sanitizer: the code has no `unsafe`, so what is looked for are panics and broken promises. New inputs go to
# `fuzz/found`, which is not kept; `fuzz/corpus` has the chosen ones.
fuzz: ## Runs each fuzz target for FUZZ_SECONDS (60); needs a nightly Rust
	@scripts/tool cargo-fuzz cargo-fuzz 0.13.2
	@set -e; for target in $(FUZZ_TARGETS); do \
		echo "fuzz: $$target for $(FUZZ_SECONDS) s"; \
		mkdir -p fuzz/found/$$target; \
		$(CARGO) +nightly fuzz run --sanitizer none $$target fuzz/found/$$target fuzz/corpus/$$target -- -max_total_time=$(FUZZ_SECONDS) -rss_limit_mb=4096; \
	done

fuzz-api: ## Asks a node everything that schemathesis thinks of, FUZZ_SECONDS (60) as each role; needs Python
	$(CARGO) build --bin hermod
	@SECONDS_EACH=$(FUZZ_SECONDS) scripts/fuzz-api $(or $(CARGO_TARGET_DIR),target)/debug/hermod

# Without Node there is none: the binary then serves a page that says so.
ui: ## Lints, tests and builds the web interface, which the next build takes in; needs Node 20
	cd ui && npm ci --no-audit --no-fund
	cd ui && npm run api -- --check && npm run lint && npm test && npm run build

# Built as `make test` does it: after that there is nothing to compile.
e2e: ## Uses the web interface with a browser, against the debug binary; needs Node 20
	@scripts/servers e2e
	@scripts/ui
	$(CARGO) test --workspace --all-features --no-run --test main
	@cd ui && HERMOD_BIN=$(abspath $(or $(CARGO_TARGET_DIR),target))/debug/hermod npm run --silent e2e

docs: ## Builds the book into docs/book
	@scripts/tool mdbook mdbook 0.5.4
	mdbook build docs
