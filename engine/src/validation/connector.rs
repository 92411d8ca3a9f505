//! Parses the sources and sinks of a workflow definition.

use hermod_sdk::{
    ConfigProblems, ConnectorLocality, OptionRole, OptionRoles, SinkEntry, SourceEntry,
    SourceOpener, Text, internal::OptionSchema, nearest,
};
use serde_json::{Map, Value};

use super::{
    delivery::{dead_letter_after, delivery},
    edition::Edition,
    healing::HealingSettings,
    hidden_errors, keys, lanes, pitfalls,
    short_form::misspelled_setting,
};
use crate::{
    graph::ENCODE,
    plan::{
        ConnectorCatalog, DECODE, DeliveryPlan, DocumentSection, SinkPlan, SourceKey, SourcePlan,
        ValidationReport, escape, is_empty,
    },
};

/// Maximum ID length in bytes. IDs are part of stream names in the log.
const ID_BYTES_MAX: usize = 100;

/// Validates an ID, which is used in stream names, file names, labels and URLs.
pub(super) fn check_id(id: &str, pointer: &str, report: &mut ValidationReport) {
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.');
    let has_valid_start = id.starts_with(|c: char| c.is_ascii_alphanumeric());
    if id.len() > ID_BYTES_MAX || !has_valid_start || !id.chars().all(is_allowed) {
        let message = format!(
            "ID `{id}` is invalid. Use up to {ID_BYTES_MAX} letters, digits, `-`, `_` or `.`, \
             starting with a letter or digit"
        );
        report.error(pointer, message);
    }
}

/// A source or sink in the definition, with its plan if it is valid.
pub(super) struct DeclaredConnector<T> {
    pub(super) id: String,
    pub(super) pointer: String,
    pub(super) plan: Option<T>,
    pub(super) settings: ConnectorSettings,
}

/// The keys next to a connector's `config` that are not part of its own plan.
#[derive(Default)]
pub(super) struct ConnectorSettings {
    /// `decode` or `encode`, as the connector's step stores it.
    pub(super) format: Map<String, Value>,
    pub(super) stops_at_oversized: Option<bool>,
    /// Where a source finds a message's key, with a fingerprint of those settings.
    pub(super) key: Option<(SourceKey, u64)>,
    /// The headers that a source stores with each message.
    pub(super) stored_headers: Vec<String>,
    /// Whether a source [reads one node's own files or input](reads_local_input).
    pub(super) is_local: bool,
    pub(super) ignores_table_events: Option<bool>,
    pub(super) rate_limit: Option<u64>,
    pub(super) lanes: Option<u64>,
    pub(super) dead_letter_after_ms: Option<u64>,
    pub(super) healing: HealingSettings,
}

impl ConnectorSettings {
    fn of_source(section: &mut DocumentSection<'_>, report: &mut ValidationReport) -> Self {
        Self {
            format: read_format(
                section,
                DECODE,
                |settings| hermod_formats::decoder(settings).map(drop),
                report,
            ),
            stops_at_oversized: section.one_of(
                "on_oversized",
                &[("dead_letter", false), ("stop", true)],
                report,
            ),
            ..Self::default()
        }
    }

    fn of_sink(section: &mut DocumentSection<'_>, report: &mut ValidationReport) -> Self {
        Self {
            format: read_format(
                section,
                ENCODE,
                |settings| hermod_formats::encoder(settings).map(drop),
                report,
            ),
            stops_at_oversized: None,
            key: None,
            stored_headers: Vec::new(),
            is_local: false,
            ignores_table_events: section.one_of(
                "on_table_event",
                &[("stop", false), ("ignore", true)],
                report,
            ),
            rate_limit: section.number("rate_limit", RATE_LIMIT_RANGE, report),
            lanes: section.number("lanes", lanes::COUNT_RANGE, report),
            dead_letter_after_ms: dead_letter_after(section, report),
            healing: HealingSettings::read(section, report),
        }
    }

    /// Returns the first key that a sink sets.
    pub(super) fn first_key(&self) -> Option<&'static str> {
        [
            (ENCODE, !self.format.is_empty()),
            ("on_table_event", self.ignores_table_events.is_some()),
            ("rate_limit", self.rate_limit.is_some()),
            ("lanes", self.lanes.is_some()),
            ("dead_letter_after", self.dead_letter_after_ms.is_some()),
        ]
        .into_iter()
        .find_map(|(key, is_set)| is_set.then_some(key))
        .or(self.healing.first_key())
    }
}

