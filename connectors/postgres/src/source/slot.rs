//! The replication slot: lookup, creation, and validation against the stored position.

pub(crate) mod creation;

use hermod_sdk::{ConnectorError, ErrorKind};

use super::{
    catalog::PgCatalog,
    client::connection::{PgTextRow, PgWireConnection},
    error::{gap, rollback_gap, shared_slot_gap},
    position::{PostgresCdcPosition, lsn::Lsn},
};
use crate::quote::{literal, name};

/// A row of `pg_replication_slots`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ReplicationSlot {
    pub(crate) plugin: String,
    pub(crate) database: String,
    /// PID of the backend that is using the slot.
    pub(crate) active_pid: Option<u32>,
    /// The confirmed flush LSN.
    pub(crate) confirmed: Lsn,
    /// `reserved`, `extended`, `unreserved` or `lost`.
    pub(crate) wal_status: String,
    /// The reason the server invalidated the slot.
    pub(crate) invalidation: Option<String>,
    /// Whether the slot is synchronized to standbys.
    pub(crate) is_failover: bool,
    /// Bytes of WAL retained for the slot.
    pub(crate) retained_bytes: u64,
    /// Bytes of WAL that can still be written before the slot is invalidated, if there is a limit.
    pub(crate) safe_wal_size: Option<i64>,
}

/// The result of `IDENTIFY_SYSTEM`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct PgSystemInfo {
    pub(crate) system: String,
    pub(crate) timeline: u32,
    /// The current end of the WAL.
    pub(crate) end: Lsn,
    pub(crate) database: String,
    /// The LSN at which the server forked from the stored position's timeline, if that timeline is
    /// an ancestor.
    pub(crate) fork_lsn: Option<Lsn>,
}

/// Runs `IDENTIFY_SYSTEM`.
pub(crate) async fn identify(
    connection: &mut PgWireConnection,
) -> Result<PgSystemInfo, ConnectorError> {
    let rows = connection.query("IDENTIFY_SYSTEM").await?;
    let parse_row = |row: PgTextRow| {
        let [system, timeline, end, database] = row.try_into().ok()?;
        Some(PgSystemInfo {
            system: system?,
            timeline: timeline?.parse().ok()?,
            end: end?.parse().ok()?,
            database: database?,
            fork_lsn: None,
        })
    };
    rows.into_iter().next().and_then(parse_row).ok_or_else(|| {
        ConnectorError::new(
            ErrorKind::Internal,
            "PostgreSQL returned an invalid response to `IDENTIFY_SYSTEM`",
        )
    })
}

/// Looks up a slot. Returns `None` if it does not exist.
pub(crate) async fn find(
    connection: &mut PgWireConnection,
    slot: &str,
) -> Result<Option<ReplicationSlot>, ConnectorError> {
    let rows = connection.query(&lookup_query(slot)).await?;
    Ok(rows.into_iter().next().and_then(parse_slot))
}

/// Like [`find`], but in a catalog session.
pub(crate) async fn find_in(
    catalog: &mut PgCatalog,
    slot: &str,
) -> Result<Option<ReplicationSlot>, ConnectorError> {
    let rows = catalog.query(&lookup_query(slot)).await?;
    Ok(rows.into_iter().next().and_then(parse_slot))
}

/// Terminates the sessions of this source's former owner, if it hangs while holding the slot. That
/// loses nothing, because the slot keeps its confirmed position.
pub(crate) async fn evict_hung_owner(catalog: &mut PgCatalog, slot: &str) {
    let Some(mark) = catalog.endpoint().mark else {
        return;
    };
    match catalog.query(&mark.eviction_statement(slot)).await {
        Ok(sessions) if sessions.is_empty() => {}
        Ok(sessions) => tracing::warn!(
            slot,
            sessions = sessions.len(),
            "terminated the sessions of a hung former owner that held the replication slot"
        ),
        // The caller reports the slot as in use, with the statement for an administrator to run.
        Err(error) => tracing::debug!(slot, %error, "cannot terminate a former owner's sessions"),
    }
}

