//! Snapshots existing rows in chunks while the binlog is being streamed.
//!
//! [`chunk`] reads a range of keys, [`window`] reconciles it with concurrent changes, and
//! [`partial_row`] handles what remains of such a row. [`keyless`] snapshots tables that have no
//! key to chunk by. [`visibility`] and [`xa`] ensure, without locks, that a read sees everything in
//! the binlog. [`repair`] reads individual rows in the same way. [`only`] copies the tables without
//! the binlog.

pub(crate) mod chunk;
pub(crate) mod keyless;
mod lock_probe;
pub(crate) mod only;
pub(crate) mod partial_row;
pub(crate) mod repair;
pub(crate) mod visibility;
pub(crate) mod window;
pub(crate) mod xa;

use std::{collections::VecDeque, sync::Arc, time::Duration};

use hermod_sdk::{ConnectorError, ErrorKind, TablePhase};
use tokio::{sync::watch, task::JoinSet, time::Instant};

use super::{
    catalog::{
        self, TableName,
        scope::{MysqlTableFilter, contains_identifier},
    },
    codec::value::charset::MysqlCharsets,
    config::MysqlCdcConfig,
    position::{MysqlCdcPosition, MysqlSnapshotProgress},
};
use crate::{client::MysqlSession, error::MysqlSessionError};
use chunk::{
    BinlogCoordinates, ChunkKeyRange, ChunkReadError, MysqlSnapshotChunk, TableChunkReader,
    is_lock_conflict,
};
use window::SnapshotWindows;
use xa::XaListing;

/// Server error code for an unknown column.
const UNKNOWN_COLUMN: u16 = 1054;
/// Delay before retrying a locked table. Binlog streaming continues in the meantime.
const LOCK_RETRY_DELAY: Duration = Duration::from_secs(5);

/// Maximum time to wait for data from the server while reading rows.
pub(crate) const READ_TIMEOUT: Duration = Duration::from_mins(2);

/// Reads snapshot chunks over several connections and emits them in order.
pub(crate) struct ChunkedSnapshot {
    config: MysqlCdcConfig,
    readers: VecDeque<Arc<TableChunkReader>>,
    /// Key up to which chunks of the first table have been planned.
    planned_up_to: Vec<String>,
    connections: usize,
    idle_sessions: Vec<MysqlSession>,
    reads: JoinSet<(
        MysqlSession,
        u64,
        Result<MysqlSnapshotChunk, ChunkReadError>,
    )>,
    /// Chunks that have not been emitted yet, in order.
    in_flight: VecDeque<InFlightChunk>,
    progress: MysqlSnapshotProgress,
    /// Database and name of tables that were to be chunked by key but no longer have a usable one.
    unchunkable: Vec<(String, String)>,
    /// Tables that were skipped because the server cannot read them, each with the reason.
    unreadable: Vec<(TableName, String)>,
    /// No new chunk is started before this time.
    paused_until: Instant,
    /// XA transactions that the stream has seen prepared but not yet committed or rolled back.
    prepared: watch::Sender<Vec<u32>>,
}

/// A chunk that is being read or is waiting to be emitted.
struct InFlightChunk {
    number: u64,
    table: Arc<TableChunkReader>,
    range: ChunkKeyRange,
    chunk: Option<MysqlSnapshotChunk>,
}

/// A chunk that is ready to be emitted.
pub(crate) struct ReadySnapshotChunk {
    pub(crate) number: u64,
    pub(crate) table: Arc<TableChunkReader>,
    pub(crate) chunk: MysqlSnapshotChunk,
    /// Whether this is the table's last chunk.
    pub(crate) is_last: bool,
}

