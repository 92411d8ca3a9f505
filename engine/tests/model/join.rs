//! Model of the `join` step.

use super::{
    expected::{ExpectedArrival, ModelMessage},
    graph::ModelJoinKind,
    json::ModelJson,
    stateful::{BranchOutputs, event_time, group_key},
};

/// Joins the given messages. Those with an event time at or before the watermark are late and match
/// nothing.
pub(super) fn join(
    left: usize,
    (within, kind): (i64, ModelJoinKind),
    watermark: &mut i64,
    inputs: Vec<ExpectedArrival>,
) -> (BranchOutputs, Vec<ModelMessage>) {
    let mut rows = [Vec::new(), Vec::new()];
    let (mut outputs, mut rejected) = (Vec::new(), Vec::new());
    for ExpectedArrival { message, from, .. } in inputs {
        match event_time(&message, "at").zip(group_key(&message, true)) {
            Some((time, _)) if time <= *watermark => outputs.push(("late", message)),
            Some(time_and_key) => {
                rows[usize::from(from != left)].push((time_and_key, message, false));
            }
            None => rejected.push(message),
        }
    }
    // A row without a key is not stored, so the end of input does not close its window.
    let latest = rows
        .iter()
        .flatten()
        .filter(|((_, group), _, _)| group != "null")
        .map(|((time, _), _, _)| *time)
        .max();
    *watermark = latest.unwrap_or(i64::MIN).max(*watermark);
    let [mut lefts, mut rights] = rows;
    for ((time, group), left_row, left_matched) in &mut lefts {
        for ((right_time, right_group), right_row, right_matched) in &mut rights {
            if group != "null" && group == right_group && (*time - *right_time).abs() <= within {
                (*left_matched, *right_matched) = (true, true);
                let id = format!("{}/{}", left_row.id, right_row.id);
                let json = right_row.json.clone().unwrap_or(ModelJson::Null);
                outputs.push((
                    "",
                    ModelMessage {
                        id,
                        ..joined(left_row.clone(), json)
                    },
                ));
            }
        }
    }
    let lefts = lefts
        .into_iter()
        .filter(|row| !row.2 && kind != ModelJoinKind::Inner);
    outputs.extend(lefts.map(|(_, message, _)| ("", joined(message, ModelJson::Null))));
    let rights = rights
        .into_iter()
        .filter(|row| !row.2 && kind == ModelJoinKind::Outer);
    outputs.extend(rights.map(|(_, mut message, _)| {
        let json = message.json.replace(ModelJson::Object(Vec::new()));
        ("", joined(message, json.unwrap_or(ModelJson::Null)))
    }));
    (outputs, rejected)
}

fn joined(mut message: ModelMessage, right: ModelJson) -> ModelMessage {
    message.is_changed = true;
    if let Some(json) = &mut message.json {
        json.set("joined", right);
    }
    message
}
