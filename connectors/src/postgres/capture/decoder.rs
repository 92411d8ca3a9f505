//! Messages from the stream of changes.

mod deferrable;
mod splice;

use std::{collections::HashMap, sync::Arc, time::Duration};

use hermod_sdk::{ConnectorError, Message, Operation, TableEvent, Text};
use tokio::{
    sync::mpsc::error::TryRecvError,
    time::{Instant, sleep_until},
};

use super::{
    anew::{self, gap},
    catalog::Catalog,
    change::{LookedUp, Origin, Writer, key_of, left_out, moves, of_table},
    code_page::CodePage,
    failure::Refusal,
    keeper::{Cut, Frames, ended},
    lsn::Lsn,
    outlet::{Outlet, Unread},
    pgoutput::{Begin, Commit, Event, Old, Relation, Sent, Truncate, Tuple, event, sent},
    position::Mark,
    queue::Receiver,
    relation::Table,
    retake::Desk,
    unreadable,
    window::{Turn, Windows},
};
use deferrable::TakenKeys;

/// In a transaction with more messages than this, one of so many has a position, so that not all of it is repeated after an
/// interruption.
const PART: u64 = 10_000;
/// Microseconds between 1970 and 2000, from where the server counts.
const EPOCH_US: i64 = 946_684_800_000_000;

/// SQLSTATE of something that does not exist.
const UNDEFINED_OBJECT: &str = "42704";

/// Why decoding ends.
pub(super) enum End {
    /// Nobody reads any longer.
    Unread,
    Error(ConnectorError),
}

impl From<Unread> for End {
    fn from(_: Unread) -> Self {
        Self::Unread
    }
}

impl From<ConnectorError> for End {
    fn from(error: ConnectorError) -> Self {
        Self::Error(error)
    }
}

/// A transaction that is being read.
struct Transaction {
    commit: Lsn,
    /// Its place as text, for ids.
    space: String,
    time_ms: i64,
    id: u32,
    /// How many messages it has had.
    number: u64,
    /// How many of them were stored before an interruption.
    skips: u64,
    taken: TakenKeys,
}

/// Turns frames into messages.
pub(super) struct Decoder {
    catalog: Catalog,
    outlet: Outlet,
    writer: Writer,
    tables: HashMap<u32, Arc<Table>>,
    transaction: Option<Transaction>,
    /// A transaction of which a part is done, until it comes again.
    resumes: Option<(Lsn, u64)>,
    /// A place behind which nothing is under way, and that nobody was told.
    idle: Option<Lsn>,
    idle_every: Duration,
    /// When it is told.
    idle_due: Instant,
    /// The last place behind which nothing was under way, told or not.
    stood: Mark,
    windows: Windows,
    desk: Desk,
    /// Set where the stream is not in UTF-8.
    pub(super) code_page: Option<CodePage>,
}

impl Decoder {
    pub(super) fn new(catalog: Catalog, outlet: Outlet, idle_every: Duration, desk: Desk) -> Self {
        let (place, stood) = (outlet.base(), outlet.base().mark());
        Self {
            resumes: (place.done > 0).then_some((place.lsn, place.done)),
            catalog,
            outlet,
            writer: Writer::default(),
            tables: HashMap::new(),
            transaction: None,
            idle: None,
            idle_every,
            idle_due: Instant::now() + idle_every,
            stood,
            windows: Windows::new(desk.run.clone()),
            desk,
            code_page: None,
        }
    }

    /// Decodes until the stream ends or nobody reads.
    pub(super) async fn run(mut self, mut frames: Receiver<Frames>) {
        if let Err(End::Error(error)) = self.decode(&mut frames).await {
            // What came before the error is whole and counts.
            let is_open = self.transaction.is_some();
            let error = anew::in_stream(error, &self.outlet.base().slot.slot);
            if self.outlet.send(is_open).await.is_ok() {
                self.outlet.fail(error).await;
            }
        }
    }

    async fn decode(&mut self, frames: &mut Receiver<Frames>) -> Result<(), End> {
        self.order(false);
        loop {
            if let Ok(tables) = self.desk.commands.try_recv() {
                self.accept(tables).await?;
            }
            let chunk = match frames.try_recv() {
                Ok(chunk) => chunk?,
                Err(TryRecvError::Disconnected) => return Err(ended().into()),
                Err(TryRecvError::Empty) => {
                    self.outlet.send(self.transaction.is_some()).await?;
                    tokio::select! {
                        chunk = frames.recv() => chunk.ok_or_else(ended)??,
                        () = sleep_until(self.idle_due), if self.idle.is_some() => {
                            self.tell_idle().await?;
                            continue;
                        }
                        Some(tables) = self.desk.commands.recv() => {
                            self.accept(tables).await?;
                            continue;
                        }
                    }
                }
            };
            for (tag, body) in Cut(&chunk) {
                match tag {
                    b'd' => self.take(body).await?,
                    b'E' => return Err(refused(&Refusal::read(body)).into()),
                    b'N' if skips_publication(body) => {
                        return Err(younger_publication(&Refusal::read(body)).into());
                    }
                    b'N' | b'S' => {}
                    _ => return Err(ended().into()),
                }
            }
        }
    }

