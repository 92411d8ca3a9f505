//! Runs a CDC session: acquires the slot, takes the initial snapshot, then streams changes.

use std::{sync::Arc, time::Duration};

use hermod_sdk::{ConnectorError, ErrorKind, Text};
use tokio::{
    task::JoinSet,
    time::{Instant, sleep},
};

use super::{decoder::PgoutputDecoder, history_check::HistoryCheck, receiver};
use crate::{
    quote::{literal, name},
    source::{
        PostgresSnapshot,
        catalog::PgCatalog,
        client::{auth::PgSessionMode, connect::PgCdcEndpoint, connection::PgWireConnection},
        error::while_streaming,
        output::{CdcStopReason, PgCdcOutput},
        position::{PostgresCdcPosition, PostgresSlot, PostgresSnapshotState, lsn::Lsn},
        progress::{ReplicationProgress, SnapshotProgressChannel},
        queue::queue,
        schema::SchemaTracker,
        scope::CaptureScope,
        slot::{self, PgSystemInfo, ReplicationSlot},
        snapshot::{
            incremental::{self, ResnapshotChannels},
            initial::{self, InitialSnapshotPlan},
        },
    },
};

/// Capacity of the queue in front of the decoder, in chunks of 256 KiB and in bytes.
const QUEUE_CHUNKS: usize = 8;
const QUEUE_BYTES: u32 = 4 << 20;
/// How long another session may hold the slot before this is reported, and the delay between
/// checks. After a restart or failover, the previous connection may linger briefly.
const RELEASE_GRACE: Duration = Duration::from_secs(5);
const RETRY_DELAY: Duration = Duration::from_millis(200);

/// The resolved settings of a CDC session.
#[derive(Clone)]
#[expect(clippy::struct_excessive_bools, reason = "independent settings")]
pub(crate) struct PgReplicationTask {
    pub(crate) endpoint: PgCdcEndpoint,
    pub(crate) slot: String,
    pub(crate) publication: String,
    pub(crate) scope: Arc<CaptureScope>,
    pub(crate) snapshot: PostgresSnapshot,
    /// Whether the initial snapshot replaces previously captured data.
    pub(crate) replaces: bool,
    /// Whether a user has accepted a gap, so that there is no initial snapshot.
    pub(crate) skips_gap: bool,
    pub(crate) sessions: usize,
    pub(crate) is_failover: bool,
    pub(crate) idle_interval: Duration,
    /// Whether heartbeats are enabled.
    pub(crate) has_heartbeat: bool,
    pub(crate) retained_bytes_max: u64,
    /// Distinguishes this run's watermarks from all others.
    pub(crate) run_id: String,
}

/// An acquired slot, with the snapshot for reading the rows that predate it.
pub(crate) struct AcquiredSlot {
    connection: PgWireConnection,
    pub(crate) position: PostgresCdcPosition,
    database: String,
    /// The LSN already confirmed to the server.
    pub(crate) confirmed: Lsn,
    /// The snapshot exported at the slot's consistent point. It is valid until the connection is
    /// next used.
    snapshot: Option<String>,
}

impl AcquiredSlot {
    pub(crate) fn needs_history_check(&self) -> bool {
        HistoryCheck::new(&self.position, self.confirmed).is_some()
    }
}

