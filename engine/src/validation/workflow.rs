//! Parses the workflow-level settings.

use std::ops::RangeInclusive;

use hermod_sdk::{DeliveryGuarantee, SinkDurability, Text};
use serde_json::{Map, Value};

use super::{
    connector::check_id,
    delivery::retry_plan,
    graph::{self, DraftGraph},
    keys,
    lanes::{self, ShardingSettings},
    retention,
    schema::{self, BundledSchema},
};
use crate::plan::{
    AcknowledgmentLevel, BufferPlan, DeliveryPlan, DocumentSection, OnSlowSink, SinkPlan,
    UnparsedKeys, ValidationReport,
    extra_settings::{
        BUFFER_COPIES, BUFFER_SINK, CLUSTER_BUFFER, DEAD_LETTER_SINK, PRIORITIZE_DEAD_LETTERS,
    },
};

/// Valid number of messages in a ring. Each has a few hundred bytes of overhead (I9).
const RING_MESSAGES: RangeInclusive<u64> = 1..=(1 << 20);

/// Valid ring size, in bytes (I9).
const RING_BYTES: RangeInclusive<u64> = 1..=(4 << 30);

/// Valid backlog limit in the log, in bytes. The largest batch must fit in an empty buffer.
const FILE_BYTES: RangeInclusive<u64> = (64 << 20)..=(1 << 50);

/// Valid number of replicas of a remote buffer.
const REPLICAS: RangeInclusive<u64> = 1..=5;

/// The acknowledgment level at which a majority of the replicas have a message.
const REPLICATED: &str = "replicated";

/// The `workflow` section of a definition.
pub(super) struct WorkflowSettings {
    pub(super) id: Option<Text>,
    pub(super) name: Option<Text>,
    pub(super) active: bool,
    pub(super) buffer: BufferPlan,
    /// Default delivery settings for the sinks.
    pub(super) delivery: DeliveryPlan,
    pub(super) require: SinkRequirements,
    pub(super) graph: Option<DraftGraph>,
    /// Extra settings, such as those for dead letters and a remote buffer.
    pub(super) extra_settings: Map<String, Value>,
    pub(super) sharding: ShardingSettings,
    acknowledge: Option<AcknowledgmentLevel>,
}

/// The minimum guarantees that every sink must provide.
#[derive(Default)]
pub(super) struct SinkRequirements {
    confirms: Option<SinkDurability>,
    repeats: Option<DeliveryGuarantee>,
}

/// Parses the `workflow` section.
pub(super) fn read(
    section: &mut DocumentSection<'_>,
    schemas: &[BundledSchema],
    report: &mut ValidationReport,
) -> WorkflowSettings {
    let name = section.text("name", report);
    let id = section.text("id", report).or(name);
    if let Some(id) = id {
        check_id(id, &section.pointer_to("id"), report);
    } else {
        let message = "`id` is missing, and there is no `name` to use instead";
        report.error(section.pointer(), message);
    }
    let active = section.flag("active", report).unwrap_or(true);
    let mut extra_settings = Map::new();
    let buffer = read_buffer(section, &mut extra_settings, report);
    let acknowledge = read_acknowledge(section, &extra_settings, report);
    let mut delivery = DeliveryPlan::default();
    if matches!(buffer, BufferPlan::Ring { .. }) {
        delivery.on_slow_sink = OnSlowSink::Block;
    }
    delivery.retry = retry_plan(
        section,
        "max_retries",
        "retry_interval",
        &delivery.retry,
        report,
    );
    let require = SinkRequirements::read(section, report);
    let graph = graph::read(section, report);
    read_dead_letter_settings(section, &mut extra_settings, report);
    retention::read(section, &buffer, &mut extra_settings, report);
    super::idempotency::read(section, &buffer, &mut extra_settings, report);
    super::verification::read(section, &mut extra_settings, report);
    schema::read(section, schemas, &mut extra_settings, report);
    let sharding = lanes::read(section, report);
    section.check_unread_keys(&keys::WORKFLOW, report);
    WorkflowSettings {
        id: id.map(Text::from),
        name: name.or(id).map(Text::from),
        active,
        buffer,
        delivery,
        require,
        graph,
        extra_settings,
        sharding,
        acknowledge,
    }
}

