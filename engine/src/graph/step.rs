//! The registry of step types. Each type has its own file.

mod aggregate;
mod approve;
mod collect;
mod condition;
mod convert;
mod count;
mod deduplicate;
mod drop_fields;
mod expiry;
mod filter;
mod foreach;
mod group;
mod join;
mod log;
mod lookup;
mod lua;
mod mapping;
mod mask;
mod outbox;
mod partial;
mod pivot;
mod rename;
mod route;
mod sample;
#[cfg(test)]
mod testing;
mod typed;
mod validate;
mod wait;

use std::sync::Arc;

use hermod_formats::{Decoder, Encoder};
use hermod_model::document::StepRef;
use hermod_sdk::{ConfigProblem, ConfigProblems, Transform};
use serde_json::{Map, Value};

use super::{
    GraphTarget, SCHEMA,
    branch::OutputBranches,
    lineage::{TraceFields, TracedTransform},
    operator::{OperatorStateStore, StatefulOperator},
    reach::StepReach,
    selection::RowSelection,
};
use crate::plan::{
    DECODE, DocumentSection, StepDocument, UnparsedKeys, ValidationReport, encoded_option_keys,
    nearest,
};
use typed::{TypedOperator, TypedStep};

pub(crate) use lookup::{LookupStep, lookup_query};
pub(super) use lookup::{MISS, StepProgress};
pub(crate) use mapping::GO_FUNCTIONS;

/// Every step type except `source` and `sink`, sorted by name. To add one, add a file and a line
/// here.
static TYPES: &[StepType] = &[
    stateful::<aggregate::AggregateOperator>("aggregate", &["aggregate"]),
    approve::TYPE,
    stateful::<collect::CollectOperator>("collect", &[]),
    condition::TYPE,
    typed::<convert::ConvertStep>("convert", &["data_conversion"]),
    stateful::<count::CountOperator>("count", &["stateful"]),
    stateful::<deduplicate::DeduplicateOperator>("deduplicate", &["deduplicate"]),
    typed::<drop_fields::DropFieldsStep>("drop_fields", &[]),
    filter::TYPE,
    typed::<foreach::ForeachStep>("foreach", &["foreach", "fanout"]),
    stateful::<join::JoinOperator>("join", &[]),
    typed::<log::LogStep>("log", &[]),
    lookup::TYPE,
    typed::<lua::LuaStep>("lua", &["lua"]),
    mapping::TYPE,
    typed::<mask::MaskStep>("mask", &["mask"]),
    typed::<outbox::OutboxStep>("outbox", &[]),
    typed::<pivot::PivotStep>("pivot", &[]),
    typed::<rename::RenameStep>("rename", &[]),
    route::ROUTER,
    typed::<sample::SampleStep>("sample", &["sampling"]),
    route::SWITCH,
    typed::<pivot::UnpivotStep>("unpivot", &[]),
    typed::<validate::ValidateStep>("validate", &[]),
    stateful::<wait::WaitOperator>("wait", &["wait"]),
];

/// Defines a step type whose configuration is a struct.
const fn typed<N: TypedStep>(
    kind: &'static str,
    transformations: &'static [&'static str],
) -> StepType {
    StepType {
        kind,
        transformations,
        describe: Some(|| typed::describe_config::<N::Config>(N::ABOUT.0, N::ABOUT.1)),
        read: typed::read::<N>,
        is_stateful: false,
    }
}

/// Defines a stateful operator whose configuration is a struct.
const fn stateful<N: TypedOperator>(
    kind: &'static str,
    transformations: &'static [&'static str],
) -> StepType {
    StepType {
        kind,
        transformations,
        describe: Some(|| typed::describe_config::<N::Config>(N::ABOUT.0, N::ABOUT.1)),
        read: typed::read_stateful::<N>,
        is_stateful: true,
    }
}

/// Returns whether `kind` is a step type other than `source` and `sink`.
pub(crate) fn is_step_type(kind: &str) -> bool {
    TYPES.iter().any(|entry| entry.kind == kind)
}

/// Returns the type name if `kind` is a stateful operator.
pub(crate) fn stateful_kind(kind: &str) -> Option<&'static str> {
    let step_type = TYPES.iter().find(|entry| entry.kind == kind)?;
    step_type.is_stateful.then_some(step_type.kind)
}

/// Removes a batch of expired entries from the state of a step that does not run, and returns when the
/// next one expires. The steps that emit what expires keep it for their next run (I3).
pub(crate) fn forget_expired(
    kind: &str,
    store: &mut OperatorStateStore,
    now_ms: i64,
) -> Option<i64> {
    match kind {
        "count" => expiry::expire_stopped(expiry::remove, store, now_ms),
        "deduplicate" => expiry::expire_stopped(deduplicate::expire_oldest, store, now_ms),
        _ => None,
    }
}