/// Parses the sources.
pub(super) fn sources(
    root: &mut DocumentSection<'_>,
    catalog: &ConnectorCatalog,
    edition: Edition,
    report: &mut ValidationReport,
) -> Vec<DeclaredConnector<SourcePlan>> {
    let kinds = catalog.sources.iter();
    let kinds: Vec<_> = kinds
        .map(|entry| (entry.spec.kind, entry.is_built()))
        .collect();
    let mut declared = Vec::new();
    for mut section in root
        .sections("sources", report)
        .into_iter()
        .flatten()
        .flatten()
    {
        let fields = ConnectorFields::read(&mut section, "source", &kinds, report);
        let entry = fields.as_ref().and_then(|fields| {
            let mut entries = catalog.sources.iter();
            entries.find(|entry| entry.is_built() && entry.spec.kind == fields.kind)
        });
        if entry.is_some_and(|entry| entry.push.is_some()) {
            warn_of_push_state(&mut section, report);
        }
        let mut settings = ConnectorSettings::of_source(&mut section, report);
        section.check_unread_keys(&keys::SOURCE, report);
        let Some(mut fields) = fields else { continue };
        let schema = entry.map_or_default(SourceEntry::schema);
        if entry.is_some() {
            prepare_config(&mut fields.config, &schema, edition, &section, report);
        }
        settings.key = SourceKey::of(&fields.config);
        settings.stored_headers = crate::plan::stored_headers(&fields.config);
        let config = Value::Object(fields.config);
        settings.is_local =
            entry.is_some_and(|entry| reads_local_input(entry.spec.locality, &schema, &config));
        let opener = entry.and_then(|entry| {
            let configure = |config: &Value| entry.configure(config);
            apply_config(configure, &config, &schema, &section, report)
        });
        if let Some(SourceOpener::Push {
            warning: Some(warning),
            ..
        }) = &opener
        {
            report.warn(section.pointer_to("config"), warning.clone());
        }
        let plan = entry.zip(opener).map(|(entry, opener)| SourcePlan {
            id: Text::from(fields.id),
            node: Text::new(),
            kind: entry.spec.kind,
            rereadable: entry.spec.rereadable && entry.push.is_none(),
            opener,
        });
        add_connector(
            &mut declared,
            "source",
            fields.id,
            &section,
            plan,
            settings,
            report,
        );
    }
    declared
}

/// Returns whether a source reads files or input that only the node that runs it has.
pub fn reads_local_input(locality: ConnectorLocality, schema: &Value, config: &Value) -> bool {
    locality == ConnectorLocality::Node
        || OptionRoles::of(schema)
            .pointers(OptionRole::InputPath)
            .any(|pointer| config.pointer(pointer).is_some_and(|path| !is_empty(path)))
}

/// Valid range of a sink's rate limit, in messages per second.
const RATE_LIMIT_RANGE: std::ops::RangeInclusive<u64> = 1..=10_000_000;

/// Parses the sinks. `defaults` are the workflow-level delivery settings.
pub(super) fn sinks(
    root: &mut DocumentSection<'_>,
    catalog: &ConnectorCatalog,
    edition: Edition,
    defaults: &DeliveryPlan,
    report: &mut ValidationReport,
) -> Vec<DeclaredConnector<SinkPlan>> {
    let kinds = catalog.sinks.iter();
    let kinds: Vec<_> = kinds
        .map(|entry| (entry.spec.kind, entry.is_built()))
        .collect();
    let mut declared = Vec::new();
    for mut section in root
        .sections("sinks", report)
        .into_iter()
        .flatten()
        .flatten()
    {
        let fields = ConnectorFields::read(&mut section, "sink", &kinds, report);
        let entry = fields.as_ref().and_then(|fields| {
            let mut entries = catalog.sinks.iter();
            entries.find(|entry| entry.is_built() && entry.spec.kind == fields.kind)
        });
        let defaults = defaults_for(entry, defaults);
        let mut delivery = delivery(&mut section, &defaults, report);
        let settings = ConnectorSettings::of_sink(&mut section, report);
        if let Some(limit) = settings.rate_limit {
            // A batch never exceeds one second's worth of messages.
            let max = usize::try_from(limit).unwrap_or(usize::MAX);
            delivery.batch.messages = delivery.batch.messages.min(max);
        }
        section.check_unread_keys(&keys::SINK, report);
        let Some(mut fields) = fields else { continue };
        let factory = entry.and_then(|entry| {
            let schema = entry.schema();
            let is_valid = reject_misplaced_keys(&mut fields.config, &schema, &section, report);
            prepare_config(&mut fields.config, &schema, edition, &section, report);
            let config = Value::Object(fields.config);
            let configure = |config: &Value| entry.configure(config);
            apply_config(configure, &config, &schema, &section, report).filter(|_| is_valid)
        });
        let plan = entry.zip(factory).map(|(entry, factory)| SinkPlan {
            id: Text::from(fields.id),
            kind: entry.spec.kind,
            factory,
            delivery,
        });
        add_connector(
            &mut declared,
            "sink",
            fields.id,
            &section,
            plan,
            settings,
            report,
        );
    }
    declared
}