fn read_dead_letter_settings(
    section: &mut DocumentSection<'_>,
    extra_settings: &mut Map<String, Value>,
    report: &mut ValidationReport,
) {
    let sink = section.text(DEAD_LETTER_SINK, report);
    if let Some(sink) = sink.filter(|sink| !sink.is_empty()) {
        extra_settings.insert(DEAD_LETTER_SINK.to_owned(), sink.into());
    }
    if section.flag(PRIORITIZE_DEAD_LETTERS, report) == Some(true) {
        extra_settings.insert(PRIORITIZE_DEAD_LETTERS.to_owned(), true.into());
    }
}

/// Parses the acknowledgment level. With a remote buffer, `replicated` takes the place of
/// `durable`: a majority of its servers have the message, and they decide when to sync it.
/// With the cluster buffer, both mean that a majority has fsynced it.
fn read_acknowledge(
    section: &mut DocumentSection<'_>,
    extra_settings: &Map<String, Value>,
    report: &mut ValidationReport,
) -> Option<AcknowledgmentLevel> {
    let is_remote = extra_settings.contains_key(BUFFER_SINK);
    let is_replicated = is_remote || extra_settings.contains_key(CLUSTER_BUFFER);
    let requested = section.value("acknowledge").and_then(Value::as_str);
    let requested = requested.map(|requested| requested.trim().to_ascii_lowercase());
    let message = match requested.as_deref() {
        Some(REPLICATED) if !is_replicated => {
            "`replicated` requires a buffer of type `cluster`, `nats` or `kafka`; use `durable`"
        }
        Some("durable") if is_remote => {
            "a remote buffer confirms messages before they are on disk; use `replicated`"
        }
        _ => {
            let mut options = vec![("delivered", AcknowledgmentLevel::Delivered)];
            options.extend((!is_remote).then_some(("durable", AcknowledgmentLevel::Durable)));
            options.extend(is_replicated.then_some((REPLICATED, AcknowledgmentLevel::Durable)));
            return section.one_of("acknowledge", &options, report);
        }
    };
    report.error(section.pointer_to("acknowledge"), message);
    None
}

/// The buffer type.
#[derive(Clone, Copy, PartialEq, Eq)]
enum BufferKind {
    File,
    Cluster,
    Ring,
    Remote,
}

fn read_buffer(
    section: &mut DocumentSection<'_>,
    extra_settings: &mut Map<String, Value>,
    report: &mut ValidationReport,
) -> BufferPlan {
    let Some(mut buffer) = section.section("buffer", report) else {
        return BufferPlan::FILE;
    };
    let kinds = [
        ("file", BufferKind::File),
        ("cluster", BufferKind::Cluster),
        ("ring", BufferKind::Ring),
        ("nats", BufferKind::Remote),
        ("kafka", BufferKind::Remote),
        // Go Hermod's name for `file`.
        ("file_buffer", BufferKind::File),
    ];
    let kind = buffer.one_of("type", &kinds, report);
    if kind.is_none() && buffer.value("type").is_none() {
        report.error(
            buffer.pointer(),
            "`type` is missing; use `file`, `cluster`, `ring`, `nats` or `kafka`",
        );
    }
    if kind == Some(BufferKind::Remote) {
        read_remote_buffer(&mut buffer, extra_settings, report);
        return BufferPlan::FILE;
    }
    let BufferPlan::Ring {
        mut messages,
        mut bytes,
    } = BufferPlan::RING
    else {
        return BufferPlan::FILE;
    };
    if kind == Some(BufferKind::Cluster) {
        extra_settings.insert(CLUSTER_BUFFER.to_owned(), true.into());
    }
    if matches!(kind, Some(BufferKind::File | BufferKind::Cluster)) {
        let bytes_max = buffer.number("bytes", FILE_BYTES, report);
        if kind == Some(BufferKind::File) {
            // Only a cluster's scheduler acts on this key.
            buffer.one_of("failover", &[("takeover", ()), ("wait", ())], report);
        }
        buffer.check_unread_keys(&UnparsedKeys::NONE, report);
        return BufferPlan::File { bytes_max };
    }
    if let Some(number) = buffer.number("messages", RING_MESSAGES, report) {
        messages = number as usize;
    }
    if let Some(number) = buffer.number("bytes", RING_BYTES, report) {
        bytes = number as usize;
    }
    buffer.check_unread_keys(&UnparsedKeys::NONE, report);
    if kind == Some(BufferKind::Ring) {
        BufferPlan::Ring { messages, bytes }
    } else {
        BufferPlan::FILE
    }
}

