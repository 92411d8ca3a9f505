//! Handling of Go Hermod keys that this implementation does not parse.

/// The keys of one section that are recognized but not parsed. Any other unparsed key is an error.
pub(crate) struct UnparsedKeys {
    /// Keys that are kept but have no effect. They produce a warning.
    pub(crate) inert: &'static [&'static str],
    /// Descriptive and layout keys, which are kept without a warning.
    pub(crate) silent: &'static [&'static str],
    /// Keys for unimplemented features, with the error message. They are rejected unless empty.
    pub(crate) unsupported: &'static [(&'static str, &'static str)],
}

impl UnparsedKeys {
    /// Allows no keys other than those that are parsed.
    pub(crate) const NONE: Self = Self {
        inert: &[],
        silent: &[],
        unsupported: &[],
    };
}

/// The worker that should run the workflow. Read by workers that share a metadata store.
const WORKER: &str = "worker_id";

/// Tags for filtering lists.
const TAGS: &str = "tags";

/// User-defined test cases for the workflow.
pub(crate) const TESTS: &str = "tests";

/// Whether a version is rejected if one of its tests fails.
pub(crate) const TESTS_MUST_PASS: &str = "tests_must_pass";

pub(super) const WORKFLOW: UnparsedKeys = UnparsedKeys {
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
            "dry runs are not supported yet; use `hermod validate`",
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

pub(super) const SOURCE: UnparsedKeys = UnparsedKeys {
    inert: CONNECTOR_INERT,
    silent: &["description", TAGS, WORKER],
    unsupported: &[(
        "state",
        "importing a Go Hermod position is not supported yet; without it, the source starts \
         where its `config` specifies",
    )],
};

pub(super) const SINK: UnparsedKeys = UnparsedKeys {
    inert: CONNECTOR_INERT,
    silent: &["description", TAGS, WORKER],
    unsupported: &[],
};

pub(super) const NODE: UnparsedKeys = UnparsedKeys {
    inert: &["unit_tests"],
    silent: &["x", "y"],
    unsupported: &[],
};

pub(super) const EDGE: UnparsedKeys = UnparsedKeys {
    inert: &[],
    silent: &["target_handle"],
    unsupported: &[],
};

pub(super) const EDGE_CONFIG: UnparsedKeys = UnparsedKeys {
    inert: &["breakpoint"],
    silent: &[],
    unsupported: &[],
};

/// Keys that Go Hermod writes into a sink's `config`, with advice on where they belong.
pub(super) const MOVED_FROM_SINK: &[(&str, &str)] = &[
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
        "a list of intervals is not supported yet; use `retry: {interval: …, interval_max: …}` next to `config`",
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
        "belongs next to `config`: `lanes: …`; set the partitioning key on the workflow with `shard_key: …`",
    ),
    (
        "shard_key_meta",
        "belongs at the workflow level, under the same name; to partition by message ID, set \
         `shard_key: \"@id\"` there",
    ),
];

const BACKPRESSURE: &str = "is not needed: messages are never dropped, and a slow sink catches up from the buffer (see \
 `on_slow_sink`, next to `config`)";

const BREAKER: &str = "is not needed: an outage pauses the sink and messages stay in the buffer (see `on_outage`, next to `config`)";
