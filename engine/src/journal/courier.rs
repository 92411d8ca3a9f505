//! Brings what is written into segments to a journal, in order, from a thread of its own: whoever waits for it may be any thread,
//! and the client of the journal goes on meanwhile.

use std::{
    collections::BTreeMap,
    io,
    ops::Range,
    path::{Path, PathBuf},
    sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use bytes::Bytes;
use hermod_sdk::{
    ConnectorError, Journal, JournalName, JournalPromise, JournalReader, Policy, SinkFactory,
};
use hermod_wal::disk::{Copies, Piece};
use tokio::sync::{mpsc, oneshot};
use tokio_util::sync::CancellationToken;

use super::{
    entry::{Entry, HEAD_BYTES},
    places::Places,
    restoration::{Restored, restore},
    shelves::Shelves,
};
use crate::backoff::Backoff;

/// Bytes that are brought at once.
const LOAD_BYTES: usize = 4 << 20;

/// Waits between attempts while the journal is away.
const FIRST_WAIT: Duration = Duration::from_millis(50);
const LONGEST_WAIT: Duration = Duration::from_secs(2);

enum Order {
    Begin(u64, Bytes),
    Write(Bytes),
    /// All segments before this one are gone.
    Forget(u64),
}

/// What is known of the orders.
#[derive(Debug, Default)]
struct Known {
    given: u64,
    done: u64,
    /// Why no more are done.
    failure: Option<String>,
    /// Up to where each segment holds anything but zeros.
    filled: BTreeMap<u64, u64>,
}

#[derive(Debug, Default)]
struct Shared {
    known: Mutex<Known>,
    changed: Condvar,
    over: CancellationToken,
}

impl Shared {
    fn known(&self) -> MutexGuard<'_, Known> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn fail(&self, reason: &str) {
        self.known()
            .failure
            .get_or_insert_with(|| reason.to_owned());
        self.over.cancel();
        self.changed.notify_all();
    }
}

/// The way to a journal.
#[derive(Debug)]
pub(super) struct Courier {
    orders: mpsc::UnboundedSender<Order>,
    shared: Arc<Shared>,
    entry_bytes_max: usize,
    /// Where segments come from that are not here; without it all of them are.
    shelves: Option<Shelves>,
}

/// What is found when the journal was taken over.
struct Opened {
    pub(super) promise: JournalPromise,
    /// Segments that are in the journal alone.
    pub(super) away: Range<u64>,
    entry_bytes_max: usize,
    shelves: Option<Shelves>,
}

impl Courier {
    /// Takes the journal over and puts the files back that it has.
    pub(super) async fn start(
        factory: Arc<dyn SinkFactory>,
        name: JournalName,
        dir: PathBuf,
    ) -> Result<(Self, JournalPromise, Range<u64>), String> {
        let (orders, given) = mpsc::unbounded_channel();
        let shared = Arc::new(Shared::default());
        let (tell, opened) = oneshot::channel();
        let worker = shared.clone();
        let run = move || {
            let runtime = tokio::runtime::Builder::new_current_thread()
                .enable_all()
                .build();
            match runtime {
                Ok(runtime) => {
                    let work = work(factory, name, &dir, given, &worker, tell);
                    // I13: writers of the log wait for this thread, and must learn that it is gone.
                    if let Err(panic) = crate::panics::catch(|| runtime.block_on(work)) {
                        worker.fail(&format!("the client of the remote buffer {panic}"));
                    }
                }
                Err(error) => drop(tell.send(Err(error.to_string()))),
            }
            // Nobody waits for what will not be done.
            worker.fail("the way to the journal has ended");
        };
        std::thread::Builder::new()
            .name("hermod-journal".to_owned())
            .spawn(run)
            .map_err(|error| error.to_string())?;
        let opened = opened.await;
        let opened = opened.map_err(|_| "the way to the journal has ended".to_owned())??;
        let courier = Self {
            orders,
            shared,
            entry_bytes_max: opened.entry_bytes_max,
            shelves: opened.shelves,
        };
        Ok((courier, opened.promise, opened.away))
    }