impl ChunkedSnapshot {
    /// Starts or resumes a snapshot from `progress`.
    pub(crate) async fn resume(
        config: &MysqlCdcConfig,
        scope: &MysqlTableFilter,
        charsets: &MysqlCharsets,
        mut progress: MysqlSnapshotProgress,
        connections: usize,
    ) -> Result<Self, ConnectorError> {
        let mut session = connect(config).await?;
        let only = progress.only.as_ref();
        let only = only.map(|(database, table)| scope.only(database, table));
        let scope = only.as_ref().unwrap_or(scope);
        let definitions = catalog::list_tables(&mut session, scope, charsets).await?;
        let (mut readers, mut planned_up_to) = (VecDeque::new(), Vec::new());
        let (mut unchunkable, mut keyless) = (Vec::new(), Vec::new());
        // The table preceding the one in progress.
        let mut previous_table = None;
        for table in definitions {
            let name = (table.database.clone(), table.name.clone());
            let is_in_progress = match &progress.table {
                Some(last) if name < *last => {
                    previous_table = Some(name);
                    continue;
                }
                Some(last) if name == *last && progress.after.is_empty() => continue,
                last => last.as_ref() == Some(&name),
            };
            // Whether the table was read in a single pass at the start of the snapshot.
            let was_read_whole = match &progress.whole {
                Some(fingerprint) => {
                    Some(scope.fingerprint_contains(fingerprint, &name.0, &name.1))
                }
                None => only.is_some().then_some(false),
            };
            let reader = match TableChunkReader::try_new(table) {
                // It has gained a key since then, and the binlog covers its changes.
                Ok(_) if was_read_whole == Some(true) => continue,
                Ok(reader) => reader,
                Err(_) if is_in_progress || was_read_whole == Some(false) => {
                    unchunkable.push(name);
                    continue;
                }
                Err(_) => {
                    keyless.push(name);
                    continue;
                }
            };
            if is_in_progress {
                if progress.by == reader.key_hash() {
                    planned_up_to.clone_from(&progress.after);
                } else {
                    tracing::info!(
                        table = reader.definition.quoted_name(),
                        "primary key changed; restarting the snapshot of this table"
                    );
                    progress.after.clear();
                    progress.table = previous_table.take();
                }
            }
            readers.push_back(Arc::new(reader));
        }
        if progress.whole.is_none() && only.is_none() {
            // Earlier versions did not record the keyless tables. Record them now to detect tables
            // that lose their key later.
            let names = keyless.iter().map(|name| (&*name.0, &*name.1));
            progress.whole = scope.fingerprint_tables(names).map(Into::into);
        }
        Ok(Self {
            config: config.clone(),
            readers,
            planned_up_to,
            connections,
            idle_sessions: Vec::new(),
            reads: JoinSet::new(),
            in_flight: VecDeque::new(),
            progress,
            unchunkable,
            unreadable: Vec::new(),
            paused_until: Instant::now(),
            prepared: watch::Sender::default(),
        })
    }

    /// Returns whether a lowercased statement mentions a table that still has chunks to read.
    pub(crate) fn mentions_pending_table(&self, statement: &str) -> bool {
        let mut tables = self.readers.iter();
        tables.any(|table| contains_identifier(statement, &table.definition.name.to_lowercase()))
    }

    /// Takes the unfinished tables that can no longer be chunked by key.
    pub(crate) fn take_unchunkable(&mut self) -> Vec<(String, String)> {
        std::mem::take(&mut self.unchunkable)
    }

    /// Takes the tables that were skipped because the server cannot read them, with the reasons.
    pub(crate) fn take_unreadable(&mut self) -> Vec<(TableName, String)> {
        std::mem::take(&mut self.unreadable)
    }

    pub(crate) fn progress(&self) -> &MysqlSnapshotProgress {
        &self.progress
    }

    /// Returns the estimated number of remaining rows.
    pub(crate) fn rows_left(&self) -> u64 {
        self.readers.iter().map(|table| table.definition.rows).sum()
    }

    pub(crate) fn tables_left(&self) -> u64 {
        self.readers.len() as u64
    }

    /// Returns the tables that have rows left to emit.
    pub(crate) fn phases(&self) -> Vec<(TableName, TablePhase)> {
        let name = |table: &TableChunkReader| table.definition.table_name();
        let pending = self.readers.iter();
        let pending = pending.map(|table| (name(table), TablePhase::Pending));
        // A table with chunks in flight may be listed twice. Its last entry counts.
        let reading = self.in_flight.iter();
        let reading = reading.map(|chunk| (name(&chunk.table), TablePhase::Snapshotting));
        pending.chain(reading).collect()
    }

    pub(crate) fn is_done(&self) -> bool {
        self.readers.is_empty() && self.in_flight.is_empty()
    }

