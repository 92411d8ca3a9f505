//! The initial snapshot: a consistent copy of all tables as of the LSN at which streaming starts.
//!
//! Several sessions that share one exported snapshot read page ranges, and rows are emitted in
//! physical order. A snapshot position is therefore the location of a row, and an interrupted
//! snapshot resumes there. It resumes with a new exported snapshot while streaming still starts at
//! the original LSN, so rows that changed in between are emitted twice and the stream's version
//! wins. That takes a key. Of a table without one, only the rows of the original snapshot are read
//! (see [`visible_in_snapshot`]), and the stream has the table read again if some of them may be
//! gone (see [`SnapshotOverlap`](crate::source::position::SnapshotOverlap)).

mod session;

use std::{
    collections::{HashMap, VecDeque},
    hash::{BuildHasher as _, RandomState},
    mem::replace,
    sync::{Arc, OnceLock},
};

use hermod_connectors_kit::connection::message_queue::PositionedMessages;
use hermod_sdk::{ConnectorError, ErrorKind, TableEvent, Text};
use tokio::{
    sync::{
        Mutex,
        mpsc::{self, channel},
        watch,
    },
    task::JoinSet,
};

use self::session::PgSnapshotSession;
use super::{blocks, lock_waits, tracker::PgSnapshotTracker};
use crate::{
    quote::literal,
    source::{
        catalog::{
            PgCatalog,
            tables::{PgSnapshotUnit, PublishedProjection, load_projection, snapshot_units},
        },
        client::connect::PgCdcEndpoint,
        codec::{encoder::table_event_message, relation::PgTableSchema},
        output::{CdcStopReason, PgCdcOutput},
        position::{PgCdcOffset, PostgresSnapshotState, SnapshotRowOffset, lsn::Lsn, pending},
        progress::SnapshotProgressChannel,
        queue::{ByteQueueReceiver, ByteQueueSender, queue},
        schema::SchemaTracker,
    },
};

/// Number of pages per range (8 MiB).
const RANGE_PAGES: u32 = 1024;
/// Maximum read-ahead of a session, in chunks and in bytes.
const READ_AHEAD_CHUNKS: usize = 4;
const READ_AHEAD_BYTES: u32 = 16 << 20;

/// A range of a table's pages, and where its rows go.
struct SnapshotPageRange {
    table: Arc<PgTableSchema>,
    /// The position before the table's first row.
    start: SnapshotRowOffset,
    /// Quoted name of the leaf table that holds the rows.
    leaf_name: String,
    /// The table's filenode, set on first read. It must be the same for all ranges of the table.
    filenode: Arc<OnceLock<u32>>,
    /// The FROM and WHERE clauses that select the rows.
    selection: String,
    /// If set, the position assigned to every row of the range, instead of each row's own location.
    fixed_position: Option<SnapshotRowOffset>,
    rows: ByteQueueSender<SnapshotRowsResult>,
}

/// A chunk of rows in order. An empty chunk marks the end of a range.
type SnapshotRowsResult = Result<PositionedMessages<PgCdcOffset>, ConnectorError>;

/// Output that waits for its turn.
enum PendingOutput {
    Rows(ByteQueueReceiver<SnapshotRowsResult>),
    /// A table has been read. If it had no rows, an event at this offset lets sinks create it.
    TableEnd(Arc<PgTableSchema>, SnapshotRowOffset),
}

/// Parameters of an initial snapshot.
pub(crate) struct InitialSnapshotPlan<'a> {
    pub(crate) endpoint: &'a PgCdcEndpoint,
    pub(crate) publication: &'a str,
    /// ID of the exported snapshot that all sessions share.
    pub(crate) snapshot: &'a str,
    pub(crate) sessions: usize,
    /// The LSN at which streaming starts.
    pub(crate) start_lsn: Lsn,
    /// Whether the snapshot was exported after that LSN, so that rows may appear in both the
    /// snapshot and the stream.
    pub(crate) is_resumed: bool,
    /// Publishes progress for the source's status report.
    pub(crate) progress: &'a SnapshotProgressChannel,
    pub(crate) schemas: &'a SchemaTracker,
}

