//! Converts between [`ExecutionPlan`] and the released [`WorkflowPlan`].
//!
//! Applications construct `WorkflowPlan`, so it cannot gain fields. It carries workflow options in
//! the `config` of its first source step, a connector's options in that connector's step, and
//! auxiliary sinks and lookup sources among its sinks. Only this module knows that encoding.

mod lookup_adapter;

use serde::de::DeserializeOwned;
use serde_json::{Map, Value, json};

use super::{
    BufferLocation, ExecutionPlan, IdempotencyPlan, KeySettings, LANES_MAX, LaneKey, LanePlan,
    LookupSource, SafetyChecks, SinkOptions, SinkPlan, StepDocument, WorkflowOptions, WorkflowPlan,
    lanes_unsupported_reason,
};
use crate::primitives::request_pool::REQUESTS_MAX;
use lookup_adapter::LOOKUP_SOURCE_KIND;

const BUFFER_REPLICAS: &str = "buffer_copies";
const BUFFER_SINK: &str = "buffer_sink_id";
const CLUSTER_BUFFER: &str = "cluster_buffer";
const DEAD_LETTER_AFTER: &str = "dead_letter_after";
const DEAD_LETTER_SINK: &str = "dead_letter_sink_id";
const HEAL_WITHIN: &str = "heal_within";
const IDEMPOTENCY: &str = "idempotency";
const ISOLATES_KEYS: &str = "isolates_keys";
const KEEP: &str = "keep";
const KEY_SETTINGS: &str = "key_settings";
const LANES: &str = "lanes";
const MAX_TABLES: &str = "max_tables";
const ON_OVERSIZED: &str = "on_oversized";
const ON_TABLE_EVENT: &str = "on_table_event";
const PRIORITIZE_DEAD_LETTERS: &str = "prioritize_dlq";
const RATE_LIMIT: &str = "rate_limit";
const REPLICATES_SOURCE: &str = "replicates_source";
const SHARD_KEY: &str = "shard_key";
const SOURCE_KEYS: &str = "source_keys";
const STORED_HEADERS: &str = "stored_headers";
const STRICT_CHECKS: &str = "strict_checks";
const VERIFY: &str = "verify";

/// Returns the keys that encode options in a step of the given type. Graphs that earlier releases
/// stored with a backlog have them too.
pub(crate) fn encoded_option_keys(step_type: &str) -> &'static [&'static str] {
    match step_type {
        "source" => &[
            BUFFER_REPLICAS,
            BUFFER_SINK,
            CLUSTER_BUFFER,
            DEAD_LETTER_SINK,
            IDEMPOTENCY,
            ISOLATES_KEYS,
            KEEP,
            KEY_SETTINGS,
            MAX_TABLES,
            ON_OVERSIZED,
            PRIORITIZE_DEAD_LETTERS,
            REPLICATES_SOURCE,
            SOURCE_KEYS,
            STORED_HEADERS,
            STRICT_CHECKS,
            VERIFY,
        ],
        "sink" => &[
            DEAD_LETTER_AFTER,
            HEAL_WITHIN,
            LANES,
            ON_TABLE_EVENT,
            RATE_LIMIT,
            SHARD_KEY,
        ],
        _ => &[],
    }
}

impl From<WorkflowPlan> for ExecutionPlan {
    fn from(mut plan: WorkflowPlan) -> Self {
        let options = plan.options();
        let lookup_sources = plan
            .sinks
            .extract_if(.., |sink| sink.kind == LOOKUP_SOURCE_KIND)
            .map(LookupSource::from)
            .collect();
        let auxiliary_ids = [
            options.dead_letter_sink.as_deref(),
            options.buffer_location.remote_sink(),
        ];
        let auxiliary_sinks = plan
            .sinks
            .extract_if(.., |sink| auxiliary_ids.contains(&Some(&*sink.id)))
            .collect();
        let sink_options = plan
            .sinks
            .iter()
            .filter_map(|sink| {
                let step = plan.connector_step("sink", &sink.id)?;
                Some((sink.id.clone(), decode_sink_options(&step.config, sink)))
            })
            .collect();

        for step in &mut plan.graph.nodes {
            let encoded = encoded_option_keys(&step.kind);
            step.config
                .retain(|key, _| !encoded.contains(&key.as_str()));
        }

        Self {
            id: plan.id,
            name: plan.name,
            active: plan.active,
            acknowledge: plan.acknowledge,
            buffer: plan.buffer,
            options,
            source: plan.source,
            lookup_sources,
            sinks: plan.sinks,
            sink_options,
            auxiliary_sinks,
            graph: plan.graph,
        }
    }
}

