//! The way of a capture: slot, first copy, stream.

use std::{sync::Arc, time::Duration};

use hermod_sdk::{ConnectorError, ErrorKind};
use tokio::{task::JoinSet, time::sleep};

use super::{
    PostgresSnapshot, anew,
    catalog::Catalog,
    connection::Connection,
    decoder::{Decoder, End},
    dial::Origin,
    first_copy::{self, Plan},
    keeper,
    login::Purpose,
    lsn::Lsn,
    outlet::Outlet,
    position::{PostgresCopied, PostgresPlace, PostgresSlot},
    progress::Progress,
    queue::queue,
    quote::{literal, name},
    retake::{self, Requests},
    slot::{self, Server},
    tally::Copying,
};

/// How much of the stream may wait for the decoder, in chunks of 256 KiB, and in bytes if some are larger.
const CHUNKS: usize = 8;
const CHUNK_BYTES: u32 = 4 << 20;
/// How often a slot that another session reads is asked for, and how long in between.
const LOOKS: u32 = 50;
const PAUSE: Duration = Duration::from_millis(200);

/// What a capture is to do.
#[derive(Clone)]
pub(super) struct Flight {
    pub(super) origin: Origin,
    pub(super) slot: String,
    pub(super) publication: String,
    pub(super) snapshot: PostgresSnapshot,
    /// Whether the first copy takes the place of what was captured before.
    pub(super) replaces: bool,
    pub(super) sessions: usize,
    pub(super) is_failover: bool,
    pub(super) idle_every: Duration,
    /// Whether signs of life are written.
    pub(super) beats: bool,
    pub(super) retained_bytes_max: u64,
    /// Tells this run's marks from all others.
    pub(super) run: String,
}

/// A slot that is ours, and how the rows can be read that were there before it.
pub(super) struct Ground {
    connection: Connection,
    pub(super) place: PostgresPlace,
    database: String,
    /// What the server was told already.
    pub(super) confirmed: Lsn,
    /// A snapshot of the moment from which on the slot has every change; it lasts until the connection is used.
    snapshot: Option<String>,
}

impl Flight {
    /// Finds the slot on which a place stands, and refuses it if changes are missing; makes one where there is no place.
    pub(super) async fn ground(
        &self,
        place: Option<PostgresPlace>,
    ) -> Result<Ground, ConnectorError> {
        let mut connection = self.origin.connect(Purpose::Replication).await?;
        if connection.encoding() == "SQL_ASCII" {
            let message = "the database has the encoding `SQL_ASCII`, in which nobody knows what text means; capture needs a database in UTF8 or another real encoding";
            return Err(ConnectorError::new(ErrorKind::Auth, message));
        }
        let mut server = slot::identify(&mut connection).await?;
        let found = slot::find(&mut connection, &self.slot).await?;
        if let Some(mut place) = place {
            if server.system == *place.slot.system && server.timeline != place.timeline() {
                server.parted = slot::parted(&mut connection, &server, place.timeline()).await?;
            }
            slot::check(found.as_ref(), &server, &place)?;
            place.promoted_to = (server.timeline != place.slot.timeline).then_some(server.timeline);
            return Ok(Ground {
                connection,
                place,
                confirmed: found.map(|slot| slot.confirmed).unwrap_or_default(),
                database: server.database,
                snapshot: None,
            });
        }
        // Without a place of ours, the slot's is the right one: never the end of the log.
        let (place, snapshot) = if let Some(found) = found {
            if found.plugin != "pgoutput" || found.database != server.database {
                let message = format!(
                    "the slot `{}` belongs to something else (`{}` in `{}`); name another one",
                    self.slot, found.plugin, found.database
                );
                return Err(ConnectorError::new(ErrorKind::Auth, message));
            }
            let place = self.begin(&server, found.confirmed);
            slot::check(Some(&found), &server, &place)?;
            (place, None)
        } else {
            let (since, snapshot) =
                slot::create(&mut connection, &self.slot, self.is_failover).await?;
            (self.begin(&server, since), Some(snapshot))
        };
        Ok(Ground {
            connection,
            confirmed: place.lsn,
            place,
            database: server.database,
            snapshot,
        })
    }

    fn begin(&self, server: &Server, since: Lsn) -> PostgresPlace {
        let copies = self.replaces || self.snapshot != PostgresSnapshot::Never;
        let copy = copies.then(|| PostgresCopied {
            replaces: self.replaces,
            ..PostgresCopied::default()
        });
        PostgresPlace {
            slot: Arc::new(PostgresSlot {
                system: (&*server.system).into(),
                timeline: server.timeline,
                slot: (&*self.slot).into(),
                since,
            }),
            lsn: since,
            copy,
            ..PostgresPlace::default()
        }
    }

