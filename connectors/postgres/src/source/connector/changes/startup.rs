//! Prepares the publication and the slot, and starts the source's tasks.

use std::sync::Arc;

use hermod_connectors_kit::connection::message_queue::PositionedMessages;
use hermod_sdk::{ConnectorError, ErrorKind, GapRemedy, SourceContext, Text};
use tokio::{
    sync::{
        mpsc::{channel, unbounded_channel},
        watch,
    },
    task::JoinSet,
};

use super::{PgChangeSource, UnconfirmedTables};
use crate::source::{
    PostgresCdcConfig, PostgresCdcPosition, PostgresSnapshot,
    catalog::{PgCatalog, layout::PublicationLayout, row_security},
    output::PgCdcOutput,
    position::{pages::PositionPager, pending::PendingSnapshotTables},
    progress::ReplicationProgress,
    publication::{
        self, PublicationSpec, first_start, guard::PublicationGuard, metadata::AddedTable,
    },
    queue::queue,
    schema::{SchemaTracker, channel::LayoutChannel, status::TableStatuses},
    snapshot::incremental::ResnapshotChannels,
    stream::{
        replication::PgReplicationTask,
        resync,
        slot_monitor::{RetainedWal, SlotMonitor},
    },
};

/// Capacity of the output queue, in batches of about 1 MiB and in bytes.
const QUEUE_BATCHES: usize = 4;
const QUEUE_BYTES: u32 = 8 << 20;
/// I9: maximum number of repairs that wait to be read.
const REPAIRS_MAX: usize = 64;

impl PgChangeSource {
    /// Opens the source at a position, or starts CDC if there is none.
    pub(crate) async fn open(
        config: &PostgresCdcConfig,
        mut cdc_position: Option<PostgresCdcPosition>,
        cx: &SourceContext,
        remedy: Option<GapRemedy>,
    ) -> Result<Self, ConnectorError> {
        let mut replication = config.replication_task(cx)?;
        // I12: the changes since a one-off copy are unknown, so its rows are replaced.
        if cdc_position.take_if(|it| it.once.is_some()).is_some() {
            replication.replaces = replication.snapshot != PostgresSnapshot::Never;
        }
        let is_anew = cdc_position.as_ref().is_some_and(|position| position.anew);
        let (remedy, reason) = match remedy.or(is_anew.then_some(GapRemedy::Snapshot)) {
            Some(remedy) => (remedy, "it was requested".to_owned()),
            None => match Self::start(
                replication.clone(),
                &config.tables,
                cdc_position,
                cx.generation,
            )
            .await
            {
                Err(gap)
                    if gap.is_gap() && replication.snapshot == PostgresSnapshot::WhenNeeded =>
                {
                    (GapRemedy::Snapshot, gap.to_string())
                }
                result => return result,
            },
        };

        resync::drop_slot(&replication, remedy, &reason).await?;
        replication.replaces = remedy == GapRemedy::Snapshot;
        replication.skips_gap = remedy == GapRemedy::Accept;
        Self::start(replication, &config.tables, None, cx.generation).await
    }

