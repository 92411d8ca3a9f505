//! Sources and sinks of a document.

use hermod_sdk::{Problems, SinkEntry, SourceOpener, Text, nearest};
use serde_json::{Map, Value};

use super::{
    Catalog, DeliveryPlan, SinkPlan, SourcePlan,
    custom::{LANES, ON_OVERSIZED, ON_TABLE_EVENT, OVERSIZED, RATE_LIMIT, TABLE_EVENT},
    delivery::delivery,
    keys, lanes,
    report::Report,
    section::{Section, escape, is_empty},
};
use crate::graph::{DECODE, ENCODE};

/// Longest id, in bytes: ids stand in names of the data log.
const ID_BYTES_MAX: usize = 100;

/// Checks an id: it stands in names of streams, file names, labels and addresses.
pub(super) fn check_id(id: &str, pointer: &str, report: &mut Report) {
    let allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.');
    let begins_well = id.starts_with(|c: char| c.is_ascii_alphanumeric());
    if id.len() > ID_BYTES_MAX || !begins_well || !id.chars().all(allowed) {
        let message = format!(
            "id `{id}` is not allowed; use up to {ID_BYTES_MAX} letters, digits, `-`, `_`, `.`, first a letter or digit"
        );
        report.refuse(pointer, message);
    }
}

/// A source or sink of the document, with its plan if it has no problem.
pub(super) struct Listed<T> {
    pub(super) id: String,
    pub(super) pointer: String,
    pub(super) plan: Option<T>,
    /// What is told to the node that stands for it.
    pub(super) node: Map<String, Value>,
}

/// Reads the sources.
pub(super) fn sources(
    whole: &mut Section<'_>,
    catalog: &Catalog,
    report: &mut Report,
) -> Vec<Listed<SourcePlan>> {
    let kinds = catalog.sources.iter();
    let kinds: Vec<_> = kinds
        .map(|entry| (entry.spec.kind, entry.is_built()))
        .collect();
    let mut found = Vec::new();
    for mut section in whole
        .sections("sources", report)
        .into_iter()
        .flatten()
        .flatten()
    {
        let common = Common::read(&mut section, "source", &kinds, report);
        let entry = common.as_ref().and_then(|common| {
            let mut entries = catalog.sources.iter();
            entries.find(|entry| entry.is_built() && entry.spec.kind == common.kind)
        });
        if entry.is_some_and(|entry| entry.push.is_some()) {
            without_state(&mut section, report);
        }
        let mut node = format(
            &mut section,
            DECODE,
            |settings| hermod_formats::decoder(settings).map(drop),
            report,
        );
        choice(&mut section, ON_OVERSIZED, OVERSIZED, &mut node, report);
        section.judge(&keys::SOURCE, report);
        let Some(mut common) = common else { continue };
        if let Some(entry) = entry {
            without_empty_secrets(&mut common.config, &entry.schema());
            warn_of_embedded_references(&common.config, &section.at("config"), report);
        }
        let config = Value::Object(common.config);
        let opener =
            entry.and_then(|entry| configured(entry.configure(&config), section.pointer(), report));
        if let Some(SourceOpener::Push {
            warning: Some(warning),
            ..
        }) = &opener
        {
            report.warn(section.at("config"), warning.clone());
        }
        let plan = entry.zip(opener).map(|(entry, opener)| SourcePlan {
            id: Text::from(common.id),
            node: Text::new(),
            kind: entry.spec.kind,
            rereadable: entry.spec.rereadable && entry.push.is_none(),
            opener,
        });
        add(
            &mut found,
            "source",
            common.id,
            &section,
            (plan, node),
            report,
        );
    }
    found
}

/// Messages that a sink may be limited to in a second.
const RATES: std::ops::RangeInclusive<u64> = 1..=10_000_000;