/// Applies the batch size that a sink type prefers.
fn defaults_for(entry: Option<&SinkEntry>, defaults: &DeliveryPlan) -> DeliveryPlan {
    let mut defaults = defaults.clone();
    if let Some(size) = entry.and_then(SinkEntry::batch) {
        defaults.batch.messages = size.messages;
        defaults.batch.bytes = size.bytes;
        defaults.batch.wait_ms = defaults.batch.wait_ms.max(size.wait_ms);
    }
    defaults
}

/// Parses the decoding or encoding options into step settings, which are empty if the options are
/// invalid.
fn read_format(
    section: &mut DocumentSection<'_>,
    key: &'static str,
    check: fn(&Map<String, Value>) -> Result<(), ConfigProblems>,
    report: &mut ValidationReport,
) -> Map<String, Value> {
    let (pointer, mut step_settings) = (section.pointer_to(key), Map::new());
    match section.value(key) {
        None => {}
        Some(Value::Object(settings)) => match check(settings) {
            Ok(()) => {
                step_settings.insert(key.to_owned(), Value::Object(settings.clone()));
            }
            Err(problems) => report.problems.add_nested(&pointer, problems),
        },
        Some(_) => report.error(pointer, "must be an object of the form `{format: …}`"),
    }
    step_settings
}

/// Warns about `state` on a push source. Go Hermod stores state for every source, but a push source
/// has no position to import.
fn warn_of_push_state(section: &mut DocumentSection<'_>, report: &mut ValidationReport) {
    if section.value("state").is_some_and(|state| !is_empty(state)) {
        let message = "`state` is ignored because a push source has no position";
        report.warn(section.pointer_to("state"), message);
    }
}

/// Removes empty secrets and misspelled settings, adds the edition's defaults, and warns about
/// references that will not be resolved.
fn prepare_config(
    config: &mut Map<String, Value>,
    schema: &Value,
    edition: Edition,
    section: &DocumentSection<'_>,
    report: &mut ValidationReport,
) {
    config.retain(|key, _| {
        let Some(setting) = misspelled_setting(key, schema) else {
            return true;
        };
        let pointer = format!("{}/{}", section.pointer_to("config"), escape(key));
        report.error(
            pointer,
            format!("unknown key `{key}`. Did you mean `{setting}`, next to `type`?"),
        );
        false
    });

    remove_empty_secrets(config, schema);
    let problems = edition.apply_defaults(config, schema);
    report
        .problems
        .add_nested(&section.pointer_to("config"), problems);
    pitfalls::warn_of_literal_references(config, schema, &section.pointer_to("config"), report);
    pitfalls::warn_of_unknown_placeholders(config, schema, &section.pointer_to("config"), report);
}

/// Removes the empty secrets that Go Hermod exports. A required secret is kept so that it gets
/// reported.
fn remove_empty_secrets(config: &mut Map<String, Value>, schema: &Value) {
    let schema = OptionSchema::from(schema);
    config.retain(|key, value| {
        let is_secret = schema.property(key).is_secret();
        let is_required = schema.required().iter().any(|name| name == key);
        !(is_secret && !is_required && value.as_str() == Some(""))
    });
}

fn add_connector<T>(
    declared: &mut Vec<DeclaredConnector<T>>,
    role: &str,
    id: &str,
    section: &DocumentSection<'_>,
    plan: Option<T>,
    settings: ConnectorSettings,
    report: &mut ValidationReport,
) {
    if id.is_empty() {
        return;
    }
    if declared.iter().any(|candidate| candidate.id == id) {
        report.error(
            section.pointer_to("id"),
            format!("{role} `{id}` is defined more than once"),
        );
    }
    declared.push(DeclaredConnector {
        id: id.to_owned(),
        pointer: section.pointer().to_owned(),
        plan,
        settings,
    });
}

