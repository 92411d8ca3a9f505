//! The first copy of the tables: all of them as they stood at one moment, from where the stream goes on.
//!
//! Pages are read by several sessions that share one snapshot, and given out in their order. So a place in the copy is one
//! row's place, and an interrupted copy goes on there: with a new snapshot, while the stream still begins at the old one. Rows
//! that changed in between come twice, and the stream has the last word. See [`was_there`].

use std::{
    collections::VecDeque,
    hash::{BuildHasher as _, RandomState},
    sync::{Arc, OnceLock},
};

use hermod_sdk::{ConnectorError, ErrorKind, Operation, TableEvent, Text};
use tokio::{
    sync::{
        Mutex,
        mpsc::{self, channel},
        watch,
    },
    task::JoinSet,
};

use super::{
    anew::gap,
    blocking,
    catalog::Catalog,
    change::{LookedUp, Origin as Row, Writer, of_table},
    connection::{Connection, LONG_SILENCE, SILENCE},
    decoder::End,
    dial::Origin,
    line::Line,
    login::Purpose,
    lsn::Lsn,
    outlet::Outlet,
    position::{Mark, PostgresCopied, Spot},
    queue::{Receiver, Sender, queue},
    quote::literal,
    relation::Table,
    tally::{Copying, Tally},
    units::{Readable, Unit, readable, units},
};
use crate::connection::steps::Steps;

/// Pages that are read at once: 8 MiB of them.
const PAGES: u32 = 1024;
/// Rows that are handed over at once.
const ROWS: usize = 512;
/// Bytes after which fewer rows are handed over at once.
const BYTES: usize = 512 << 10;
/// SQLSTATE of a lock that was not granted in time.
const LOCK_NOT_AVAILABLE: &str = "55P03";
/// How many such handfuls a session may be ahead, and how many bytes if some are larger.
const AHEAD: usize = 16;
const AHEAD_BYTES: u32 = 16 << 20;

/// Pages of a table, and which of their rows.
struct Span {
    table: Arc<Table>,
    /// Before the first row of the table.
    start: Spot,
    /// Name of the place in which its rows lie, quoted.
    place_name: String,
    /// The file in which they lie, once somebody has looked: the same for all spans of the table.
    file: Arc<OnceLock<u32>>,
    statement: String,
    /// Where all of its rows count as standing, if not each at its own place.
    place: Option<Spot>,
    rows: Sender<Handful>,
}

/// Rows in their order; an empty one says that there are no more.
type Handful = Result<Steps<Mark>, ConnectorError>;

/// What a copy needs to know.
pub(super) struct Plan<'a> {
    pub(super) origin: &'a Origin,
    pub(super) publication: &'a str,
    /// The snapshot that all sessions share, as the server calls it.
    pub(super) snapshot: &'a str,
    pub(super) sessions: usize,
    /// From where the stream goes on.
    pub(super) since: Lsn,
    /// Whether the snapshot was taken later than that, so that rows may be in both.
    pub(super) is_later: bool,
    /// Where people see how far it is.
    pub(super) copying: &'a Copying,
}

