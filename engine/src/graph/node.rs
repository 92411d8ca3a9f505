//! The types of nodes, in one list; each has a file of its own.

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
use hermod_sdk::{Problem, Problems, Transform};
use serde_json::{Map, Value};

pub(super) use lookup::{Came, MISS};
pub(crate) use lookup::{Lookup, asked};
pub(crate) use mapping::FUNCTIONS;
use typed::{TypedMemory, TypedNode};

use super::{Goal, branch::Branches};
use crate::{
    document::{
        Keys, LANES, NodeDocument, OF_WORKFLOW, ON_OVERSIZED, ON_TABLE_EVENT, RATE_LIMIT, Report,
        SHARD_KEY, Section, nearest,
    },
    memory::Remembers,
};

/// Every type of node beside `source` and `sink`, ordered by name. A new one is a file and a line here.
static TYPES: &[NodeType] = &[
    remembering::<aggregate::Aggregate>("aggregate", &["aggregate"]),
    approve::TYPE,
    remembering::<collect::Collect>("collect", &[]),
    condition::TYPE,
    typed::<convert::Convert>("convert", &["data_conversion"]),
    remembering::<count::Count>("count", &["stateful"]),
    remembering::<deduplicate::Deduplicate>("deduplicate", &["deduplicate"]),
    typed::<drop_fields::DropFields>("drop_fields", &[]),
    filter::TYPE,
    typed::<foreach::Foreach>("foreach", &["foreach", "fanout"]),
    remembering::<join::Join>("join", &[]),
    typed::<log::Log>("log", &[]),
    lookup::TYPE,
    typed::<lua::Lua>("lua", &["lua"]),
    mapping::TYPE,
    typed::<mask::Mask>("mask", &["mask"]),
    typed::<pivot::Pivot>("pivot", &[]),
    typed::<rename::Rename>("rename", &[]),
    route::ROUTER,
    typed::<sample::Sample>("sample", &["sampling"]),
    route::SWITCH,
    typed::<pivot::Unpivot>("unpivot", &[]),
    typed::<validate::Validate>("validate", &[]),
    remembering::<wait::Wait>("wait", &["wait"]),
];

/// Makes the type of a node whose configuration is a struct.
const fn typed<N: TypedNode>(
    kind: &'static str,
    transformations: &'static [&'static str],
) -> NodeType {
    NodeType {
        kind,
        transformations,
        about: Some(typed::about::<N>),
        read: typed::read::<N>,
        remembers: false,
    }
}

/// The same for a node that remembers.
const fn remembering<N: TypedMemory>(
    kind: &'static str,
    transformations: &'static [&'static str],
) -> NodeType {
    NodeType {
        kind,
        transformations,
        about: Some(typed::about_memory::<N>),
        read: typed::read_memory::<N>,
        remembers: true,
    }
}

/// Returns the name of a type of node that remembers, if it is one.
pub(crate) fn kind_that_remembers(kind: &str) -> Option<&'static str> {
    let found = TYPES.iter().find(|known| known.kind == kind)?;
    found.remembers.then_some(found.kind)
}

/// Types of nodes of the Go Hermod that are not built yet.
const NOT_BUILT: &[&str] = &["circuit_breaker", "merge", "note", "stateful", "validator"];

/// What helps with them.
const IMPORT: &str =
    ". `hermod import` makes of it what does the same, or says what takes its place";

/// The type of a node that a person has to replace: an import leaves it where it has found nothing that does the same. Its `todo` says what.
pub(crate) const UNFINISHED: &str = "unfinished";

/// A type of node that changes, drops or routes messages.
struct NodeType {
    kind: &'static str,
    /// What the Go Hermod calls it as a `transformation`.
    transformations: &'static [&'static str],
    /// What people are told of it; the forms of the others are the web interface's own.
    about: Option<fn() -> About>,
    /// Reads its configuration.
    read: fn(&mut Section<'_>, &mut Report) -> Option<Configured>,
    /// Whether what it makes of a message hangs on those before it.
    remembers: bool,
}

/// What people are told of a type of node.
struct About {
    title: &'static str,
    summary: &'static str,
    schema: Value,
    example: Value,
}

/// A type of node whose form and reference are made of its schema.
#[derive(Clone, Debug, serde::Serialize)]
#[non_exhaustive]
pub struct NodeTypeInfo {
    /// Its name in documents.
    #[serde(rename = "type")]
    pub kind: &'static str,
    /// What people call it.
    pub title: &'static str,
    /// What it does, in a sentence or two.
    pub summary: &'static str,
    /// JSON Schema of its configuration.
    pub schema: Value,
    /// A configuration that it takes.
    pub example: Value,
}

/// Returns the types of nodes that describe themselves, ordered by name.
pub fn node_types() -> Vec<NodeTypeInfo> {
    let described = TYPES
        .iter()
        .filter_map(|known| Some((known.kind, known.about?())));
    let infos = described.map(|(kind, about)| NodeTypeInfo {
        kind,
        title: about.title,
        summary: about.summary,
        schema: about.schema,
        example: about.example,
    });
    infos.collect()
}

