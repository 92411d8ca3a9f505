//! Reads a table again, part by part, while its changes go on.
//!
//! Each part is read between two marks that are written into the log: see [`window`](super::window). No table of ours is
//! needed for it, and a part is short, so that nothing is held up.

use std::{sync::Arc, time::Duration};

use hermod_sdk::{ConnectorError, ErrorKind, Text};
use tokio::{
    sync::{
        mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel},
        watch,
    },
    time::sleep,
};

use super::{
    catalog::Catalog,
    connection::{Connection, LONG_SILENCE, SILENCE},
    dial::Origin,
    failure::Failure,
    line::Line,
    login::Purpose,
    pgoutput::Datum,
    position::PostgresAgain,
    quote::{literal, table},
    relation::Table,
    today::{Named, Today, behind},
    units::{Readable, published, readable},
    unseen::{self, Unseen},
    waiting::Waiting,
    window::{Edge, PREFIX, content},
};

/// Rows of the first part of a table.
const ROWS_FIRST: usize = 1_000;
/// Most rows of a part.
const ROWS_MAX: usize = 50_000;
/// About how many bytes a part is to have.
const BYTES_WANTED: usize = 8 << 20;
/// So many bytes end a part before its last row: how large rows are is known only once they are there.
const BYTES_MAX: usize = 4 * BYTES_WANTED;

/// Before a part is tried again.
const PAUSE: Duration = Duration::from_secs(5);

/// A part that is to be read.
#[derive(Clone, Debug)]
pub(super) struct Order {
    pub(super) number: u64,
    pub(super) again: PostgresAgain,
    /// Whether it was read before, and the stream did not let it stand.
    pub(super) is_disturbed: bool,
}

/// What people want of a capture while it runs, and what they hear of it.
pub(super) struct Requests {
    /// Tables that are to be taken again.
    pub(super) tables: UnboundedReceiver<Waiting>,
    /// Why that does not go on.
    pub(super) trouble: watch::Sender<Option<String>>,
}

/// A part that was read.
pub(super) struct Part {
    number: u64,
    pub(super) table: Arc<Table>,
    pub(super) lines: Vec<Line>,
    /// Transactions whose rows the part lacks.
    pub(super) unseen: Unseen,
    /// Key of its last row; nothing at the end of the table.
    pub(super) last: Vec<Text>,
}

/// What the reader says of an order. An order that was disturbed is told of again.
enum Word {
    /// Which table it is, if there is one that can be read: said before the lower mark.
    Begun(u64, Option<Arc<Table>>),
    /// What was read: said before the upper mark.
    Read(Box<Part>),
}

/// Where the decoder of the stream orders parts and receives them.
pub(super) struct Desk {
    pub(super) run: String,
    /// Tables that people want to have again.
    pub(super) commands: UnboundedReceiver<Waiting>,
    pub(super) orders: UnboundedSender<Order>,
    /// At most a few for each order, and there is one order at a time.
    words: UnboundedReceiver<Word>,
    number: u64,
    has_table: bool,
}

impl Desk {
    pub(super) fn next_number(&mut self) -> u64 {
        self.number += 1;
        self.number
    }

    /// Returns the table of the part that is being read.
    pub(super) async fn table(&mut self) -> Option<Arc<Table>> {
        loop {
            if let Word::Begun(number, table) = self.words.recv().await?
                && number == self.number
            {
                self.has_table = table.is_some();
                return table;
            }
        }
    }

    /// Returns the part that was read before its upper mark was written; nothing if there is no such table.
    pub(super) async fn part(&mut self) -> Option<Part> {
        while self.has_table {
            if let Word::Read(part) = self.words.recv().await?
                && part.number == self.number
            {
                return Some(*part);
            }
        }
        None
    }
}

/// Reads parts in a session of its own.
pub(super) struct Reader {
    origin: Origin,
    catalog: Catalog,
    publication: String,
    run: String,
    orders: UnboundedReceiver<Order>,
    words: UnboundedSender<Word>,
    trouble: watch::Sender<Option<String>>,
    rows: usize,
}

/// Makes a desk and the reader behind it. `run` tells marks of this run from all others.
pub(super) fn desk(
    run: String,
    requests: Requests,
    origin: Origin,
    catalog: Catalog,
    publication: String,
) -> (Desk, Reader) {
    let (orders, ordered) = unbounded_channel();
    let (told, words) = unbounded_channel();
    let desk = Desk {
        run: run.clone(),
        commands: requests.tables,
        orders,
        words,
        number: 0,
        has_table: false,
    };
    let reader = Reader {
        origin,
        catalog,
        publication,
        run,
        orders: ordered,
        words: told,
        trouble: requests.trouble,
        rows: ROWS_FIRST,
    };
    (desk, reader)
}

impl Reader {
    /// Reads what is ordered, until nobody orders any more.
    pub(super) async fn run(mut self) {
        let mut session: Option<Connection> = None;
        while let Some(order) = self.orders.recv().await {
            if order.is_disturbed {
                self.rows = (self.rows / 2).max(1);
            }
            while let Err(error) = self.read(&mut session, &order).await {
                let (table, error) = (order.again.table, error.report());
                let seen = format!(
                    "table {table} is to be read again, which fails and is tried every few seconds: {error}"
                );
                self.trouble.send_replace(Some(seen));
                tracing::warn!(
                    table,
                    error,
                    "a part of a table could not be read again; it is tried once more"
                );
                sleep(PAUSE).await;
            }
            let had_trouble = |trouble: &mut Option<String>| trouble.take().is_some();
            self.trouble.send_if_modified(had_trouble);
        }
    }