impl From<ExecutionPlan> for WorkflowPlan {
    fn from(plan: ExecutionPlan) -> Self {
        let mut released = plan.public_view();
        released.sinks.extend(plan.auxiliary_sinks);
        released
            .sinks
            .extend(plan.lookup_sources.into_iter().map(SinkPlan::from));
        released
    }
}

impl ExecutionPlan {
    /// Returns the plan as a running workflow shows it, with only the sinks that have a cursor.
    pub(crate) fn public_view(&self) -> WorkflowPlan {
        let mut graph = self.graph.clone();
        if let Some(step) = graph.nodes.iter_mut().find(|step| step.kind == "source") {
            encode_workflow_options(&self.options, &mut step.config);
        }
        for step in graph.nodes.iter_mut().filter(|step| step.kind == "sink") {
            encode_sink_options(
                &self.options_of(&step.ref_id.as_str().into()),
                &mut step.config,
            );
        }

        WorkflowPlan {
            id: self.id.clone(),
            name: self.name.clone(),
            active: self.active,
            acknowledge: self.acknowledge,
            buffer: self.buffer,
            source: self.source.clone(),
            sinks: self.sinks.clone(),
            graph,
        }
    }
}

impl WorkflowPlan {
    /// Returns whether the workflow's data is replicated across the nodes of the cluster.
    pub fn uses_cluster_buffer(&self) -> bool {
        self.options().buffer_location == BufferLocation::Cluster
    }

    /// Returns the sinks that are written to.
    pub fn written(&self) -> impl Iterator<Item = &SinkPlan> {
        self.sinks
            .iter()
            .filter(|sink| sink.kind != LOOKUP_SOURCE_KIND)
    }

    pub(crate) fn options(&self) -> WorkflowOptions {
        let Some(first) = self.graph.nodes.iter().find(|step| step.kind == "source") else {
            return WorkflowOptions::default();
        };
        let config = &first.config;
        let buffer_location = match decode::<String>(config, BUFFER_SINK) {
            Some(sink) => BufferLocation::Remote {
                sink: sink.into(),
                replicas: decode(config, BUFFER_REPLICAS),
            },
            None if config.contains_key(CLUSTER_BUFFER) => BufferLocation::Cluster,
            None => BufferLocation::Local,
        };

        WorkflowOptions {
            buffer_location,
            dead_letter_sink: decode::<String>(config, DEAD_LETTER_SINK).map(Into::into),
            prioritizes_dead_letters: config.contains_key(PRIORITIZE_DEAD_LETTERS),
            stops_at_oversized: self
                .connector_step("source", &self.source.id)
                .and_then(|step| step.config.get(ON_OVERSIZED))
                .is_some_and(|policy| policy == "stop"),
            isolates_keys: config.contains_key(ISOLATES_KEYS),
            replicates_source: config.contains_key(REPLICATES_SOURCE),
            checks: if config.contains_key(STRICT_CHECKS) {
                SafetyChecks::Strict
            } else {
                SafetyChecks::Lenient
            },
            key_settings: KeySettings {
                fingerprint: decode(config, KEY_SETTINGS).unwrap_or(0),
                sources: decode(config, SOURCE_KEYS).unwrap_or_default(),
            },
            stored_headers: decode(config, STORED_HEADERS).unwrap_or_default(),
            max_tables: decode(config, MAX_TABLES),
            retention: decode(config, KEEP),
            idempotency: decode(config, IDEMPOTENCY).unwrap_or_default(),
            verification: decode(config, VERIFY),
        }
    }

    fn connector_step(&self, kind: &str, id: &str) -> Option<&StepDocument> {
        self.graph
            .nodes
            .iter()
            .find(|step| step.kind == kind && step.ref_id == id)
    }
}