/// Configures a connector, or reports the problems with its options.
fn apply_config<T>(
    configure: impl Fn(&Value) -> Result<T, ConfigProblems>,
    config: &Value,
    schema: &Value,
    section: &DocumentSection<'_>,
    report: &mut ValidationReport,
) -> Option<T> {
    let pointer = section.pointer_to("config");
    match configure(config) {
        Ok(configured) => {
            pitfalls::warn_of_shell_syntax(config, &pointer, report);
            Some(configured)
        }
        Err(mut problems) => {
            hidden_errors::reveal(&mut problems, config, schema, configure);
            report.problems.add_nested(&pointer, problems);
            None
        }
    }
}

/// Removes and reports keys in a sink's `config` that belong next to it. Returns true if there were
/// none.
fn reject_misplaced_keys(
    config: &mut Map<String, Value>,
    schema: &Value,
    section: &DocumentSection<'_>,
    report: &mut ValidationReport,
) -> bool {
    let mut is_valid = true;
    for (key, advice) in keys::MOVED_FROM_SINK {
        let is_connector_key = schema
            .pointer(&format!("/properties/{}", escape(key)))
            .is_some();
        if !is_connector_key && config.shift_remove(*key).is_some() {
            report.error(format!("{}/{key}", section.pointer_to("config")), *advice);
            is_valid = false;
        }
    }
    is_valid
}

/// Fields shared by sources and sinks.
struct ConnectorFields<'a> {
    /// Empty if it is missing. The options are validated all the same.
    id: &'a str,
    kind: &'a str,
    config: Map<String, Value>,
}

impl<'a> ConnectorFields<'a> {
    /// `kinds` lists all known types, each with whether it is built into this binary.
    fn read(
        section: &mut DocumentSection<'a>,
        role: &str,
        kinds: &[(&str, bool)],
        report: &mut ValidationReport,
    ) -> Option<Self> {
        let name = section.text("name", report);
        let id = section.text("id", report).or(name);
        match id {
            Some(id) => check_id(id, &section.pointer_to("id"), report),
            None => report.error(section.pointer(), "`id` is missing"),
        }
        if section.flag("active", report) == Some(false) {
            let message =
                format!("`active` has no effect on a {role}. Set it on the workflow instead");
            report.warn(section.pointer_to("active"), message);
        }
        let kind = section.required("type", report);
        if let Some(message) = kind.and_then(|kind| unavailable_reason(kind, role, kinds)) {
            report.error(section.pointer_to("type"), message);
        }
        let config = section.map("config", report);
        Some(Self {
            id: id.unwrap_or_default(),
            kind: kind?,
            config: config?,
        })
    }
}

/// Returns why a connector type cannot be used, or `None` if it can.
fn unavailable_reason(kind: &str, role: &str, kinds: &[(&str, bool)]) -> Option<String> {
    match kinds.iter().find(|(candidate, _)| *candidate == kind) {
        Some((_, true)) => None,
        Some((_, false)) => Some(format!(
            "`{kind}` is a known type, but it is not built into this binary"
        )),
        None => {
            let suggestion = intended_type(kind, kinds).map_or_else(String::new, |nearest_kind| {
                format!(" (did you mean `{nearest_kind}`?)")
            });
            let built = kinds.iter().filter(|(_, is_built)| *is_built);
            let built: Vec<_> = built.map(|(candidate, _)| *candidate).collect();
            let built = built.join("`, `");
            Some(format!(
                "unknown {role} type `{kind}`{suggestion}; available types are `{built}`"
            ))
        }
    }
}

/// Returns the connector type that an unknown one probably means.
fn intended_type<'a>(kind: &str, kinds: &[(&'a str, bool)]) -> Option<&'a str> {
    let synonyms: &[&str] = match kind {
        "postgres" | "postgresql" | "pg" | "postgres_cdc" => &["postgres", "postgres_cdc"],
        "mysql" | "mariadb" | "mysql_cdc" => &["mysql", "mysql_cdc"],
        "sql" | "sqlite" => &["sql_query"],
        "csv" | "json" | "jsonl" | "ndjson" | "excel" | "xlsx" => &["file"],
        "console" | "print" => &["stdout"],
        "http_server" => &["webhook"],
        "http_client" | "webhook" => &["http"],
        "opensearch" => &["elasticsearch"],
        _ => &[],
    };
    let names = kinds.iter().map(|(name, _)| *name);
    names
        .clone()
        .find(|name| synonyms.contains(name))
        .or_else(|| nearest(kind, names))
}
