//! The steps of the short form.

use std::collections::HashSet;

use hermod_sdk::ConfigProblems;
use serde_json::Value;

use super::{
    entry::{LocatedField, ShortEntry},
    keys,
};
use crate::graph::{is_step_type, stateful_kind};

/// Step types that only make sense in a graph.
const GRAPH_TYPES: [&str; 6] = ["condition", "join", "router", "switch", "source", "sink"];

/// What other products call the `vrl` option.
const PROGRAM_SYNONYMS: [&str; 8] = [
    "condition",
    "expr",
    "expression",
    "if",
    "script",
    "source",
    "when",
    "where",
];

/// Operators of a comparison such as `total > 100`. Each precedes those that are its prefix.
const OPERATORS: [&str; 7] = ["==", "!=", ">=", "<=", "=", ">", "<"];

const FILTER_ADVICE: &str = "write one comparison, as in `filter: total > 100` or `filter: country == \"SE\"`, and \
    another `filter` step for each further one; or write VRL, in which fields start with a dot";

/// Returns the option that `{TYPE: VALUE}` sets.
pub(in crate::validation) fn main_option(kind: &str) -> Option<&'static str> {
    match kind {
        "filter" | "mapping" => Some("vrl"),
        "lua" => Some("script"),
        "drop_fields" | "mask" => Some("fields"),
        "deduplicate" => Some("by"),
        "foreach" => Some("field"),
        _ => None,
    }
}

/// Returns whether stored data refers to a step of this type by its ID.
pub(super) fn has_stored_state(kind: &str) -> bool {
    stateful_kind(kind).is_some() || kind == "approve"
}

/// Parses `steps`, and gives each step an ID. Derived IDs start with `prefix`. A step whose options
/// cannot be told is reported and left out.
pub(super) fn read(
    section: &LocatedField,
    prefix: &str,
    problems: &mut ConfigProblems,
) -> Vec<ShortEntry> {
    let mut steps = Vec::new();
    for field in section.entries(problems) {
        let Some(mut step) = ShortEntry::parse(&field, keys::STEP) else {
            let message = "a step is one type with its options, such as `- filter: total > 100` \
                           or `- mask: {fields: [email]}`";
            problems.add(field.pointer, message);
            continue;
        };

        if GRAPH_TYPES.contains(&step.kind.as_str()) {
            let message = format!(
                "a `{}` step needs `nodes` and `edges`. Remove it, run `hermod convert` to get the \
                 long form, and add it there",
                step.kind
            );
            problems.add(field.pointer, message);
            continue;
        }

        let mut mistakes = ConfigProblems::default();
        match step.argument.take() {
            Some(argument) => expand_argument(&mut step, argument, &mut mistakes),
            None => reject_common_mistakes(&step, &mut mistakes),
        }
        let is_usable = mistakes.is_empty();
        problems.add_nested("", mistakes);

        step.check(problems);
        if is_usable {
            steps.push(step);
        }
    }

    derive_ids(&mut steps, prefix, problems);
    steps
}

/// Turns the value in `{TYPE: VALUE}` into options.
fn expand_argument(step: &mut ShortEntry, argument: LocatedField, problems: &mut ConfigProblems) {
    let LocatedField { value, pointer, .. } = argument;

    if step.kind == "filter"
        && let Some(comparison) = value.as_str().and_then(parse_comparison)
    {
        let options = comparison.map(|(key, value)| LocatedField::new(key, value, &pointer));
        step.fields.extend(options);
    } else if step.kind == "filter" && value.as_str().is_some_and(reads_no_field) {
        problems.add(pointer, FILTER_ADVICE);
    } else if let Some(key) = main_option(&step.kind) {
        step.fields.push(LocatedField::new(key, value, &pointer));
    } else if is_step_type(&step.kind) {
        problems.add(pointer, "must be an object with the step's options");
    }
}