    /// Returns whether any chunk is being read.
    pub(crate) fn is_reading(&self) -> bool {
        !self.reads.is_empty()
    }

    /// Starts chunk reads while connections are available. Returns `false` if the table definitions
    /// must be reloaded.
    pub(crate) async fn advance(
        &mut self,
        windows: &mut SnapshotWindows,
        position: &MysqlCdcPosition,
    ) -> Result<bool, ConnectorError> {
        if *self.prepared.borrow() != position.prepared {
            self.prepared.send_replace(position.prepared.clone());
        }
        if self.paused_until > Instant::now() {
            return Ok(true);
        }
        // Chunks waiting to be emitted also use memory.
        while self.reads.len() < self.connections && self.in_flight.len() < 2 * self.connections {
            let Some(table) = self.readers.front().cloned() else {
                break;
            };
            let mut session = match self.idle_sessions.pop() {
                Some(session) => session,
                None => connect(&self.config).await?,
            };
            let after = std::mem::take(&mut self.planned_up_to);
            let range = match table.plan(&mut session, after.clone()).await {
                Ok(range) => range,
                Err(error) if is_lock_conflict(&error) => {
                    self.planned_up_to = after;
                    self.idle_sessions.push(session);
                    self.paused_until = Instant::now() + LOCK_RETRY_DELAY;
                    return Ok(true);
                }
                // The table's key has changed.
                Err(error) if error.code() == Some(UNKNOWN_COLUMN) => return Ok(false),
                // The table was dropped, which the binlog will report.
                Err(error) if is_missing_object(&error) => {
                    self.readers.pop_front();
                    self.idle_sessions.push(session);
                    continue;
                }
                Err(error) => {
                    let reason = describe_damage(error)?;
                    self.unreadable
                        .push((table.definition.table_name(), reason));
                    self.readers.pop_front();
                    continue;
                }
            };
            if range.up_to.is_empty() {
                self.readers.pop_front();
            } else {
                self.planned_up_to.clone_from(&range.up_to);
            }
            let number = windows.begin(&table.table.database, &table.table.name);
            let id_prefix = format!(
                "{}:{}.{}",
                self.progress.began, table.definition.database, table.definition.name
            );
            self.in_flight.push_back(InFlightChunk {
                number,
                table: Arc::clone(&table),
                range: range.clone(),
                chunk: None,
            });
            let (uncommitted, prepared) = (position.prepared.clone(), self.prepared.subscribe());
            let listing = XaListing::for_snapshot(self.progress.automatic);
            self.reads.spawn(async move {
                wait_for_prepared(&uncommitted, prepared).await;
                let chunk = table
                    .read_with_retry(&mut session, &range, &id_prefix, listing)
                    .await;
                (session, number, chunk)
            });
        }
        Ok(true)
    }

    /// Waits for a chunk read to finish. Returns `false` if the table definitions must be reloaded.
    ///
    /// # Cancel safety
    /// This method is cancel safe.
    pub(crate) async fn wait(&mut self) -> Result<bool, ConnectorError> {
        let (session, number, chunk) = match self.reads.join_next().await {
            Some(Ok(read)) => read,
            // Without this chunk, the snapshot would wait forever.
            Some(Err(error)) => {
                let message = "cannot read snapshot rows: the reader task failed";
                return Err(ConnectorError::new(ErrorKind::Internal, message).with_source(error));
            }
            None => return Ok(true),
        };
        match chunk {
            Ok(chunk) => {
                let mut in_flight = self.in_flight.iter_mut();
                if let Some(in_flight) = in_flight.find(|in_flight| in_flight.number == number) {
                    in_flight.chunk = Some(chunk);
                }
                self.idle_sessions.push(session);
                Ok(true)
            }
            Err(ChunkReadError::Query(failure)) if is_missing_object(&failure) => Ok(false),
            Err(error) => Err(error.into()),
        }
    }

