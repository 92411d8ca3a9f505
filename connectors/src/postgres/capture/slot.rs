//! The slot: what the server keeps for us, and whether that is still what we stand on.

use hermod_sdk::{ConnectorError, ErrorKind};

use super::{
    anew::gap,
    connection::{Cells, Connection, LONG_SILENCE, SILENCE},
    lsn::Lsn,
    position::PostgresPlace,
    quote::{literal, name},
};

/// A slot as the server shows it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Slot {
    pub(super) plugin: String,
    pub(super) database: String,
    /// The process that reads it.
    pub(super) reader: Option<u32>,
    /// Everything before it was confirmed.
    pub(super) confirmed: Lsn,
    /// `reserved`, `extended`, `unreserved` or `lost`.
    pub(super) wal_status: String,
    /// Why the server gave it up.
    pub(super) invalidation: Option<String>,
    /// Whether standbys keep it as well.
    pub(super) is_failover: bool,
    /// Bytes of the log that the server keeps for it.
    pub(super) retained: u64,
    /// Bytes that may still be written before it is given up, where there is a limit.
    pub(super) left: Option<i64>,
}

/// The server that a connection leads to.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Server {
    pub(super) system: String,
    pub(super) timeline: u32,
    /// How far its log goes.
    pub(super) end: Lsn,
    pub(super) database: String,
    /// Where its log left the timeline on which a place stands, if that is an earlier one of its own.
    pub(super) parted: Option<Lsn>,
}

/// Asks the server who it is.
pub(super) async fn identify(connection: &mut Connection) -> Result<Server, ConnectorError> {
    let rows = connection.query("IDENTIFY_SYSTEM").await?;
    let server = |row: Cells| {
        let [system, timeline, end, database] = row.try_into().ok()?;
        Some(Server {
            system: system?,
            timeline: timeline?.parse().ok()?,
            end: end?.parse().ok()?,
            database: database?,
            parted: None,
        })
    };
    rows.into_iter().next().and_then(server).ok_or_else(|| {
        ConnectorError::new(
            ErrorKind::Internal,
            "PostgreSQL does not say which system it is",
        )
    })
}

/// Looks a slot up; nothing if there is none.
pub(super) async fn find(
    connection: &mut Connection,
    slot: &str,
) -> Result<Option<Slot>, ConnectorError> {
    let rows = connection.query(&look(slot)).await?;
    Ok(rows.into_iter().next().and_then(read))
}

/// Returns the statement that looks a slot up.
pub(super) fn look(slot: &str) -> String {
    // As an object, for each version has columns that earlier ones lack.
    format!(
        "SELECT s->>'plugin', s->>'database', s->>'active_pid', s->>'confirmed_flush_lsn', s->>'wal_status', \
         s->>'invalidation_reason', s->>'failover', s->>'safe_wal_size', \
         pg_wal_lsn_diff(pg_current_wal_lsn(), (s->>'restart_lsn')::pg_lsn)::bigint \
         FROM (SELECT to_jsonb(r) AS s FROM pg_replication_slots r WHERE slot_name = {}) t",
        literal(slot)
    )
}

/// Reads the answer to [`look`].
pub(super) fn read(row: Cells) -> Option<Slot> {
    let [
        plugin,
        database,
        reader,
        confirmed,
        status,
        invalidation,
        failover,
        left,
        retained,
    ] = row.try_into().ok()?;
    let number = |text: Option<String>| text.and_then(|text| text.parse().ok());
    Some(Slot {
        plugin: plugin.unwrap_or_default(),
        database: database.unwrap_or_default(),
        reader: reader.and_then(|text| text.parse().ok()),
        confirmed: confirmed
            .and_then(|text| text.parse().ok())
            .unwrap_or_default(),
        wal_status: status.unwrap_or_default(),
        invalidation,
        is_failover: failover.as_deref() == Some("true"),
        retained: number(retained).unwrap_or(0).max(0) as u64,
        left: number(left),
    })
}

