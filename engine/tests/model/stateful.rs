//! Model of the stateful operators' output over a complete input.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;

use super::{
    decimal::ExactDecimal,
    expected::{ExpectedArrival, ModelMessage},
    graph::ModelStepKind,
    join,
    json::ModelJson,
    windows,
};

pub(super) type BranchOutputs = Vec<(&'static str, ModelMessage)>;

/// Returns the messages that an operator has emitted and rejected by the time its source ends.
pub(super) fn run(
    kind: &ModelStepKind,
    step_id: &str,
    inputs: Vec<ExpectedArrival>,
) -> (BranchOutputs, Vec<ModelMessage>) {
    match kind {
        ModelStepKind::Aggregate {
            is_grouped,
            windowing,
            time,
            ..
        } => {
            let items =
                |inputs: Vec<ExpectedArrival>| inputs.into_iter().map(|arrival| arrival.message);
            let mut watermark = i64::MIN;
            in_rounds(inputs, |inputs| {
                let windows = (*windowing, &mut watermark);
                windows::aggregate((step_id, *is_grouped, time), windows, items(inputs))
            })
        }
        ModelStepKind::Count { is_grouped, is_sum } => {
            let mut sums = BTreeMap::new();
            map_each(inputs, |mut message| {
                let sum = sums
                    .entry(group_key(&message, *is_grouped)?)
                    .or_insert(ExactDecimal::default());
                let increment = if *is_sum {
                    ExactDecimal::parse(message.json.as_ref()?.get("n"))
                        .ok()?
                        .unwrap_or_default()
                } else {
                    ExactDecimal { units: 1, scale: 0 }
                };
                let next = sum.plus(increment);
                message.json.as_mut()?.set("c", next.json()).then_some(())?;
                *sum = next;
                message.is_changed = true;
                Some(("", message))
            })
        }
        ModelStepKind::Deduplicate { is_grouped } => {
            let mut seen = BTreeSet::new();
            map_each(inputs, |message| {
                let key = if *is_grouped {
                    group_key(&message, true)?
                } else {
                    message.id.clone()
                };
                Some((
                    if key == "null" || seen.insert(key) {
                        ""
                    } else {
                        "duplicate"
                    },
                    message,
                ))
            })
        }
        ModelStepKind::Collect { merges } => collect(*merges, &inputs),
        ModelStepKind::Join {
            left,
            within,
            kind: join_kind,
            ..
        } => {
            let mut watermark = i64::MIN;
            let join = |inputs| join::join(*left, (*within, *join_kind), &mut watermark, inputs);
            in_rounds(inputs, join)
        }
        _ => map_each(inputs, |message| Some(("", message))),
    }
}

/// Runs an operator on the messages before the source's first end, then on those before its second.
fn in_rounds(
    inputs: Vec<ExpectedArrival>,
    mut operator: impl FnMut(Vec<ExpectedArrival>) -> (BranchOutputs, Vec<ModelMessage>),
) -> (BranchOutputs, Vec<ModelMessage>) {
    let (first, second) = inputs
        .into_iter()
        .partition(|entry| entry.message.round == 0);
    let (mut outputs, mut rejected) = operator(first);
    let (more_outputs, more_rejected) = operator(second);
    outputs.extend(more_outputs);
    rejected.extend(more_rejected);
    (outputs, rejected)
}

/// Combines all messages derived from the same input into one.
fn collect(merges: bool, inputs: &[ExpectedArrival]) -> (BranchOutputs, Vec<ModelMessage>) {
    let (mut outputs, mut rejected) = (Vec::new(), Vec::new());
    for arrivals in inputs.chunk_by(|entry, next| entry.origin == next.origin) {
        let (mut first, mut parts) = (None, Vec::new());
        for ExpectedArrival { message, .. } in arrivals {
            let mut rest = message.json.clone();
            let part = match &mut rest {
                Some(json) if merges => {
                    Some(std::mem::replace(json, ModelJson::Object(Vec::new())))
                        .filter(|json| matches!(json, ModelJson::Object(_)))
                }
                Some(json) => json.remove("items"),
                None => None,
            };
            match part {
                Some(part) => {
                    parts.push((list_position(&message.id), part));
                    first.get_or_insert((message, rest));
                }
                None => rejected.push(message.clone()),
            }
        }
        let Some((message, Some(mut json))) = first else {
            continue;
        };
        if parts.iter().all(|((list, _), _)| *list == parts[0].0.0) {
            parts.sort_by_key(|((_, index), _)| *index);
        }
        let parts = parts.into_iter().map(|(_, part)| part);
        if merges {
            parts.for_each(|part| json.merge(part));
        } else {
            json.set("items", ModelJson::Array(parts.collect()));
        }
        outputs.push(("", message.with_json(json)));
    }
    (outputs, rejected)
}

/// Returns the ID of an element's parent list and the element's index in it.
fn list_position(id: &str) -> (&str, usize) {
    let parts = id.rsplit_once('/');
    let parsed = parts.and_then(|(list, parsed)| Some((list, parsed.parse().ok()?)));
    parsed.unwrap_or((id, 0))
}

/// Maps each input to one output.
fn map_each(
    inputs: Vec<ExpectedArrival>,
    mut operator: impl FnMut(ModelMessage) -> Option<(&'static str, ModelMessage)>,
) -> (BranchOutputs, Vec<ModelMessage>) {
    let (mut outputs, mut rejected) = (Vec::new(), Vec::new());
    for ExpectedArrival { message, .. } in inputs {
        match operator(message.clone()) {
            Some(entry) => outputs.push(entry),
            None => rejected.push(message),
        }
    }
    (outputs, rejected)
}

/// Returns a message's group key.
pub(super) fn group_key(message: &ModelMessage, is_grouped: bool) -> Option<String> {
    if !is_grouped {
        return Some(String::new());
    }
    let key = message.json.as_ref()?.get("k").unwrap_or(&ModelJson::Null);
    Some(match key {
        ModelJson::Number(number) if number == "1.10" => "1.1".to_owned(),
        ModelJson::Number(number) if number == "1e+3" => "1000".to_owned(),
        // The other generated numbers are in their canonical spelling.
        ModelJson::Text(text)
            if text.parse::<f64>().is_ok() && !["007", "1.10", "1e+3"].contains(&text.as_str()) =>
        {
            text.clone()
        }
        _ => key.to_string(),
    })
}

pub(super) fn event_time(message: &ModelMessage, path: &str) -> Option<i64> {
    match message.json.as_ref()?.get(path)? {
        ModelJson::Number(number) => number.parse().ok(),
        ModelJson::Text(text) => Some(text.parse::<Timestamp>().ok()?.as_millisecond()),
        _ => None,
    }
}