/// Describes a slot that another session holds.
pub(crate) fn in_use_message(slot: &str, pid: u32) -> String {
    format!(
        "the slot `{slot}` is in use by PID {pid}, and each workflow needs its own slot. If that \
         session belongs to another workflow or client, change or remove `slot_name`. If it \
         belongs to a hung former owner of this workflow, keep the slot and run \
         `SELECT pg_terminate_backend({pid})`"
    )
}

/// Returns the query that looks up a slot.
fn lookup_query(slot: &str) -> String {
    // Go through JSON, because the view's columns differ between versions.
    format!(
        "SELECT s->>'plugin', s->>'database', s->>'active_pid', s->>'confirmed_flush_lsn', s->>'wal_status', \
         s->>'invalidation_reason', s->>'failover', s->>'safe_wal_size', \
         pg_wal_lsn_diff(pg_current_wal_lsn(), (s->>'restart_lsn')::pg_lsn)::bigint \
         FROM (SELECT to_jsonb(r) AS s FROM pg_replication_slots r WHERE slot_name = {}) t",
        literal(slot)
    )
}

/// Parses a row returned by [`lookup_query`].
fn parse_slot(row: PgTextRow) -> Option<ReplicationSlot> {
    let [
        plugin,
        database,
        active_pid,
        confirmed,
        status,
        invalidation,
        failover,
        safe_wal_size,
        retained,
    ] = row.try_into().ok()?;
    let number = |text: Option<String>| text.and_then(|text| text.parse().ok());
    Some(ReplicationSlot {
        plugin: plugin.unwrap_or_default(),
        database: database.unwrap_or_default(),
        active_pid: active_pid.and_then(|text| text.parse().ok()),
        confirmed: confirmed
            .and_then(|text| text.parse().ok())
            .unwrap_or_default(),
        wal_status: status.unwrap_or_default(),
        invalidation,
        is_failover: failover.as_deref() == Some("true"),
        retained_bytes: number(retained).unwrap_or(0).max(0) as u64,
        safe_wal_size: number(safe_wal_size),
    })
}

/// Has an existing slot synchronized to standbys. Returns false if that must wait, because another
/// session holds the slot.
pub(crate) async fn try_enable_failover(
    connection: &mut PgWireConnection,
    slot: &str,
) -> Result<bool, ConnectorError> {
    if connection.version() < 17 {
        tracing::warn!(slot, "`failover` has no effect before PostgreSQL 17");
        return Ok(true);
    }
    let Some(existing) = find(connection, slot).await?.filter(|it| !it.is_failover) else {
        return Ok(true);
    };
    if existing.active_pid.is_some() {
        return Ok(false);
    }

    let command = format!("ALTER_REPLICATION_SLOT {} (FAILOVER true)", name(slot));
    connection.query(&command).await?;
    tracing::info!(slot, "enabled failover for the replication slot");
    Ok(true)
}

/// Returns the LSN at which the server forked from an earlier timeline.
///
/// Source: PostgreSQL manual, "Streaming Replication Protocol", `TIMELINE_HISTORY`.
pub(crate) async fn find_fork_lsn(
    connection: &mut PgWireConnection,
    server: &PgSystemInfo,
    timeline: u32,
) -> Result<Option<Lsn>, ConnectorError> {
    // The first timeline has no ancestors and no history file.
    if server.timeline <= 1 {
        return Ok(None);
    }
    let command = format!("TIMELINE_HISTORY {}", server.timeline);
    let rows = connection.query(&command).await?;
    let history = rows.into_iter().next().and_then(|mut row| row.pop()?);
    Ok(timeline_end(timeline, &history.unwrap_or_default()))
}

/// Finds the end of a timeline in a history file, whose lines hold a timeline ID, an end LSN and a
/// reason.
fn timeline_end(timeline: u32, history: &str) -> Option<Lsn> {
    history.lines().find_map(|line| {
        let mut fields = line.split_whitespace();
        let is_match = fields.next()?.parse() == Ok(timeline);
        fields.next().filter(|_| is_match)?.parse().ok()
    })
}