/// A node's configuration, read.
struct Configured {
    action: Action,
    branches: Branches,
    /// Whether it needs the payload as JSON.
    reads_payload: bool,
    /// The configuration as it is stored.
    normal: Map<String, Value>,
}

/// What a node does.
pub(super) enum Action {
    /// Messages enter here, decoded by this.
    Source(Option<Arc<dyn Decoder>>),
    /// The sink's index in the plan, if it is there, and what puts messages into the format that it gets.
    Sink(Option<usize>, Option<Arc<dyn Encoder>>),
    Transform(Box<dyn Transform>),
    /// Answers from elsewhere go into messages.
    Lookup(Box<Lookup>),
    /// Messages end here as in a sink, and others begin.
    Memory(Memory),
    /// Messages go on behind it once a person has said so; this is what it asks.
    Approve(String),
}

/// What a node does that remembers.
pub(super) struct Memory {
    /// Its index among the sinks of the plan.
    pub(super) sink: Option<usize>,
    pub(super) work: Arc<dyn Remembers>,
    /// Whether it has to know from which node a message comes.
    pub(super) tells_apart: bool,
}

impl Action {
    /// Returns whether it is a node that may fail on a message.
    pub(super) fn can_fail(&self) -> bool {
        matches!(self, Self::Transform(_) | Self::Lookup(_))
    }
}

/// A node that was read.
pub(super) struct Node {
    pub(super) kind: &'static str,
    pub(super) branches: Branches,
    pub(super) action: Action,
    /// What becomes of messages on which it fails.
    pub(super) on_error: OnError,
    pub(super) reads_payload: bool,
    normal: Map<String, Value>,
}

/// Key of a source node under which the graph keeps how messages are decoded.
pub(crate) const DECODE: &str = "decode";

/// Key of a sink node under which the graph keeps how messages are encoded.
pub(crate) const ENCODE: &str = "encode";

/// Keys that the configuration of every node may have.
const CONFIG: Keys = Keys {
    inert: &[],
    silent: &["label", "description"],
    not_built: &[
        (
            "sequential",
            "writing to a sink in the middle of a graph is not built yet",
        ),
        ("statusField", "marking instead of failing is not built yet"),
        (
            "asField",
            "marking instead of dropping is not built yet; branch with a `condition`",
        ),
        (
            "targetField",
            "marking instead of dropping is not built yet; branch with a `condition`",
        ),
    ],
};

/// Reads a node that stands at `pointer`.
pub(super) fn read(
    document: &NodeDocument,
    goal: Goal<'_>,
    pointer: &str,
    report: &mut Report,
) -> Option<Node> {
    let mut section = Section::of(&document.config, &format!("{pointer}/config"));
    let end = |kind, branches, action, normal| Node {
        kind,
        branches,
        action,
        on_error: OnError::Fail,
        reads_payload: false,
        normal,
    };
    let node = match document.kind.as_str() {
        "source" => {
            let (decoder, mut normal) =
                format(DECODE, hermod_formats::decoder, &mut section, report);
            for key in OF_WORKFLOW.into_iter().chain([ON_OVERSIZED]) {
                keep(key, &mut section, &mut normal);
            }
            Some(end(
                "source",
                Branches::one(),
                Action::Source(decoder),
                normal,
            ))
        }
        "sink" => {
            let sink = goal.sink(&document.ref_id);
            let (encoder, mut normal) =
                format(ENCODE, hermod_formats::encoder, &mut section, report);
            for key in [ON_TABLE_EVENT, RATE_LIMIT, LANES, SHARD_KEY] {
                keep(key, &mut section, &mut normal);
            }
            Some(end(
                "sink",
                Branches::none(),
                Action::Sink(sink, encoder),
                normal,
            ))
        }
        _ => {
            // The rest of the configuration of an unknown type says nothing.
            let found = find(document, &mut section, pointer, report)?;
            let on_error = on_error(&mut section, report);
            (found.read)(&mut section, report).map(|mut configured| {
                if on_error == OnError::Continue && configured.branches.are_labelled() {
                    let message = "a node with several ways out cannot let a message go on; lead its branch `error` somewhere";
                    report.refuse(section.at(ON_ERROR), message);
                }
                if on_error != OnError::Fail && found.remembers {
                    let message = "a node that remembers makes a dead letter of what it cannot take";
                    report.refuse(section.at(ON_ERROR), message);
                }
                if on_error != OnError::Fail {
                    configured.normal.insert(ON_ERROR.to_owned(), on_error.name().into());
                }
                Node {
                    kind: found.kind,
                    branches: configured.branches,
                    action: configured.action,
                    on_error,
                    reads_payload: configured.reads_payload,
                    normal: configured.normal,
                }
            })
        }
    };
    section.judge(&CONFIG, report);
    node
}