impl PgReplicationTask {
    /// Finds the slot of a stored position and fails if changes are missing. Without a position,
    /// adopts or creates the slot.
    pub(crate) async fn acquire_slot(
        &self,
        position: Option<PostgresCdcPosition>,
    ) -> Result<AcquiredSlot, ConnectorError> {
        let mut connection = self.endpoint.connect(PgSessionMode::Replication).await?;
        if connection.encoding() == "SQL_ASCII" {
            let message = "CDC does not support the `SQL_ASCII` encoding, which leaves the meaning of text \
             undefined. Use a database in UTF8 or another defined encoding";
            return Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message));
        }
        let mut server = slot::identify(&mut connection).await?;
        if let Some(mut position) = position {
            let existing = slot::find(&mut connection, &self.slot).await?;
            if server.system == *position.slot.system && server.timeline != position.timeline() {
                server.fork_lsn =
                    slot::find_fork_lsn(&mut connection, &server, position.timeline()).await?;
            }
            slot::check(existing.as_ref(), &server, &position)?;
            position.ensure_history(&self.publication);
            position.promoted_to =
                (server.timeline != position.slot.timeline).then_some(server.timeline);
            return Ok(AcquiredSlot {
                connection,
                position,
                confirmed: existing.map_or_default(|slot| slot.confirmed),
                database: server.database,
                snapshot: None,
            });
        }
        // Without a stored position, start from the slot's confirmed LSN, never from the end of the
        // WAL.
        let existing = self.find_released(&mut connection).await?;
        let (mut position, snapshot) = if let Some(existing) = existing {
            if existing.plugin != "pgoutput" || existing.database != server.database {
                let message = format!(
                    "the slot `{}` was created for a different plugin or database (`{}` in \
                     `{}`). Choose another `slot_name`",
                    self.slot, existing.plugin, existing.database
                );
                return Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message));
            }
            let position = self.initial_position(&server, existing.confirmed);
            slot::check(Some(&existing), &server, &position)?;
            (position, None)
        } else {
            let (consistent_point, snapshot) = slot::creation::create(
                &mut connection,
                &self.endpoint,
                &self.slot,
                self.is_failover,
            )
            .await?;
            (
                self.initial_position(&server, consistent_point),
                Some(snapshot),
            )
        };
        position.created = snapshot.is_some();
        position.ensure_history(&self.publication);
        Ok(AcquiredSlot {
            connection,
            confirmed: position.lsn,
            position,
            database: server.database,
            snapshot,
        })
    }

    /// Looks up the slot once no session holds it. The confirmed LSN of an active slot may still
    /// advance, so it cannot serve as a starting point.
    async fn find_released(
        &self,
        connection: &mut PgWireConnection,
    ) -> Result<Option<ReplicationSlot>, ConnectorError> {
        let mut catalog = PgCatalog::new(self.endpoint.clone(), Text::new());
        let started_at = Instant::now();
        loop {
            let existing = slot::find(connection, &self.slot).await?;
            let Some(pid) = existing.as_ref().and_then(|existing| existing.active_pid) else {
                return Ok(existing);
            };
            slot::evict_hung_owner(&mut catalog, &self.slot).await;
            if started_at.elapsed() >= RELEASE_GRACE {
                let message = slot::in_use_message(&self.slot, pid);
                return Err(ConnectorError::new(ErrorKind::Unavailable, message));
            }
            sleep(RETRY_DELAY).await;
        }
    }

    fn initial_position(&self, server: &PgSystemInfo, start_lsn: Lsn) -> PostgresCdcPosition {
        let takes_snapshot =
            self.replaces || (self.snapshot != PostgresSnapshot::Never && !self.skips_gap);
        let snapshot_state = takes_snapshot.then(|| PostgresSnapshotState {
            replaces: self.replaces,
            ..PostgresSnapshotState::default()
        });
        PostgresCdcPosition {
            slot: Arc::new(PostgresSlot {
                system: (&*server.system).into(),
                timeline: server.timeline,
                slot: (&*self.slot).into(),
                since: start_lsn,
            }),
            lsn: start_lsn,
            copy: snapshot_state,
            ..PostgresCdcPosition::default()
        }
    }

    /// Finishes the snapshot, then streams changes until the stream ends or the output is closed.
    pub(crate) async fn run(
        self,
        acquired: AcquiredSlot,
        mut output: PgCdcOutput,
        progress: Arc<ReplicationProgress>,
        requests: ResnapshotChannels,
        schemas: SchemaTracker,
    ) {
        let resyncs = self.snapshot == PostgresSnapshot::WhenNeeded;
        match self
            .snapshot_and_start(acquired, &mut output, &progress, &schemas)
            .await
        {
            Ok((connection, catalog)) => {
                let (frames, frames_rx) = queue(QUEUE_CHUNKS, QUEUE_BYTES);
                let (chunk_reader, reader) = incremental::chunk_reader(
                    self.run_id.clone(),
                    requests,
                    self.endpoint.clone(),
                    catalog.with_new_session(),
                    self.publication.clone(),
                );
                // Both are aborted when this task ends.
                let (mut receiver_task, mut reader_task) = (JoinSet::new(), JoinSet::new());
                let mut decoder = PgoutputDecoder::new(
                    catalog,
                    output,
                    self.idle_interval,
                    chunk_reader,
                    schemas,
                );
                decoder.resyncs = resyncs;
                decoder.code_page = connection.code_page();
                receiver_task.spawn(receiver::run(connection, progress, frames));
                reader_task.spawn(reader.run());
                decoder.run(frames_rx).await;
                // The receiver shuts down once its frames are no longer consumed, and sends a final
                // status update.
                receiver_task.join_next().await;
            }
            Err(CdcStopReason::Error(error)) => {
                // A gap in the initial snapshot could recur with each new one.
                let is_rollback = error.gap_details().is_some_and(|gap| gap.is_rollback);
                output
                    .fail(while_streaming(error, resyncs && is_rollback))
                    .await;
            }
            Err(CdcStopReason::OutputClosed) => {}
        }
    }

    async fn snapshot_and_start(
        &self,
        acquired: AcquiredSlot,
        output: &mut PgCdcOutput,
        progress: &ReplicationProgress,
        schemas: &SchemaTracker,
    ) -> Result<(PgWireConnection, PgCatalog), CdcStopReason> {
        let mut connection = acquired.connection;
        let mut catalog =
            PgCatalog::new(self.endpoint.clone(), acquired.database.into()).with_scope(&self.scope);
        if self.skips_gap {
            output.send_position(acquired.position.offset()).await?;
        }
        if let Some(check) = HistoryCheck::new(&acquired.position, acquired.confirmed) {
            connection = self
                .check_history(connection, check, acquired.position.lsn, progress)
                .await?;
        }
        if acquired.position.copy.is_some() {
            let snapshot = acquired.snapshot;
            self.take_snapshot(
                snapshot,
                &mut catalog,
                (output, &progress.snapshot),
                schemas,
            )
            .await?;
        }
        let from = output.base().lsn;
        self.start_streaming(&mut connection, from, from, progress)
            .await?;
        Ok((connection, catalog))
    }

    /// Returns a new connection to the server that was checked, because a connection can stream only once.
    async fn check_history(
        &self,
        mut connection: PgWireConnection,
        check: HistoryCheck,
        position: Lsn,
        progress: &ReplicationProgress,
    ) -> Result<PgWireConnection, CdcStopReason> {
        const START_TIME: &str = "SELECT pg_postmaster_start_time()";
        let started_at = connection
            .query(START_TIME)
            .await
            .map_err(ConnectorError::from)?;
        let confirmed = self
            .start_streaming(&mut connection, check.start(), position, progress)
            .await?;
        check.run(connection, confirmed).await?;

        let mut connection = self.endpoint.connect(PgSessionMode::Replication).await?;
        if connection
            .query(START_TIME)
            .await
            .map_err(ConnectorError::from)?
            != started_at
        {
            return Err(
                ConnectorError::reopen("the server has restarted; checking it again").into(),
            );
        }
        progress.is_history_in_doubt.send_replace(false);
        Ok(connection)
    }

    async fn take_snapshot(
        &self,
        snapshot: Option<String>,
        catalog: &mut PgCatalog,
        (output, progress): (&mut PgCdcOutput, &SnapshotProgressChannel),
        schemas: &SchemaTracker,
    ) -> Result<(), CdcStopReason> {
        let mut snapshot_session = self.endpoint.connect(PgSessionMode::Sql).await?;
        let mut base = output.base().clone();
        let is_resumed = snapshot.is_none();
        let snapshot = if let Some(snapshot) = snapshot {
            let txid_snapshot = read_txid_snapshot(&mut snapshot_session, &snapshot).await?;
            if let Some(state) = &mut base.copy {
                state.seen = txid_snapshot.into();
            }
            output.set_base(base.clone());
            snapshot
        } else {
            let txid_snapshot = base.copy.as_ref().map(|state| &*state.seen);
            export_resume_snapshot(&mut snapshot_session, txid_snapshot.unwrap_or_default()).await?
        };
        let plan = InitialSnapshotPlan {
            endpoint: &self.endpoint,
            publication: &self.publication,
            snapshot: &snapshot,
            sessions: self.sessions,
            start_lsn: base.slot.since,
            is_resumed,
            progress,
            schemas,
        };
        initial::run(&plan, catalog, output).await
    }

    /// Starts streaming once no other session holds the slot, unless the slot has advanced past
    /// `position`. Returns the slot's confirmed LSN.
    async fn start_streaming(
        &self,
        connection: &mut PgWireConnection,
        from: Lsn,
        position: Lsn,
        progress: &ReplicationProgress,
    ) -> Result<Lsn, CdcStopReason> {
        let command = format!(
            "START_REPLICATION SLOT {} LOGICAL {from} (proto_version '1', publication_names {}, messages 'true')",
            name(&self.slot),
            literal(&name(&self.publication))
        );
        let mut catalog = PgCatalog::new(self.endpoint.clone(), Text::new());
        let (started_at, mut owner) = (Instant::now(), None);
        loop {
            let is_acquired = owner.is_none()
                && (!self.is_failover || slot::try_enable_failover(connection, &self.slot).await?)
                && try_start_stream(connection, &command).await?;
            // I2: the server silently starts at the slot's confirmed LSN if that is later than
            // `from`. Only a check made while this session holds the slot is conclusive.
            let current = slot::find_in(&mut catalog, &self.slot).await?;
            let mut current = current.ok_or_else(receiver::stream_ended)?;
            // Do not report this session as the one that holds the slot.
            current.active_pid = current.active_pid.filter(|_| !is_acquired);
            slot::check_not_advanced(&current, &self.slot, position)?;
            if is_acquired {
                progress.slot_warning.send_replace(None);
                return Ok(current.confirmed);
            }
            owner = current.active_pid;
            slot::evict_hung_owner(&mut catalog, &self.slot).await;
            if let Some(pid) = owner.filter(|_| started_at.elapsed() >= RELEASE_GRACE) {
                let warning = slot::in_use_message(&self.slot, pid);
                let previous = progress.slot_warning.send_replace(Some(warning.clone()));
                if previous.as_ref() != Some(&warning) {
                    tracing::warn!(slot = self.slot, pid, "{warning}");
                }
            }
            sleep(RETRY_DELAY).await;
            if progress.is_stopping() {
                return Err(CdcStopReason::OutputClosed);
            }
        }
    }
}