/// Checks that the slot still has every change from the given position on. Any gap is reported,
/// never skipped.
pub(crate) fn check(
    slot: Option<&ReplicationSlot>,
    server: &PgSystemInfo,
    position: &PostgresCdcPosition,
) -> Result<(), ConnectorError> {
    let (name, from) = (&position.slot.slot, position.lsn);
    if *server.system != *position.slot.system {
        return Err(gap(format!(
            "this is not the server that was being captured (system identifier `{}`, expected \
             `{}`): changes since `{from}` are unknown",
            server.system, position.slot.system
        )));
    }
    check_timeline(server, position)?;
    let Some(slot) = slot else {
        return Err(gap(format!(
            "the slot `{name}` no longer exists: changes between `{from}` and `{}` are missing",
            server.end
        )));
    };
    if slot.wal_status == "lost" || slot.invalidation.is_some() {
        let reason = slot.invalidation.as_deref().unwrap_or("wal_removed");
        return Err(gap(format!(
            "PostgreSQL invalidated the slot `{name}` ({reason}): changes between `{from}` and `{}` are missing",
            server.end
        )));
    }
    check_not_advanced(slot, name, from)?;
    if position.created && slot.confirmed < position.slot.since {
        return Err(rollback_gap(format!(
            "the slot `{name}` is older than the one that was created at `{}`: the server was restored from a backup",
            position.slot.since
        )));
    }
    if server.end < from {
        return Err(rollback_gap(format!(
            "the server's WAL ends at `{}`, before the captured position `{from}`: the server \
             was restored from a backup",
            server.end
        )));
    }
    if server.timeline != position.timeline() && !slot.is_failover {
        return Err(gap(format!(
            "the server was promoted or restored (timeline {}, expected {}), and the slot \
             `{name}` is not a failover slot: changes since `{from}` may be missing",
            server.timeline,
            position.timeline()
        )));
    }
    Ok(())
}

/// Checks that no other client has consumed changes after `from`.
pub(crate) fn check_not_advanced(
    slot: &ReplicationSlot,
    name: &str,
    from: Lsn,
) -> Result<(), ConnectorError> {
    if slot.confirmed <= from {
        return Ok(());
    }
    let owner = slot.active_pid.map(|pid| format!(" (in use by PID {pid})"));
    Err(shared_slot_gap(format!(
        "the slot `{name}`{} was advanced by another client or recreated, or Hermod was restored \
         from a backup: changes between `{from}` and `{}` are missing",
        owner.unwrap_or_default(),
        slot.confirmed
    )))
}

