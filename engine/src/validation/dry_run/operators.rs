//! Previews a stateful operator: what it emits if the traced message is its only input.

use hermod_sdk::{Message, Text, TransformError, get_path, set_path};
use serde_json::{Map, Value};

use crate::{
    graph::operator::{OperatorSimulator, StatefulStep, label_side},
    primitives::clock,
};

/// A message that has reached an operator.
pub(super) struct OperatorArrival {
    /// The step that sent it.
    pub(super) from: Text,
    pub(super) message: Message,
}

/// Runs an operator from empty state until all of its windows have closed.
pub(super) fn simulate(
    operator: &StatefulStep,
    config: &Map<String, Value>,
    mut arrivals: Vec<OperatorArrival>,
) -> Result<Vec<Message>, TransformError> {
    let is_join = operator.kind == "join";
    if is_join && let Some(partner) = join_partner(config, &arrivals) {
        arrivals.push(partner);
    }

    let mut simulator = OperatorSimulator::new(operator, clock::now_ms());
    for OperatorArrival { from, mut message } in arrivals {
        if is_join {
            label_side(&mut message, from);
        }
        simulator.process_part(message)?;
    }
    let mut emitted = simulator.end_input_message();
    emitted.extend(simulator.finish());
    Ok(emitted)
}

/// If only one side of a join has input, returns a matching copy of it for the other side.
fn join_partner(
    config: &Map<String, Value>,
    arrivals: &[OperatorArrival],
) -> Option<OperatorArrival> {
    let first = arrivals.first()?;
    if arrivals.iter().any(|arrival| arrival.from != first.from) {
        return None;
    }
    let is_left = *config.get("left")?.as_str()? == *first.from;
    let other_side = config
        .get(if is_left { "right" } else { "left" })?
        .as_str()?;

    let paths = |key: &str| {
        config
            .get(key)
            .and_then(Value::as_array)
            .into_iter()
            .flatten()
            .filter_map(Value::as_str)
    };
    let mut message = first.message.clone();
    for (left, right) in paths("on").zip(paths("right_on")) {
        let (own, other) = if is_left {
            (left, right)
        } else {
            (right, left)
        };
        let root = message.payload.value_mut().ok()?;
        let key = get_path(root, own)?.clone();
        set_path(root, other, key).ok()?;
    }
    Some(OperatorArrival {
        from: other_side.into(),
        message,
    })
}