/// Parses the settings of a remote buffer.
fn read_remote_buffer(
    buffer: &mut DocumentSection<'_>,
    extra_settings: &mut Map<String, Value>,
    report: &mut ValidationReport,
) {
    if let Some(sink) = buffer.required("sink_id", report) {
        extra_settings.insert(BUFFER_SINK.to_owned(), sink.into());
    }
    if let Some(replicas) = buffer.number("replicas", REPLICAS, report) {
        extra_settings.insert(BUFFER_COPIES.to_owned(), replicas.into());
    }
    buffer.check_unread_keys(&UnparsedKeys::NONE, report);
}

impl WorkflowSettings {
    /// Returns the acknowledgment level. The default depends on the source and the buffer.
    pub(super) fn level(
        &self,
        rereadable: bool,
        report: &mut ValidationReport,
    ) -> AcknowledgmentLevel {
        let is_ring = matches!(self.buffer, BufferPlan::Ring { .. });
        let default = if rereadable || is_ring {
            AcknowledgmentLevel::Delivered
        } else {
            AcknowledgmentLevel::Durable
        };
        let level = self.acknowledge.unwrap_or(default);
        if is_ring && level == AcknowledgmentLevel::Durable {
            // I1: data that is only in memory is not durable.
            report.error(
                "/workflow/buffer/type",
                "a `ring` buffer is in memory and does not support `acknowledge: durable`; use \
                 `file` or `acknowledge: delivered`",
            );
        }
        level
    }
}

impl SinkRequirements {
    fn read(section: &mut DocumentSection<'_>, report: &mut ValidationReport) -> Self {
        let Some(mut require) = section.section("require", report) else {
            return Self::default();
        };
        let confirms = [SinkDurability::Accepted, SinkDurability::Durable]
            .map(|value| (confirms_name(value), value));
        let repeats = [
            DeliveryGuarantee::AtLeastOnce,
            DeliveryGuarantee::Idempotent,
            DeliveryGuarantee::Transactional,
        ];
        let repeats = repeats.map(|value| (repeats_name(value), value));
        let requirements = Self {
            confirms: require.one_of("confirms", &confirms, report),
            repeats: require.one_of("repeats", &repeats, report),
        };
        require.check_unread_keys(&UnparsedKeys::NONE, report);
        requirements
    }

    /// Rejects a sink that does not meet the requirements.
    pub(super) fn check(&self, sink: &SinkPlan, report: &mut ValidationReport) {
        let (confirms, repeats) = (sink.factory.spec().confirms, sink.factory.repeats());
        let id = &sink.id;
        if let Some(required) = self.confirms.filter(|required| confirms < *required) {
            let (actual, required) = (confirms_name(confirms), confirms_name(required));
            let message = format!(
                "sink `{id}` provides `confirms: {actual}`, which is weaker than the required `{required}`"
            );
            report.error("/workflow/require/confirms", message);
        }
        if let Some(required) = self.repeats.filter(|required| repeats < *required) {
            let (actual, required) = (repeats_name(repeats), repeats_name(required));
            let message = format!(
                "sink `{id}` provides `repeats: {actual}`, which is weaker than the required `{required}`"
            );
            report.error("/workflow/require/repeats", message);
        }
    }
}

fn confirms_name(confirms: SinkDurability) -> &'static str {
    match confirms {
        SinkDurability::Accepted => "accepted",
        SinkDurability::Durable => "durable",
    }
}

fn repeats_name(repeats: DeliveryGuarantee) -> &'static str {
    match repeats {
        DeliveryGuarantee::AtLeastOnce => "at_least_once",
        DeliveryGuarantee::Idempotent => "idempotent",
        DeliveryGuarantee::Transactional => "transactional",
    }
}
