//! Pieces of a table, by ranges of its key.

use std::{cmp::Ordering, time::Duration};

use bytes::Bytes;
use hermod_sdk::Message;
use tokio::time::{Instant, sleep};

use super::{
    binlog::Damage,
    catalog::{Found, named},
    change::Changes,
    copier::SILENCE,
    kind::Kind,
    position::compare_files,
    prepared,
    table::Table,
    value::hex,
    visibility,
};
use crate::mysql::{
    failure::Failure,
    session::{Session, TextRow, quoted},
};

/// Most bytes of rows that a piece is to have, as far as the server's estimate goes. Tables of tests have several, too.
const BYTES: u64 = if cfg!(test) { 512 << 10 } else { 4 << 20 };
const ROWS_MIN: u64 = 100;
const ROWS_MAX: u64 = 20_000;
/// How often a snapshot says that it is still waiting for commits.
const WARN_EVERY: Duration = Duration::from_secs(10);
/// Before a locked table is read again.
const PAUSE: Duration = Duration::from_millis(100);

/// A table that is copied piece by piece.
pub(super) struct Copied {
    pub(super) found: Found,
    pub(super) table: Table,
    /// Indexes of the key's columns, in the key's order.
    order: Vec<usize>,
    /// What the key consists of, in short.
    by: String,
}

/// Rows behind one key, up to another.
#[derive(Clone, Debug, Default)]
pub(super) struct Range {
    pub(super) after: Vec<String>,
    /// Nothing for the rest of the table.
    pub(super) up_to: Vec<String>,
}

/// A place in the log.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct At {
    pub(super) file: String,
    pub(super) offset: u64,
    /// Ids of the transactions before it, where the server tells them with it: MySQL does.
    pub(super) gtids: String,
}

impl At {
    pub(super) fn is_before(&self, other: &Self) -> bool {
        compare_files(&self.file, &other.file).then(self.offset.cmp(&other.offset))
            == Ordering::Less
    }
}

/// Rows that were read, each with its key as SQL spells it.
pub(super) struct Piece {
    pub(super) rows: Vec<(Message, Vec<String>)>,
    /// Where the log was when all of them were read.
    pub(super) until: At,
}

impl Copied {
    /// Takes a table whose key can part it; others are given back.
    pub(super) fn of(found: Found) -> Result<Self, Box<Found>> {
        let place = |name: &String| found.columns.iter().position(|column| column.name == *name);
        let order: Option<Vec<usize>> = found.key.iter().map(place).collect();
        let is_ordered = |at: &usize| {
            !matches!(
                found.columns[*at].kind,
                // What is compared by another order than it is sorted by, or not exactly.
                Kind::Enum(_)
                    | Kind::Set(_)
                    | Kind::Bit(_)
                    | Kind::Float
                    | Kind::Double
                    | Kind::Text(_)
                    | Kind::Blob(_)
                    | Kind::Json
                    | Kind::Geometry
                    | Kind::Vector
            )
        };
        match order {
            Some(order) if !order.is_empty() && order.iter().all(is_ordered) => Ok(Self {
                table: Table::new(&found.database, &found.name, found.columns.clone()),
                by: format!(
                    "{:08x}",
                    crc32fast::hash(found.key_columns.join("\0").as_bytes())
                ),
                found,
                order,
            }),
            _ => Err(Box::new(found)),
        }
    }

    /// Returns what the key consists of, in short: under another definition its values mean other rows.
    pub(super) fn by(&self) -> &str {
        &self.by
    }

    fn piece_rows(&self) -> u64 {
        let row = self.found.bytes / self.found.rows.max(1);
        (BYTES / row.max(1)).clamp(ROWS_MIN, ROWS_MAX)
    }

    fn key_sql(&self) -> String {
        let names = self.found.key.iter().map(|name| named(name));
        names.collect::<Vec<_>>().join(", ")
    }

    /// Spells a value of the key.
    fn literal(&self, column: usize, text: &[u8]) -> String {
        match self.found.columns[column].kind {
            Kind::Integer { .. } | Kind::Decimal { .. } | Kind::Year => {
                String::from_utf8_lossy(text).into_owned()
            }
            Kind::Binary(_) | Kind::Varbinary(_) => {
                format!("x'{}'", hex(text))
            }
            _ => quoted(&String::from_utf8_lossy(text)),
        }
    }

    /// Compares the key with values: `(a > 1 OR (a = 1 AND b > 2))`. Servers find their way by an index with this form, not with
    /// `(a, b) > (1, 2)`.
    fn compared(&self, values: &[String], sign: &str, last: &str) -> String {
        let names = self.found.key.iter().map(|name| named(name));
        let pairs: Vec<(String, &String)> = names.zip(values).collect();
        let mut text = String::new();
        for (nth, (name, value)) in pairs.iter().enumerate().rev() {
            text = if nth + 1 == pairs.len() {
                format!("{name} {last} {value}")
            } else {
                format!("({name} {sign}= {value} AND ({name} {sign} {value} OR {text}))")
            };
        }
        text
    }

    fn condition(&self, range: &Range) -> String {
        let mut conditions = Vec::new();
        if !range.after.is_empty() {
            conditions.push(self.compared(&range.after, ">", ">"));
        }
        if !range.up_to.is_empty() {
            conditions.push(self.compared(&range.up_to, "<", "<="));
        }
        if conditions.is_empty() {
            return String::new();
        }
        format!(" WHERE {}", conditions.join(" AND "))
    }