/// Go Hermod step types that are not implemented yet.
const UNSUPPORTED_TYPES: &[&str] = &["circuit_breaker", "merge", "note", "stateful", "validator"];

/// Hint appended to errors about those types.
const IMPORT_HINT: &str =
    ". Run `hermod import` to convert it to an equivalent step or to get a suggested replacement";

/// Type of a placeholder step that the user must replace. The importer leaves one where it finds no
/// equivalent, and explains what to do in `todo`.
pub(crate) const UNFINISHED: &str = "unfinished";

/// A type of step that transforms, drops or routes messages.
struct StepType {
    kind: &'static str,
    /// Its names as a Go Hermod `transformation`.
    transformations: &'static [&'static str],
    /// User-facing description. The web UI has hand-written forms for types without one.
    describe: Option<fn() -> StepDescription>,
    /// Parses the configuration.
    read: fn(&mut DocumentSection<'_>, &mut ValidationReport) -> Option<ConfiguredStep>,
    /// Whether its output depends on earlier messages.
    is_stateful: bool,
}

/// The user-facing description of a step type.
struct StepDescription {
    title: &'static str,
    summary: &'static str,
    schema: Value,
    example: Value,
}

/// A step type whose form and reference are generated from its schema.
#[derive(Clone, Debug, serde::Serialize)]
#[non_exhaustive]
pub struct StepTypeInfo {
    /// Type name used in workflow definitions.
    #[serde(rename = "type")]
    pub kind: &'static str,
    /// Display name.
    pub title: &'static str,
    /// Short description, in one or two sentences.
    pub summary: &'static str,
    /// JSON Schema of the configuration.
    pub schema: Value,
    /// An example configuration.
    pub example: Value,
}

/// Returns the step types that have a description, sorted by name.
pub fn node_types() -> Vec<StepTypeInfo> {
    let described = TYPES
        .iter()
        .filter_map(|step_type| Some((step_type.kind, step_type.describe?())));
    let infos = described.map(|(kind, description)| StepTypeInfo {
        kind,
        title: description.title,
        summary: description.summary,
        schema: description.schema,
        example: description.example,
    });
    infos.collect()
}

/// A parsed step configuration.
struct ConfiguredStep {
    action: StepAction,
    branches: OutputBranches,
    /// Whether the step needs the payload parsed as JSON.
    reads_payload: bool,
    /// The normalized configuration, as stored.
    normalized: Map<String, Value>,
}

/// The behavior of a step.
pub(super) enum StepAction {
    /// An entry point, with an optional decoder.
    Source(Option<Arc<dyn Decoder>>),
    /// The sink's index in the plan, if it is in the plan, and an optional encoder.
    Sink(Option<usize>, Option<Arc<dyn Encoder>>),
    Transform(Box<dyn Transform>),
    /// A transform that changes the fields of rows, and therefore receives table events too.
    Reshape(Box<dyn Transform>, StepReach),
    /// Enriches messages with lookup results.
    Lookup(Box<LookupStep>),
    /// A stateful operator: consumes messages like a sink, and emits new ones.
    Stateful(StatefulAction),
    /// Holds messages until a user approves them. Contains the prompt.
    Approve(String),
}

/// The behavior of a stateful step.
pub(super) struct StatefulAction {
    /// Its index among the plan's sinks.
    pub(super) sink: Option<usize>,
    pub(super) operator: Arc<dyn StatefulOperator>,
    /// Whether the operator needs to know which step each message comes from.
    pub(super) distinguishes_inputs: bool,
}

impl StepAction {
    /// Returns the action of a step that changes fields, whose types then follow them.
    fn traced(step: impl Transform + TraceFields + 'static) -> Self {
        let reach = step.reach();
        Self::Reshape(Box::new(TracedTransform::new(step)), reach)
    }

    /// Returns whether the step can fail on a message.
    pub(super) fn can_fail(&self) -> bool {
        matches!(
            self,
            Self::Transform(_) | Self::Reshape(..) | Self::Lookup(_)
        )
    }
}

/// A compiled step.
pub(super) struct CompiledStep {
    pub(super) kind: &'static str,
    pub(super) branches: OutputBranches,
    pub(super) action: StepAction,
    /// How to handle messages that the step fails on.
    pub(super) on_error: StepErrorPolicy,
    pub(super) reads_payload: bool,
    /// Set if the step may choose rows by their values.
    pub(super) selection: Option<RowSelection>,
    normalized: Map<String, Value>,
}

/// Key in a sink step under which the graph stores the encoding settings.
pub(crate) const ENCODE: &str = "encode";