    /// Returns the next chunk if it has been read and, according to `is_due`, the binlog stream has
    /// caught up with it.
    pub(crate) fn pop_ready(
        &mut self,
        is_due: impl Fn(&TableName, &BinlogCoordinates) -> bool,
    ) -> Option<ReadySnapshotChunk> {
        let first = self.in_flight.front()?;
        let until = &first.chunk.as_ref()?.until;
        if !is_due(&first.table.definition.table_name(), until) {
            return None;
        }
        let InFlightChunk {
            number,
            table,
            range,
            chunk,
        } = self.in_flight.pop_front()?;
        Some(ReadySnapshotChunk {
            number,
            table,
            chunk: chunk?,
            is_last: range.up_to.is_empty(),
        })
    }

    /// Records a row that was emitted, or skipped because the binlog superseded it.
    pub(crate) fn record_row(&mut self, table: &TableChunkReader, key: Vec<String>) {
        self.progress.rows += 1;
        self.progress.after = key;
        if self.progress.by != table.key_hash() {
            table.key_hash().clone_into(&mut self.progress.by);
        }
        let definition = &table.definition;
        if !matches!(&self.progress.table, Some((database, name)) if *database == definition.database && *name == definition.name)
        {
            self.progress.table = Some((definition.database.clone(), definition.name.clone()));
        }
    }

    /// Records that a table's snapshot is complete.
    pub(crate) fn finish_table(&mut self, table: &TableChunkReader) {
        self.progress.after.clear();
        self.progress.by.clear();
        self.progress.table = Some((
            table.definition.database.clone(),
            table.definition.name.clone(),
        ));
    }
}

/// Waits until the stream has seen the end of these XA transactions. The server lists a prepared
/// transaction only some time after logging it.
async fn wait_for_prepared(uncommitted: &[u32], mut prepared: watch::Receiver<Vec<u32>>) {
    let have_ended = |prepared: &Vec<u32>| !uncommitted.iter().any(|id| prepared.contains(id));
    // The sender outlives the task that waits.
    prepared.wait_for(have_ended).await.ok();
}

/// Opens a session for snapshot reads, resolving secrets again.
pub(crate) async fn connect(config: &MysqlCdcConfig) -> Result<MysqlSession, ConnectorError> {
    let options = config.connect_options()?;
    let mut session = MysqlSession::connect(&options).await?;

    // Never leave a transaction open by accident, tolerate backpressure from the consumer, and let
    // lock waits time out before the connection does.
    let lock_timeout = (options.timeout.min(READ_TIMEOUT).as_secs() / 2).max(1);
    let settings = format!(
        "SET autocommit = 1, net_write_timeout = 86400, lock_wait_timeout = {lock_timeout}"
    );
    // I11: under SERIALIZABLE, which may be the server default, a plain read locks rows.
    let isolation = "SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ";
    session.rows_of(&[isolation, &settings]).await?;
    Ok(session)
}

/// I13: returns why a table diverges if the error concerns its files alone, or else the error.
pub(crate) fn describe_damage(error: MysqlSessionError) -> Result<String, ConnectorError> {
    // Corrupt indexes and tables, and missing or discarded tablespaces.
    const DAMAGE: [u16; 8] = [1034, 1194, 1195, 1712, 1812, 1814, 1877, 1932];
    let is_damage = error.code().is_some_and(|code| DAMAGE.contains(&code));
    let error = ConnectorError::from(error);
    if !is_damage {
        return Err(error);
    }
    Ok(format!(
        "the server cannot read it for a snapshot: {}. Repair it, and request a snapshot",
        error.report()
    ))
}

/// Returns whether the error means that a table or column no longer exists.
fn is_missing_object(error: &MysqlSessionError) -> bool {
    matches!(error.code(), Some(1146 | UNKNOWN_COLUMN | 1049 | 1051))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn failed_chunk_task_fails_snapshot() {
        let mut snapshot = ChunkedSnapshot {
            config: MysqlCdcConfig::new(["t"]),
            readers: VecDeque::new(),
            planned_up_to: Vec::new(),
            connections: 1,
            idle_sessions: Vec::new(),
            reads: JoinSet::new(),
            in_flight: VecDeque::new(),
            progress: MysqlSnapshotProgress::default(),
            unchunkable: Vec::new(),
            unreadable: Vec::new(),
            paused_until: Instant::now(),
            prepared: watch::Sender::default(),
        };
        snapshot
            .reads
            .spawn(async { panic!("simulated library panic") });
        let error = snapshot.wait().await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Internal);
    }
}
