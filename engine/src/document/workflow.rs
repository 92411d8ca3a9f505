//! What a workflow says of itself.

use std::ops::RangeInclusive;

use hermod_sdk::{Confirms, Repeats, Text};
use serde_json::{Map, Value};

use super::{
    BufferPlan, DeliveryPlan, Level, OnSlowSink, SinkPlan,
    connector::check_id,
    custom::{BUFFER_COPIES, BUFFER_SINK, DEAD_LETTER_SINK, PRIORITIZE_DEAD_LETTERS},
    delivery::retry_plan,
    graph::{self, Drawn},
    keep,
    keys::{self, Keys},
    lanes::{self, Sharding},
    report::Report,
    schema::{self, Kept},
    section::Section,
};

/// Messages in a ring: each takes some hundred bytes beside its payload (I9).
const RING_MESSAGES: RangeInclusive<u64> = 1..=(1 << 20);

/// Bytes of messages in a ring (I9).
const RING_BYTES: RangeInclusive<u64> = 1..=(4 << 30);

/// Bytes that the backlog in the log may be limited to: the largest batch must fit in an empty one.
const FILE_BYTES: RangeInclusive<u64> = (64 << 20)..=(1 << 50);

/// Servers that have a copy of a buffer that another system keeps.
const COPIES: RangeInclusive<u64> = 1..=5;

/// The level at which a majority of such servers has a message.
const REPLICATED: &str = "replicated";

/// A workflow's own part of the document.
pub(super) struct Head {
    pub(super) id: Option<Text>,
    pub(super) name: Option<Text>,
    pub(super) active: bool,
    pub(super) buffer: BufferPlan,
    /// Defaults for its sinks.
    pub(super) delivery: DeliveryPlan,
    pub(super) require: Requirements,
    pub(super) graph: Option<Drawn>,
    /// What it says of its dead letters, and of a buffer elsewhere.
    pub(super) custom: Map<String, Value>,
    pub(super) sharding: Sharding,
    acknowledge: Option<Level>,
}

/// The least that every sink must give.
#[derive(Default)]
pub(super) struct Requirements {
    confirms: Option<Confirms>,
    repeats: Option<Repeats>,
}

/// Reads a workflow.
pub(super) fn read(section: &mut Section<'_>, schemas: &[Kept], report: &mut Report) -> Head {
    let name = section.text("name", report);
    let id = section.text("id", report).or(name);
    if let Some(id) = id {
        check_id(id, &section.at("id"), report);
    } else {
        let message = "`id` is missing, and so is `name` that could stand in";
        report.refuse(section.pointer(), message);
    }
    let active = section.flag("active", report).unwrap_or(true);
    let mut custom = Map::new();
    let buffer = buffer(section, &mut custom, report);
    let acknowledge = acknowledge(section, custom.contains_key(BUFFER_SINK), report);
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
    let require = Requirements::read(section, report);
    let graph = graph::read(section, report);
    dead_letters(section, &mut custom, report);
    keep::read(section, &buffer, &mut custom, report);
    schema::read(section, schemas, &mut custom, report);
    let sharding = lanes::of_workflow(section, report);
    section.judge(&keys::WORKFLOW, report);
    Head {
        id: id.map(Text::from),
        name: name.or(id).map(Text::from),
        active,
        buffer,
        delivery,
        require,
        graph,
        custom,
        sharding,
        acknowledge,
    }
}

fn dead_letters(section: &mut Section<'_>, said: &mut Map<String, Value>, report: &mut Report) {
    let sink = section.text(DEAD_LETTER_SINK, report);
    if let Some(sink) = sink.filter(|sink| !sink.is_empty()) {
        said.insert(DEAD_LETTER_SINK.to_owned(), sink.into());
    }
    if section.flag(PRIORITIZE_DEAD_LETTERS, report) == Some(true) {
        said.insert(PRIORITIZE_DEAD_LETTERS.to_owned(), true.into());
    }
}

/// Reads the level. Where another system keeps the buffer, `replicated` is what is `durable` elsewhere: a majority of its servers has
/// a message, and when they sync it is theirs to say.
fn acknowledge(
    section: &mut Section<'_>,
    is_elsewhere: bool,
    report: &mut Report,
) -> Option<Level> {
    let durable = if is_elsewhere {
        REPLICATED
    } else {
        Level::Durable.as_str()
    };
    let said = section.value("acknowledge").and_then(Value::as_str);
    let said = said.map(|said| said.trim().to_ascii_lowercase());
    let message = match said.as_deref() {
        Some(REPLICATED) if !is_elsewhere => {
            "`replicated` is for buffers of type `nats` or `kafka`; here it is `durable`"
        }
        Some("durable") if is_elsewhere => {
            "the servers that keep the buffer confirm a message before it is on their disks: write `replicated`"
        }
        _ => {
            let words = [
                (Level::Delivered.as_str(), Level::Delivered),
                (durable, Level::Durable),
            ];
            return section.one_of("acknowledge", &words, report);
        }
    };
    report.refuse(section.at("acknowledge"), message);
    None
}