    /// Whether segments can be fetched when they are read.
    pub(super) fn can_fetch(&self) -> bool {
        self.shelves.is_some()
    }

    /// Does nothing more; whoever waits is told why.
    pub(super) fn give_up(&self, reason: &str) {
        self.shared.fail(reason);
    }

    fn give(&self, order: Order) {
        // Counted in the order in which they are brought.
        let mut known = self.shared.known();
        // I7: what cannot be brought is told to whoever waits for it.
        drop(self.orders.send(order));
        known.given += 1;
    }
}

impl Copies for Courier {
    fn begin(&self, segment: u64, capacity: u64) {
        let mut known = self.shared.known();
        known.filled.insert(segment, 0);
        while known.filled.len() > 2 {
            known.filled.pop_first();
        }
        drop(known);
        self.give(Order::Begin(
            segment,
            Entry::Begin { segment, capacity }.encode(),
        ));
    }

    fn write(&self, segment: u64, offset: u64, bytes: &[u8]) {
        let end = bytes
            .iter()
            .rposition(|byte| *byte != 0)
            .map_or(0, |at| at + 1);
        let filled = {
            let mut known = self.shared.known();
            let filled = known.filled.entry(segment).or_insert(u64::MAX);
            let before = *filled;
            *filled = before.max(offset + end as u64);
            before
        };
        // Zeros are there already, unless something else is.
        let bytes = if filled <= offset + end as u64 {
            &bytes[..end]
        } else {
            bytes
        };
        let most = self.entry_bytes_max - HEAD_BYTES;
        for (part, offset) in bytes.chunks(most).zip((offset..).step_by(most)) {
            let write = Entry::Write {
                segment,
                offset,
                bytes: Bytes::copy_from_slice(part),
            };
            self.give(Order::Write(write.encode()));
        }
    }

    fn forget(&self, before: u64) {
        self.give(Order::Forget(before));
    }

    fn load(
        &self,
        segment: u64,
        take: &mut dyn FnMut(Piece<'_>) -> io::Result<bool>,
    ) -> io::Result<()> {
        match &self.shelves {
            Some(shelves) => shelves.load(segment, take),
            None => Err(io::ErrorKind::Unsupported.into()),
        }
    }

    fn settle(&self) -> io::Result<()> {
        let mut known = self.shared.known();
        let wanted = known.given;
        loop {
            if known.done >= wanted {
                return Ok(());
            }
            if let Some(failure) = &known.failure {
                return Err(io::Error::other(failure.clone()));
            }
            let changed = self.shared.changed.wait(known);
            known = changed.unwrap_or_else(PoisonError::into_inner);
        }
    }
}

async fn work(
    factory: Arc<dyn SinkFactory>,
    name: JournalName,
    dir: &Path,
    mut orders: mpsc::UnboundedReceiver<Order>,
    shared: &Shared,
    tell: oneshot::Sender<Result<Opened, String>>,
) {
    let opening = restore(&*factory, &name, dir);
    let restored = tokio::select! {
        restored = opening => restored,
        () = shared.over.cancelled() => return,
    };
    let Restored {
        mut journal,
        places,
        away,
    } = match restored {
        Ok(restored) => restored,
        Err(reason) => return drop(tell.send(Err(reason))),
    };
    let (places, over) = (Arc::new(places), shared.over.clone());
    let shelves = journal.reader().map(|reader| {
        let workflow = name.workflow.clone();
        Shelves::start(reader, Arc::clone(&places), workflow, over)
    });
    let shelves = match shelves.transpose() {
        Ok(shelves) => shelves,
        Err(error) => return drop(tell.send(Err(error.to_string()))),
    };
    let opened = Opened {
        promise: journal.promise(),
        away,
        entry_bytes_max: journal.entry_bytes_max(),
        shelves,
    };
    if tell.send(Ok(opened)).is_err() {
        return;
    }
    let mut route = Route {
        reader: journal.reader(),
        journal: &mut *journal,
        places,
        workflow: &name.workflow,
        is_away: false,
    };
    let bringing = route.bring_all(&mut orders, shared);
    let ended = tokio::select! {
        ended = bringing => ended,
        () = shared.over.cancelled() => return,
    };
    if let Err(error) = ended {
        tracing::error!(workflow = %name.workflow, error = error.report(), "the journal takes nothing more");
        shared.fail(&error.report());
    }
}

/// Brings orders to the journal for as long as it takes.
struct Route<'a> {
    journal: &'a mut dyn Journal,
    /// Finds places that are not known.
    reader: Option<Box<dyn JournalReader>>,
    places: Arc<Places>,
    workflow: &'a str,
    is_away: bool,
}