    #[expect(clippy::too_many_lines, reason = "connects the source to its tasks")]
    async fn start(
        replication: PgReplicationTask,
        tables: &[String],
        cdc_position: Option<PostgresCdcPosition>,
        generation: u64,
    ) -> Result<Self, ConnectorError> {
        let mut catalog = PgCatalog::new(replication.endpoint.clone(), Text::new())
            .with_scope(&replication.scope);
        let spec = PublicationSpec {
            publication: &replication.publication,
            slot: &replication.slot,
            tables,
            resume_lsn: cdc_position.as_ref().map(|cdc_position| cdc_position.lsn),
        };
        let state = prepare_publication(&mut catalog, &spec, replication.snapshot).await?;
        // I11: the publication is now in effect, and creating the slot may take a long time.
        let mut monitors = JoinSet::new();
        let mut schemas = schema_tracker(&replication, &state);
        let mut guard = PublicationGuard::new(catalog.with_new_session(), &spec, &state, &schemas);
        let is_first = cdc_position.is_none() && !replication.replaces && !replication.skips_gap;
        guard.check_at_start(is_first).await?;
        let guard_status = guard.status.clone();
        monitors.spawn(guard.run());
        let mut acquired = replication.acquire_slot(cdc_position).await?;
        let (position, is_stored) = (&mut acquired.position, spec.resume_lsn.is_some());
        schemas
            .resume(&mut catalog, &state, position, is_stored)
            .await?;
        let (repairs, repairs_rx) = channel(REPAIRS_MAX);
        let (sender, batches) = queue(QUEUE_BATCHES, QUEUE_BYTES);
        let (commands, commands_rx) = unbounded_channel();
        let (error_tx, snapshot_error) = watch::channel(None);
        let requests = ResnapshotChannels {
            tables: commands_rx,
            repairs: repairs_rx,
            last_error: error_tx,
        };
        // The opening position may not have been delivered yet, so confirm nothing new to the
        // server.
        let progress = Arc::new(ReplicationProgress::starting_at(acquired.confirmed));
        progress
            .is_history_in_doubt
            .send_replace(acquired.needs_history_check());
        let output = PgCdcOutput::new(sender, acquired.position.clone(), generation);
        let (retained_tx, retained) = watch::channel(RetainedWal::default());
        let slot_monitor = SlotMonitor {
            catalog,
            slot: replication.slot.clone(),
            has_heartbeat: replication.has_heartbeat,
            interval: replication.idle_interval,
            bytes_max: replication.retained_bytes_max,
            progress: Arc::clone(&progress),
            retained: retained_tx,
        };
        let mut source = Self {
            batches,
            ready: PositionedMessages::default(),
            offset: acquired.position.offset(),
            statuses: Arc::clone(&schemas.statuses),
            scope: Arc::clone(&replication.scope),
            repairs,
            base: Arc::new(acquired.position.clone()),
            progress: Arc::clone(&progress),
            commands,
            deferred_snapshots: PendingSnapshotTables::new(),
            requests: 0,
            requested: PendingSnapshotTables::new(),
            snapshot_error,
            generation,
            pager: PositionPager::new(generation, None),
            position_per_message: false,
            allows_blocks: false,
            endpoint: replication.endpoint.clone(),
            publication: replication.publication.clone(),
            unconfirmed: None,
            retained,
            warning: state.warning,
            guard: guard_status,
            tasks: JoinSet::new(),
            monitors,
        };
        // Queue the backfills first, so that the task emits a position that includes them before
        // anything else.
        source.queue_backfills(&state.backfills)?;
        let replication_task = replication.run(acquired, output, progress, requests, schemas);
        source.tasks.spawn(replication_task);
        source.monitors.spawn(slot_monitor.run());
        Ok(source)
    }

    /// Queues backfills for tables that were added to the publication later.
    fn queue_backfills(&mut self, tables: &[AddedTable]) -> Result<(), ConnectorError> {
        if tables.is_empty() {
            return Ok(());
        }
        self.request_snapshot(
            tables
                .iter()
                .map(|added| (added.table, added.replaces))
                .collect(),
        )?;
        self.unconfirmed = Some(UnconfirmedTables {
            tables: tables.iter().map(|added| added.table).collect(),
            included_from: None,
        });
        Ok(())
    }
}

/// Creates or updates the publication, and checks that the initial snapshot can read its tables.
async fn prepare_publication(
    catalog: &mut PgCatalog,
    spec: &PublicationSpec<'_>,
    snapshot: PostgresSnapshot,
) -> Result<publication::PublicationState, ConnectorError> {
    let mut state = publication::ensure(catalog, spec).await?;
    // I11: fail before creating a slot, which would retain WAL until the snapshot succeeds.
    if spec.resume_lsn.is_none() && snapshot != PostgresSnapshot::Never {
        row_security::require_bypass(catalog, spec.publication).await?;
        state.baseline = first_start::exchange_baseline(catalog, spec).await?;
    }
    if spec.resume_lsn.is_none() && !catalog.scope.columns.is_empty() {
        let layout = PublicationLayout::read(catalog, spec.publication, None).await?;
        for table in layout.tables.values() {
            let result = table.check_key(&catalog.scope);
            result.map_err(|message| ConnectorError::new(ErrorKind::ACTION_REQUIRED, message))?;
        }
    }
    if let Some(warning) = &state.warning {
        tracing::warn!(publication = spec.publication, "{warning}");
    }
    Ok(state)
}

fn schema_tracker(
    replication: &PgReplicationTask,
    state: &publication::PublicationState,
) -> SchemaTracker {
    let statuses = Arc::new(TableStatuses::default());
    for (name, reason) in &state.uncaptured {
        statuses.mark_uncaptured(name.clone(), (*reason).to_owned());
    }
    for (name, reason) in &state.refused {
        statuses.mark_refused(name.clone(), reason.clone());
    }
    SchemaTracker {
        publication: replication.publication.clone(),
        policy: replication.scope.on_schema_change,
        may_snapshot: replication.snapshot != PostgresSnapshot::Never,
        known: std::collections::BTreeMap::new(),
        channel: Arc::new(LayoutChannel::new(replication.run_id.clone())),
        statuses,
    }
}