    /// Sends a place behind which nothing is under way, so that the server need not keep the changes of others for us.
    async fn tell_idle(&mut self) -> Result<(), End> {
        if let Some(end) = self.idle.take() {
            self.outlet.send_place(Mark::Stream(end, 0)).await?;
            self.idle_due = Instant::now() + self.idle_every;
        }
        Ok(())
    }

    async fn take(&mut self, body: &[u8]) -> Result<(), End> {
        match sent(body).map_err(unreadable)? {
            Sent::Keepalive { end, .. } => {
                // Inside a transaction it says nothing of that one.
                if self.transaction.is_none() && self.resumes.is_none() {
                    self.rest(end);
                }
            }
            Sent::Change(change) => {
                // What is cut off is found to be so below.
                let decoded = self.code_page.and_then(|page| page.decode_change(change));
                let event = event(decoded.as_deref().unwrap_or(change)).map_err(unreadable)?;
                if !self.at_once(event)? {
                    self.with_questions(event).await?;
                }
                if self.outlet.is_full() {
                    self.outlet.send(self.transaction.is_some()).await?;
                }
            }
        }
        Ok(())
    }

    /// Notes that nothing is under way at a place.
    fn rest(&mut self, end: Lsn) {
        self.stood = self.stood.max(Mark::Stream(end, 0));
        if end > self.outlet.base().lsn {
            self.idle = Some(end);
        }
    }

    /// Handles what needs no look into the catalog. Returns false for everything else.
    #[inline]
    fn at_once(&mut self, event: Event<'_>) -> Result<bool, ConnectorError> {
        match event {
            Event::Insert { relation, new } => {
                self.add(relation, Operation::Create, new, None, &LookedUp::new())?;
            }
            Event::Update { relation, old, new } => {
                if old.is_some() {
                    let table = self.table(relation)?;
                    if moves(&table, new, old) {
                        return Ok(false);
                    }
                }
                self.add(relation, Operation::Update, new, old, &LookedUp::new())?;
            }
            Event::Delete { relation, old } => {
                if self.table(relation)?.has_deferrable_key {
                    return Ok(false);
                }
                self.remove(relation, old)?;
            }
            Event::Begin(begin) => self.begin(begin)?,
            Event::Commit(commit) => self.commit(commit)?,
            Event::Other => {}
            Event::Relation(_) | Event::Truncate(_) | Event::Message(_) => return Ok(false),
        }
        Ok(true)
    }

    async fn with_questions(&mut self, event: Event<'_>) -> Result<(), End> {
        match event {
            Event::Relation(relation) => self.learn(relation).await?,
            Event::Truncate(truncate) => self.truncate(truncate)?,
            Event::Update {
                relation,
                old: Some(old),
                new,
            } => self.replace(relation, old, new).await?,
            Event::Delete { relation, old } => self.vacate(relation, old).await?,
            Event::Message(mark) => match self.windows.mark(mark) {
                Some(Turn::Opened) => self.open_window().await?,
                Some(Turn::Closed(window)) => self.close_window(window).await?,
                None => {}
            },
            _ => {}
        }
        Ok(())
    }

    fn begin(&mut self, begin: Begin) -> Result<(), ConnectorError> {
        let skips = match self.resumes.take() {
            Some((at, done)) if at == begin.commit => done,
            // Going on would leave out the rest of that transaction.
            Some((at, _)) => {
                return Err(gap(format!(
                    "a part of the transaction at `{at}` is stored, and PostgreSQL does not send the rest of it again"
                )));
            }
            None => 0,
        };
        self.transaction = Some(Transaction {
            commit: begin.commit,
            space: begin.commit.to_string(),
            time_ms: (begin.time.saturating_add(EPOCH_US)).div_euclid(1000),
            id: begin.transaction,
            number: 0,
            skips,
            taken: TakenKeys::default(),
        });
        self.idle = None;
        Ok(())
    }

    fn commit(&mut self, commit: Commit) -> Result<(), ConnectorError> {
        let Some(transaction) = self.transaction.take() else {
            return Err(out_of_order());
        };
        self.windows.commit(transaction.id);
        let last = Mark::Stream(transaction.commit, transaction.number);
        // The place after the commit: its beginning would bring the transaction again.
        let end = Mark::Stream(commit.end, 0);
        self.stood = end;
        if transaction.number == 0 || !self.outlet.conclude(last, end) {
            self.rest(commit.end);
        }
        Ok(())
    }

    fn table(&self, relation: u32) -> Result<Arc<Table>, ConnectorError> {
        // I6: a change that nobody can name is no change to pass over.
        self.tables.get(&relation).cloned().ok_or_else(out_of_order)
    }

    /// Counts a message. Returns false where it is stored already.
    #[inline]
    fn count(&mut self) -> Result<bool, ConnectorError> {
        let transaction = self.transaction.as_mut().ok_or_else(out_of_order)?;
        transaction.number += 1;
        Ok(transaction.number > transaction.skips)
    }

