//! The `switch` and `router` steps: route a message to the first branch whose condition matches, or
//! else to `default`.
//!
//! A `switch` compares one field, or the result of a program, with the value of each case. Each
//! rule of a `router` has its own condition.

use hermod_language::{Program, ProgramPurpose};
use hermod_sdk::{ConfigProblem, Message, Transform, TransformError, TransformOutputs};
use serde_json::{Map, Value, json};

use super::{ConfiguredStep, StepAction, StepDescription, StepType};
use crate::{
    graph::{
        branch::{self, NAMED_MAX, OutputBranches},
        matcher::MessageMatcher,
        script,
    },
    plan::{DocumentSection, UnparsedKeys, ValidationReport, text_of},
};

/// The branch for messages that match no condition.
const DEFAULT: &str = "default";

pub(super) const SWITCH: StepType = StepType {
    is_stateful: false,
    kind: "switch",
    transformations: &[],
    describe: Some(|| StepDescription {
        title: "Switch",
        summary: "Compares one field with several values and routes the message to the branch of the \
         first match, or to `default`.",
        schema: json!({
            "type": "object",
            "required": ["cases"],
            "properties": {
                "field": {"type": "string", "format": "field", "description": "Path of the payload field to compare. Prefix with `@` for a message field."},
                "vrl": {"type": "string", "format": "vrl", "description": "A VRL program that returns the value to compare. Use instead of `field`."},
                "cases": {
                    "type": "array",
                    "minItems": 1,
                    "maxItems": NAMED_MAX - 1,
                    "description": "The values to match, each with the label of its branch.",
                    "items": {
                        "type": "object",
                        "x-row": true,
                        "required": ["label", "value"],
                        "properties": {
                            "label": {"type": "string", "description": "Label of the branch."},
                            "value": {"type": "string", "description": "The value to match."},
                        },
                    },
                },
            },
        }),
        example: json!({"field": "country", "cases": [{"label": "home", "value": "DE"}, {"label": "near", "value": "AT"}]}),
    }),
    read: |section, report| read(section, "cases", report),
};

pub(super) const ROUTER: StepType = StepType {
    is_stateful: false,
    kind: "router",
    transformations: &[],
    describe: Some(|| StepDescription {
        title: "Router",
        summary: "Routes each message to the branch of the first matching rule, or to `default`.",
        schema: json!({
            "type": "object",
            "required": ["rules"],
            "properties": {
                "rules": {
                    "type": "array",
                    "minItems": 1,
                    "maxItems": NAMED_MAX - 1,
                    "description": "The rules, each with the label of its branch. The first match wins.",
                    "items": {
                        "type": "object",
                        "x-row": true,
                        "required": ["label", "vrl"],
                        "properties": {
                            "label": {"type": "string", "description": "Label of the branch."},
                            "vrl": {"type": "string", "format": "vrl", "description": "The VRL condition to match."},
                        },
                    },
                },
            },
        }),
        example: json!({"rules": [{"label": "large", "vrl": "to_float!(.total) > 1000"}]}),
    }),
    read: |section, report| read(section, "rules", report),
};

struct RouteStep {
    /// The program that returns a switch's value, and the values of its cases.
    value: Option<(Program, Vec<String>)>,
    rules: Vec<MessageMatcher>,
}

/// Returns the `field` of a switch. For a router, which has none, reports the key if it is set.
fn switch_field(
    section: &mut DocumentSection<'_>,
    key: &str,
    report: &mut ValidationReport,
) -> Option<Value> {
    let field = section.value("field")?;
    if key == "cases" {
        return Some(field.clone());
    }
    if field != "" {
        report.unknown_keys.push(ConfigProblem {
            pointer: section.pointer_to("field"),
            message: "unknown key `field`. Set it in each of the `rules`, or use a `switch`"
                .to_owned(),
        });
    }
    None
}

/// Checks that there is at least one rule, and that a branch remains for the default.
fn check_rule_count(count: usize) -> Result<(), String> {
    if (1..NAMED_MAX).contains(&count) {
        return Ok(());
    }
    Err(format!(
        "has {} entries, but must have between 1 and {}",
        count,
        NAMED_MAX - 1
    ))
}