/// Runs `START_REPLICATION`. Returns false if another session holds the slot.
async fn try_start_stream(
    connection: &mut PgWireConnection,
    command: &str,
) -> Result<bool, ConnectorError> {
    match connection.start_stream(command).await {
        Ok(()) => Ok(true),
        Err(error) if error.code() == Some("55006") => {
            // Consume the rest of the failed command, so that it can be retried.
            connection.wait_until_ready().await?;
            Ok(false)
        }
        Err(error) => Err(error.into()),
    }
}

/// Returns the `txid_snapshot` of an exported snapshot, or an empty string if it is too long. In
/// that case, a resumed snapshot rereads more rows.
async fn read_txid_snapshot(
    snapshot_session: &mut PgWireConnection,
    snapshot: &str,
) -> Result<String, ConnectorError> {
    const BYTES_MAX: usize = 16 << 10;
    let snapshot = literal(snapshot);
    let sql = format!(
        "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SET TRANSACTION SNAPSHOT {snapshot}; \
         SELECT txid_current_snapshot(); COMMIT"
    );
    let txid_snapshot = snapshot_session
        .query_value(&sql)
        .await?
        .unwrap_or_default();
    Ok(if txid_snapshot.len() > BYTES_MAX {
        String::new()
    } else {
        txid_snapshot
    })
}