/// Where messages wait.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Place {
    File,
    Ring,
    Elsewhere,
}

fn buffer(
    section: &mut Section<'_>,
    custom: &mut Map<String, Value>,
    report: &mut Report,
) -> BufferPlan {
    let Some(mut buffer) = section.section("buffer", report) else {
        return BufferPlan::FILE;
    };
    let places = [
        ("file", Place::File),
        ("ring", Place::Ring),
        ("nats", Place::Elsewhere),
        ("kafka", Place::Elsewhere),
        // The Go Hermod's name for `file`.
        ("file_buffer", Place::File),
    ];
    let place = buffer.one_of("type", &places, report);
    if place.is_none() && buffer.value("type").is_none() {
        report.refuse(
            buffer.pointer(),
            "`type` is missing; it is `file`, `ring`, `nats` or `kafka`",
        );
    }
    if place == Some(Place::Elsewhere) {
        elsewhere(&mut buffer, custom, report);
        return BufferPlan::FILE;
    }
    let BufferPlan::Ring {
        mut messages,
        mut bytes,
    } = BufferPlan::RING
    else {
        return BufferPlan::FILE;
    };
    if place == Some(Place::File) {
        let bytes_max = buffer.number("bytes", FILE_BYTES, report);
        buffer.judge(&Keys::NONE, report);
        return BufferPlan::File { bytes_max };
    }
    if let Some(number) = buffer.number("messages", RING_MESSAGES, report) {
        messages = number as usize;
    }
    if let Some(number) = buffer.number("bytes", RING_BYTES, report) {
        bytes = number as usize;
    }
    buffer.judge(&Keys::NONE, report);
    if place == Some(Place::Ring) {
        BufferPlan::Ring { messages, bytes }
    } else {
        BufferPlan::FILE
    }
}

/// Reads of a buffer that another system keeps.
fn elsewhere(buffer: &mut Section<'_>, custom: &mut Map<String, Value>, report: &mut Report) {
    if let Some(sink) = buffer.required("sink_id", report) {
        custom.insert(BUFFER_SINK.to_owned(), sink.into());
    }
    if let Some(copies) = buffer.number("replicas", COPIES, report) {
        custom.insert(BUFFER_COPIES.to_owned(), copies.into());
    }
    buffer.judge(&Keys::NONE, report);
}

impl Head {
    /// Returns the acknowledge level, by default what the source calls for.
    pub(super) fn level(&self, rereadable: bool, report: &mut Report) -> Level {
        let ring = matches!(self.buffer, BufferPlan::Ring { .. });
        let default = if rereadable || ring {
            Level::Delivered
        } else {
            Level::Durable
        };
        let level = self.acknowledge.unwrap_or(default);
        if ring && level == Level::Durable {
            // I1: what is in memory only is not durable.
            report.refuse(
                "/workflow/buffer/type",
                "a `ring` is in memory and cannot offer `acknowledge: durable`; use `file`, or `acknowledge: delivered`",
            );
        }
        level
    }
}

impl Requirements {
    fn read(section: &mut Section<'_>, report: &mut Report) -> Self {
        let Some(mut require) = section.section("require", report) else {
            return Self::default();
        };
        let confirms = [Confirms::Accepted, Confirms::Durable].map(|one| (confirms_word(one), one));
        let repeats = [
            Repeats::AtLeastOnce,
            Repeats::Idempotent,
            Repeats::Transactional,
        ];
        let repeats = repeats.map(|one| (repeats_word(one), one));
        let read = Self {
            confirms: require.one_of("confirms", &confirms, report),
            repeats: require.one_of("repeats", &repeats, report),
        };
        require.judge(&Keys::NONE, report);
        read
    }

    /// Refuses a sink that gives less than what is required.
    pub(super) fn check(&self, sink: &SinkPlan, report: &mut Report) {
        let (confirms, repeats) = (sink.factory.spec().confirms, sink.factory.repeats());
        let id = &sink.id;
        if let Some(wanted) = self.confirms.filter(|wanted| confirms < *wanted) {
            let (given, wanted) = (confirms_word(confirms), confirms_word(wanted));
            let message =
                format!("sink `{id}` confirms `{given}`, less than the required `{wanted}`");
            report.refuse("/workflow/require/confirms", message);
        }
        if let Some(wanted) = self.repeats.filter(|wanted| repeats < *wanted) {
            let (given, wanted) = (repeats_word(repeats), repeats_word(wanted));
            let message =
                format!("sink `{id}` is `{given}` on repeats, less than the required `{wanted}`");
            report.refuse("/workflow/require/repeats", message);
        }
    }
}

fn confirms_word(confirms: Confirms) -> &'static str {
    match confirms {
        Confirms::Accepted => "accepted",
        Confirms::Durable => "durable",
    }
}

fn repeats_word(repeats: Repeats) -> &'static str {
    match repeats {
        Repeats::AtLeastOnce => "at_least_once",
        Repeats::Idempotent => "idempotent",
        Repeats::Transactional => "transactional",
    }
}