/// Copies what is left, and ends at the place where the stream goes on.
pub(super) async fn copy(
    plan: &Plan<'_>,
    catalog: &mut Catalog,
    outlet: &mut Outlet,
) -> Result<(), End> {
    let Some(mut copied) = outlet.base().copy.clone() else {
        return Ok(());
    };
    let all = units(catalog, plan.publication).await?;
    let has_moved = |unit: &Unit| unit.leaf == copied.table && unit.file != copied.file;
    if all.iter().any(has_moved) {
        // Its rows lie elsewhere, so the table begins again.
        (copied.page, copied.row) = (0, 0);
    }
    let (spans, work) = channel(1);
    // They end with this function.
    let _sessions = open_sessions(plan, catalog, work).await?;
    // Another one for each run: it tells this reading from all others.
    let run = RandomState::new().hash_one(plan.snapshot) as u32 | 1;
    let is_begun = |table| {
        let mut units = all.iter();
        units.any(|unit| unit.published.id == table && unit.leaf <= copied.table)
    };
    let mut emptied = Vec::new();
    let mut waiting = VecDeque::new();
    let mut held = Steps::default();
    let mut tally = Tally::new(plan.copying, &all, &copied);
    for unit in all.iter().filter(|unit| unit.leaf >= copied.table) {
        let readable = readable(catalog, &unit.published, Some(plan.publication)).await?;
        let has_key = !readable.table.key.is_empty();
        if plan.is_later && !has_key {
            check_rewritten(catalog, unit, &copied).await?;
        }
        let start = Spot {
            table: unit.leaf,
            file: unit.file,
            // Rows without a key are taken only where they always lay.
            reading: if has_key { run } else { 0 },
            ..Spot::default()
        };
        let id = unit.published.id;
        if copied.replaces && !is_begun(id) && !emptied.contains(&id) {
            emptied.push(id);
            waiting.push_back(empty(plan, &readable.table, start).await);
        }
        let file = Arc::new(OnceLock::new());
        if unit.leaf == copied.table && (copied.page, copied.row) != (0, 0) {
            file.set(copied.file).ok();
        }
        for (statement, place) in statements(unit, &readable, &copied, start, plan.is_later) {
            let (rows, handfuls) = queue(AHEAD, AHEAD_BYTES);
            let span = Span {
                table: Arc::clone(&readable.table),
                start,
                place_name: unit.place.clone(),
                file: Arc::clone(&file),
                statement,
                place,
                rows,
            };
            waiting.push_back(handfuls);
            if spans.send(span).await.is_err() {
                // No session is left; the first in line says why.
                while !waiting.is_empty() {
                    drain(&mut waiting, &mut held, (outlet, &mut tally)).await?;
                }
                return Err(lost().into());
            }
            // The first in line is emptied before its session can take more.
            while waiting.len() > plan.sessions {
                drain(&mut waiting, &mut held, (outlet, &mut tally)).await?;
            }
        }
    }
    while !waiting.is_empty() {
        drain(&mut waiting, &mut held, (outlet, &mut tally)).await?;
    }
    finish(plan.since, held, outlet).await
}

async fn open_sessions(
    plan: &Plan<'_>,
    catalog: &Catalog,
    work: mpsc::Receiver<Span>,
) -> Result<JoinSet<()>, ConnectorError> {
    let work = Arc::new(Mutex::new(work));
    let mut sessions = JoinSet::new();
    let (watched, blockers) = watch::channel(Vec::new());
    sessions.spawn(blocking::watch(catalog.another(), watched));
    for _ in 0..plan.sessions.max(1) {
        let session = Session::open(plan, blockers.clone()).await?;
        sessions.spawn(session.run(Arc::clone(&work)));
    }
    Ok(sessions)
}

/// Has a table emptied where it was written, before its rows come.
async fn empty(plan: &Plan<'_>, table: &Table, start: Spot) -> Receiver<Handful> {
    let id = format!("{}/{}:0", plan.since, table.id);
    let message = of_table(table, id.into(), TableEvent::truncate(false, false));
    let after = Mark::Copy(start);
    let (rows, handfuls) = queue(2, AHEAD_BYTES);
    // There is room for both.
    let mut steps = Steps::default();
    steps.push(message, after);
    rows.send(Ok(steps), 0).await.ok();
    rows.send(Ok(Steps::default()), 0).await.ok();
    handfuls
}