impl NodeDocument {
    /// Returns the unknown keys that compiling the step ignores; the step is at `pointer`.
    pub(crate) fn unknown_keys(&self, pointer: &str) -> Vec<Problem> {
        let mut report = Report::default();
        if !matches!(self.kind.as_str(), "source" | "sink") {
            read(self, Goal::Anywhere, pointer, &mut report);
        }
        report.unknown_keys
    }
}

/// Keeps what a source or sink says beside its `config`, and the graph itself has no use for.
fn keep(key: &'static str, section: &mut Section<'_>, normal: &mut Map<String, Value>) {
    if let Some(value) = section.value(key) {
        normal.insert(key.to_owned(), value.clone());
    }
}

/// Makes a decoder or an encoder of its settings.
type Make<T> = fn(&Map<String, Value>) -> Result<Arc<T>, Problems>;

/// Reads the format of a source or a sink. It is kept with the graph, so that a backlog is read as it was accepted.
fn format<T: ?Sized>(
    key: &'static str,
    make: Make<T>,
    section: &mut Section<'_>,
    report: &mut Report,
) -> (Option<Arc<T>>, Map<String, Value>) {
    let mut normal = Map::new();
    let Some(Value::Object(settings)) = section.value(key) else {
        return (None, normal);
    };
    match make(settings) {
        Ok(coder) => {
            normal.insert(key.to_owned(), Value::Object(settings.clone()));
            (Some(coder), normal)
        }
        Err(part) => {
            report.problems.add_below(&section.at(key), part);
            (None, normal)
        }
    }
}

impl Node {
    /// Returns the node as it is stored: without what has no effect, in the one spelling of each thing.
    pub(super) fn normal(&self, document: &NodeDocument) -> NodeDocument {
        NodeDocument {
            id: document.id.clone(),
            kind: self.kind.to_owned(),
            ref_id: document.ref_id.clone(),
            config: self.normal.clone(),
        }
    }
}

fn find(
    document: &NodeDocument,
    section: &mut Section<'_>,
    pointer: &str,
    report: &mut Report,
) -> Option<&'static NodeType> {
    let kind = document.kind.as_str();
    if kind == "transformation" {
        return transformation(section, report);
    }
    if kind == UNFINISHED {
        let todo = section.value("todo").and_then(Value::as_str);
        let todo = todo.unwrap_or("put another one in its place");
        let message = format!("node `{}` is not finished: {todo}", document.id);
        report.refuse(format!("{pointer}/type"), message);
        return None;
    }
    let found = TYPES.iter().find(|known| known.kind == kind);
    if found.is_none() {
        let known: Vec<&str> = TYPES.iter().map(|known| known.kind).collect();
        let all = ["source", "sink"].into_iter().chain(known.iter().copied());
        let message = if NOT_BUILT.contains(&kind) {
            format!("node type `{kind}` is not built yet")
        } else {
            let meant = nearest(kind, all)
                .map_or_else(String::new, |near| format!("; `{near}` may be meant"));
            format!("there is no node type `{kind}`{meant}")
        };
        let known = known.join("`, `");
        let import = if NOT_BUILT.contains(&kind) {
            IMPORT
        } else {
            ""
        };
        let message = format!("{message}; there are `source`, `sink`, `{known}`{import}");
        report.refuse(format!("{pointer}/type"), message);
    }
    found
}

fn transformation(section: &mut Section<'_>, report: &mut Report) -> Option<&'static NodeType> {
    let kind = section.required("transType", report)?;
    let found = TYPES
        .iter()
        .find(|known| known.transformations.contains(&kind));
    if found.is_none() {
        let known: Vec<&str> = TYPES
            .iter()
            .flat_map(|known| known.transformations)
            .copied()
            .collect();
        let known = known.join("`, `");
        let message =
            format!("transformation `{kind}` is not built yet; there are `{known}`{IMPORT}");
        report.refuse(section.at("transType"), message);
    }
    found
}

/// Key for what becomes of a message on which a node fails, where no edge leads on from its branch `error`.
const ON_ERROR: &str = "on_error";

/// What becomes of a message on which a node fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum OnError {
    /// It becomes a dead letter.
    Fail,
    /// It goes on as it came, with a mark.
    Continue,
    /// It is dropped.
    Drop,
}

impl OnError {
    const ALL: [(&str, Self); 3] = [
        ("fail", Self::Fail),
        ("continue", Self::Continue),
        ("drop", Self::Drop),
    ];

    fn name(self) -> &'static str {
        Self::ALL
            .iter()
            .find(|(_, one)| *one == self)
            .map_or("", |(name, _)| name)
    }
}

fn on_error(section: &mut Section<'_>, report: &mut Report) -> OnError {
    let own = section.one_of(ON_ERROR, &OnError::ALL, report);
    // As the Go Hermod spells it.
    let other = section.one_of("onError", &OnError::ALL, report);
    own.or(other).unwrap_or(OnError::Fail)
}