/// Exports and holds a snapshot that sees every transaction an earlier one saw.
///
/// A transaction that waits for a synchronous standby is already in the WAL, from which the earlier
/// snapshot was built, but is not yet visible to other sessions.
async fn export_resume_snapshot(
    snapshot_session: &mut PgWireConnection,
    txid_snapshot: &str,
) -> Result<String, ConnectorError> {
    loop {
        let begin = "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SELECT pg_export_snapshot()";
        let snapshot = snapshot_session
            .query_value(begin)
            .await?
            .unwrap_or_default();
        if txid_snapshot.is_empty() {
            return Ok(snapshot);
        }
        let txid_snapshot = literal(txid_snapshot);
        let missing = snapshot_session
            .query(&format!(
                "SELECT 1 FROM (SELECT txid_snapshot_xip(txid_current_snapshot()) UNION ALL SELECT generate_series( \
                 txid_snapshot_xmax(txid_current_snapshot()), txid_snapshot_xmax({txid_snapshot}) - 1)) hidden (id) \
                 WHERE txid_visible_in_snapshot(id, {txid_snapshot}) LIMIT 1"
            ))
            .await?;
        if missing.is_empty() {
            return Ok(snapshot);
        }
        snapshot_session.query("ROLLBACK").await?;
        sleep(RETRY_DELAY).await;
    }
}