/// Refuses a table without a key that was written anew since the capture began: each of its rows looks new then, and nobody
/// can tell which of them the stream brings as well.
async fn check_rewritten(
    catalog: &mut Catalog,
    unit: &Unit,
    copied: &PostgresCopied,
) -> Result<(), ConnectorError> {
    let is_same_file = unit.leaf != copied.table || unit.file == copied.file;
    let is_old = match was_there(&copied.seen) {
        Some(was_there) => {
            let ask = format!(
                "SELECT 1 FROM pg_class WHERE oid = {} AND {was_there}",
                unit.leaf
            );
            !catalog.query(&ask).await?.is_empty()
        }
        None => true,
    };
    if is_same_file && is_old {
        return Ok(());
    }
    Err(gap(format!(
        "the table {}, which has no key, was truncated or altered while the tables were copied, and the copy was interrupted: it cannot go on",
        unit.place
    )))
}

/// Passes on all rows of the pages that are first in line. The last ones are held: they may end the copy.
async fn drain(
    waiting: &mut VecDeque<Receiver<Handful>>,
    held: &mut Steps<Mark>,
    (outlet, tally): (&mut Outlet, &mut Tally<'_>),
) -> Result<(), End> {
    if let Some(mut handfuls) = waiting.pop_front() {
        loop {
            // I6: pages that nobody finished are no empty pages.
            let steps = handfuls.recv().await.ok_or_else(lost)??;
            if steps.is_empty() {
                break;
            }
            tally.count(&steps);
            outlet.forward(std::mem::replace(held, steps)).await?;
        }
    }
    Ok(())
}

/// Puts the place from where the stream goes on behind the last row.
async fn finish(since: Lsn, held: Steps<Mark>, outlet: &mut Outlet) -> Result<(), End> {
    let end = Mark::Stream(since, 0);
    if held.is_empty() {
        outlet.send_place(end).await?;
    }
    outlet.append(held);
    outlet.conclude_with(end);
    outlet.send(false).await?;
    let base = outlet.base().at(end);
    outlet.set_base(base);
    Ok(())
}

fn lost() -> ConnectorError {
    let message = "a session that copies tables ended too early";
    ConnectorError::new(ErrorKind::Unavailable, message)
}

/// Returns the statements that read what is left of a unit, in their order, and the place of their rows if it is one.
fn statements(
    unit: &Unit,
    readable: &Readable,
    copied: &PostgresCopied,
    start: Spot,
    is_later: bool,
) -> Vec<(String, Option<Spot>)> {
    let was_there = was_there(&copied.seen).filter(|_| is_later);
    let has_key = !readable.table.key.is_empty();
    // Without a key, a row that came since would stand there twice: here and from the stream.
    let since = was_there.clone().filter(|_| !has_key);
    let (mut first, mut all) = (format!("ctid >= '({},0)'", 0), Vec::new());
    let mut page = 0;
    if unit.leaf == copied.table && (copied.page, copied.row) != (0, 0) {
        let place = format!("'({},{})'", copied.page, copied.row);
        if has_key {
            // Rows that moved here from pages that were not read yet. The stream has their changes, but not the large
            // values that those left alone.
            let moved =
                was_there.map_or(String::new(), |was_there| format!(" AND NOT {was_there}"));
            let condition = format!("ctid <= {place}{moved}");
            let spot = Spot {
                page: copied.page,
                row: copied.row,
                ..start
            };
            all.push((statement(unit, readable, &[&condition]), Some(spot)));
        }
        first = format!("ctid > {place}");
        page = copied.page;
    }
    loop {
        let next = (page / PAGES + 1) * PAGES;
        let is_last = next >= unit.pages;
        let end = format!("ctid < '({next},0)'");
        let mut conditions = vec![&*first];
        // The last span has no end: the table may have grown since it was measured.
        conditions.extend((!is_last).then_some(&*end));
        conditions.extend(since.as_deref());
        all.push((statement(unit, readable, &conditions), None));
        if is_last {
            return all;
        }
        first = format!("ctid >= '({next},0)'");
        page = next;
    }
}

fn statement(unit: &Unit, readable: &Readable, conditions: &[&str]) -> String {
    let mut condition = conditions.join(" AND ");
    if let Some(filter) = &readable.filter {
        condition = format!("{condition} AND ({filter})");
    }
    let separator = if readable.columns.is_empty() {
        ""
    } else {
        ", "
    };
    let (columns, place) = (&readable.columns, &unit.place);
    format!("COPY (SELECT ctid{separator}{columns} FROM ONLY {place} WHERE {condition}) TO STDOUT")
}

/// Returns the condition under which a row's version was there when a snapshot was taken; nothing if that is not known.
///
/// Versions name their transaction with 32 bits. What seems to come from the future is older than what those can tell, and
/// so was there.
fn was_there(seen: &Text) -> Option<String> {
    let first: u64 = seen.split(':').next()?.parse().ok()?;
    let (low, seen) = (first & 0xffff_ffff, literal(seen));
    let id = format!("((xmin::text::bigint - {low} + 4294967296) % 4294967296 + {first})");
    Some(format!(
        "({id} >= txid_snapshot_xmax(txid_current_snapshot()) OR txid_visible_in_snapshot({id}, {seen}))"
    ))
}

/// One of the sessions that copy. I11: it locks one table, for one span, and lets go as soon as somebody waits for it.
struct Session {
    origin: Origin,
    connection: Connection,
    /// The statements with which each of its transactions begins; the snapshot stays the same.
    begin: String,
    /// Server processes that keep others waiting.
    blockers: watch::Receiver<Vec<u32>>,
    space: String,
    line: Line,
    writer: Writer,
}

impl Session {
    async fn open(
        plan: &Plan<'_>,
        blockers: watch::Receiver<Vec<u32>>,
    ) -> Result<Self, ConnectorError> {
        let snapshot = literal(plan.snapshot);
        // Rows have to come in the order in which they lie.
        let begin = format!(
            "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SET TRANSACTION SNAPSHOT {snapshot}; \
             SET LOCAL synchronize_seqscans = off; SET LOCAL max_parallel_workers_per_gather = 0"
        );
        Ok(Self {
            origin: plan.origin.clone(),
            connection: plan.origin.connect(Purpose::Statements).await?,
            begin,
            blockers,
            space: plan.since.to_string(),
            line: Line::default(),
            writer: Writer::default(),
        })
    }

    /// Begins a transaction and locks the table of a span. Makes sure that the table lies in one file for all of its spans and
    /// that its rows can be seen.
    async fn hold(&mut self, span: &Span) -> Result<u32, ConnectorError> {
        let (place, table) = (&span.place_name, span.start.table);
        // Who altered the table since the snapshot wrote all rows anew, and the snapshot sees none of them; the catalog, which it
        // sees as it was, has another file then. After VACUUM FULL it still sees the rows.
        // Source: PostgreSQL manual, "Caveats" of concurrency control.
        let ask = format!(
            "{begin}; LOCK TABLE ONLY {place} IN ACCESS SHARE MODE; SELECT pg_relation_filenode({table}), \
             CASE WHEN {name}::regclass::oid <> {table} THEN true \
             WHEN (SELECT relfilenode FROM pg_class WHERE oid = {table}) <> pg_relation_filenode({table}) \
             AND pg_relation_size({table}) > 0 THEN NOT EXISTS (SELECT FROM ONLY {place}) ELSE false END",
            begin = self.begin,
            name = literal(place)
        );
        let row = loop {
            match self.connection.query(&ask).await {
                // It holds no other lock, so its waiting keeps nobody else.
                Err(failure) if failure.code() == Some(LOCK_NOT_AVAILABLE) => {
                    tracing::info!(table = place, "the snapshot waits for a locked table");
                    self.connection.query("ROLLBACK").await?;
                }
                rows => break rows?.into_iter().next(),
            }
        };
        let row = row.and_then(|row| <[_; 2]>::try_from(row).ok());
        let [file, is_hidden] = row.ok_or_else(lost)?;
        let file = file.and_then(|file| file.parse().ok()).ok_or_else(lost)?;
        if is_hidden.as_deref() == Some("f") && *span.file.get_or_init(|| file) == file {
            return Ok(file);
        }
        let message =
            format!("the table {place} was written anew while it was copied, and begins again");
        Err(ConnectorError::new(ErrorKind::Unavailable, message))
    }

    async fn run(mut self, work: Arc<Mutex<mpsc::Receiver<Span>>>) {
        loop {
            let span = work.lock().await.recv().await;
            let Some(span) = span else {
                return;
            };
            if let Err(error) = self.read(&span).await {
                // Whoever is gone needs no reason.
                span.rows.send(Err(error), 0).await.ok();
                return;
            }
        }
    }

    async fn read(&mut self, span: &Span) -> Result<(), ConnectorError> {
        let mut last = None;
        loop {
            let (steps, is_whole) = self.read_behind(span, &mut last).await?;
            let bytes = steps.bytes();
            if !steps.is_empty() && span.rows.send(Ok(steps), bytes).await.is_err() {
                return Ok(());
            }
            if is_whole {
                span.rows.send(Ok(Steps::default()), 0).await.ok();
                return Ok(());
            }
        }
    }

    /// Reads the rows of a span behind the `last` one that was read, and ends without a lock. Returns the rows that are not passed
    /// on yet, and whether they are the last.
    async fn read_behind(
        &mut self,
        span: &Span,
        last: &mut Option<(u32, u16)>,
    ) -> Result<(Steps<Mark>, bool), ConnectorError> {
        let file = self.hold(span).await?;
        if span.place.is_some() {
            self.connection.silence = LONG_SILENCE;
        }
        self.connection.copy_out(&span.statement).await?;
        let mut steps = Steps::with_capacity(ROWS);
        let (mut space, mut page) = (String::new(), None);
        while let Some(row) = self.connection.copied().await? {
            let end = memchr::memchr2(b'\t', b'\n', &row).unwrap_or(row.len());
            let (at, number) = place(&row[..end]).ok_or_else(lost)?;
            if Some((at, number)) <= *last {
                continue;
            }
            *last = Some((at, number));
            if page != Some(at) {
                page = Some(at);
                space = format!("{}/{}.{at}", self.space, span.start.table);
            }
            self.line.read(row.get(end + 1..).unwrap_or_default());
            let origin = Row {
                table: &span.table,
                space: &space,
                number: number.into(),
                time_ms: None,
            };
            let tuple = self.line.tuple();
            let message =
                self.writer
                    .row(origin, Operation::Snapshot, tuple, None, &LookedUp::new());
            let after = span.place.unwrap_or(Spot {
                page: at,
                row: number,
                ..span.start
            });
            let after = Mark::Copy(Spot { file, ..after });
            steps.push(message, after);
            if steps.len() >= ROWS || steps.bytes() >= BYTES {
                let process = self.connection.process();
                let room = tokio::select! {
                    biased;
                    true = blocking::until_blocking(&mut self.blockers, process) => None,
                    room = span.rows.reserve(steps.bytes()) => Some(room.map_err(|_| lost())?),
                };
                let Some(room) = room else {
                    tracing::info!(table = span.place_name, "the snapshot yields to DDL");
                    // A COPY cannot be ended but with its session.
                    self.connection = self.origin.connect(Purpose::Statements).await?;
                    return Ok((steps, false));
                };
                let full = std::mem::replace(&mut steps, Steps::with_capacity(ROWS));
                room.put(Ok(full));
            }
        }
        self.connection.silence = SILENCE;
        self.connection.query("COMMIT").await?;
        Ok((steps, true))
    }
}

/// Reads `(12,5)`: a page and a row's number there.
fn place(text: &[u8]) -> Option<(u32, u16)> {
    let text = std::str::from_utf8(text).ok()?;
    let (page, row) = text.strip_prefix('(')?.strip_suffix(')')?.split_once(',')?;
    Some((page.parse().ok()?, row.parse().ok()?))
}