    #[inline]
    fn push(&mut self, table: &Table, message: Message) {
        let Some(transaction) = &self.transaction else {
            return;
        };
        self.windows.touch(table.id, &message);
        let mark = Mark::Stream(transaction.commit, transaction.number);
        self.outlet.push(message, mark);
        if transaction.number.is_multiple_of(PART) {
            self.outlet.conclude(mark, mark);
        }
    }

    #[inline]
    fn add(
        &mut self,
        relation: u32,
        operation: Operation,
        new: Tuple<'_>,
        old: Option<Old<'_>>,
        looked_up: &LookedUp,
    ) -> Result<(), ConnectorError> {
        let (is_new, table) = (self.count()?, self.table(relation)?);
        let transaction = self.transaction.as_mut().ok_or_else(out_of_order)?;
        if operation == Operation::Create {
            transaction.taken.note(&table, new);
        }
        if is_new {
            let origin = origin(&table, transaction);
            let message = self.writer.row(origin, operation, new, old, looked_up);
            self.push(&table, message);
        }
        Ok(())
    }

    fn remove(&mut self, relation: u32, old: Old<'_>) -> Result<(), ConnectorError> {
        if self.count()? {
            let table = self.table(relation)?;
            let Some(transaction) = &self.transaction else {
                return Err(out_of_order());
            };
            let message = self.writer.gone(origin(&table, transaction), old);
            self.push(&table, message);
        }
        Ok(())
    }

    /// Handles a row that moved to another key: the old one goes, the new one comes. What the server left out of the new
    /// row is looked up, for nobody else has it under the new key.
    async fn replace(&mut self, relation: u32, old: Old<'_>, new: Tuple<'_>) -> Result<(), End> {
        let table = self.table(relation)?;
        let columns = left_out(&table, new, Some(old));
        let mut looked_up = LookedUp::new();
        if let Some(transaction) = &self.transaction
            && !columns.is_empty()
        {
            let (key, id) = (key_of(&table, new), transaction.id);
            // If it has moved on or is gone, what comes later in the stream tells so.
            looked_up = self.catalog.row(&table, &key, &columns, id).await?;
        }
        self.vacate(relation, old).await?;
        self.add(relation, Operation::Create, new, Some(old), &looked_up)?;
        Ok(())
    }

    fn truncate(&mut self, truncate: Truncate<'_>) -> Result<(), ConnectorError> {
        for relation in truncate.relations() {
            if !self.count()? {
                continue;
            }
            let table = self.table(relation)?;
            let event = TableEvent::truncate(truncate.cascade, truncate.restart_identity);
            self.windows.spoil(table.id);
            let Some(transaction) = &self.transaction else {
                return Err(out_of_order());
            };
            let id = self.writer.id(&transaction.space, transaction.number);
            self.push_event(&table, id, event);
        }
        Ok(())
    }

    fn push_event(&mut self, table: &Table, id: Text, event: TableEvent) {
        let Some(transaction) = &self.transaction else {
            return;
        };
        let mut message = of_table(table, id, event);
        message.event_time_ms = Some(transaction.time_ms);
        self.push(table, message);
    }

    /// Takes a new version of a table. It comes before the first row that looks like it.
    async fn learn(&mut self, relation: Relation<'_>) -> Result<(), End> {
        let table = Arc::new(self.catalog.table(&relation).await?);
        let earlier = self.tables.insert(relation.id, Arc::clone(&table));
        if let Some(earlier) = earlier
            && earlier.shape != table.shape
        {
            self.windows.spoil(table.id);
            let Some(transaction) = &self.transaction else {
                return Err(out_of_order().into());
            };
            // It has no number of its own: whoever comes back here knows no earlier version, and would count differently.
            if transaction.number >= transaction.skips {
                let id = format!("{}:{}/{}", transaction.space, transaction.number, table.id);
                self.push_event(&table, id.into(), TableEvent::schema_change(&table.shape));
            }
        }
        Ok(())
    }
}

fn origin<'a>(table: &'a Table, transaction: &'a Transaction) -> Origin<'a> {
    Origin {
        table,
        space: &transaction.space,
        number: transaction.number,
        time_ms: Some(transaction.time_ms),
    }
}

fn out_of_order() -> ConnectorError {
    gap("PostgreSQL sent a change without saying of which table or transaction it is")
}

/// Turns the error with which the server ended the stream into what a person can act upon.
fn refused(refusal: &Refusal) -> ConnectorError {
    // The server reads its log with the catalog of that time, in which a younger publication does not exist.
    if refusal.code == UNDEFINED_OBJECT {
        return younger_publication(refusal);
    }
    super::failure::Failure::Refused(refusal.clone()).into()
}

/// I6: whether a notice says that changes are skipped because the publication did not exist yet. PostgreSQL 18 only warns of
/// that. The notice is known by the routine that raises it, since its text may be translated.
fn skips_publication(notice: &[u8]) -> bool {
    let mut fields = notice.split(|byte| *byte == 0);
    fields.any(|field| field == b"RLoadPublications")
}

fn younger_publication(refusal: &Refusal) -> ConnectorError {
    gap(format!(
        "the publication is younger than the changes that are to be read: {refusal}"
    ))
}