/// Makes the slot. Returns from where on it has every change, and the snapshot of that moment, which lasts until the
/// connection is used again.
pub(super) async fn create(
    connection: &mut Connection,
    slot: &str,
    is_failover: bool,
) -> Result<(Lsn, String), ConnectorError> {
    let options = match (connection.version(), is_failover) {
        (17.., true) => "(SNAPSHOT 'export', FAILOVER)",
        (15.., _) => "(SNAPSHOT 'export')",
        _ => "EXPORT_SNAPSHOT",
    };
    let command = format!(
        "CREATE_REPLICATION_SLOT {} LOGICAL pgoutput {options}",
        name(slot)
    );
    // It waits for every running transaction, and blocks none. The server has to give up first, or half a slot would remain.
    connection.query("SET lock_timeout = '50min'").await?;
    connection.silence = LONG_SILENCE;
    let rows = connection.query(&command).await?;
    connection.silence = SILENCE;
    let made = |row: Cells| {
        let [_, since, snapshot, _] = row.try_into().ok()?;
        Some((since?.parse().ok()?, snapshot?))
    };
    rows.into_iter().next().and_then(made).ok_or_else(|| {
        ConnectorError::new(
            ErrorKind::Internal,
            "PostgreSQL does not say where the new slot begins",
        )
    })
}

/// Looks up where the server's log left an earlier timeline.
///
/// Source: PostgreSQL manual, "Streaming Replication Protocol", `TIMELINE_HISTORY`.
pub(super) async fn parted(
    connection: &mut Connection,
    server: &Server,
    timeline: u32,
) -> Result<Option<Lsn>, ConnectorError> {
    // The first timeline has no history, and nothing comes before it.
    if server.timeline <= 1 {
        return Ok(None);
    }
    let ask = format!("TIMELINE_HISTORY {}", server.timeline);
    let rows = connection.query(&ask).await?;
    let history = rows.into_iter().next().and_then(|mut row| row.pop()?);
    Ok(end_of(timeline, &history.unwrap_or_default()))
}

/// Finds the end of a timeline in a history: lines with a number, the place where it ends, and a reason.
fn end_of(timeline: u32, history: &str) -> Option<Lsn> {
    history.lines().find_map(|line| {
        let mut words = line.split_whitespace();
        let is_it = words.next()?.parse() == Ok(timeline);
        words.next().filter(|_| is_it)?.parse().ok()
    })
}

/// Checks that the slot still has everything from a place on. What it lacks is a gap that is named, never passed over.
pub(super) fn check(
    slot: Option<&Slot>,
    server: &Server,
    place: &PostgresPlace,
) -> Result<(), ConnectorError> {
    let (name, from) = (&place.slot.slot, place.lsn);
    if *server.system != *place.slot.system {
        return Err(gap(format!(
            "this is another server than the one that was captured (system `{}` in place of `{}`): changes from `{from}` on are unknown",
            server.system, place.slot.system
        )));
    }
    check_timeline(server, place)?;
    let Some(slot) = slot else {
        return Err(gap(format!(
            "the slot `{name}` is gone, and with it every change between `{from}` and `{}`",
            server.end
        )));
    };
    if slot.wal_status == "lost" || slot.invalidation.is_some() {
        let reason = slot.invalidation.as_deref().unwrap_or("wal_removed");
        return Err(gap(format!(
            "PostgreSQL gave the slot `{name}` up ({reason}): changes between `{from}` and `{}` are missing",
            server.end
        )));
    }
    if slot.confirmed > from {
        return Err(gap(format!(
            "somebody else has read the slot `{name}`, or made it anew: changes between `{from}` and `{}` are missing",
            slot.confirmed
        )));
    }
    if server.end < from {
        return Err(gap(format!(
            "the server stands at `{}`, before the place `{from}` that was captured already: it was restored from a backup",
            server.end
        )));
    }
    if server.timeline != place.timeline() && !slot.is_failover {
        return Err(gap(format!(
            "the server was promoted or restored (timeline {} in place of {}), and the slot `{name}` is no failover slot: changes from `{from}` on may be missing",
            server.timeline,
            place.timeline()
        )));
    }
    Ok(())
}