/// Returns whether a comparison has nothing with which VRL could read a message.
fn reads_no_field(text: &str) -> bool {
    text.contains(['=', '<', '>']) && !text.contains(['.', '%', '('])
}

/// Parses `FIELD OPERATOR LITERAL` into the options of a condition. No valid VRL looks like this:
/// its fields start with a dot, and it rejects `.total > 100` because the field's type is unknown.
fn parse_comparison(text: &str) -> Option<[(&'static str, Value); 3]> {
    let (field, rest) = text.split_at(text.find(['=', '!', '<', '>'])?);
    let field = match field.trim().strip_prefix('.') {
        Some(path) if rest.starts_with(['<', '>']) => path,
        _ => field.trim(),
    };
    let is_path = field.starts_with(|c: char| c.is_alphabetic() || matches!(c, '_' | '@'))
        && field
            .chars()
            .all(|c| c.is_alphanumeric() || matches!(c, '_' | '.' | '@'));
    if !is_path {
        return None;
    }

    let operator = OPERATORS
        .into_iter()
        .find(|operator| rest.starts_with(operator))?;
    let literal = rest[operator.len()..].trim();
    let value = match serde_json::from_str(literal) {
        Ok(Value::String(quoted)) => quoted,
        // As text, a number keeps all its digits.
        Ok(Value::Number(_) | Value::Bool(_)) => literal.to_owned(),
        _ => literal
            .strip_prefix('\'')?
            .strip_suffix('\'')
            .filter(|quoted| !quoted.contains('\''))?
            .to_owned(),
    };

    Some([
        ("field", field.into()),
        ("operator", operator.replace("==", "=").into()),
        ("value", value.into()),
    ])
}

/// Reports, as one error, mistakes that validation would see as unknown and missing options.
fn reject_common_mistakes(step: &ShortEntry, problems: &mut ConfigProblems) {
    let is_main = |key: &str| {
        matches!(key, "config" | "vrl" | "fields" | "field" | "conditions")
            || key.starts_with("column.")
    };
    if step.fields.iter().any(|field| is_main(&field.key)) {
        return;
    }

    let program = step
        .fields
        .iter()
        .find(|field| PROGRAM_SYNONYMS.contains(&field.key.as_str()));
    match (step.kind.as_str(), program) {
        (kind @ ("filter" | "mapping"), Some(field)) => {
            let message = format!(
                "unknown key `{}`. Did you mean `vrl`? The step can also be written as `- {kind}: …`",
                field.key
            );
            problems.add(&field.pointer, message);
        }
        ("filter", None) => problems.add(&step.pointer, FILTER_ADVICE),
        ("mapping", None) => problems.add(
            &step.pointer,
            "write a VRL program, as in `mapping: .paid = true`, or `mapping: {fields: {PATH: VALUE}}`",
        ),
        ("rename", _) => problems.add(
            &step.pointer,
            "`fields` is missing. Write `rename: {fields: {OLD: NEW}}`",
        ),
        _ => {}
    }
}

/// Names each step without an ID after its type. Only steps without stored state are numbered,
/// because the numbers shift when a step is inserted.
fn derive_ids(steps: &mut [ShortEntry], prefix: &str, problems: &mut ConfigProblems) {
    let mut taken: HashSet<String> = steps.iter().map(|step| step.id().to_owned()).collect();

    for step in steps.iter_mut().filter(|step| !step.has("id")) {
        let mut id = format!("{prefix}{}", step.kind);
        if has_stored_state(&step.kind) && taken.contains(&id) {
            let message = format!(
                "two steps would be named `{id}`. Give the new one an `id`, so that the other \
                 keeps its state"
            );
            problems.add(&step.pointer, message);
        }

        let mut number = 1;
        while !taken.insert(id.clone()) {
            number += 1;
            id = format!("{prefix}{}-{number}", step.kind);
        }
        step.set_id(&id);
    }
}