/// Copies the remaining rows and advances the position to the start of the stream.
pub(crate) async fn run(
    plan: &InitialSnapshotPlan<'_>,
    catalog: &mut PgCatalog,
    output: &mut PgCdcOutput,
) -> Result<(), CdcStopReason> {
    let Some(mut state) = output.base().copy.clone() else {
        return Ok(());
    };
    let leaves = snapshot_units(catalog, plan.publication).await?;
    restart_if_rewritten(&mut state, &leaves);
    let (range_tx, range_rx) = channel(1);
    // The sessions are aborted when this function returns.
    let _sessions = open_sessions(plan, catalog, range_rx).await?;
    // Random per run, to distinguish this read from all others.
    let read_id = RandomState::new().hash_one(plan.snapshot) as u32 | 1;
    let is_started = |table| {
        let mut units = leaves.iter();
        units.any(|unit| unit.published.id == table && unit.leaf <= state.table)
    };
    let last_leaves = leaves.iter().map(|unit| (unit.published.id, unit.leaf));
    let last_leaves: HashMap<u32, u32> = last_leaves.collect();
    let mut truncated = Vec::new();
    let mut pending = VecDeque::new();
    let mut held_back = PositionedMessages::default();
    let mut tracker =
        PgSnapshotTracker::new(plan.progress, &plan.schemas.statuses, &leaves, &state);
    for unit in leaves.iter().filter(|unit| unit.leaf >= state.table) {
        let projection = load_projection(catalog, &unit.published, Some(plan.publication)).await?;
        if is_reloaded_later(plan, catalog, output, (unit, &projection.table), &state).await? {
            continue;
        }
        let start = start_of(unit, &projection.table, read_id);
        let id = unit.published.id;
        if state.replaces && !is_started(id) && !truncated.contains(&id) {
            truncated.push(id);
            let truncate = queue_truncate(plan, &projection.table, start).await;
            pending.push_back(PendingOutput::Rows(truncate));
        }
        let filenode = Arc::new(OnceLock::new());
        if unit.leaf == state.table && (state.page, state.row) != (0, 0) {
            filenode.set(state.file).ok();
        }
        for (selection, fixed_position) in
            selections(unit, &projection, &state, start, plan.is_resumed)
        {
            let (rows, chunks) = queue(READ_AHEAD_CHUNKS, READ_AHEAD_BYTES);
            let range = SnapshotPageRange {
                table: Arc::clone(&projection.table),
                start,
                leaf_name: unit.leaf_name.clone(),
                filenode: Arc::clone(&filenode),
                selection,
                fixed_position,
                rows,
            };
            pending.push_back(PendingOutput::Rows(chunks));
            if range_tx.send(range).await.is_err() {
                // All sessions have stopped; the oldest pending range has the error.
                while !pending.is_empty() {
                    drain(&mut pending, &mut held_back, (output, &mut tracker)).await?;
                }
                return Err(session_lost().into());
            }
            // Drain the oldest range, so that its session can take on another.
            while pending.len() > plan.sessions {
                drain(&mut pending, &mut held_back, (output, &mut tracker)).await?;
            }
        }
        if last_leaves.get(&id) == Some(&unit.leaf) && !is_started(id) {
            pending.push_back(PendingOutput::TableEnd(projection.table, start));
        }
    }
    while !pending.is_empty() {
        drain(&mut pending, &mut held_back, (output, &mut tracker)).await?;
    }
    finish(plan, held_back, output).await
}

/// Returns the offset before a unit's first row.
fn start_of(unit: &PgSnapshotUnit, table: &PgTableSchema, read_id: u32) -> SnapshotRowOffset {
    SnapshotRowOffset {
        table: unit.leaf,
        filenode: unit.filenode,
        // Rows without a key are read only at their original location, so their positions stay
        // comparable.
        read_id: if table.key.is_empty() { 0 } else { read_id },
        ..SnapshotRowOffset::default()
    }
}

/// Restarts the table being copied if it was rewritten, because its rows have moved.
fn restart_if_rewritten(state: &mut PostgresSnapshotState, leaves: &[PgSnapshotUnit]) {
    let has_moved = |unit: &PgSnapshotUnit| unit.leaf == state.table && unit.filenode != state.file;
    if leaves.iter().any(has_moved) {
        (state.page, state.row) = (0, 0);
    }
}

async fn open_sessions(
    plan: &InitialSnapshotPlan<'_>,
    catalog: &PgCatalog,
    range_rx: mpsc::Receiver<SnapshotPageRange>,
) -> Result<JoinSet<()>, ConnectorError> {
    let (publication, resumed) = (plan.publication, plan.is_resumed);
    tracing::info!(publication, resumed, "starting the initial snapshot");
    let range_rx = Arc::new(Mutex::new(range_rx));
    let mut sessions = JoinSet::new();
    let (blockers_tx, blockers) = watch::channel(Vec::new());
    sessions.spawn(lock_waits::watch(catalog.with_new_session(), blockers_tx));
    for _ in 0..plan.sessions.max(1) {
        let session = PgSnapshotSession::open(plan, blockers.clone()).await?;
        sessions.spawn(session.run(Arc::clone(&range_rx)));
    }
    Ok(sessions)
}