fn read(
    section: &mut DocumentSection<'_>,
    key: &'static str,
    report: &mut ValidationReport,
) -> Option<ConfiguredStep> {
    let problem_count = report.problems.len();
    let field = switch_field(section, key, report);
    let program = if key == "cases" && section.value(script::KEY).is_some() {
        Some(script::read(section, ProgramPurpose::Value, report)?)
    } else {
        None
    };
    let mut normalized = program
        .as_ref()
        .map_or_else(Map::new, |(_, normalized)| normalized.clone());
    if let Some(field) = &field {
        normalized.insert("field".to_owned(), field.clone());
    }
    let entries = section.sections(key, report)?;
    if let Err(message) = check_rule_count(entries.len()) {
        report.error(section.pointer_to(key), message);
        return None;
    }
    let (mut labels, mut rules, mut values) = (Vec::new(), Vec::new(), Vec::new());
    let mut stored_rules = Vec::new();
    for mut rule in entries.into_iter().flatten() {
        let Some(label) = rule.required("label", report).map(str::to_owned) else {
            continue;
        };
        if labels.contains(&label) || label == DEFAULT || label == branch::ERROR {
            report.error(
                rule.pointer_to("label"),
                format!("the label `{label}` is reserved or already in use"),
            );
        }
        let mut stored_rule = Map::from_iter([("label".to_owned(), Value::from(label.as_str()))]);
        if program.is_some() {
            let value = rule.value("value").cloned().unwrap_or(Value::Null);
            values.push(text_of(&value));
            stored_rule.insert("value".to_owned(), value);
        } else if let Some((matcher, normalized)) = read_matcher(&mut rule, field.as_ref(), report)
        {
            rules.push(matcher);
            stored_rule.extend(normalized);
        }
        rule.check_unread_keys(&UnparsedKeys::NONE, report);
        labels.push(label);
        stored_rules.push(Value::Object(stored_rule));
    }
    if report.problems.len() > problem_count {
        return None;
    }
    normalized.insert(key.to_owned(), Value::Array(stored_rules));
    labels.push(DEFAULT.to_owned());
    let reads_payload = rules.iter().any(MessageMatcher::reads_payload)
        || program
            .as_ref()
            .is_some_and(|(program, _)| program.reads_payload());
    Some(ConfiguredStep {
        branches: OutputBranches::named(labels),
        action: StepAction::Transform(Box::new(RouteStep {
            value: program.map(|(program, _)| (program, values)),
            rules,
        })),
        reads_payload,
        normalized,
    })
}

/// Parses the condition of one branch. A case without its own conditions compares the switch's
/// field.
fn read_matcher(
    rule: &mut DocumentSection<'_>,
    field: Option<&Value>,
    report: &mut ValidationReport,
) -> Option<(MessageMatcher, Map<String, Value>)> {
    let condition_keys = ["conditions", "field", script::KEY];
    let has_own_condition = condition_keys.iter().any(|key| rule.value(key).is_some());
    let (Some(field), false) = (field, has_own_condition) else {
        return MessageMatcher::read(rule, report);
    };
    let mut condition = Map::from_iter([("field".to_owned(), field.clone())]);
    let mut explicit = Map::new();
    for key in ["operator", "value"] {
        if let Some(value) = rule.value(key) {
            explicit.insert(key.to_owned(), value.clone());
        }
    }
    condition.insert("operator".to_owned(), "=".into());
    condition.extend(explicit.clone());
    let pointer = rule.pointer().to_owned();
    let (matcher, _) =
        MessageMatcher::read(&mut DocumentSection::from_map(&condition, &pointer), report)?;
    Some((matcher, explicit))
}

impl Transform for RouteStep {
    fn volatile_reads(&self) -> usize {
        let value = self.value.iter().map(|(program, _)| program.clock_reads());
        let rules = self.rules.iter().map(MessageMatcher::clock_reads);
        value.chain(rules).sum()
    }

    fn require_old_row(&mut self) {
        self.rules
            .iter_mut()
            .for_each(MessageMatcher::require_old_row);
    }

    fn apply(
        &self,
        mut message: Message,
        outputs: &mut TransformOutputs,
    ) -> Result<(), TransformError> {
        let mut matched = None;
        if let Some((program, values)) = &self.value {
            let value = program.text(&mut message).map_err(script::runtime_error)?;
            matched = value.and_then(|value| values.iter().position(|case| *case == value));
            matched = matched.or(Some(values.len()));
        }
        for (index, rule) in self.rules.iter().enumerate() {
            if rule.matches(&mut message)? {
                matched = Some(index);
                break;
            }
        }
        let branch_key = branch::named_key(matched.unwrap_or(self.rules.len()));
        outputs.push_to(branch_key.unwrap_or_default(), message);
        Ok(())
    }
}