    /// Copies what is left to copy, then follows the stream until it ends or nobody reads.
    pub(super) async fn run(
        self,
        ground: Ground,
        mut outlet: Outlet,
        progress: Arc<Progress>,
        requests: Requests,
    ) {
        match self.take_off(ground, &mut outlet, &progress.copying).await {
            Ok((connection, catalog)) => {
                let (frames, carried) = queue(CHUNKS, CHUNK_BYTES);
                let (desk, reader) = retake::desk(
                    self.run.clone(),
                    requests,
                    self.origin.clone(),
                    catalog.another(),
                    self.publication.clone(),
                );
                // Both end with this task.
                let (mut keeping, mut reading) = (JoinSet::new(), JoinSet::new());
                let mut decoder = Decoder::new(catalog, outlet, self.idle_every, desk);
                decoder.code_page = connection.code_page();
                keeping.spawn(keeper::run(connection, progress, frames));
                reading.spawn(reader.run());
                decoder.run(carried).await;
                // The keeper says goodbye once nobody takes its frames: the server hears a last time what is durable.
                keeping.join_next().await;
            }
            Err(End::Error(error)) => outlet.fail(anew::in_stream(error, &self.slot)).await,
            Err(End::Unread) => {}
        }
    }

    async fn take_off(
        &self,
        ground: Ground,
        outlet: &mut Outlet,
        copying: &Copying,
    ) -> Result<(Connection, Catalog), End> {
        let mut connection = ground.connection;
        let mut catalog = Catalog::new(self.origin.clone(), ground.database.into());
        if ground.place.copy.is_some() {
            let snapshot = ground.snapshot;
            self.copy(snapshot, &mut catalog, (outlet, copying)).await?;
        }
        let from = outlet.base().lsn;
        self.start(&mut connection, from).await?;
        Ok((connection, catalog))
    }

    async fn copy(
        &self,
        snapshot: Option<String>,
        catalog: &mut Catalog,
        (outlet, copying): (&mut Outlet, &Copying),
    ) -> Result<(), End> {
        let mut holder = self.origin.connect(Purpose::Statements).await?;
        let mut base = outlet.base().clone();
        let is_later = snapshot.is_none();
        let snapshot = if let Some(snapshot) = snapshot {
            let seen = seen(&mut holder, &snapshot).await?;
            if let Some(copy) = &mut base.copy {
                copy.seen = seen.into();
            }
            outlet.set_base(base.clone());
            snapshot
        } else {
            let seen = base.copy.as_ref().map(|copy| &*copy.seen);
            later_snapshot(&mut holder, seen.unwrap_or_default()).await?
        };
        let plan = Plan {
            origin: &self.origin,
            publication: &self.publication,
            snapshot: &snapshot,
            sessions: self.sessions,
            since: base.slot.since,
            is_later,
            copying,
        };
        first_copy::copy(&plan, catalog, outlet).await
    }

    /// Starts the stream. A former reader of the slot, whose end the server has not noticed yet, is waited for.
    async fn start(&self, connection: &mut Connection, from: Lsn) -> Result<(), ConnectorError> {
        let command = format!(
            "START_REPLICATION SLOT {} LOGICAL {from} (proto_version '1', publication_names {}, messages 'true')",
            name(&self.slot),
            literal(&name(&self.publication))
        );
        for _ in 0..LOOKS {
            match connection.start_stream(&command).await {
                Err(failure) if failure.code() == Some("55006") => {
                    // What follows the refusal up to the server's being ready is read with the next statement.
                    connection.settle().await?;
                    sleep(PAUSE).await;
                }
                started => return Ok(started?),
            }
        }
        let message = format!(
            "another session reads the slot `{}`; is it captured twice?",
            self.slot
        );
        Err(ConnectorError::new(ErrorKind::Unavailable, message))
    }
}

/// Returns which transactions a snapshot sees. Where the list is long, nothing: the copy then reads more again after an
/// interruption.
async fn seen(holder: &mut Connection, snapshot: &str) -> Result<String, ConnectorError> {
    const BYTES_MAX: usize = 16 << 10;
    let snapshot = literal(snapshot);
    let sql = format!(
        "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SET TRANSACTION SNAPSHOT {snapshot}; \
         SELECT txid_current_snapshot(); COMMIT"
    );
    let rows = holder.query(&sql).await?;
    let seen = rows
        .into_iter()
        .flatten()
        .flatten()
        .next()
        .unwrap_or_default();
    Ok(if seen.len() > BYTES_MAX {
        String::new()
    } else {
        seen
    })
}

/// Takes a snapshot that has everything an earlier one had, and holds it open.
///
/// A transaction that waits for a standby is in the log, from which the earlier one was made, and not yet visible to others.
async fn later_snapshot(holder: &mut Connection, seen: &str) -> Result<String, ConnectorError> {
    loop {
        let begin = "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SELECT pg_export_snapshot()";
        let rows = holder.query(begin).await?;
        let snapshot = rows
            .into_iter()
            .flatten()
            .flatten()
            .next()
            .unwrap_or_default();
        if seen.is_empty() {
            return Ok(snapshot);
        }
        let seen = literal(seen);
        let missing = holder
            .query(&format!(
                "SELECT 1 FROM (SELECT txid_snapshot_xip(txid_current_snapshot()) UNION ALL SELECT generate_series( \
                 txid_snapshot_xmax(txid_current_snapshot()), txid_snapshot_xmax({seen}) - 1)) hidden (id) \
                 WHERE txid_visible_in_snapshot(id, {seen}) LIMIT 1"
            ))
            .await?;
        if missing.is_empty() {
            return Ok(snapshot);
        }
        holder.query("ROLLBACK").await?;
        sleep(PAUSE).await;
    }
}
