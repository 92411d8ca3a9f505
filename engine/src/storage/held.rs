//! Counts the acknowledged messages that stateful steps hold, so that none is removed unnoticed (I3).

use hermod_sdk::Text;
use hermod_wal::{Batch, Log};

use super::keys;

/// Returns the number of messages that one step holds.
pub(crate) fn by_step(log: &Log, scope: &str, step: &str) -> u64 {
    let value = log.register(&keys::held_by(scope, step));
    value.map_or(0, |value| decode(&value))
}

/// Returns the type that a step had when it stored the messages that it holds.
pub(crate) fn kind(log: &Log, scope: &str, step: &str) -> Option<Text> {
    let value = log.register(&keys::held_by(scope, step))?;
    let kind = value.get(size_of::<u64>()..).unwrap_or_default();
    Some(String::from_utf8_lossy(kind).into_owned().into())
}

/// Returns the number of messages that all steps hold.
pub(crate) fn total(log: &Log, scope: &str) -> u64 {
    let registers = log.registers(&keys::held_by(scope, ""));
    registers.iter().map(|(_, value)| decode(value)).sum()
}

pub(crate) fn set(batch: &mut Batch, scope: &str, step: &str, kind: &str, count: u64) {
    let name = keys::held_by(scope, step);
    if count == 0 {
        batch.unset(&name);
    } else {
        batch.set(&name, &[&count.to_le_bytes(), kind.as_bytes()].concat());
    }
}

fn decode(value: &[u8]) -> u64 {
    value.first_chunk().copied().map_or(0, u64::from_le_bytes)
}
