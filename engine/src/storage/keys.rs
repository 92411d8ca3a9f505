//! Names of all streams and registers that the engine stores in the write-ahead log.
//!
//! | name | kind | contents |
//! |---|---|---|
//! | `buf/{workflow}/{instance}` | stream | messages awaiting delivery ([`super::envelope`]) |
//! | `buf-kept/{workflow}/{instance}/{number}` | stream | undelivered messages that compaction has moved out of that ([`super::kept`]) |
//! | `dlq/{workflow}` | stream | dead letters ([`crate::dead_letter`]) |
//! | `buffer/{workflow}` | register | name of the workflow's current buffer stream |
//! | `epoch/{workflow}` | register | epoch of the last owner, u64 |
//! | `defaults/{workflow}` | register | the version of the defaults with which the workflow first ran on this node; see [`super::epoch`] |
//! | `cursor/{workflow}/{sink}` | register | a sink's cursor ([`super::cursor`]) |
//! | `settled/{workflow}/{sink}` | register | what a sink has settled ahead of its cursor ([`super::settled`]) |
//! | `closed/{workflow}/{sink}` | register | end of the buffer when a transactional sink was last closed, until it is reopened ([`crate::buffer::sink_watermark`]) |
//! | `confirmed/{workflow}/{sink}` | register | the offset that a sink's target is known to have committed ([`crate::buffer::target_offset`]) |
//! | `written/{workflow}/{part}` | register | the steps with which healing sinks got the retained messages, as JSON ([`crate::buffer::former_steps`]) |
//! | `graph/{workflow}/{from}/{part}` | register | graph version for messages from this sequence number on |
//! | `position/{workflow}/{source}` | register | a source's position |
//! | `position/{workflow}/{source}/{part}` | register | position of one part of a source; the part's name may contain `/` |
//! | `shape/{stream}/{number}/{part}` | register | schema of rows in a buffer stream ([`super::row_schemas`]) |
//! | `marks/{workflow}/{chunk}` | register | status of 8,192 dead letters |
//! | `overtaken/{workflow}/{sink}/{chunk}` | register | which of 8,192 dead letters have a newer row in a sink |
//! | `dlq-kept/{workflow}/{side}` | stream | dead letters that were open when compaction removed the closed ones around them |
//! | `kept/{workflow}/{part}` | register | the index of those dead letters |
//! | `dlq-closed/{workflow}` | stream | sequence numbers of closed dead letters, until the dead-letter sink is notified |
//! | `copied/{workflow}` | register | sequence number after the last dead letter copied to the dead-letter sink, u64, and the sink's ID |
//! | `taken/{workflow}` | register | dead letters taken over from other nodes, until the dead-letter sink is notified |
//! | `level/{workflow}` | register | acknowledgment level at which the buffer is written |
//! | `keep/{workflow}` | register | how long the last run retained delivered messages, in milliseconds, u64; absent without `keep` |
//! | `replayed/{workflow}` | register | sequence number after the last replayed or resent message in the buffer, u64 |
//! | `store/{workflow}` | register | the metadata store whose lease issued the last epoch; absent without a store |
//! | `mem/{workflow}/{node}` | stream | state of a stateful operator ([`crate::state`]) |
//! | `held/{workflow}/{node}` | register | number of messages that a stateful operator holds, u64 ([`super::held`]) |
//! | `parked/{workflow}/{sink}/{hash}` | register | messages ahead of the cursor that are waiting behind a dead letter |
//! | `park/{workflow}/{instance}/{sink}/{slot}` | stream | the parked records of one key ([`super::parked`]) |
//! | `parking/{workflow}/{sink}` | register | the oldest parked sequence number of a sink |
//! | `failing/{workflow}/{sink}` | register | how long records have been failing ([`super::failure_clocks`]) |
//! | `received/{workflow}/{sink}` | register | what the consumers of a queue hold ([`super::receipts`]) |
//! | `attempts/{workflow}/{instance}/{id}` | stream | the journal that this register names ([`super::attempts`]) |
//! | `updated/{workflow}` | register | ID of the latest update of the backlog's steps, u64 |
//! | `former/{workflow}/{part}` | register | the steps that such updates have replaced, as JSON ([`crate::buffer::former_steps`]) |
//! | `ordered/{workflow}` | register | ID of the latest order for a removed sink that the buffer has followed, u64 |
//! | `renamed/{workflow}` | register | the former IDs of sinks, as JSON ([`super::sink_renames`]) |
//! | `routes/{workflow}` | register | since when the steps before each sink have been the same, as JSON |
//! | `keying/{workflow}` | register | where the source's key settings changed ([`super::key_history`]) |
//! | `source-keys/{workflow}` | register | those settings, as JSON |
//! | `stored-headers/{workflow}` | register | where the stored headers changed ([`crate::buffer::key_history`]) |
//! | `replaying/{workflow}` | register | range of the buffer that may hold undelivered replays |
//! | `adopted/{workflow}` | register | IDs of the last chunks of dead letters received from former owners |
//! | `idem/{workflow}` | stream | new idempotency keys ([`crate::ingest::idempotency`]) |
//! | `idem-packed/{workflow}` | stream | recent idempotency keys, many per record |
//! | `idem-runs/{workflow}` | stream | older idempotency keys, in sorted runs |
//! | `idem-manifest/{workflow}` | register | the list of those runs |
//! | `imported/{workflow}` | register | empty; in a replicated log, marks that the workflow's data is complete ([`crate::buffer::migration`]) |
//! | `importing/{workflow}` | register | digest of a complete copy whose original has not been removed yet |
//! | `remote/{workflow}` | register | without a store, what the workflow has left in a remote buffer, as JSON ([`crate::buffer::remote::record`]) |
//! | `tables/{workflow}/{part}` | register | without a store, the status of the workflow's tables ([`crate::buffer::table_store`]) |
//! | `discarded/{workflow}` | register | tables and sinks of discarded dead letters, as JSON, until that status has them |
//! | `outcomes/{workflow}/{part}` | register | what became of retained messages at each sink ([`crate::buffer::outcomes`]) |
//! | `resend/{workflow}` | register | the latest job that resends retained messages, as JSON |
//! | `deleted:{workflow}` | register | the tombstone that was applied before the ID was used again, as JSON ([`crate::buffer::tombstone`]) |
//! | `repeats:{workflow}` | register | without a store, how often the workflow was told to start over, u64 |
//! | `left:{workflow}:{sink}` | register | what a former buffer knew of a sink's target, until it is reported ([`crate::buffer::former_offsets`]) |
//! | `node` | register | the node's random ID, u64 |
//!
//! Names contain no other `/`, because IDs are validated when a bundle is parsed. The entries of a
//! buffer that another owner has fenced use `{workflow}~{instance}` instead of `{workflow}`
//! ([`crate::buffer::orphaned`]).