/// Queues a truncate event that precedes the table's rows.
async fn queue_truncate(
    plan: &InitialSnapshotPlan<'_>,
    table: &PgTableSchema,
    start: SnapshotRowOffset,
) -> ByteQueueReceiver<SnapshotRowsResult> {
    let id = format!("{}/{}:0", plan.start_lsn, table.id);
    let message = table_event_message(table, id.into(), TableEvent::truncate(false, false));
    let offset = PgCdcOffset::Snapshot(start);
    let (rows, chunks) = queue(2, READ_AHEAD_BYTES);
    // The queue has capacity for both.
    let mut messages = PositionedMessages::default();
    messages.push(message, offset);
    rows.send(Ok(messages), 0).await.ok();
    rows.send(Ok(PositionedMessages::default()), 0).await.ok();
    chunks
}

/// Returns whether a table is left to an incremental snapshot, because it was altered.
async fn is_reloaded_later(
    plan: &InitialSnapshotPlan<'_>,
    catalog: &mut PgCatalog,
    output: &mut PgCdcOutput,
    (unit, table): (&PgSnapshotUnit, &PgTableSchema),
    state: &PostgresSnapshotState,
) -> Result<bool, ConnectorError> {
    let mut base = output.base().clone();
    if pending::contains(&base.altered, table.id) {
        return Ok(true);
    }
    plan.schemas.check_snapshot(table, &mut base)?;
    if plan.is_resumed && table.key.is_empty() {
        if is_rewritten(catalog, unit, state).await? {
            base.reload(table.id, |_| false);
        } else {
            let now = catalog.current_lsn().await?.ok_or_else(session_lost)?;
            base.extend_overlap(table.id, now);
        }
    }
    let is_reloaded = pending::contains(&base.altered, table.id);
    output.set_base(base);
    Ok(is_reloaded)
}

/// Returns whether a keyless table has been rewritten since CDC started. All of its rows then look
/// new, so there is no way to determine which of them are also in the stream. The same holds if the
/// original snapshot is unknown, as when no position was stored for the slot.
async fn is_rewritten(
    catalog: &mut PgCatalog,
    unit: &PgSnapshotUnit,
    state: &PostgresSnapshotState,
) -> Result<bool, ConnectorError> {
    let is_same_file = unit.leaf != state.table || unit.filenode == state.file;
    let is_unchanged = match visible_in_snapshot(&state.seen) {
        Some(visible_before) => {
            let sql = format!(
                "SELECT 1 FROM pg_class WHERE oid = {} AND {visible_before}",
                unit.leaf
            );
            !catalog.query(&sql).await?.is_empty()
        }
        None => false,
    };
    Ok(!is_same_file || !is_unchanged)
}

