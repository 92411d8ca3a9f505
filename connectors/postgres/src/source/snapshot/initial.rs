//! The initial snapshot: a consistent copy of all tables as of the LSN at which streaming starts.
//!
//! Several sessions that share one exported snapshot read page ranges, and rows are emitted in
//! physical order. A snapshot position is therefore the location of a row, and an interrupted
//! snapshot resumes there. It resumes with a new exported snapshot while streaming still starts at
//! the original LSN, so rows that changed in between are emitted twice and the stream's version
//! wins. That takes a key. Of a table without one, only the rows of the original snapshot are read
//! (see [`visible_in_snapshot`]), and the stream has the table read again if some of them may be
//! gone (see [`SnapshotOverlap`](crate::source::position::SnapshotOverlap)).

mod ordered_output;
mod ranges;
mod session;

use std::{
    collections::HashMap,
    hash::{BuildHasher as _, RandomState},
    sync::{Arc, OnceLock},
};

use hermod_connectors_kit::connection::message_queue::PositionedMessages;
use hermod_sdk::{ConnectorError, ErrorKind, TableEvent, TableNoticeKind, internal::SnapshotEnds};
use tokio::{
    sync::{
        Mutex,
        mpsc::{self, channel},
        watch,
    },
    task::JoinSet,
};

use self::{
    ordered_output::{OrderedOutput, PendingOutput},
    ranges::{RangeSelection, RemainingRanges, visible_in_snapshot},
    session::PgSnapshotSession,
};
use super::{blocks::SMALL_TABLE_PAGES, lock_waits, tracker::PgSnapshotTracker};
use crate::source::{
    catalog::{
        PgCatalog,
        tables::{PgSnapshotUnit, load_projection, snapshot_units},
    },
    client::connect::PgCdcEndpoint,
    codec::{encoder::table_event_message, relation::PgTableSchema},
    output::{CdcStopReason, PgCdcOutput},
    position::{PgCdcOffset, PostgresSnapshotState, SnapshotRowOffset, lsn::Lsn, pending},
    progress::SnapshotProgressChannel,
    queue::{ByteQueueReceiver, ByteQueueSender, queue},
    schema::SchemaTracker,
};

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
    selection: RangeSelection,
    /// Whether the table is too [small](SMALL_TABLE_PAGES) for blocks.
    is_small: bool,
    rows: ByteQueueSender<SnapshotRowsResult>,
}

/// A chunk of rows in order. An empty chunk marks the end of a range.
type SnapshotRowsResult = Result<PositionedMessages<PgCdcOffset>, ConnectorError>;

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

    let tracker = PgSnapshotTracker::new(plan.progress, &plan.schemas.statuses, &leaves, &state);
    let snapshot_ends = output.snapshot_ends.clone();
    let mut ordered = OrderedOutput::new(output, tracker);
    let mut truncated = Vec::new();
    for unit in leaves.iter().filter(|unit| unit.leaf >= state.table) {
        let projection = load_projection(catalog, &unit.published, Some(plan.publication)).await?;
        let table = &projection.table;
        if is_reloaded_later(plan, catalog, ordered.output, (unit, table), &state).await? {
            continue;
        }

        let start = start_of(unit, table, read_id);
        let id = unit.published.id;
        if state.replaces && !is_started(id) && !truncated.contains(&id) {
            truncated.push(id);
            let truncate = queue_truncate(plan, &snapshot_ends, table, start).await;
            ordered.push(PendingOutput::Rows(truncate));
        }

        let filenode = Arc::new(OnceLock::new());
        if unit.leaf == state.table && (state.page, state.row) != (0, 0) {
            filenode.set(state.file).ok();
        }

        for selection in RemainingRanges::new(unit, &projection, &state, start, plan.is_resumed) {
            let (rows, chunks) = queue(READ_AHEAD_CHUNKS, READ_AHEAD_BYTES);
            let range = SnapshotPageRange {
                table: Arc::clone(table),
                start,
                leaf_name: unit.leaf_name.clone(),
                filenode: Arc::clone(&filenode),
                selection,
                is_small: leaves.len() > 1 && unit.pages <= SMALL_TABLE_PAGES,
                rows,
            };

            ordered.push(PendingOutput::Rows(chunks));
            if range_tx.send(range).await.is_err() {
                // All sessions have stopped; the oldest pending range has the error.
                ordered.drain_to(0).await?;
                return Err(session_lost().into());
            }

            // Drain the oldest range, so that its session can take on another.
            ordered.drain_to(plan.sessions).await?;
        }

        let is_last = last_leaves.get(&id) == Some(&unit.leaf);
        if is_last && !is_started(id) {
            ordered.push(PendingOutput::TableEnd(Arc::clone(table), start));
        }
        if is_last && state.replaces && snapshot_ends.are_marked() {
            ordered.push(PendingOutput::SnapshotEnd(projection.table));
        }
    }

    ordered.finish(plan.start_lsn).await?;
    tracing::info!(
        publication = plan.publication,
        "initial snapshot read; streaming changes"
    );
    Ok(())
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
    snapshot_ends: &SnapshotEnds,
    table: &PgTableSchema,
    start: SnapshotRowOffset,
) -> ByteQueueReceiver<SnapshotRowsResult> {
    let name = format!("{}.{}", table.schema, table.name).into();
    plan.schemas.statuses.notify(
        name,
        TableNoticeKind::Reset,
        "the table is snapshotted again",
    );

    let id = format!("{}/{}:0", plan.start_lsn, table.id);
    let truncate = snapshot_ends.promise(TableEvent::truncate_for_reread());
    let message = table_event_message(table, id.into(), truncate);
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

fn session_lost() -> ConnectorError {
    let message = "a snapshot session ended unexpectedly";
    ConnectorError::new(ErrorKind::Unavailable, message)
}