/// The node's random ID.
pub(crate) const NODE: &str = "node";

/// Prefix of the registers of all buffers, active or orphaned.
pub(crate) const BUFFERS: &str = "buffer/";

/// Prefix of the registers with the offsets of former buffers.
pub(crate) const FORMER_OFFSETS: &str = "left:";

/// The registers that hold a sink's progress in a buffer, given the scope and the sink.
pub(crate) const SINK_REGISTERS: [fn(&str, &str) -> String; 9] = [
    confirmed,
    cursor,
    failure_clocks,
    held_by,
    oldest_parked,
    receipts,
    settled,
    sink_watermark,
    skip,
];

/// Returns the workflow or orphaned buffer that a stream or register belongs to. Row schemas belong
/// to a stream instead.
pub(crate) fn scope_of(name: &str) -> Option<&str> {
    let mut parts = name.split('/');
    parts.next().filter(|kind| *kind != "shape")?;
    parts.next()
}

/// The name has no `/` and therefore no scope: it stays when the workflow's data moves elsewhere.
pub(crate) fn applied_tombstone(workflow: &str) -> String {
    format!("deleted:{workflow}")
}

/// The name has no scope, so that the count outlives the workflow's other data.
pub(crate) fn repeats(workflow: &str) -> String {
    format!("repeats:{workflow}")
}

/// The name has no scope, so that it stays on this node if the workflow moves to the cluster buffer.
pub(crate) fn former_offset(workflow: &str, sink: &str, report: &str) -> String {
    format!("{FORMER_OFFSETS}{workflow}:{sink}:{report}")
}

pub(crate) fn imported(workflow: &str) -> String {
    format!("imported/{workflow}")
}

pub(crate) fn import_digest(workflow: &str) -> String {
    format!("importing/{workflow}")
}

pub(crate) fn remote_buffer(workflow: &str) -> String {
    format!("remote/{workflow}")
}

pub(crate) fn table_status(workflow: &str) -> String {
    format!("tables/{workflow}/")
}

pub(crate) fn table_status_part(workflow: &str, part: usize) -> String {
    format!("tables/{workflow}/{part:04}")
}

pub(crate) fn discarded(workflow: &str) -> String {
    format!("discarded/{workflow}")
}

pub(crate) fn level(scope: &str) -> String {
    format!("level/{scope}")
}

pub(crate) fn retention(scope: &str) -> String {
    format!("keep/{scope}")
}