/// Checks that a promoted server has everything that was read from its predecessor.
fn check_timeline(
    server: &PgSystemInfo,
    position: &PostgresCdcPosition,
) -> Result<(), ConnectorError> {
    let (current, captured, from) = (server.timeline, position.timeline(), position.lsn);
    if current == captured {
        return Ok(());
    }
    let Some(fork_lsn) = server.fork_lsn else {
        return Err(gap(format!(
            "the server is on timeline {current}, which does not descend from the captured timeline \
             {captured}: changes since `{from}` are unknown"
        )));
    };
    // A partially read transaction has its commit record after the position.
    if from > fork_lsn || from == fork_lsn && position.done > 0 {
        return Err(rollback_gap(format!(
            "the server was promoted at `{fork_lsn}` (timeline {current}), but changes were \
             captured up to `{from}`: the changes in between were emitted but are no longer in \
             the database"
        )));
    }
    if position.copy.is_some() {
        return Err(gap(format!(
            "the server was promoted at `{fork_lsn}` (timeline {current}) during the initial \
             snapshot: it may lack rows that were already read"
        )));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use hermod_sdk::ErrorKind;

    use super::{super::position::PostgresSlot, *};

    fn stored_position() -> PostgresCdcPosition {
        PostgresCdcPosition {
            slot: Arc::new(PostgresSlot {
                system: "7".into(),
                timeline: 1,
                slot: "s".into(),
                since: Lsn(40),
            }),
            lsn: Lsn(100),
            ..PostgresCdcPosition::default()
        }
    }

    #[test]
    fn every_gap_is_fatal_and_describes_missing_changes() {
        let server = PgSystemInfo {
            system: "7".to_owned(),
            timeline: 1,
            end: Lsn(500),
            ..PgSystemInfo::default()
        };
        let slot = ReplicationSlot {
            confirmed: Lsn(100),
            ..ReplicationSlot::default()
        };
        assert!(check(Some(&slot), &server, &stored_position()).is_ok());
        let lost = ReplicationSlot {
            wal_status: "lost".to_owned(),
            ..slot.clone()
        };
        let invalid = ReplicationSlot {
            invalidation: Some("idle_timeout".to_owned()),
            ..slot.clone()
        };
        let advanced = ReplicationSlot {
            confirmed: Lsn(101),
            ..slot.clone()
        };
        let other_server = PgSystemInfo {
            system: "8".to_owned(),
            ..server.clone()
        };
        let restored = PgSystemInfo {
            end: Lsn(99),
            ..server.clone()
        };
        let promoted = PgSystemInfo {
            timeline: 2,
            fork_lsn: Some(Lsn(100)),
            ..server.clone()
        };
        let lagging = PgSystemInfo {
            fork_lsn: Some(Lsn(99)),
            ..promoted.clone()
        };
        let unrelated = PgSystemInfo {
            fork_lsn: None,
            ..promoted.clone()
        };
        let gaps = [
            (None, &server, "no longer exists"),
            (Some(&lost), &server, "wal_removed"),
            (Some(&invalid), &server, "idle_timeout"),
            (Some(&advanced), &server, "between `0/64` and `0/65`"),
            (
                Some(&slot),
                &other_server,
                "not the server that was being captured",
            ),
            (Some(&slot), &restored, "restored from a backup"),
            (Some(&slot), &promoted, "is not a failover slot"),
            (Some(&slot), &lagging, "promoted at `0/63`"),
            (None, &lagging, "up to `0/64`"),
            (
                Some(&slot),
                &unrelated,
                "does not descend from the captured timeline 1",
            ),
        ];
        for (slot, server, expected) in gaps {
            let error = check(slot, server, &stored_position()).unwrap_err();
            assert_eq!(error.kind(), ErrorKind::Corrupt);
            assert!(error.to_string().contains(expected), "{error}");
        }
    }

    #[test]
    fn failover_slot_survives_promotion_of_caught_up_standby() {
        let failover_slot = ReplicationSlot {
            confirmed: Lsn(100),
            is_failover: true,
            ..ReplicationSlot::default()
        };
        let promoted = |fork_lsn| PgSystemInfo {
            system: "7".to_owned(),
            timeline: 2,
            end: Lsn(500),
            fork_lsn: Some(Lsn(fork_lsn)),
            ..PgSystemInfo::default()
        };
        assert!(check(Some(&failover_slot), &promoted(100), &stored_position()).is_ok());
        assert!(check(Some(&failover_slot), &promoted(99), &stored_position()).is_err());
        let mut mid_transaction = stored_position();
        mid_transaction.done = 1;
        assert!(check(Some(&failover_slot), &promoted(100), &mid_transaction).is_err());
        // From here on, the position is on the new timeline, past the end of the old one.
        let mut after_promotion = stored_position();
        (after_promotion.promoted_to, after_promotion.lsn) = (Some(2), Lsn(300));
        assert!(check(Some(&failover_slot), &promoted(100), &after_promotion).is_ok());
    }

    #[test]
    fn parses_timeline_history() {
        let history =
            "1\t0/3000000\tno recovery target specified\n\n2\t0/50000A0\tbefore 2026-01-01\n";
        assert_eq!(timeline_end(1, history), Some(Lsn(0x300_0000)));
        assert_eq!(timeline_end(2, history), Some(Lsn(0x500_00A0)));
        assert_eq!(timeline_end(3, history), None);
    }
}
