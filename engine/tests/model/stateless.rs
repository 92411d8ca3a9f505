//! Model of how stateless steps process a single message.

use super::{
    expected::ModelMessage,
    graph::{ErrorPolicy, ModelPredicate, ModelStepKind},
    json::ModelJson,
};

/// Returns a step's output messages with their branches, or `None` if the step fails.
pub(super) fn apply(
    kind: &ModelStepKind,
    message: &ModelMessage,
) -> Option<Vec<(&'static str, ModelMessage)>> {
    let json = message.json.as_ref()?;
    let emit_on = |branch| vec![(branch, message.clone())];
    Some(match kind {
        ModelStepKind::Filter(predicate) if predicate.evaluate(json)? => emit_on(""),
        ModelStepKind::Filter(_) => vec![],
        ModelStepKind::Condition(predicate) => emit_on(if predicate.evaluate(json)? {
            "true"
        } else {
            "false"
        }),
        ModelStepKind::Switch(cases) => {
            let mut cases = cases.iter();
            let matched = cases.find(|case| json.get("k") == Some(&ModelJson::text(**case)));
            emit_on(matched.unwrap_or(&"default"))
        }
        // VRL programs require an object.
        ModelStepKind::Router(_, true) if !matches!(json, ModelJson::Object(_)) => return None,
        ModelStepKind::Router(rules, _) => {
            for (rule, branch) in rules.iter().zip(["one", "two"]) {
                if rule.evaluate(json)? {
                    return Some(emit_on(branch));
                }
            }
            emit_on("default")
        }
        ModelStepKind::Program(_, _, Some(dropped))
            if json.get("k") == Some(&ModelJson::text(*dropped)) =>
        {
            vec![]
        }
        ModelStepKind::Foreach { keep_rest } => foreach(message, json, *keep_rest)?,
        _ => {
            let mut json = json.clone();
            transform(kind, &mut json)?;
            vec![("", message.with_json(json))]
        }
    })
}

/// Emits one message per element.
fn foreach(
    message: &ModelMessage,
    json: &ModelJson,
    keep_rest: bool,
) -> Option<Vec<(&'static str, ModelMessage)>> {
    let items = match json.get("items") {
        None | Some(ModelJson::Null) => return Some(vec![]),
        Some(ModelJson::Array(items)) => items.iter().enumerate(),
        Some(_) => return None,
    };
    let outputs = items.map(|(index, element)| {
        let mut document = json.clone();
        document.set("items", element.clone());
        let id = format!("{}/{index}", message.id);
        let message = message.with_json(if keep_rest { document } else { element.clone() });
        ("", ModelMessage { id, ..message })
    });
    Some(outputs.collect())
}

fn transform(kind: &ModelStepKind, json: &mut ModelJson) -> Option<()> {
    let get_or_null = |json: &ModelJson, path| json.get(path).cloned().unwrap_or(ModelJson::Null);
    match kind {
        ModelStepKind::Set(fields) => {
            for (path, value) in fields {
                json.set(path, value.clone()).then_some(())?;
            }
        }
        ModelStepKind::Copy(from, to) | ModelStepKind::Program(from, to, _) => {
            let value = get_or_null(json, from);
            json.set(to, value).then_some(())?;
        }
        ModelStepKind::Rename(fields) => {
            require_object(json)?;
            let removed: Vec<_> = fields.iter().map(|(from, _)| json.remove(from)).collect();
            for ((_, to), value) in fields.iter().zip(removed) {
                if let Some(value) = value {
                    json.set(to, value).then_some(())?;
                }
            }
        }
        ModelStepKind::DropFields(fields) => {
            for field in fields {
                json.remove(field);
            }
        }
        ModelStepKind::OnlyFields(fields) => {
            require_object(json)?;
            let document = std::mem::replace(json, ModelJson::Object(Vec::new()));
            for field in fields {
                if let Some(value) = document.get(field) {
                    json.set(field, value.clone()).then_some(())?;
                }
            }
        }
        ModelStepKind::ToNumber(on_failure) => {
            let value = get_or_null(json, "n");
            if value != ModelJson::Null {
                let number = match (to_number(&value), on_failure) {
                    (Some(number), _) => number,
                    (None, ErrorPolicy::Fail) => return None,
                    (None, ErrorPolicy::Continue) => value,
                    (None, ErrorPolicy::Drop) => ModelJson::Null,
                };
                json.set("n", number);
            }
        }
        ModelStepKind::ToText(field) => {
            let value = get_or_null(json, field);
            if !matches!(value, ModelJson::Null | ModelJson::Text(_)) {
                json.set(field, ModelJson::text(value.to_string()));
            }
        }
        other => unreachable!("{other:?} is not a transform"),
    }
    Some(())
}

fn require_object(json: &ModelJson) -> Option<()> {
    matches!(json, ModelJson::Object(_)).then_some(())
}

/// Converts a value to a number, including the numeric strings that the model generates. Returns
/// `None` for invalid or ambiguous ones.
fn to_number(value: &ModelJson) -> Option<ModelJson> {
    match value {
        ModelJson::Number(_) => Some(value.clone()),
        ModelJson::Bool(flag) => Some(ModelJson::number(u8::from(*flag))),
        ModelJson::Text(text) if text == "007" => Some(ModelJson::number(7)),
        ModelJson::Text(text) => text.parse::<f64>().ok().map(|_| ModelJson::number(text)),
        _ => None,
    }
}

impl ModelPredicate {
    fn evaluate(&self, json: &ModelJson) -> Option<bool> {
        Some(match self {
            Self::Equals(text) => json.get("k") == Some(&ModelJson::text(*text)),
            Self::Exists(field) => json.get(field).is_some(),
            Self::GreaterThan(threshold) => match json.get("n") {
                // This is either 1234 or 1.234. The ambiguity matters only if the threshold lies
                // between the two.
                Some(ModelJson::Text(text)) if text == "1,234" => {
                    return (*threshold < 1 || *threshold > 1233).then_some(*threshold < 1);
                }
                Some(value @ (ModelJson::Number(_) | ModelJson::Text(_))) => {
                    let number = to_number(value).map(|number| number.to_string());
                    number.is_some_and(|number| {
                        number
                            .parse()
                            .is_ok_and(|parsed: f64| parsed > *threshold as f64)
                    })
                }
                _ => false,
            },
        })
    }
}
