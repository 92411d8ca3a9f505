//! The properties that must hold once all sinks have caught up.

use std::collections::{BTreeMap, BTreeSet};

use hermod_engine::DeadLetter;
use hermod_sdk::Message;
use serde_json::{Map, Value};

use super::{record::OperatorRecord, version::TABLE};
use crate::kit::MemorySink;

fn payload_of(message: &Message) -> Map<String, Value> {
    serde_json::from_slice(&message.payload.bytes()).unwrap()
}

fn number_of(message: &Message) -> usize {
    message.id.parse().unwrap()
}

/// Each message is delivered, a dead letter, or within a skip. Under one version, that holds for each of
/// its services.
pub(super) fn accounted_for(
    record: &OperatorRecord,
    targets: &[MemorySink],
    letters: &[DeadLetter],
) {
    let arrived: Vec<BTreeSet<usize>> = targets
        .iter()
        .map(|target| {
            target
                .state
                .written
                .lock()
                .unwrap()
                .iter()
                .map(number_of)
                .collect()
        })
        .collect();
    let dead: BTreeSet<usize> = letters
        .iter()
        // That of a resend to the table stands for no service.
        .filter(|letter| !letter.sinks.iter().any(|sink| record.is_table(sink)))
        .map(|letter| number_of(&letter.message))
        .collect();

    for (n, message) in record.messages.iter().enumerate() {
        assert!(arrived[TABLE].contains(&n), "the table lacks {message:?}");

        let is_skipped =
            |target: usize| record.given_up.get(&target).is_some_and(|until| n < *until);
        let versions = record.versions_of(message);
        let is_accounted_for = if let ([only], false) = (&versions[..], message.awaits_fix) {
            only.takers(message.region)
                .all(|target| arrived[target].contains(&n) || is_skipped(target))
        } else {
            // A skip covers whatever is in a sink's backlog, wherever its steps would send it.
            let mut services = versions.iter().flat_map(|version| &version.sinks[1..]);
            services.any(|sink| arrived[sink.target].contains(&n) || is_skipped(sink.target))
        };
        assert!(
            is_accounted_for || dead.contains(&n),
            "{message:?} is lost: {versions:?}"
        );
    }
}

/// A service gets only what its own path, in some version, makes of a message.
pub(super) fn nothing_exposed(record: &OperatorRecord, targets: &[MemorySink]) {
    for (target, sink) in targets
        .iter()
        .enumerate()
        .filter(|(target, _)| *target != TABLE)
    {
        for written in sink.state.written.lock().unwrap().iter() {
            let message = &record.messages[number_of(written)];
            let is_routed = record.versions_of(message).iter().any(|version| {
                version.takers(message.region).any(|taker| taker == target)
                    && !(message.is_bad && version.is_strict)
            });
            let has_mark = payload_of(written).get("target") == Some(&target.into());
            assert!(
                is_routed && has_mark,
                "{message:?} is exposed to {target}: {written:?}"
            );
        }
    }
}

/// Each row has the latest value of each field.
pub(super) fn no_old_value_wins(record: &OperatorRecord, table: &MemorySink) {
    let mut expected = BTreeMap::<usize, Map<String, Value>>::new();
    for message in &record.messages {
        expected
            .entry(message.key)
            .or_default()
            .extend(message.payload.as_object().unwrap().clone());
    }

    let mut rows = BTreeMap::<usize, Map<String, Value>>::new();
    for written in table.state.written.lock().unwrap().iter() {
        let key = record.messages[number_of(written)].key;
        rows.entry(key).or_default().extend(payload_of(written));
    }
    assert_eq!(rows, expected, "an old value has won");
}