/// Keys accepted in the configuration of every step.
const COMMON_KEYS: UnparsedKeys = UnparsedKeys {
    inert: &[],
    silent: &["label", "description"],
    unsupported: &[
        (
            "sequential",
            "writing to a sink in the middle of a graph is not supported yet",
        ),
        (
            "statusField",
            "marking messages instead of failing them is not supported yet",
        ),
        (
            "asField",
            "marking messages instead of dropping them is not supported yet; branch with a `condition` step",
        ),
        (
            "targetField",
            "marking messages instead of dropping them is not supported yet; branch with a `condition` step",
        ),
    ],
};

/// Parses the step at `pointer`.
pub(super) fn read(
    document: &StepDocument,
    target: GraphTarget<'_>,
    pointer: &str,
    report: &mut ValidationReport,
) -> Option<CompiledStep> {
    let mut section = DocumentSection::from_map(&document.config, &format!("{pointer}/config"));
    let endpoint = |kind, branches, action, normalized| CompiledStep {
        kind,
        branches,
        action,
        on_error: StepErrorPolicy::Fail,
        reads_payload: false,
        selection: None,
        normalized,
    };
    let step = match document.kind.as_str() {
        "source" => {
            let (decoder, mut normalized) =
                format(DECODE, hermod_formats::decoder, &mut section, report);
            if let Some(schema) = section.value(SCHEMA) {
                normalized.insert(SCHEMA.to_owned(), schema.clone());
            }
            Some(endpoint(
                "source",
                OutputBranches::single(),
                StepAction::Source(decoder),
                normalized,
            ))
        }
        "sink" => {
            let sink = target.sink(&document.ref_id);
            let (encoder, normalized) =
                format(ENCODE, hermod_formats::encoder, &mut section, report);
            Some(endpoint(
                "sink",
                OutputBranches::none(),
                StepAction::Sink(sink, encoder),
                normalized,
            ))
        }
        _ => {
            // If the type is unknown, the rest of the configuration cannot be validated.
            let step_type = find(document, &mut section, pointer, report)?;
            read_typed(step_type, &mut section, report)
        }
    };
    // These do not affect the graph, but are not unknown.
    for key in encoded_option_keys(&document.kind) {
        section.value(key);
    }
    section.check_unread_keys(&COMMON_KEYS, report);
    step
}

/// Parses a step that is neither a source nor a sink.
fn read_typed(
    step_type: &StepType,
    section: &mut DocumentSection<'_>,
    report: &mut ValidationReport,
) -> Option<CompiledStep> {
    let on_error = on_error(section, report);
    let Some(mut configured) = (step_type.read)(section, report) else {
        // Not to be reported as unknown.
        RowSelection::read(step_type.kind, section, &mut Map::new(), report);
        return None;
    };
    if on_error == StepErrorPolicy::Continue && configured.branches.are_labeled() {
        let message = "a step with several branches cannot continue after an error. Connect its \
                       `error` branch instead";
        report.error(section.pointer_to(ON_ERROR), message);
    }
    if on_error != StepErrorPolicy::Fail && step_type.is_stateful {
        let message = "a stateful operator always dead-letters the messages it cannot process. \
                       Remove this setting";
        report.error(section.pointer_to(ON_ERROR), message);
    }
    if on_error != StepErrorPolicy::Fail {
        configured
            .normalized
            .insert(ON_ERROR.to_owned(), on_error.name().into());
    }
    Some(CompiledStep {
        kind: step_type.kind,
        selection: RowSelection::read(step_type.kind, section, &mut configured.normalized, report),
        branches: configured.branches,
        action: configured.action,
        on_error,
        reads_payload: configured.reads_payload,
        normalized: configured.normalized,
    })
}

impl StepDocument {
    /// Returns the unknown keys that compiling the step ignores; the step is at `pointer`.
    pub(crate) fn unknown_keys(&self, pointer: &str) -> Vec<ConfigProblem> {
        let mut report = ValidationReport::default();
        if !matches!(self.kind.as_str(), "source" | "sink") {
            read(self, GraphTarget::Anywhere, pointer, &mut report);
        }
        report.unknown_keys
    }
}

/// Builds a decoder or encoder from its settings.
type CodecBuilder<T> = fn(&Map<String, Value>) -> Result<Arc<T>, ConfigProblems>;