/// Reads the sinks; `defaults` are the workflow's own.
pub(super) fn sinks(
    whole: &mut Section<'_>,
    catalog: &Catalog,
    defaults: &DeliveryPlan,
    report: &mut Report,
) -> Vec<Listed<SinkPlan>> {
    let kinds = catalog.sinks.iter();
    let kinds: Vec<_> = kinds
        .map(|entry| (entry.spec.kind, entry.is_built()))
        .collect();
    let mut found = Vec::new();
    for mut section in whole
        .sections("sinks", report)
        .into_iter()
        .flatten()
        .flatten()
    {
        let common = Common::read(&mut section, "sink", &kinds, report);
        let entry = common.as_ref().and_then(|common| {
            let mut entries = catalog.sinks.iter();
            entries.find(|entry| entry.is_built() && entry.spec.kind == common.kind)
        });
        let mut defaults = defaults.clone();
        if let Some(size) = entry.and_then(SinkEntry::batch) {
            (defaults.batch.messages, defaults.batch.bytes) = (size.messages, size.bytes);
        }
        let mut delivery = delivery(&mut section, &defaults, report);
        let mut node = format(
            &mut section,
            ENCODE,
            |settings| hermod_formats::encoder(settings).map(drop),
            report,
        );
        choice(&mut section, ON_TABLE_EVENT, TABLE_EVENT, &mut node, report);
        if let Some(limit) = section.number(RATE_LIMIT, RATES, report) {
            node.insert(RATE_LIMIT.to_owned(), limit.into());
            // A batch is never more than a second's worth.
            let most = usize::try_from(limit).unwrap_or(usize::MAX);
            delivery.batch.messages = delivery.batch.messages.min(most);
        }
        if let Some(count) = section.number(LANES, lanes::COUNT, report) {
            node.insert(LANES.to_owned(), count.into());
        }
        section.judge(&keys::SINK, report);
        let Some(mut common) = common else { continue };
        let factory = entry.and_then(|entry| {
            let complete = moved(&mut common.config, entry, &section, report);
            without_empty_secrets(&mut common.config, &entry.schema());
            warn_of_embedded_references(&common.config, &section.at("config"), report);
            let config = Value::Object(common.config);
            let factory = configured(entry.configure(&config), section.pointer(), report);
            factory.filter(|_| complete)
        });
        let plan = entry.zip(factory).map(|(entry, factory)| SinkPlan {
            id: Text::from(common.id),
            kind: entry.spec.kind,
            factory,
            delivery,
        });
        add(
            &mut found,
            "sink",
            common.id,
            &section,
            (plan, node),
            report,
        );
    }
    found
}

