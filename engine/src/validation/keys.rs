//! Handling of Go Hermod keys that this implementation does not parse.

use crate::plan::UnparsedKeys;

/// The worker that should run the workflow. Read by workers that share a metadata store.
const WORKER: &str = "worker_id";

/// Says that a source or sink in a file does not belong to that file's workflow.
const SHARED: &str = "shared_definition";

/// Says that a step's source or sink belongs to another workflow.
pub(super) const IS_REFERENCE: &str = "is_reference";

/// Tags for filtering lists.
const TAGS: &str = "tags";

/// User-defined test cases for the workflow.
pub(crate) const TESTS: &str = "tests";

/// Whether a version is rejected if one of its tests fails.
pub(crate) const TESTS_MUST_PASS: &str = "tests_must_pass";

pub(crate) const WORKFLOW: UnparsedKeys = UnparsedKeys {
    inert: &[
        "vhost",
        "tier",
        "workspace_id",
        "status",
        "owner_id",
        "lease_until",
        "cpu_request",
        "memory_request",
        "throughput_request",
        "total_processed",
        "total_errors",
        "total_lag",
        "retention_days",
        "audit_retention",
        "trace_retention",
        "trace_sample_rate",
        "reconnect_interval",
        "created_at",
        "updated_at",
    ],
    silent: &[
        "description",
        super::edition::KEY,
        "icon",
        "color",
        TAGS,
        "notes",
        WORKER,
        TESTS,
        TESTS_MUST_PASS,
    ],
    unsupported: &[
        (
            "dlq_threshold",
            "dead-letter thresholds are not supported yet; alert on `hermod_engine_dead_letters_open` instead",
        ),
        (
            "dry_run",
            "dry runs are not supported yet. Use `hermod validate`",
        ),
        ("cron", "schedules are not supported yet"),
        (
            "idle_timeout",
            "suspending idle workflows is not supported yet",
        ),
    ],
};

const CONNECTOR_INERT: &[&str] = &[
    "vhost",
    "status",
    "workspace_id",
    "sample",
    "created_at",
    "updated_at",
];

pub(crate) const SOURCE: UnparsedKeys = UnparsedKeys {
    inert: CONNECTOR_INERT,
    silent: &["description", TAGS, WORKER, SHARED],
    unsupported: &[(
        "state",
        "importing a Go Hermod position is not supported yet; without it, the source starts \
         where its `config` specifies",
    )],
};

pub(crate) const SINK: UnparsedKeys = UnparsedKeys {
    inert: CONNECTOR_INERT,
    silent: &["description", TAGS, WORKER, SHARED],
    unsupported: &[],
};

pub(crate) const NODE: UnparsedKeys = UnparsedKeys {
    inert: &["unit_tests"],
    silent: &["x", "y", IS_REFERENCE],
    unsupported: &[],
};

pub(crate) const EDGE: UnparsedKeys = UnparsedKeys {
    inert: &[],
    silent: &["target_handle"],
    unsupported: &[],
};

pub(crate) const EDGE_CONFIG: UnparsedKeys = UnparsedKeys {
    inert: &["breakpoint"],
    silent: &[],
    unsupported: &[],
};

/// Keys that Go Hermod writes into a sink's `config`, with advice on where they belong.
pub(crate) const MOVED_FROM_SINK: &[(&str, &str)] = &[
    (
        "batch_size",
        "belongs next to `config`: `batch: {messages: …}`",
    ),
    (
        "batch_bytes",
        "belongs next to `config`: `batch: {bytes: …}`",
    ),
    (
        "batch_timeout",
        "belongs next to `config`: `batch: {wait: …}`",
    ),
    (
        "max_retries",
        "belongs next to `config`: `retry: {max_retries: …}`",
    ),
    (
        "retry_interval",
        "belongs next to `config`: `retry: {interval: …}`",
    ),
    (
        "retry_intervals",
        "a list of intervals is not supported yet. Use `retry: {interval: …, interval_max: …}` next to `config`",
    ),
    ("backpressure_buffer", BACKPRESSURE),
    ("backpressure_strategy", BACKPRESSURE),
    ("sampling_rate", BACKPRESSURE),
    ("spill_path", BACKPRESSURE),
    ("spill_max_size", BACKPRESSURE),
    ("circuit_threshold", BREAKER),
    ("circuit_interval", BREAKER),
    ("circuit_cool_off", BREAKER),
    (
        "shard_count",
        "belongs next to `config`: `lanes: …`. Set the partitioning key on the workflow with `shard_key: …`",
    ),
    (
        "shard_key_meta",
        "belongs at the workflow level, under the same name. To partition by message ID, set \
         `shard_key: \"@id\"` there",
    ),
];

const BACKPRESSURE: &str = "is not needed: messages are never dropped, and a slow sink catches up from the buffer (see \
 `on_slow_sink`, next to `config`)";

const BREAKER: &str = "is not needed: an outage pauses the sink and messages stay in the buffer (see `on_outage`, next to `config`)";