fn encode_workflow_options(options: &WorkflowOptions, config: &mut Map<String, Value>) {
    let WorkflowOptions {
        buffer_location,
        dead_letter_sink,
        prioritizes_dead_letters,
        stops_at_oversized,
        replicates_source,
        isolates_keys,
        key_settings,
        stored_headers,
        max_tables,
        checks,
        retention,
        idempotency,
        verification,
    } = options;

    match buffer_location {
        BufferLocation::Local => {}
        BufferLocation::Cluster => encode(config, CLUSTER_BUFFER, Some(true)),
        BufferLocation::Remote { sink, replicas } => {
            encode(config, BUFFER_SINK, Some(&**sink));
            encode(config, BUFFER_REPLICAS, *replicas);
        }
    }
    encode(config, DEAD_LETTER_SINK, dead_letter_sink.as_deref());
    encode(
        config,
        PRIORITIZE_DEAD_LETTERS,
        prioritizes_dead_letters.then_some(true),
    );
    encode(config, ON_OVERSIZED, stops_at_oversized.then_some("stop"));
    encode(config, ISOLATES_KEYS, isolates_keys.then_some(true));
    encode(config, REPLICATES_SOURCE, replicates_source.then_some(true));
    encode(
        config,
        STRICT_CHECKS,
        (*checks == SafetyChecks::Strict).then_some(true),
    );
    encode(
        config,
        KEY_SETTINGS,
        Some(key_settings.fingerprint).filter(|fingerprint| *fingerprint != 0),
    );
    encode(
        config,
        SOURCE_KEYS,
        Some(&key_settings.sources).filter(|sources| !sources.is_empty()),
    );
    encode(
        config,
        STORED_HEADERS,
        Some(stored_headers).filter(|headers| !headers.is_empty()),
    );
    encode(config, MAX_TABLES, *max_tables);
    encode(config, KEEP, *retention);
    encode(config, VERIFY, verification.as_ref());
    if *idempotency != IdempotencyPlan::default() {
        encode(config, IDEMPOTENCY, Some(idempotency));
    }
}

fn encode_sink_options(options: &SinkOptions, config: &mut Map<String, Value>) {
    let SinkOptions {
        ignores_table_events,
        rate_limit,
        lanes,
        dead_letter_after_ms,
        heal_within_ms,
    } = options;

    encode(
        config,
        ON_TABLE_EVENT,
        ignores_table_events.then_some("ignore"),
    );
    encode(config, RATE_LIMIT, *rate_limit);
    encode(config, DEAD_LETTER_AFTER, *dead_letter_after_ms);
    encode(config, HEAL_WITHIN, *heal_within_ms);
    if let Some(LanePlan { count, key }) = lanes {
        encode(config, LANES, Some(count));
        encode(config, SHARD_KEY, Some(key.to_string()));
    }
}

fn decode_sink_options(config: &Map<String, Value>, sink: &SinkPlan) -> SinkOptions {
    // A plan that an application built has not been validated.
    let count_max = if sink.factory.terms().requests.is_some() {
        REQUESTS_MAX
    } else {
        LANES_MAX
    };
    let count = decode::<usize>(config, LANES)
        .filter(|count| *count > 1 && lanes_unsupported_reason(&*sink.factory).is_none())
        .map(|count| count.min(count_max));
    let key = decode::<String>(config, SHARD_KEY).and_then(|key| {
        let unordered = (key == LaneKey::Unordered.to_string()).then_some(LaneKey::Unordered);
        LaneKey::parse(&key).ok().or(unordered)
    });

    SinkOptions {
        ignores_table_events: config
            .get(ON_TABLE_EVENT)
            .is_some_and(|policy| policy == "ignore"),
        rate_limit: decode(config, RATE_LIMIT),
        dead_letter_after_ms: decode(config, DEAD_LETTER_AFTER),
        heal_within_ms: decode(config, HEAL_WITHIN),
        lanes: count.zip(key).map(|(count, key)| LanePlan { count, key }),
    }
}

fn encode(config: &mut Map<String, Value>, key: &str, value: Option<impl serde::Serialize>) {
    config.extend(value.map(|value| (key.to_owned(), json!(value))));
}

fn decode<T: DeserializeOwned>(config: &Map<String, Value>, key: &str) -> Option<T> {
    let mut value = config.get(key)?.clone();
    // Earlier releases wrote `null` for a member that has its default.
    if let Value::Object(members) = &mut value {
        members.retain(|_, member| !member.is_null());
    }
    serde_json::from_value(value).ok()
}
