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
    for ExpectedArrival { item, from, .. } in inputs {
        match event_time(&item, "at").zip(group_key(&item, true)) {
            Some((at, _)) if at <= *watermark => outputs.push(("late", item)),
            Some(time_and_key) => rows[usize::from(from != left)].push((time_and_key, item, false)),
            None => rejected.push(item),
        }
    }
    let last = rows.iter().flatten().map(|((at, _), _, _)| *at).max();
    *watermark = last.unwrap_or(i64::MIN).max(*watermark);
    let [mut lefts, mut rights] = rows;
    for ((at, group), left_row, left_matched) in &mut lefts {
        for ((other_at, other_group), other, right_matched) in &mut rights {
            if group == other_group && (*at - *other_at).abs() <= within {
                (*left_matched, *right_matched) = (true, true);
                let id = format!("{}/{}", left_row.id, other.id);
                let json = other.json.clone().unwrap_or(ModelJson::Null);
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
    outputs.extend(lefts.map(|(_, item, _)| ("", joined(item, ModelJson::Null))));
    let rights = rights
        .into_iter()
        .filter(|row| !row.2 && kind == ModelJoinKind::Outer);
    outputs.extend(rights.map(|(_, mut item, _)| {
        let json = item.json.replace(ModelJson::Object(Vec::new()));
        ("", joined(item, json.unwrap_or(ModelJson::Null)))
    }));
    (outputs, rejected)
}

fn joined(mut item: ModelMessage, other: ModelJson) -> ModelMessage {
    item.is_changed = true;
    if let Some(json) = &mut item.json {
        json.set("joined", other);
    }
    item
}
