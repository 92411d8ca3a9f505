//! Parses the workflow-level settings.

use std::ops::RangeInclusive;

use hermod_sdk::{DeliveryGuarantee, SinkDurability, Text};
use serde_json::Value;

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
    AcknowledgmentLevel, BufferLocation, BufferPlan, DeliveryPlan, DocumentSection, OnSlowSink,
    SinkPlan, UnparsedKeys, ValidationReport, WorkflowOptions,
};

/// Valid number of messages in a ring. Each has a few hundred bytes of overhead (I9).
const RING_MESSAGES: RangeInclusive<u64> = 1..=(1 << 20);

/// Valid ring size, in bytes (I9).
const RING_BYTES: RangeInclusive<u64> = 1..=(4 << 30);

/// Valid backlog limit in the log, in bytes. The largest batch must fit in an empty buffer.
const FILE_BYTES: RangeInclusive<u64> = (64 << 20)..=(1 << 50);

/// Valid number of tables with a status. It must fit into 256 MiB of JSON (I9).
const TABLES: RangeInclusive<u64> = 1..=200_000;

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
    pub(super) options: WorkflowOptions,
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
    let (buffer, buffer_location) = read_buffer(section, report);
    let acknowledge = read_acknowledge(section, &buffer_location, report);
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
    let mut graph = graph::read(section, report);
    let options = WorkflowOptions {
        dead_letter_sink: section.text("dead_letter_sink_id", report).map(Text::from),
        prioritizes_dead_letters: section.flag("prioritize_dlq", report) == Some(true),
        max_tables: section
            .number("max_tables", TABLES, report)
            .map(|count| count as usize),
        retention: retention::read(section, &buffer, &buffer_location, report),
        idempotency: super::idempotency::read(section, &buffer, report),
        verification: super::verification::read(section, report),
        buffer_location,
        // The source and the edition decide the rest.
        ..WorkflowOptions::default()
    };
    let schema = schema::read(section, schemas, report);
    if let Some(graph) = &mut graph {
        graph.set_schema(schema);
    }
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
        options,
        sharding,
        acknowledge,
    }
}

/// Parses the acknowledgment level. With a remote buffer, `replicated` takes the place of
/// `durable`: a majority of its servers have the message, and they decide when to sync it.
/// With the cluster buffer, both mean that a majority has fsynced it.
fn read_acknowledge(
    section: &mut DocumentSection<'_>,
    location: &BufferLocation,
    report: &mut ValidationReport,
) -> Option<AcknowledgmentLevel> {
    let is_remote = location.is_remote();
    let is_replicated = location.is_replicated();
    let requested = section.value("acknowledge").and_then(Value::as_str);
    let requested = requested.map(|requested| requested.trim().to_ascii_lowercase());
    let message = match requested.as_deref() {
        Some(REPLICATED) if !is_replicated => {
            "`replicated` requires a buffer of type `cluster`, `nats` or `kafka`. Use `durable`"
        }
        Some("durable") if is_remote => {
            "a remote buffer confirms messages before they are on disk. Use `replicated`"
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
    report: &mut ValidationReport,
) -> (BufferPlan, BufferLocation) {
    let Some(mut buffer) = section.section("buffer", report) else {
        return (BufferPlan::FILE, BufferLocation::Local);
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
            "`type` is missing. Use `file`, `cluster`, `ring`, `nats` or `kafka`",
        );
    }

    let (plan, location) = match kind {
        Some(BufferKind::File) => {
            let bytes_max = buffer.number("bytes", FILE_BYTES, report);
            // Only a cluster's scheduler acts on this key.
            buffer.one_of("failover", &[("takeover", ()), ("wait", ())], report);
            (BufferPlan::File { bytes_max }, BufferLocation::Local)
        }
        Some(BufferKind::Cluster) => {
            let bytes_max = buffer.number("bytes", FILE_BYTES, report);
            (BufferPlan::File { bytes_max }, BufferLocation::Cluster)
        }
        Some(BufferKind::Remote) => (BufferPlan::FILE, read_remote_buffer(&mut buffer, report)),
        Some(BufferKind::Ring) => (read_ring(&mut buffer, report), BufferLocation::Local),
        None => {
            // The type is the error, so its limits are not reported as unknown keys.
            read_ring(&mut buffer, report);
            (BufferPlan::FILE, BufferLocation::Local)
        }
    };
    buffer.check_unread_keys(&UnparsedKeys::NONE, report);
    (plan, location)
}

fn read_ring(buffer: &mut DocumentSection<'_>, report: &mut ValidationReport) -> BufferPlan {
    let mut ring = BufferPlan::RING;
    if let BufferPlan::Ring { messages, bytes } = &mut ring {
        if let Some(number) = buffer.number("messages", RING_MESSAGES, report) {
            *messages = number as usize;
        }
        if let Some(number) = buffer.number("bytes", RING_BYTES, report) {
            *bytes = number as usize;
        }
    }
    ring
}

fn read_remote_buffer(
    buffer: &mut DocumentSection<'_>,
    report: &mut ValidationReport,
) -> BufferLocation {
    let sink = buffer.required("sink_id", report);
    let replicas = buffer.number("replicas", REPLICAS, report);
    sink.map_or(BufferLocation::Local, |sink| BufferLocation::Remote {
        sink: sink.into(),
        replicas: replicas.and_then(|count| u8::try_from(count).ok()),
    })
}

impl WorkflowSettings {
    /// Returns the acknowledgment level. The default is `delivered` with a ring, or if the source
    /// `awaits_delivery`.
    pub(super) fn level(
        &self,
        awaits_delivery: bool,
        report: &mut ValidationReport,
    ) -> AcknowledgmentLevel {
        let is_ring = matches!(self.buffer, BufferPlan::Ring { .. });
        let default = if awaits_delivery || is_ring {
            AcknowledgmentLevel::Delivered
        } else {
            AcknowledgmentLevel::Durable
        };
        let level = self.acknowledge.unwrap_or(default);
        if is_ring && level == AcknowledgmentLevel::Durable {
            // I1: data that is only in memory is not durable.
            report.error(
                "/workflow/buffer/type",
                "a `ring` buffer is in memory and does not support `acknowledge: durable`. Use \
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