pub(crate) fn replayed(scope: &str) -> String {
    format!("replayed/{scope}")
}

pub(crate) fn store(scope: &str) -> String {
    format!("store/{scope}")
}

pub(crate) fn positions(workflow: &str) -> String {
    format!("position/{workflow}/")
}

/// Returns the name that a register has in another scope.
pub(crate) fn rescoped(name: &str, from: &str, to: &str) -> String {
    let (kind, rest) = name.split_once('/').unwrap_or((name, ""));
    let rest = rest.strip_prefix(from).unwrap_or(rest);
    format!("{kind}/{to}{rest}")
}

pub(crate) fn buffer_stream(workflow: &str, instance: &str) -> String {
    format!("buf/{workflow}/{instance}")
}

/// Returns the epoch in which a buffer stream was created. Its instance name ends with it.
pub(crate) fn first_epoch_of(buffer_stream: &str) -> Option<u64> {
    buffer_stream.rsplit_once('-')?.1.parse().ok()
}

pub(crate) fn outcomes(scope: &str, part: impl std::fmt::Display) -> String {
    format!("outcomes/{scope}/{part}")
}

pub(crate) fn resend_job(scope: &str) -> String {
    format!("resend/{scope}")
}

pub(crate) fn dead_letter_stream(workflow: &str) -> String {
    format!("dlq/{workflow}")
}

pub(crate) fn kept_dead_letters(workflow: &str, side: u8) -> String {
    format!("dlq-kept/{workflow}/{side}")
}

pub(crate) fn kept_index(workflow: &str, part: impl std::fmt::Display) -> String {
    format!("kept/{workflow}/{part}")
}

/// Returns the workflow whose dead letters a stream holds, if it holds any.
pub(crate) fn dead_letter_owner(stream: &str) -> Option<&str> {
    scope_of(stream).filter(|_| stream.starts_with("dlq/") || stream.starts_with("dlq-kept/"))
}

pub(crate) fn closed_dead_letters(workflow: &str) -> String {
    format!("dlq-closed/{workflow}")
}

pub(crate) fn copied(workflow: &str) -> String {
    format!("copied/{workflow}")
}

pub(crate) fn taken_over(workflow: &str) -> String {
    format!("taken/{workflow}")
}

pub(crate) fn operator_states(workflow: &str) -> String {
    format!("mem/{workflow}/")
}

pub(crate) fn operator_state(scope: &str, step: &str) -> String {
    format!("mem/{scope}/{step}")
}

/// Returns the scope and the step whose state a stream holds, if it holds any.
pub(crate) fn operator_of(stream: &str) -> Option<(&str, &str)> {
    stream.strip_prefix("mem/")?.split_once('/')
}

pub(crate) fn held_by(scope: &str, step: &str) -> String {
    format!("held/{scope}/{step}")
}

/// Returns the prefix of the streams with the parked records of a buffer.
pub(crate) fn parked_streams(buffer_stream: &str) -> String {
    format!("{}/", buffer_stream.replacen("buf/", "park/", 1))
}

/// Returns the prefix of the journals of a buffer's queues.
pub(crate) fn queue_journals(buffer_stream: &str) -> String {
    format!("{}/", buffer_stream.replacen("buf/", "attempts/", 1))
}

pub(crate) fn queue_journal(buffer_stream: &str, id: u64) -> String {
    format!("{}{id:016x}", queue_journals(buffer_stream))
}

/// Returns the prefix of the streams with the kept messages of a buffer.
pub(crate) fn kept_streams(buffer_stream: &str) -> String {
    format!("{}/", buffer_stream.replacen("buf/", "buf-kept/", 1))
}

/// Numbers are zero-padded so that names sort numerically.
pub(crate) fn kept_stream(buffer_stream: &str, number: u64) -> String {
    format!("{}{number:016x}", kept_streams(buffer_stream))
}

/// Returns whether a stream has parked records, kept messages or a journal of a buffer.
pub(crate) fn accompanies(stream: &str, buffer_stream: &str) -> bool {
    stream.starts_with(&parked_streams(buffer_stream))
        || stream.starts_with(&kept_streams(buffer_stream))
        || stream.starts_with(&queue_journals(buffer_stream))
}

/// Returns the name that such a stream has if it accompanies another buffer.
pub(crate) fn accompanying(stream: &str, from: &str, to: &str) -> String {
    let instance = |buffer: &str| buffer.replacen("buf/", "/", 1);
    stream.replacen(&instance(from), &instance(to), 1)
}

/// Returns the workflow whose parked records a stream holds, if it holds any.
pub(crate) fn parked_owner(stream: &str) -> Option<&str> {
    scope_of(stream).filter(|_| stream.starts_with("park/"))
}

