//! The nodes `switch` and `router`: send a message along the first way whose condition holds, and else along `default`.
//!
//! The cases of a `switch` compare one field, or what a program gives, with a value each; the rules of a `router` are conditions of
//! their own.

use hermod_language::{Program, Purpose};
use hermod_sdk::{Message, Outputs, Problem, Transform, TransformError};
use serde_json::{Map, Value, json};

use super::{About, Action, Configured, NodeType};
use crate::{
    document::{Keys, Report, Section},
    graph::{
        branch::{self, Branches, NAMED_MAX},
        judge::Judge,
        script,
    },
};

/// The way of messages for which no condition holds.
const DEFAULT: &str = "default";

pub(super) const SWITCH: NodeType = NodeType {
    remembers: false,
    kind: "switch",
    transformations: &[],
    about: Some(|| About {
        title: "Switch",
        summary: "Compares one field with several values, and sends the message along the branch of the first that it has, or along `default`.",
        schema: json!({
            "type": "object",
            "required": ["cases"],
            "properties": {
                "field": {"type": "string", "format": "field", "description": "Path of the field, or with `@` in front a field of the message."},
                "vrl": {"type": "string", "format": "vrl", "description": "A program that gives the value, in place of `field`."},
                "cases": {
                    "type": "array",
                    "minItems": 1,
                    "maxItems": NAMED_MAX - 1,
                    "description": "Values with the labels of their branches.",
                    "items": {
                        "type": "object",
                        "x-row": true,
                        "required": ["label", "value"],
                        "properties": {
                            "label": {"type": "string", "description": "Label of the branch."},
                            "value": {"type": "string", "description": "The value that the field has."},
                        },
                    },
                },
            },
        }),
        example: json!({"field": "country", "cases": [{"label": "home", "value": "DE"}, {"label": "near", "value": "AT"}]}),
    }),
    read: |section, report| read(section, "cases", report),
};

pub(super) const ROUTER: NodeType = NodeType {
    remembers: false,
    kind: "router",
    transformations: &[],
    about: Some(|| About {
        title: "Router",
        summary: "Sends a message along the branch of the first rule that holds, or along `default`.",
        schema: json!({
            "type": "object",
            "required": ["rules"],
            "properties": {
                "rules": {
                    "type": "array",
                    "minItems": 1,
                    "maxItems": NAMED_MAX - 1,
                    "description": "Rules with the labels of their branches; the first that holds counts.",
                    "items": {
                        "type": "object",
                        "x-row": true,
                        "required": ["label", "vrl"],
                        "properties": {
                            "label": {"type": "string", "description": "Label of the branch."},
                            "vrl": {"type": "string", "format": "vrl", "description": "What has to hold."},
                        },
                    },
                },
            },
        }),
        example: json!({"rules": [{"label": "large", "vrl": "to_float!(.total) > 1000"}]}),
    }),
    read: |section, report| read(section, "rules", report),
};

struct Route {
    /// A program that gives the value of a switch, and the values of its cases.
    value: Option<(Program, Vec<String>)>,
    rules: Vec<Judge>,
}

/// Returns the `field` of a switch. A router has none, and reports one that is set.
fn switch_field(section: &mut Section<'_>, key: &str, report: &mut Report) -> Option<Value> {
    let field = section.value("field")?;
    if key == "cases" {
        return Some(field.clone());
    }
    if field != "" {
        report.unknown_keys.push(Problem {
            pointer: section.at("field"),
            message: "unknown key `field`; set it in each of the `rules`, or use a `switch`"
                .to_owned(),
        });
    }
    None
}

fn read(section: &mut Section<'_>, key: &'static str, report: &mut Report) -> Option<Configured> {
    let before = report.problems.len();
    let field = switch_field(section, key, report);
    let program = if key == "cases" && section.value(script::KEY).is_some() {
        Some(script::read(section, Purpose::Value, report)?)
    } else {
        None
    };
    let mut normal = program
        .as_ref()
        .map_or_else(Map::new, |(_, normal)| normal.clone());
    if let Some(field) = &field {
        normal.insert("field".to_owned(), field.clone());
    }
    let listed = section.sections(key, report)?;
    let at = section.at(key);
    if listed.is_empty() || listed.len() >= NAMED_MAX {
        let message = format!(
            "{} of them; 1 to {} are possible",
            listed.len(),
            NAMED_MAX - 1
        );
        report.refuse(at, message);
        return None;
    }
    let (mut labels, mut rules, mut values) = (Vec::new(), Vec::new(), Vec::new());
    let mut kept = Vec::new();
    for mut rule in listed.into_iter().flatten() {
        let Some(label) = rule.required("label", report).map(str::to_owned) else {
            continue;
        };
        if labels.contains(&label) || label == DEFAULT || label == branch::ERROR {
            report.refuse(rule.at("label"), format!("the label `{label}` is taken"));
        }
        let mut own = Map::from_iter([("label".to_owned(), Value::from(label.as_str()))]);
        if program.is_some() {
            let value = rule.value("value").cloned().unwrap_or(Value::Null);
            values.push(
                value
                    .as_str()
                    .map_or_else(|| value.to_string(), str::to_owned),
            );
            own.insert("value".to_owned(), value);
        } else if let Some((judge, normal)) = judge(&mut rule, field.as_ref(), report) {
            rules.push(judge);
            own.extend(normal);
        }
        rule.judge(&Keys::NONE, report);
        labels.push(label);
        kept.push(Value::Object(own));
    }
    if report.problems.len() > before {
        return None;
    }
    normal.insert(key.to_owned(), Value::Array(kept));
    labels.push(DEFAULT.to_owned());
    let reads_payload = rules.iter().any(Judge::reads_payload)
        || program
            .as_ref()
            .is_some_and(|(program, _)| program.reads_payload());
    Some(Configured {
        branches: Branches::named(labels),
        action: Action::Transform(Box::new(Route {
            value: program.map(|(program, _)| (program, values)),
            rules,
        })),
        reads_payload,
        normal,
    })
}

/// Reads what has to hold for one way. A case without conditions of its own compares the field of the switch.
fn judge(
    rule: &mut Section<'_>,
    field: Option<&Value>,
    report: &mut Report,
) -> Option<(Judge, Map<String, Value>)> {
    let own = ["conditions", "field", script::KEY];
    let has_own = own.iter().any(|key| rule.value(key).is_some());
    let (Some(field), false) = (field, has_own) else {
        return Judge::read(rule, report);
    };
    let mut whole = Map::from_iter([("field".to_owned(), field.clone())]);
    let mut given = Map::new();
    for key in ["operator", "value"] {
        if let Some(value) = rule.value(key) {
            given.insert(key.to_owned(), value.clone());
        }
    }
    whole.insert("operator".to_owned(), "=".into());
    whole.extend(given.clone());
    let pointer = rule.pointer().to_owned();
    let (judge, _) = Judge::read(&mut Section::of(&whole, &pointer), report)?;
    Some((judge, given))
}

impl Transform for Route {
    fn apply(&self, mut message: Message, outputs: &mut Outputs) -> Result<(), TransformError> {
        let mut found = None;
        if let Some((program, values)) = &self.value {
            let value = program.text(&mut message).map_err(script::failed)?;
            found = value.and_then(|value| values.iter().position(|known| *known == value));
            found = found.or(Some(values.len()));
        }
        for (at, rule) in self.rules.iter().enumerate() {
            if rule.holds(&mut message)? {
                found = Some(at);
                break;
            }
        }
        let way = branch::named(found.unwrap_or(self.rules.len()));
        outputs.push_to(way.unwrap_or_default(), message);
        Ok(())
    }
}