    /// Finds where the piece ends that begins behind a key.
    pub(super) async fn plan(
        &self,
        session: &mut Session,
        after: Vec<String>,
    ) -> Result<Range, Failure> {
        let mut range = Range {
            after,
            up_to: Vec::new(),
        };
        let sql = format!(
            "SELECT {key} FROM {table}{condition} ORDER BY {key} LIMIT {skipped}, 1",
            key = self.key_sql(),
            table = self.found.sql(),
            condition = self.condition(&range),
            skipped = self.piece_rows() - 1,
        );
        if let Some(row) = session.row(&sql).await? {
            let fields = self.order.iter().zip(row.fields());
            range.up_to = fields
                .map(|(column, field)| self.literal(*column, field.unwrap_or_default()))
                .collect();
        }
        Ok(range)
    }

    fn key_of(&self, row: &TextRow) -> Vec<String> {
        let field = |at: &usize| row.fields().nth(*at).flatten().unwrap_or_default();
        self.order
            .iter()
            .map(|at| self.literal(*at, field(at)))
            .collect()
    }

    /// Reads a piece that has everything which is in the log now. It waits as long as others lock the whole table.
    pub(super) async fn read_through(
        &self,
        session: &mut Session,
        (range, name): (&Range, &str),
    ) -> Result<Piece, Trouble> {
        self.wait_for_commits(session).await?;
        loop {
            match self.read(session, (range, name)).await {
                Err(Trouble::Failure(failure)) if is_held_up(&failure) => {
                    let (table, failure) = (self.found.sql(), failure.to_string());
                    tracing::info!(table, failure, "the table is locked and is read again");
                    sleep(PAUSE).await;
                }
                read => return read,
            }
        }
    }

    /// Waits until the rows of all transactions that are in the log now can be seen.
    async fn wait_for_commits(&self, session: &mut Session) -> Result<(), Failure> {
        let (table, deadline) = (self.found.sql(), || Instant::now() + WARN_EVERY);
        while visibility::wait_for_commits(session, deadline())
            .await?
            .is_none()
        {
            tracing::warn!(
                table,
                "the snapshot waits for transactions that are in the binlog and not yet committed; check semi-synchronous replicas"
            );
        }
        let mut pending = prepared::pending(session).await?;
        while !prepared::wait_for_end(session, &mut pending, deadline()).await? {
            tracing::warn!(
                table,
                "the snapshot waits for prepared XA transactions; `XA RECOVER` lists them, commit them or roll them back"
            );
        }
        Ok(())
    }

    /// I11: a plain SELECT outside of a transaction locks no row, and holds the table's metadata lock only while it runs.
    async fn read(
        &self,
        session: &mut Session,
        (range, name): (&Range, &str),
    ) -> Result<Piece, Trouble> {
        let sql = format!(
            "SELECT {columns} FROM {table}{condition} ORDER BY {key}",
            columns = self.found.select(),
            table = self.found.sql(),
            condition = self.condition(range),
            key = self.key_sql(),
        );
        let mut changes = Changes::default();
        let (mut index, mut keys) = (0, Vec::new());
        if session.ask_within(&sql, SILENCE).await? {
            while let Some(row) = session.next_row_within(SILENCE).await? {
                changes.take_text(&self.table, row.fields(), (name, &mut index))?;
                keys.push(self.key_of(&row));
            }
        }
        let until = end_of_log(session).await?;
        let messages = changes.finish(&self.table, None).map(|mut message| {
            // The same row has the same id, however often it is read.
            let key = message.key.as_ref().map(Bytes::as_ref).unwrap_or_default();
            message.id = format!("{name}:{}", String::from_utf8_lossy(key)).into();
            message
        });
        let rows = messages.zip(keys).collect();
        Ok(Piece { rows, until })
    }
}

/// Whether a statement failed only because others hold locks: a deadlock, or a lock that was not given in time.
pub(super) fn is_held_up(failure: &Failure) -> bool {
    matches!(failure.code(), Some(1205 | 1213))
}

/// Why a piece could not be read.
#[derive(Debug, thiserror::Error)]
pub(super) enum Trouble {
    #[error(transparent)]
    Failure(#[from] Failure),
    #[error(transparent)]
    Damage(#[from] Damage),
}

/// Begins a transaction of MariaDB and returns the place in the log up to which it sees everything, and nothing behind it.
pub(super) async fn begin_snapshot(session: &mut Session) -> Result<At, Failure> {
    session
        .run("START TRANSACTION WITH CONSISTENT SNAPSHOT")
        .await?;
    let rows = session.rows("SHOW STATUS LIKE 'binlog_snapshot_%'").await?;
    let value = |name: &str| {
        let row = rows
            .iter()
            .find(|row| row.text(0).eq_ignore_ascii_case(name));
        row.map(|row| row.text(1)).unwrap_or_default()
    };
    Ok(At {
        file: value("Binlog_snapshot_file"),
        offset: value("Binlog_snapshot_position").parse().unwrap_or(0),
        gtids: String::new(),
    })
}

/// Returns where the server's log ends.
pub(super) async fn end_of_log(session: &mut Session) -> Result<At, Failure> {
    let row = match session.row("SHOW MASTER STATUS").await {
        // MySQL 8.4 has only the new name.
        Err(Failure::Refused { code: 1064, .. }) => session.row("SHOW BINARY LOG STATUS").await?,
        row => row?,
    };
    Ok(row.map_or_else(At::default, |row| At {
        file: row.text(0),
        offset: row.number(1).unwrap_or(0),
        gtids: row.text(4),
    }))
}