/// Checks that a server that was promoted has all that was read of the one before it.
fn check_timeline(server: &Server, place: &PostgresPlace) -> Result<(), ConnectorError> {
    let (now, before, from) = (server.timeline, place.timeline(), place.lsn);
    if now == before {
        return Ok(());
    }
    let Some(parted) = server.parted else {
        return Err(gap(format!(
            "the server is on timeline {now}, which does not come from timeline {before} that was captured: changes from `{from}` on \
             are unknown"
        )));
    };
    // A transaction of which a part was read has its commit behind the place.
    if from > parted || from == parted && place.done > 0 {
        return Err(gap(format!(
            "the server was promoted at `{parted}` (timeline {now}), before it had all that was captured up to `{from}`: what was \
             changed between the two is captured and no longer in the database"
        )));
    }
    if place.copy.is_some() {
        return Err(gap(format!(
            "the server was promoted at `{parted}` (timeline {now}) while its tables were copied: it may lack rows that were read"
        )));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use hermod_sdk::ErrorKind;

    use super::{super::position::PostgresSlot, *};

    fn place() -> PostgresPlace {
        PostgresPlace {
            slot: Arc::new(PostgresSlot {
                system: "7".into(),
                timeline: 1,
                slot: "s".into(),
                since: Lsn(40),
            }),
            lsn: Lsn(100),
            ..PostgresPlace::default()
        }
    }

    #[test]
    fn every_gap_is_a_stop_that_says_what_is_missing() {
        let server = Server {
            system: "7".to_owned(),
            timeline: 1,
            end: Lsn(500),
            ..Server::default()
        };
        let slot = Slot {
            confirmed: Lsn(100),
            ..Slot::default()
        };
        assert!(check(Some(&slot), &server, &place()).is_ok());
        let lost = Slot {
            wal_status: "lost".to_owned(),
            ..slot.clone()
        };
        let invalid = Slot {
            invalidation: Some("idle_timeout".to_owned()),
            ..slot.clone()
        };
        let read = Slot {
            confirmed: Lsn(101),
            ..slot.clone()
        };
        let other = Server {
            system: "8".to_owned(),
            ..server.clone()
        };
        let restored = Server {
            end: Lsn(99),
            ..server.clone()
        };
        let promoted = Server {
            timeline: 2,
            parted: Some(Lsn(100)),
            ..server.clone()
        };
        let lagging = Server {
            parted: Some(Lsn(99)),
            ..promoted.clone()
        };
        let unrelated = Server {
            parted: None,
            ..promoted.clone()
        };
        let gaps = [
            (None, &server, "is gone"),
            (Some(&lost), &server, "wal_removed"),
            (Some(&invalid), &server, "idle_timeout"),
            (Some(&read), &server, "between `0/64` and `0/65`"),
            (Some(&slot), &other, "another server"),
            (Some(&slot), &restored, "restored from a backup"),
            (Some(&slot), &promoted, "is no failover slot"),
            (Some(&slot), &lagging, "promoted at `0/63`"),
            (None, &lagging, "up to `0/64`"),
            (Some(&slot), &unrelated, "does not come from timeline 1"),
        ];
        for (slot, server, words) in gaps {
            let error = check(slot, server, &place()).unwrap_err();
            assert_eq!(error.kind(), ErrorKind::Corrupt);
            assert!(error.to_string().contains(words), "{error}");
        }
    }

    #[test]
    fn a_slot_that_standbys_keep_goes_over_with_the_server_if_it_had_all_that_was_read() {
        let kept = Slot {
            confirmed: Lsn(100),
            is_failover: true,
            ..Slot::default()
        };
        let promoted = |parted| Server {
            system: "7".to_owned(),
            timeline: 2,
            end: Lsn(500),
            parted: Some(Lsn(parted)),
            ..Server::default()
        };
        assert!(check(Some(&kept), &promoted(100), &place()).is_ok());
        assert!(check(Some(&kept), &promoted(99), &place()).is_err());
        let mut within = place();
        within.done = 1;
        assert!(check(Some(&kept), &promoted(100), &within).is_err());
        // From there on the place stands on the new timeline, behind the end of the old one.
        let mut later = place();
        (later.promoted_to, later.lsn) = (Some(2), Lsn(300));
        assert!(check(Some(&kept), &promoted(100), &later).is_ok());
    }

    #[test]
    fn a_history_says_where_each_timeline_ended() {
        let history =
            "1\t0/3000000\tno recovery target specified\n\n2\t0/50000A0\tbefore 2026-01-01\n";
        assert_eq!(end_of(1, history), Some(Lsn(0x300_0000)));
        assert_eq!(end_of(2, history), Some(Lsn(0x500_00A0)));
        assert_eq!(end_of(3, history), None);
    }
}