/// Parses the format of a source or sink. It is stored with the graph, so that a backlog is read
/// with the settings it was accepted under.
fn format<T: ?Sized>(
    key: &'static str,
    build: CodecBuilder<T>,
    section: &mut DocumentSection<'_>,
    report: &mut ValidationReport,
) -> (Option<Arc<T>>, Map<String, Value>) {
    let mut normalized = Map::new();
    let Some(Value::Object(settings)) = section.value(key) else {
        return (None, normalized);
    };
    match build(settings) {
        Ok(codec) => {
            normalized.insert(key.to_owned(), Value::Object(settings.clone()));
            (Some(codec), normalized)
        }
        Err(problems) => {
            report
                .problems
                .add_nested(&section.pointer_to(key), problems);
            (None, normalized)
        }
    }
}

impl CompiledStep {
    /// Returns the canonical, stored form of the step, without settings that have no effect.
    pub(super) fn normalize(&self, document: &StepDocument) -> StepDocument {
        StepDocument {
            id: document.id.clone(),
            kind: self.kind.to_owned(),
            ref_id: document.ref_id.clone(),
            config: self.normalized.clone(),
        }
    }
}

fn find(
    document: &StepDocument,
    section: &mut DocumentSection<'_>,
    pointer: &str,
    report: &mut ValidationReport,
) -> Option<&'static StepType> {
    let kind = document.kind.as_str();
    if kind == "transformation" {
        return transformation(section, report);
    }
    if kind == UNFINISHED {
        let todo = section.value("todo").and_then(Value::as_str);
        let todo = todo.unwrap_or("replace it with another step");
        let message = format!("step `{}` is unfinished: {todo}", document.id);
        report.error(format!("{pointer}/type"), message);
        return None;
    }
    let step_type = TYPES.iter().find(|available| available.kind == kind);
    if step_type.is_none() {
        let available: Vec<&str> = TYPES.iter().map(|step_type| step_type.kind).collect();
        let candidates = ["source", "sink"]
            .into_iter()
            .chain(available.iter().copied());
        let message = if UNSUPPORTED_TYPES.contains(&kind) {
            format!("step type `{kind}` is not supported yet")
        } else {
            let suggestion = nearest(kind, candidates).map_or_else(String::new, |closest| {
                format!(" (did you mean `{closest}`?)")
            });
            format!("unknown step type `{kind}`{suggestion}")
        };
        let available = available.join("`, `");
        let import_hint = if UNSUPPORTED_TYPES.contains(&kind) {
            IMPORT_HINT
        } else {
            ""
        };
        let message =
            format!("{message}; available types are `source`, `sink`, `{available}`{import_hint}");
        report.error(format!("{pointer}/type"), message);
    }
    step_type
}

/// Returns the step type that a step of the type `transformation` stands for.
pub fn transformation_type(step: &Value) -> Option<&'static str> {
    let step = StepRef::from(step);
    let name = step.config()["transType"]
        .as_str()
        .filter(|_| step.kind() == "transformation")?;
    find_transformation(name).map(|step_type| step_type.kind)
}

fn find_transformation(name: &str) -> Option<&'static StepType> {
    TYPES
        .iter()
        .find(|available| available.transformations.contains(&name))
}

fn transformation(
    section: &mut DocumentSection<'_>,
    report: &mut ValidationReport,
) -> Option<&'static StepType> {
    let kind = section.required("transType", report)?;
    let step_type = find_transformation(kind);
    if step_type.is_none() {
        let available: Vec<&str> = TYPES
            .iter()
            .flat_map(|step_type| step_type.transformations)
            .copied()
            .collect();
        let available = available.join("`, `");
        let message = format!(
            "transformation `{kind}` is not supported yet; available transformations are `{available}`{IMPORT_HINT}"
        );
        report.error(section.pointer_to("transType"), message);
    }
    step_type
}

/// Key for how to handle a step failure if the `error` branch is not connected.
const ON_ERROR: &str = "on_error";

/// How to handle a message that a step fails on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum StepErrorPolicy {
    /// Dead-letter the message.
    Fail,
    /// Continue with the unmodified message, recording the error in its metadata.
    Continue,
    /// Drop the message.
    Drop,
}

impl StepErrorPolicy {
    const ALL: [(&str, Self); 3] = [
        ("fail", Self::Fail),
        ("continue", Self::Continue),
        ("drop", Self::Drop),
    ];

    fn name(self) -> &'static str {
        Self::ALL
            .iter()
            .find(|(_, value)| *value == self)
            .map_or("", |(name, _)| name)
    }
}

fn on_error(section: &mut DocumentSection<'_>, report: &mut ValidationReport) -> StepErrorPolicy {
    let policy = section.one_of(ON_ERROR, &StepErrorPolicy::ALL, report);
    // Go Hermod's spelling.
    let go_policy = section.one_of("onError", &StepErrorPolicy::ALL, report);
    policy.or(go_policy).unwrap_or(StepErrorPolicy::Fail)
}