pub(crate) fn oldest_parked(scope: &str, sink: &str) -> String {
    format!("parking/{scope}/{sink}")
}

pub(crate) fn failure_clocks(scope: &str, sink: &str) -> String {
    format!("failing/{scope}/{sink}")
}

pub(crate) fn receipts(scope: &str, sink: &str) -> String {
    format!("received/{scope}/{sink}")
}

pub(crate) fn backlog_update(scope: &str) -> String {
    format!("updated/{scope}")
}

pub(crate) fn former_steps(scope: &str) -> String {
    format!("former/{scope}/")
}

pub(crate) fn written_steps(scope: &str) -> String {
    format!("written/{scope}/")
}

pub(crate) fn confirmed(scope: &str, sink: &str) -> String {
    format!("confirmed/{scope}/{sink}")
}

pub(crate) fn followed_order(scope: &str) -> String {
    format!("ordered/{scope}")
}

pub(crate) fn sink_renames(workflow: &str) -> String {
    format!("renamed/{workflow}")
}

pub(crate) fn route_ages(workflow: &str) -> String {
    format!("routes/{workflow}")
}

pub(crate) fn skip(scope: &str, sink: &str) -> String {
    outcomes(scope, format_args!("skipped/{sink}"))
}

pub(crate) fn key_history(scope: &str) -> String {
    format!("keying/{scope}")
}

pub(crate) fn stored_headers(scope: &str) -> String {
    format!("stored-headers/{scope}")
}

pub(crate) fn source_keys(scope: &str) -> String {
    format!("source-keys/{scope}")
}

pub(crate) fn waiting(scope: &str) -> String {
    format!("parked/{scope}/")
}

pub(crate) fn pending_replays(scope: &str) -> String {
    format!("replaying/{scope}")
}

pub(crate) fn adopted(workflow: &str) -> String {
    format!("adopted/{workflow}")
}

pub(crate) fn new_keys(workflow: &str) -> String {
    format!("idem/{workflow}")
}

pub(crate) fn packed_keys(workflow: &str) -> String {
    format!("idem-packed/{workflow}")
}

pub(crate) fn key_runs(workflow: &str) -> String {
    format!("idem-runs/{workflow}")
}

pub(crate) fn key_manifest(workflow: &str) -> String {
    format!("idem-manifest/{workflow}")
}

/// Returns the streams of new keys, packed keys and runs.
pub(crate) fn key_streams(workflow: &str) -> [String; 3] {
    [new_keys, packed_keys, key_runs].map(|name| name(workflow))
}

/// Returns whether a stream holds idempotency keys.
pub(crate) fn is_key_stream(name: &str) -> bool {
    name.starts_with("idem/") || name.starts_with("idem-")
}

pub(crate) fn graphs(workflow: &str) -> String {
    format!("graph/{workflow}/")
}

/// Numbers are zero-padded so that names sort numerically.
pub(crate) fn graph_part(workflow: &str, from: u64, part: usize) -> String {
    format!("graph/{workflow}/{from:020}/{part:04}")
}

pub(crate) fn row_schemas(stream: &str) -> String {
    format!("shape/{stream}/")
}

pub(crate) fn row_schema_part(stream: &str, id: u64, part: usize) -> String {
    format!("shape/{stream}/{id:016x}/{part:04}")
}

pub(crate) fn buffer(workflow: &str) -> String {
    format!("buffer/{workflow}")
}

pub(crate) fn epoch(workflow: &str) -> String {
    format!("epoch/{workflow}")
}

pub(crate) fn defaults(workflow: &str) -> String {
    format!("defaults/{workflow}")
}

pub(crate) fn cursor(workflow: &str, sink: &str) -> String {
    format!("cursor/{workflow}/{sink}")
}

pub(crate) fn settled(scope: &str, sink: &str) -> String {
    format!("settled/{scope}/{sink}")
}

pub(crate) fn sink_watermark(workflow: &str, sink: &str) -> String {
    format!("closed/{workflow}/{sink}")
}

pub(crate) fn sink_watermarks(workflow: &str) -> String {
    format!("closed/{workflow}/")
}

pub(crate) fn cursors(workflow: &str) -> String {
    format!("cursor/{workflow}/")
}

pub(crate) fn position(workflow: &str, source: &str) -> String {
    format!("position/{workflow}/{source}")
}

pub(crate) fn marks(workflow: &str, chunk: u64) -> String {
    format!("marks/{workflow}/{chunk}")
}

pub(crate) fn overtaken(workflow: &str, sink: &str, chunk: impl std::fmt::Display) -> String {
    format!("overtaken/{workflow}/{sink}/{chunk}")
}