    async fn read(
        &mut self,
        session: &mut Option<Connection>,
        order: &Order,
    ) -> Result<(), ConnectorError> {
        let mut connection = match session.take() {
            Some(connection) => connection,
            None => self.origin.connect(Purpose::Statements).await?,
        };
        let (id, publication) = (order.again.table, Some(&*self.publication));
        let found = published(&mut self.catalog, id).await?;
        let table = match &found {
            Some(found) => Some(readable(&mut self.catalog, found, publication).await?),
            None => None,
        };
        // Without a key there are no parts; who asks for such a table is told so before.
        let table = table.filter(|readable| !readable.table.key.is_empty());
        let known = table.as_ref().map(|readable| Arc::clone(&readable.table));
        // The decoder ends only together with this task.
        self.words.send(Word::Begun(order.number, known)).ok();
        self.mark(&mut connection, order.number, Edge::Low).await?;
        if let Some(readable) = &table {
            let part = self.part(&mut connection, order, readable).await?;
            self.words.send(Word::Read(Box::new(part))).ok();
        }
        self.mark(&mut connection, order.number, Edge::High).await?;
        *session = Some(connection);
        Ok(())
    }

    async fn mark(
        &self,
        connection: &mut Connection,
        number: u64,
        edge: Edge,
    ) -> Result<(), Failure> {
        let text = literal(&content(&self.run, number, edge));
        let mark = format!("SELECT pg_logical_emit_message(true, '{PREFIX}', {text})");
        connection.query(&mark).await.map(|_| ())
    }

    async fn part(
        &mut self,
        connection: &mut Connection,
        order: &Order,
        readable: &Readable,
    ) -> Result<Part, ConnectorError> {
        let known = &readable.table;
        let limit = self.rows;
        // The lock comes before the snapshot: a table that is written anew between the two looks empty.
        // Source: PostgreSQL manual, LOCK, and "Caveats" of concurrency control.
        let place = table(&known.schema, &known.name);
        let lock = format!(
            "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SET LOCAL lock_timeout = '2s'; LOCK TABLE {place} IN ACCESS SHARE MODE"
        );
        let begun = connection.query(&lock).await;
        begun.map_err(ConnectorError::from)?;
        let rows = connection
            .query(unseen::ASK)
            .await
            .map_err(ConnectorError::from)?;
        let unseen = Unseen::read(rows).ok_or_else(|| {
            let message = "PostgreSQL does not say what a snapshot sees";
            ConnectorError::new(ErrorKind::Internal, message)
        })?;
        let today = Today::of(&mut self.catalog, known.id).await?;
        let statement =
            today.and_then(|today| statement(readable, &today, &order.again.after, limit));
        let statement = statement.ok_or_else(|| {
            let message = "the table was altered while it was read";
            ConnectorError::new(ErrorKind::Unavailable, message)
        })?;
        if readable.filter.is_some() {
            connection.silence = LONG_SILENCE;
        }
        connection
            .copy_out(&statement)
            .await
            .map_err(ConnectorError::from)?;
        let (mut lines, mut bytes, mut is_cut) = (Vec::new(), 0, false);
        while let Some(row) = connection.copied().await.map_err(ConnectorError::from)? {
            bytes += row.len();
            let mut line = Line::default();
            line.read(&row);
            lines.push(line);
            is_cut = bytes > BYTES_MAX;
            if is_cut {
                break;
            }
        }
        connection.silence = SILENCE;
        if is_cut {
            // The rest of the rows goes with their session.
            *connection = self.origin.connect(Purpose::Statements).await?;
        } else {
            let ended = connection.query("COMMIT").await;
            ended.map_err(ConnectorError::from)?;
        }
        let last = lines.last().filter(|_| is_cut || lines.len() == limit);
        let last = last.map(|line| key(known, line)).unwrap_or_default();
        let row_bytes = bytes / lines.len().max(1) + 1;
        self.rows = (BYTES_WANTED / row_bytes).clamp(1, ROWS_MAX);
        Ok(Part {
            number: order.number,
            table: Arc::clone(known),
            lines,
            unseen,
            last,
        })
    }
}

fn key(table: &Table, line: &Line) -> Vec<Text> {
    let text = |at: &usize| match line.tuple().data().nth(*at) {
        Some(Datum::Text(text)) => String::from_utf8_lossy(text).into_owned().into(),
        _ => Text::new(),
    };
    table.key.iter().map(text).collect()
}

/// Selects the rows behind a key, in the server's own order, which need not be that of the text. Nothing comes where a column is
/// gone or has another type than the one by which its values would be written.
fn statement(readable: &Readable, today: &Today, after: &[Text], limit: usize) -> Option<String> {
    let known = &readable.table;
    let is_same = |plan| {
        let named = today.column(plan);
        named.is_some_and(|named| named.type_id == plan.type_id)
    };
    if !known.columns.iter().all(is_same) {
        return None;
    }
    let key = known.key.iter().map(|at| today.column(&known.columns[*at]));
    let key: Vec<&Named> = key.collect::<Option<_>>()?;
    let mut conditions = Vec::new();
    if !after.is_empty() {
        let after: Vec<_> = after.iter().map(|value| &**value).collect();
        conditions.push(behind(&key, &after));
    }
    conditions.extend(readable.filter.iter().map(|filter| format!("({filter})")));
    let condition = match &*conditions {
        [] => String::new(),
        all => format!(" WHERE {}", all.join(" AND ")),
    };
    let order: Vec<_> = key.iter().map(|named| &*named.name).collect();
    Some(format!(
        "COPY (SELECT {} FROM {}{condition} ORDER BY {} LIMIT {limit}) TO STDOUT",
        readable.columns,
        today.place,
        order.join(", ")
    ))
}
