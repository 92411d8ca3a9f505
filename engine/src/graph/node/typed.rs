//! Types of nodes whose configuration is a struct: form, reference and checks come from it.

use hermod_sdk::{ConnectorConfig, schema_of, validate};
use serde_json::{Map, Value};

use super::{About, Action, CONFIG, Configured, Memory};
use crate::{
    document::{Report, Section, find_unknown_keys, is_empty},
    graph::branch::Branches,
    memory::Remembers,
};

/// A type of node whose configuration is a struct.
pub(super) trait TypedNode: hermod_sdk::Transform + Sized + 'static {
    /// Its configuration.
    type Config: ConnectorConfig;

    /// What people call it, and what it does.
    const ABOUT: (&'static str, &'static str);

    /// Keys of the Go Hermod, with those that stand for them here.
    const KEYS_OF_GO: &'static [(&'static str, &'static str)] = &[];

    /// Words that it has for a key of ours, with ours.
    const WORDS_OF_GO: &'static [(&'static str, &'static str, &'static str)] = &[];

    /// Makes the node.
    ///
    /// # Errors
    /// The key that cannot be used, and why.
    fn make(config: Self::Config) -> Result<Self, (&'static str, String)>;

    /// Returns its ways out.
    fn branches(&self) -> Branches {
        Branches::one()
    }
}

/// A type of node that remembers, whose configuration is a struct.
pub(super) trait TypedMemory: Remembers + Sized + 'static {
    /// Its configuration.
    type Config: ConnectorConfig;

    /// What people call it, and what it does.
    const ABOUT: (&'static str, &'static str);

    /// Whether it has to know from which node a message comes.
    const TELLS_APART: bool = false;

    /// Gives keys of the Go Hermod the names that they have here.
    fn translate(given: &mut Map<String, Value>);

    /// Makes the node.
    fn make(config: Self::Config) -> Self;

    /// Returns its ways out.
    fn branches() -> Branches;
}

/// Reads the configuration of a node that remembers.
pub(super) fn read_memory<N: TypedMemory>(
    section: &mut Section<'_>,
    report: &mut Report,
) -> Option<Configured> {
    let translate = |given: &mut Map<String, Value>, _: &Value| N::translate(given);
    let (config, normal) = settings::<N::Config>(section, report, translate)?;
    Some(Configured {
        branches: N::branches(),
        action: Action::Memory(Memory {
            sink: None,
            work: std::sync::Arc::new(N::make(config)),
            tells_apart: N::TELLS_APART,
        }),
        reads_payload: true,
        normal,
    })
}

/// Describes a type of node that remembers.
pub(super) fn about_memory<N: TypedMemory>() -> About {
    let (title, summary) = N::ABOUT;
    described::<N::Config>(title, summary)
}

/// Reads the configuration of a node.
pub(super) fn read<N: TypedNode>(
    section: &mut Section<'_>,
    report: &mut Report,
) -> Option<Configured> {
    let (config, normal) = settings::<N::Config>(section, report, translate::<N>)?;
    match N::make(config) {
        Ok(node) => Some(Configured {
            branches: node.branches(),
            action: Action::Transform(Box::new(node)),
            reads_payload: true,
            normal,
        }),
        Err((key, message)) => {
            report.refuse(section.at(key), message);
            None
        }
    }
}

/// Reads settings of a form, with the configuration as it is stored. Before, `translate` may give its keys other names.
pub(super) fn settings<C: ConnectorConfig>(
    section: &mut Section<'_>,
    report: &mut Report,
    translate: fn(&mut Map<String, Value>, &Value),
) -> Option<(C, Map<String, Value>)> {
    let common = [&section.known(), CONFIG.silent].concat();
    let mut given = section.rest(CONFIG.silent);
    let schema = schema_of::<C>();
    translate(&mut given, &schema);
    // The Go Hermod exports these keys even where they were never filled in.
    let mut set = given.clone();
    set.retain(|key, value| {
        !is_empty(value) || CONFIG.not_built.iter().all(|(name, _)| name != key)
    });
    let place = (section.pointer(), &common[..]);
    find_unknown_keys(&set.into(), &schema, place, &mut report.unknown_keys);
    match validate::<C>(&schema, &Value::Object(given.clone())) {
        Ok(config) => Some((config, given)),
        Err(part) => {
            report.problems.add_below(section.pointer(), part);
            None
        }
    }
}

/// Describes a type.
pub(super) fn about<N: TypedNode>() -> About {
    let (title, summary) = N::ABOUT;
    described::<N::Config>(title, summary)
}

/// Describes a type by the form of its settings.
pub(super) fn described<C: ConnectorConfig>(title: &'static str, summary: &'static str) -> About {
    About {
        title,
        summary,
        schema: schema_of::<C>(),
        example: C::example(),
    }
}

/// Gives keys and words of the Go Hermod the names that they have here. It names one field where several are possible.
fn translate<N: TypedNode>(given: &mut Map<String, Value>, schema: &Value) {
    for (theirs, ours) in N::KEYS_OF_GO {
        if given.contains_key(*ours) {
            continue;
        }
        if let Some(value) = given.shift_remove(*theirs) {
            let is_list = schema["properties"][*ours]["type"] == "array";
            let value = if is_list && value.is_string() {
                Value::Array(vec![value])
            } else {
                value
            };
            given.insert((*ours).to_owned(), value);
        }
    }
    for (key, theirs, ours) in N::WORDS_OF_GO {
        if let Some(value) = given.get_mut(*key).filter(|value| *value == theirs) {
            *value = Value::from(*ours);
        }
    }
}
