//! Named operator state entries that expire.
//!
//! Expiry follows ingest time: while an operator works through a backlog, its clock is behind the
//! system clock.

use hermod_sdk::Text;

use crate::graph::operator::{
    OperatorContext, OperatorStateStore, OperatorTiming, StateDecoder, StateEncoder,
};

/// State key prefixes: entries by name, the index by expiry time, and the newest ingest time.
const ENTRY: u8 = 16;
const DUE: u8 = 17;
const NEWEST: u8 = 18;

/// Number of entries expired before yielding to other work.
const EXPIRE_BATCH: usize = 256;

/// Returns an entry's expiry time and contents.
pub(super) fn get<'a>(name: &[u8], cx: &'a OperatorContext<'_>) -> Option<(i64, StateDecoder<'a>)> {
    let mut entry = StateDecoder::new(cx.get(&entry_key(name))?);
    Some((entry.time(), entry))
}

/// Stores an entry that expires at `expires_at`, for a message ingested at `time_ms`.
pub(super) fn put(
    name: &[u8],
    time_ms: i64,
    expires_at: i64,
    write_value: impl FnOnce(StateEncoder) -> StateEncoder,
    cx: &mut OperatorContext<'_>,
) {
    observe(time_ms, cx);
    store(name, expires_at, write_value, cx);
}

/// Like [`put`], without a message.
pub(super) fn store(
    name: &[u8],
    expires_at: i64,
    write_value: impl FnOnce(StateEncoder) -> StateEncoder,
    cx: &mut OperatorContext<'_>,
) {
    let previous = get(name, cx).map(|(previous, _)| previous);
    if previous != Some(expires_at) {
        if let Some(previous) = previous {
            cx.remove(&due_key(previous, name));
        }
        cx.put(&due_key(expires_at, name), &[]);
    }
    let value = write_value(StateEncoder::default().time(expires_at)).into_bytes();
    cx.put(&entry_key(name), &value);
}

/// Records a message's ingest time.
pub(super) fn observe(time_ms: i64, cx: &mut OperatorContext<'_>) {
    cx.raise_time(NEWEST, time_ms);
}

/// Returns the name of the entry that expires first.
pub(super) fn first(cx: &OperatorContext<'_>) -> Option<Vec<u8>> {
    let (key, _) = cx.first_of(DUE)?;
    Some(parse_due_key(key).1.to_vec())
}

/// Returns the name of the first expired entry, if any.
pub(super) fn first_expired(cx: &OperatorContext<'_>) -> Option<Vec<u8>> {
    let now = match cx.idle_ms() {
        Some(_) => cx.now_ms(),
        None => cx.store.time_of(NEWEST),
    };
    first_due(now, cx)
}

/// Returns the name of the first entry that is overdue by the wall clock, if any.
pub(super) fn first_overdue(cx: &OperatorContext<'_>) -> Option<Vec<u8>> {
    first_due(cx.now_ms(), cx)
}

/// Removes that entry, and returns whether there was one.
pub(super) fn remove_overdue(cx: &mut OperatorContext<'_>) -> bool {
    first_overdue(cx).inspect(|name| remove(name, cx)).is_some()
}

fn first_due(now: i64, cx: &OperatorContext<'_>) -> Option<Vec<u8>> {
    let (expires_at, name) = parse_due_key(cx.first_of(DUE)?.0);
    (expires_at <= now).then(|| name.to_vec())
}

/// Removes an entry.
pub(super) fn remove(name: &[u8], cx: &mut OperatorContext<'_>) {
    if let Some((expires_at, _)) = get(name, cx) {
        cx.remove(&due_key(expires_at, name));
        cx.remove(&entry_key(name));
    }
}

/// Removes a batch of expired entries and returns whether more may remain.
pub(super) fn remove_expired(cx: &mut OperatorContext<'_>) -> bool {
    expire_with(remove, cx)
}

/// Like [`remove_expired`], but `expire` either removes an entry or gives it a later time.
pub(super) fn expire_with(
    expire: fn(&[u8], &mut OperatorContext<'_>),
    cx: &mut OperatorContext<'_>,
) -> bool {
    for _ in 0..EXPIRE_BATCH {
        let Some(name) = first_expired(cx) else {
            return false;
        };
        expire(&name, cx);
    }
    true
}

/// Like [`expire_with`], for an operator that neither runs nor has a backlog. `expire` must emit
/// nothing. Returns when the next entry expires.
pub(super) fn expire_stopped(
    expire: fn(&[u8], &mut OperatorContext<'_>),
    store: &mut OperatorStateStore,
    now_ms: i64,
) -> Option<i64> {
    let cx = &mut OperatorContext {
        store,
        out: &mut Vec::new(),
        step_id: &Text::new(),
        id_prefix: &Text::new(),
        output_labels: &[],
        write_bytes_max: usize::MAX,
        may_pack_keys: false,
        timing: OperatorTiming {
            now_ms,
            opened_at: now_ms,
            idle_ms: Some(0),
            ingested_at: now_ms,
        },
        inputs: &[],
        late_events: &mut 0,
    };
    expire_with(expire, cx);
    cx.first_of(DUE).map(|(key, _)| parse_due_key(key).0)
}

fn parse_due_key(due: &[u8]) -> (i64, &[u8]) {
    let mut reader = StateDecoder::for_key(due);
    (reader.time(), reader.text())
}

fn entry_key(name: &[u8]) -> Vec<u8> {
    StateEncoder::key(ENTRY).text(name).into_bytes()
}

fn due_key(expires_at: i64, name: &[u8]) -> Vec<u8> {
    StateEncoder::key(DUE)
        .time(expires_at)
        .text(name)
        .into_bytes()
}