impl Route<'_> {
    async fn bring_all(
        &mut self,
        orders: &mut mpsc::UnboundedReceiver<Order>,
        shared: &Shared,
    ) -> Result<(), ConnectorError> {
        while let Some(first) = orders.recv().await {
            let (mut count, mut entries, mut bytes) = (0, Vec::new(), 0);
            let mut next = Some(first);
            while let Some(order) = next {
                count += 1;
                match order {
                    Order::Write(entry) => {
                        bytes += entry.len();
                        entries.push(entry);
                    }
                    Order::Begin(segment, entry) => {
                        self.append(&mut entries).await?;
                        let start = self.end().await?;
                        self.places.note(segment, start);
                        entries.push(entry);
                    }
                    Order::Forget(before) => {
                        self.append(&mut entries).await?;
                        self.forget(before).await?;
                    }
                }
                next = if bytes < LOAD_BYTES {
                    orders.try_recv().ok()
                } else {
                    None
                };
            }
            self.append(&mut entries).await?;
            // I1: only now, behind the confirmation, does a log on these copies count it as durable.
            shared.known().done += count;
            shared.changed.notify_all();
        }
        Ok(())
    }

    async fn append(&mut self, entries: &mut Vec<Bytes>) -> Result<(), ConnectorError> {
        let mut backoff = Backoff::new(FIRST_WAIT, LONGEST_WAIT);
        while !entries.is_empty() {
            match self.journal.append(entries).await {
                Ok(()) => {
                    self.is_well();
                    entries.clear();
                }
                Err(error) => self.wait(error, &mut backoff).await?,
            }
        }
        Ok(())
    }

    async fn end(&mut self) -> Result<u64, ConnectorError> {
        let mut backoff = Backoff::new(FIRST_WAIT, LONGEST_WAIT);
        loop {
            match self.journal.end().await {
                Ok(end) => return Ok(end),
                Err(error) => self.wait(error, &mut backoff).await?,
            }
        }
    }

    async fn forget(&mut self, before: u64) -> Result<(), ConnectorError> {
        self.places.forget(before);
        let mut backoff = Backoff::new(FIRST_WAIT, LONGEST_WAIT);
        loop {
            match self.forget_once(before).await {
                Ok(()) => return Ok(()),
                Err(error) => self.wait(error, &mut backoff).await?,
            }
        }
    }

    async fn forget_once(&mut self, before: u64) -> Result<(), ConnectorError> {
        let Some((segment, mut start)) = self.places.first_of(before) else {
            return Ok(());
        };
        if let Some(reader) = self.reader.as_deref_mut().filter(|_| segment > before) {
            start = self.places.find(reader, before).await?.start;
        }
        self.journal.forget(start).await
    }

    fn is_well(&mut self) {
        if std::mem::take(&mut self.is_away) {
            tracing::info!(workflow = %self.workflow, "the journal of the buffer answers again");
        }
    }

    /// Waits where waiting helps.
    async fn wait(
        &mut self,
        error: ConnectorError,
        backoff: &mut Backoff,
    ) -> Result<(), ConnectorError> {
        if error.kind().policy() != Policy::Pause {
            return Err(error);
        }
        if !std::mem::replace(&mut self.is_away, true) {
            tracing::warn!(
                workflow = %self.workflow, error = error.report(),
                "the journal of the buffer does not answer; nothing is taken in until it does"
            );
        }
        tokio::time::sleep(backoff.next_delay()).await;
        Ok(())
    }
}