/// Reads one of two words for the node.
fn choice(
    section: &mut Section<'_>,
    key: &'static str,
    words: [&'static str; 2],
    node: &mut Map<String, Value>,
    report: &mut Report,
) {
    if let Some(word) = section.one_of(key, &words.map(|word| (word, word)), report) {
        node.insert(key.to_owned(), word.into());
    }
}

/// Reads for the node how messages are decoded or encoded; nothing where that is wrong.
fn format(
    section: &mut Section<'_>,
    key: &'static str,
    check: fn(&Map<String, Value>) -> Result<(), Problems>,
    report: &mut Report,
) -> Map<String, Value> {
    let (at, mut node) = (section.at(key), Map::new());
    match section.value(key) {
        None => {}
        Some(Value::Object(settings)) => match check(settings) {
            Ok(()) => {
                node.insert(key.to_owned(), Value::Object(settings.clone()));
            }
            Err(part) => report.problems.add_below(&at, part),
        },
        Some(_) => report.refuse(at, "is not an object; it is `{format: …}`"),
    }
    node
}

/// The Go Hermod keeps a state for every source; where messages are pushed there is no position to take over.
fn without_state(section: &mut Section<'_>, report: &mut Report) {
    if section.value("state").is_some_and(|state| !is_empty(state)) {
        let message = "`state` is dropped: a source that is pushed to has no position";
        report.warn(section.at("state"), message);
    }
}

/// Warns of text such as `Bearer ${env:TOKEN}`, which is sent as it is. The text is not quoted: it may be a secret (I10).
fn warn_of_embedded_references(config: &Map<String, Value>, pointer: &str, report: &mut Report) {
    for (key, value) in config {
        let pointer = format!("{pointer}/{}", escape(key));
        match value {
            Value::Object(nested) => warn_of_embedded_references(nested, &pointer, report),
            // Headers may be given as `NAME:VALUE,…`, where a whole value can be a reference.
            Value::String(_) if matches!(key.as_str(), "headers" | "parameters") => {}
            Value::String(text)
                if (text.contains("${env:") || text.contains("${file:"))
                    && hermod_sdk::Secret::new(text).literal().is_some() =>
            {
                let message = "a reference is resolved only if it is the whole value of a secret; this text is used as it is";
                report.warn(pointer, message);
            }
            _ => {}
        }
    }
}

/// Takes out secrets that were never filled in, as the Go Hermod exports them; a required one is left to be named.
fn without_empty_secrets(config: &mut Map<String, Value>, schema: &Value) {
    let required = schema["required"].as_array();
    config.retain(|key, value| {
        let secret = schema["properties"][key]["x-secret"] == true;
        let needed = required.is_some_and(|names| names.iter().any(|name| name == key));
        !(secret && !needed && value.as_str() == Some(""))
    });
}

fn add<T>(
    found: &mut Vec<Listed<T>>,
    what: &str,
    id: &str,
    section: &Section<'_>,
    (plan, node): (Option<T>, Map<String, Value>),
    report: &mut Report,
) {
    if found.iter().any(|known| known.id == id) {
        report.refuse(section.at("id"), format!("{what} `{id}` stands twice"));
    }
    found.push(Listed {
        id: id.to_owned(),
        pointer: section.pointer().to_owned(),
        plan,
        node,
    });
}

fn configured<T>(result: Result<T, Problems>, pointer: &str, report: &mut Report) -> Option<T> {
    match result {
        Ok(configured) => Some(configured),
        Err(part) => {
            report
                .problems
                .add_below(&format!("{pointer}/config"), part);
            None
        }
    }
}

/// Takes out of a sink's `config` what belongs beside it, and says so; returns whether there was nothing.
fn moved(
    config: &mut Map<String, Value>,
    entry: &SinkEntry,
    section: &Section<'_>,
    report: &mut Report,
) -> bool {
    let schema = entry.schema();
    let mut complete = true;
    for (key, where_to) in keys::MOVED_FROM_SINK {
        let is_its_own = schema
            .pointer(&format!("/properties/{}", escape(key)))
            .is_some();
        if !is_its_own && config.shift_remove(*key).is_some() {
            report.refuse(format!("{}/{key}", section.at("config")), *where_to);
            complete = false;
        }
    }
    complete
}

/// What sources and sinks have in common.
struct Common<'a> {
    id: &'a str,
    kind: &'a str,
    config: Map<String, Value>,
}

impl<'a> Common<'a> {
    /// `kinds` are all that are known, each with whether it is built into this binary.
    fn read(
        section: &mut Section<'a>,
        what: &str,
        kinds: &[(&str, bool)],
        report: &mut Report,
    ) -> Option<Self> {
        let name = section.text("name", report);
        let id = section.text("id", report).or(name);
        match id {
            Some(id) => check_id(id, &section.at("id"), report),
            None => report.refuse(section.pointer(), "`id` is missing"),
        }
        if section.flag("active", report) == Some(false) {
            let message =
                format!("`active` of a {what} is kept and has no effect; a workflow has its own");
            report.warn(section.at("active"), message);
        }
        let kind = section.required("type", report);
        if let Some(message) = kind.and_then(|kind| refusal(kind, what, kinds)) {
            report.refuse(section.at("type"), message);
        }
        let config = section.map("config", report);
        Some(Self {
            id: id?,
            kind: kind?,
            config: config?,
        })
    }
}

/// Says why no source or sink can be of a kind; none if it can.
fn refusal(kind: &str, what: &str, kinds: &[(&str, bool)]) -> Option<String> {
    match kinds.iter().find(|(known, _)| *known == kind) {
        Some((_, true)) => None,
        Some((_, false)) => Some(format!("`{kind}` is known, but not built into this binary")),
        None => {
            let meant = nearest(kind, kinds.iter().map(|(known, _)| *known))
                .map_or_else(String::new, |near| format!("; `{near}` may be meant"));
            let built = kinds.iter().filter(|(_, is_built)| *is_built);
            let built: Vec<_> = built.map(|(known, _)| *known).collect();
            let built = built.join("`, `");
            Some(format!(
                "there is no {what} of type `{kind}`{meant}; there are `{built}`"
            ))
        }
    }
}
