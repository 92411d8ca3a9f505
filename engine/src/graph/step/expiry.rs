//! Named operator state entries that expire.
//!
//! Expiry follows ingest time: while an operator works through a backlog, its clock is behind the
//! system clock.

use crate::graph::operator::{OperatorContext, StateDecoder, StateEncoder};

/// State key prefixes: entries by name, the index by expiry time, and the newest ingest time.
const ENTRY: u8 = 16;
const DUE: u8 = 17;
const NEWEST: u8 = 18;

/// Number of entries expired before yielding to other work.
const EXPIRE_BATCH: usize = 1024;

/// Returns an entry's expiry time and contents.
pub(super) fn get<'a>(
    name: &[u8],
    ctx: &'a OperatorContext<'_>,
) -> Option<(i64, StateDecoder<'a>)> {
    let mut entry = StateDecoder::new(ctx.get(&entry_key(name))?);
    Some((entry.time(), entry))
}

/// Stores an entry that expires at `until`, for a message ingested at `at_ms`.
pub(super) fn put(
    name: &[u8],
    at_ms: i64,
    until: i64,
    write_value: impl FnOnce(StateEncoder) -> StateEncoder,
    ctx: &mut OperatorContext<'_>,
) {
    observe(at_ms, ctx);
    let previous = get(name, ctx).map(|(previous, _)| previous);
    if previous != Some(until) {
        if let Some(previous) = previous {
            ctx.remove(&due_key(previous, name));
        }
        ctx.put(&due_key(until, name), &[]);
    }
    let value = write_value(StateEncoder::default().time(until)).into_bytes();
    ctx.put(&entry_key(name), &value);
}

/// Records a message's ingest time.
pub(super) fn observe(at_ms: i64, ctx: &mut OperatorContext<'_>) {
    if at_ms > newest(ctx) {
        ctx.put(&[NEWEST], &StateEncoder::default().time(at_ms).into_bytes());
    }
}

/// Returns the name of the entry that expires first.
pub(super) fn first(ctx: &OperatorContext<'_>) -> Option<Vec<u8>> {
    let (key, _) = ctx.first_of(DUE)?;
    Some(parse_due_key(key).1.to_vec())
}

/// Returns the name of the first expired entry, if any.
pub(super) fn first_expired(ctx: &OperatorContext<'_>) -> Option<Vec<u8>> {
    let now = match ctx.idle_ms() {
        Some(_) => ctx.now_ms(),
        None => newest(ctx),
    };
    let (until, name) = parse_due_key(ctx.first_of(DUE)?.0);
    (until <= now).then(|| name.to_vec())
}

/// Removes an entry.
pub(super) fn remove(name: &[u8], ctx: &mut OperatorContext<'_>) {
    if let Some((until, _)) = get(name, ctx) {
        ctx.remove(&due_key(until, name));
        ctx.remove(&entry_key(name));
    }
}

/// Removes a batch of expired entries and returns whether more may remain.
pub(super) fn remove_expired(ctx: &mut OperatorContext<'_>) -> bool {
    for _ in 0..EXPIRE_BATCH {
        let Some(name) = first_expired(ctx) else {
            return false;
        };
        remove(&name, ctx);
    }
    true
}

fn parse_due_key(due: &[u8]) -> (i64, &[u8]) {
    let mut reader = StateDecoder::for_key(due);
    (reader.time(), reader.text())
}

fn entry_key(name: &[u8]) -> Vec<u8> {
    StateEncoder::key(ENTRY).text(name).into_bytes()
}

fn due_key(until: i64, name: &[u8]) -> Vec<u8> {
    StateEncoder::key(DUE).time(until).text(name).into_bytes()
}

fn newest(ctx: &OperatorContext<'_>) -> i64 {
    let newest = ctx.get(&[NEWEST]);
    newest.map_or(i64::MIN, |newest| StateDecoder::new(newest).time())
}