/// Forwards all rows of the oldest pending range. The last chunk is held back, because it may end
/// the snapshot.
async fn drain(
    pending: &mut VecDeque<PendingOutput>,
    held_back: &mut PositionedMessages<PgCdcOffset>,
    (output, tracker): (&mut PgCdcOutput, &mut PgSnapshotTracker<'_>),
) -> Result<(), CdcStopReason> {
    match pending.pop_front() {
        Some(PendingOutput::Rows(mut chunks)) => loop {
            // I6: an unfinished range must not be mistaken for an empty one.
            let mut messages = chunks.recv().await.ok_or_else(session_lost)??;
            if messages.is_empty() {
                return Ok(());
            }
            let block_rows = messages.last_mut().map_or(0, |(last, _)| last.row_count());
            tracker.count(messages.len().max(block_rows), messages.last_position());
            output.forward(replace(held_back, messages)).await?;
        },
        Some(PendingOutput::TableEnd(table, offset)) if !tracker.has_rows(table.id) => {
            let id = format!("{}/{}:schema", output.base().slot.since, table.id);
            let event = TableEvent::schema_change(&table.row_schema);
            let mut messages = PositionedMessages::default();
            let message = table_event_message(&table, id.into(), event);
            messages.push(message, PgCdcOffset::Snapshot(offset));
            Ok(output.forward(replace(held_back, messages)).await?)
        }
        _ => Ok(()),
    }
}

/// Attaches the stream's start position to the last row.
async fn finish(
    plan: &InitialSnapshotPlan<'_>,
    mut held_back: PositionedMessages<PgCdcOffset>,
    output: &mut PgCdcOutput,
) -> Result<(), CdcStopReason> {
    let end = PgCdcOffset::Stream(plan.start_lsn, 0);
    if held_back.is_empty() {
        output.send_position(end).await?;
    }
    // The offsets of a block's rows derive from its own, which is about to be replaced.
    blocks::expand(&mut held_back)?;
    output.append(held_back);
    output.mark_boundary(end);
    output.send(false).await?;
    let base = output.base().with_offset(end);
    output.set_base(base);
    tracing::info!(
        publication = plan.publication,
        "initial snapshot read; streaming changes"
    );
    Ok(())
}

fn session_lost() -> ConnectorError {
    let message = "a snapshot session ended unexpectedly";
    ConnectorError::new(ErrorKind::Unavailable, message)
}

/// Returns the clauses that select the rest of a unit, in order, each with the fixed position of
/// its rows if there is one.
fn selections(
    unit: &PgSnapshotUnit,
    projection: &PublishedProjection,
    state: &PostgresSnapshotState,
    start: SnapshotRowOffset,
    is_resumed: bool,
) -> Vec<(String, Option<SnapshotRowOffset>)> {
    let visible_before = visible_in_snapshot(&state.seen).filter(|_| is_resumed);
    let has_key = !projection.table.key.is_empty();
    // Without a key, a row written since the original snapshot would be duplicated by the stream.
    let keyless_filter = visible_before.clone().filter(|_| !has_key);
    let mut lower_bound = "ctid >= '(0,0)'".to_owned();
    let mut selections = Vec::new();
    let mut page = 0;
    if unit.leaf == state.table && (state.page, state.row) != (0, 0) {
        let ctid = format!("'({},{})'", state.page, state.row);
        if has_key {
            // Rows that have moved here from unread pages. The stream has their changes, but not
            // their unchanged TOAST values.
            let moved_filter = visible_before.map_or(String::new(), |visible_before| {
                format!(" AND NOT {visible_before}")
            });
            let condition = format!("ctid <= {ctid}{moved_filter}");
            let row_position = SnapshotRowOffset {
                page: state.page,
                row: state.row,
                ..start
            };
            selections.push((
                selection(unit, projection, &[&condition]),
                Some(row_position),
            ));
        }
        lower_bound = format!("ctid > {ctid}");
        page = state.page;
    }
    loop {
        let next_page = (page / RANGE_PAGES + 1) * RANGE_PAGES;
        let is_last = next_page >= unit.pages;
        let upper_bound = format!("ctid < '({next_page},0)'");
        let mut conditions = vec![&*lower_bound];
        // The last range is unbounded, because the table may have grown since it was measured.
        conditions.extend((!is_last).then_some(&*upper_bound));
        conditions.extend(keyless_filter.as_deref());
        selections.push((selection(unit, projection, &conditions), None));
        if is_last {
            return selections;
        }
        lower_bound = format!("ctid >= '({next_page},0)'");
        page = next_page;
    }
}

fn selection(
    unit: &PgSnapshotUnit,
    projection: &PublishedProjection,
    conditions: &[&str],
) -> String {
    let mut condition = conditions.join(" AND ");
    if let Some(filter) = &projection.filter {
        condition = format!("{condition} AND ({filter})");
    }
    format!("FROM ONLY {} WHERE {condition}", unit.leaf_name)
}

/// Returns a SQL condition that holds for row versions visible in the given snapshot, or `None` if
/// the snapshot is unknown.
///
/// Row versions store 32-bit transaction IDs. An ID that appears to be in the future has wrapped
/// around, so it predates the snapshot.
fn visible_in_snapshot(txid_snapshot: &Text) -> Option<String> {
    let xmin: u64 = txid_snapshot.split(':').next()?.parse().ok()?;
    let (xmin_low, txid_snapshot) = (xmin & 0xffff_ffff, literal(txid_snapshot));
    let xid = format!("((xmin::text::bigint - {xmin_low} + 4294967296) % 4294967296 + {xmin})");
    Some(format!(
        "({xid} >= txid_snapshot_xmax(txid_current_snapshot()) OR txid_visible_in_snapshot({xid}, {txid_snapshot}))"
    ))
}
