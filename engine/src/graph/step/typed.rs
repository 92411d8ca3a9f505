//! Step types whose configuration is a struct, from which the form, reference and validation are
//! derived.

use hermod_sdk::{ConnectorConfig, schema_of, validate};
use serde_json::{Map, Value};

use super::{COMMON_KEYS, ConfiguredStep, StatefulAction, StepAction, StepDescription};
use crate::{
    graph::{branch::OutputBranches, operator::StatefulOperator},
    plan::{DocumentSection, ValidationReport, find_unknown_keys, is_empty},
};

/// A step type whose configuration is a struct.
pub(super) trait TypedStep: hermod_sdk::Transform + Sized + 'static {
    /// The configuration type.
    type Config: ConnectorConfig;

    /// The title and summary.
    const ABOUT: (&'static str, &'static str);

    /// Go Hermod keys and their equivalents here.
    const GO_KEYS: &'static [(&'static str, &'static str)] = &[];

    /// Go Hermod values and their equivalents here, as `(key, Go value, value)`.
    const GO_VALUES: &'static [(&'static str, &'static str, &'static str)] = &[];

    /// Builds the step.
    ///
    /// # Errors
    /// Returns the invalid key and the reason.
    fn from_config(config: Self::Config) -> Result<Self, (&'static str, String)>;

    /// Returns the step's action. A step that changes fields must override this.
    fn into_action(self) -> StepAction {
        StepAction::Transform(Box::new(self))
    }
}

/// A stateful operator whose configuration is a struct.
pub(super) trait TypedOperator: StatefulOperator + Sized + 'static {
    /// The configuration type.
    type Config: ConnectorConfig;

    /// The title and summary.
    const ABOUT: (&'static str, &'static str);

    /// Whether the operator needs to know which step each message comes from.
    const DISTINGUISHES_INPUTS: bool = false;

    /// Renames Go Hermod keys to their equivalents here.
    fn translate(_: &mut Map<String, Value>) {}

    /// Builds the operator.
    fn from_config(config: Self::Config) -> Self;

    /// Returns the output branches.
    fn branches() -> OutputBranches {
        OutputBranches::single()
    }
}

/// Parses the configuration of a stateful operator.
pub(super) fn read_stateful<N: TypedOperator>(
    section: &mut DocumentSection<'_>,
    report: &mut ValidationReport,
) -> Option<ConfiguredStep> {
    let translate = |raw: &mut Map<String, Value>, _: &Value| N::translate(raw);
    let (config, normalized) = parse_config::<N::Config>(section, report, translate)?;
    Some(ConfiguredStep {
        branches: N::branches(),
        action: StepAction::Stateful(StatefulAction {
            sink: None,
            operator: std::sync::Arc::new(N::from_config(config)),
            distinguishes_inputs: N::DISTINGUISHES_INPUTS,
        }),
        reads_payload: true,
        normalized,
    })
}

/// Parses the configuration of a step.
pub(super) fn read<N: TypedStep>(
    section: &mut DocumentSection<'_>,
    report: &mut ValidationReport,
) -> Option<ConfiguredStep> {
    let (config, normalized) = parse_config::<N::Config>(section, report, translate::<N>)?;
    match N::from_config(config) {
        Ok(step) => Some(ConfiguredStep {
            branches: OutputBranches::single(),
            action: step.into_action(),
            reads_payload: true,
            normalized,
        }),
        Err((key, message)) => {
            report.error(section.pointer_to(key), message);
            None
        }
    }
}

/// Parses a typed configuration and also returns its stored form. `translate` may rename keys
/// first.
pub(super) fn parse_config<C: ConnectorConfig>(
    section: &mut DocumentSection<'_>,
    report: &mut ValidationReport,
    translate: fn(&mut Map<String, Value>, &Value),
) -> Option<(C, Map<String, Value>)> {
    let common = [&section.known_keys(), COMMON_KEYS.silent].concat();
    let mut raw = section.rest(COMMON_KEYS.silent);
    let schema = schema_of::<C>();
    translate(&mut raw, &schema);
    // Go Hermod exports these keys even if they were never set.
    let mut non_empty = raw.clone();
    non_empty.retain(|key, value| {
        !is_empty(value) || COMMON_KEYS.unsupported.iter().all(|(name, _)| name != key)
    });

    find_unknown_keys(
        &non_empty.into(),
        &schema,
        section.pointer(),
        &common,
        &mut report.unknown_keys,
    );
    match validate::<C>(&schema, &Value::Object(raw.clone())) {
        Ok(config) => Some((config, raw)),
        Err(problems) => {
            report.problems.add_nested(section.pointer(), problems);
            None
        }
    }
}

/// Describes a step type from its configuration struct.
pub(super) fn describe_config<C: ConnectorConfig>(
    title: &'static str,
    summary: &'static str,
) -> StepDescription {
    StepDescription {
        title,
        summary,
        schema: schema_of::<C>(),
        example: C::example(),
    }
}

/// Translates Go Hermod keys and values. A single field name becomes an array where this step
/// accepts several.
fn translate<N: TypedStep>(raw: &mut Map<String, Value>, schema: &Value) {
    for (go_name, name) in N::GO_KEYS {
        if raw.contains_key(*name) {
            continue;
        }
        if let Some(value) = raw.shift_remove(*go_name) {
            let is_list = schema["properties"][*name]["type"] == "array";
            let value = if is_list && value.is_string() {
                Value::Array(vec![value])
            } else {
                value
            };
            raw.insert((*name).to_owned(), value);
        }
    }
    for (key, go_name, name) in N::GO_VALUES {
        if let Some(value) = raw.get_mut(*key).filter(|value| *value == go_name) {
            *value = Value::from(*name);
        }
    }
}
