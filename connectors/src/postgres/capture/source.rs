//! The contract of sources, kept by a capture.

use std::{
    hash::{BuildHasher as _, RandomState},
    sync::Arc,
    time::Duration,
};

use async_trait::async_trait;
use hermod_sdk::{
    Confirms, ConnectorError, Dataset, ErrorKind, Finding, Gauge, Locality, Message, Position,
    Read, ReadLimit, Repeats, Source, SourceBatch, SourceCommand, SourceConnector, SourceContext,
    SourceReport, SourceTerms, Spec, Stability, Text,
};
use tokio::{
    sync::{
        mpsc::{UnboundedSender, unbounded_channel},
        watch,
    },
    task::JoinSet,
    time::timeout,
};

use super::{
    PostgresCaptureConfig, PostgresPlace, PostgresSnapshot, anew,
    catalog::Catalog,
    dial::Origin,
    guard::{GuardStatus, PublicationGuard},
    note::Late,
    outlet::{Outlet, Parcels},
    pilot::Flight,
    position::Mark,
    progress::Progress,
    publication::{self, Need},
    queue::{Receiver, queue},
    retake::Requests,
    setup, slot, units,
    waiting::{self, Waiting},
    watch::{Retained, Watch},
};
use crate::connection::steps::Steps;

/// How many parcels of a MiB may wait for the reader, and how many bytes if some are larger.
const PARCELS: usize = 4;
const PARCEL_BYTES: u32 = 8 << 20;
/// How long the stream may take to say goodbye.
const GOODBYE: Duration = Duration::from_secs(5);

/// Captures every change of tables of PostgreSQL.
pub struct PostgresCapture {
    parcels: Receiver<Parcels>,
    ready: Steps<Mark>,
    base: Arc<PostgresPlace>,
    progress: Arc<Progress>,
    commands: UnboundedSender<Waiting>,
    /// What was ordered during the first copy. Nobody takes it before that ends, so places have it from here.
    ordered: Waiting,
    /// Why tables are not taken again.
    trouble: watch::Receiver<Option<String>>,
    generation: u64,
    marks_each: bool,
    origin: Origin,
    publication: String,
    /// Tables that came to the publication later, until a place that knows of them is stored.
    unsettled: Option<Unsettled>,
    retained: watch::Receiver<Retained>,
    /// Which wanted tables are not captured, and why.
    warning: Option<String>,
    guard: watch::Sender<GuardStatus>,
    /// Both end with the source.
    tasks: JoinSet<()>,
    looks: JoinSet<()>,
}

/// Tables that were added to the publication, and that places do not know of yet.
struct Unsettled {
    tables: Vec<u32>,
    /// The first place that knows of them.
    known_from: Option<Mark>,
}

impl Unsettled {
    /// Whether a place has them all. The first that is told once they wait does, and tables may be whole behind it.
    fn is_known(&self, place: &PostgresPlace) -> bool {
        let waiting = waiting::read(&place.waiting);
        let mut tables = self.tables.iter();
        tables.all(|table| {
            waiting.contains_key(table) || place.again.iter().any(|again| again.table == *table)
        })
    }

    /// Whether a stored place knows of them. One from before may stand at the same mark.
    fn is_settled(&self, place: &PostgresPlace) -> bool {
        let from = self.known_from;
        from.is_some_and(|from| place.mark() > from || self.is_known(place))
    }
}

/// What one look at the capture brought.
pub(super) enum Taken {
    /// Messages, and the place behind them.
    Messages(Vec<Message>, PostgresPlace),
    /// A place behind which nothing is under way.
    Place(PostgresPlace),
}

impl PostgresCapture {
    /// Opens the capture at a place, or begins it.
    async fn open_at(
        config: &PostgresCaptureConfig,
        position: Option<Position>,
        cx: &SourceContext,
    ) -> Result<Self, ConnectorError> {
        let place = match position {
            Some(position) => Some(position.decode::<PostgresPlace>()?),
            None => None,
        };
        let mut flight = config.flight(cx)?;
        let is_asked = place.as_ref().is_some_and(|place| place.anew);
        let may = is_asked || flight.snapshot == PostgresSnapshot::WhenNeeded;
        let begun = if is_asked {
            Err(anew::gap("it was asked for"))
        } else {
            Self::begin(flight.clone(), &config.tables, place, cx.generation).await
        };
        match begun {
            Err(gap) if gap.is_gap() && may => {
                anew::clear(&flight, &gap).await?;
                flight.replaces = true;
                Self::begin(flight, &config.tables, None, cx.generation).await
            }
            begun => begun,
        }
    }

    async fn begin(
        flight: Flight,
        tables: &[String],
        place: Option<PostgresPlace>,
        generation: u64,
    ) -> Result<Self, ConnectorError> {
        let mut catalog = Catalog::new(flight.origin.clone(), Text::new());
        let need = Need {
            publication: &flight.publication,
            slot: &flight.slot,
            tables,
            since: place.as_ref().map(|place| place.lsn),
        };
        let state = publication::ensure(&mut catalog, &need).await?;
        if let Some(warning) = &state.warning {
            tracing::warn!(publication = flight.publication, "{warning}");
        }
        // I11: the publication is in force from here on, and creating the slot may wait for long.
        let mut looks = JoinSet::new();
        let guard = PublicationGuard::new(catalog.another(), &need, &state).await?;
        let guard_status = guard.status.clone();
        looks.spawn(guard.run());
        let ground = flight.ground(place).await?;
        let (sender, parcels) = queue(PARCELS, PARCEL_BYTES);
        let (commands, ordered) = unbounded_channel();
        let (troubled, trouble) = watch::channel(None);
        let requests = Requests {
            tables: ordered,
            trouble: troubled,
        };
        // Where the source is opened need not be delivered yet, so the server is told nothing new.
        let progress = Arc::new(Progress::from(ground.confirmed));
        let base = Arc::new(ground.place.clone());
        let outlet = Outlet::new(sender, ground.place.clone(), generation);
        let (told, retained) = watch::channel(Retained::default());
        let watch = Watch {
            catalog,
            slot: flight.slot.clone(),
            beats: flight.beats,
            every: flight.idle_every,
            bytes_max: flight.retained_bytes_max,
            progress: Arc::clone(&progress),
            told,
        };
        let mut capture = Self {
            parcels,
            ready: Steps::default(),
            base,
            progress: Arc::clone(&progress),
            commands,
            ordered: Waiting::new(),
            trouble,
            generation,
            marks_each: false,
            origin: flight.origin.clone(),
            publication: flight.publication.clone(),
            unsettled: None,
            retained,
            warning: state.warning,
            guard: guard_status,
            tasks: JoinSet::new(),
            looks,
        };
        // It finds the order when it begins, and tells a place that has it before anything else.
        capture.adopt(&state.unread)?;
        let run = flight.run(ground, outlet, progress, requests);
        capture.tasks.spawn(run);
        capture.looks.spawn(watch.run());
        Ok(capture)
    }

    /// Has tables read that came to the publication later.
    fn adopt(&mut self, tables: &[Late]) -> Result<(), ConnectorError> {
        if tables.is_empty() {
            return Ok(());
        }
        self.take_again(
            tables
                .iter()
                .map(|late| (late.table, late.replaces))
                .collect(),
        )?;
        self.unsettled = Some(Unsettled {
            tables: tables.iter().map(|late| late.table).collect(),
            known_from: None,
        });
        Ok(())
    }

    /// Returns what the server keeps for this capture, as of the last look.
    fn retained(&self) -> Retained {
        *self.retained.borrow()
    }

    /// Waits for messages, or for a place alone.
    ///
    /// # Cancel safety
    /// Dropping the future loses nothing.
    pub(super) async fn take(&mut self, limit: ReadLimit) -> Result<Taken, ConnectorError> {
        if self.ready.is_empty() {
            let mut guard = self.guard.subscribe();
            let must_reopen = async { guard.wait_for(|it| it.must_reopen).await.is_ok() };
            let parcel = tokio::select! {
                biased;
                true = must_reopen => return Err(tables_changed()),
                Some(Err(error)) = self.looks.join_next() => {
                    let message = "the task that monitors the slot or the publication has failed";
                    return Err(ConnectorError::new(ErrorKind::Internal, message).with_source(error));
                }
                parcel = self.parcels.recv() => parcel,
            };
            let parcel = parcel.ok_or_else(|| {
                ConnectorError::new(ErrorKind::Unavailable, "the capture has ended")
            })??;
            self.base = parcel.base;
            if let Some(unsettled) = &mut self.unsettled
                && unsettled.known_from.is_none()
                && unsettled.is_known(&self.base)
            {
                unsettled.known_from = Some(parcel.end);
            }
            if self.base.copy.is_none() {
                self.ordered.clear();
            } else if !self.ordered.is_empty() {
                self.base = Arc::new(self.base.with_waiting(&self.ordered));
            }
            if parcel.steps.is_empty() {
                return Ok(Taken::Place(self.base.at(parcel.end)));
            }
            self.ready = parcel.steps;
        }
        let (mut messages, marks) = self.ready.take(limit);
        if self.marks_each || !self.ordered.is_empty() {
            for (message, after) in messages.iter_mut().zip(&marks) {
                let is_marked = message.position.is_some();
                if self.marks_each && !is_marked || is_marked && !self.ordered.is_empty() {
                    message.position = Some(self.position(*after));
                }
            }
        }
        let end = marks.back().copied();
        let end = end.unwrap_or_else(|| self.base.mark());
        Ok(Taken::Messages(messages, self.base.at(end)))
    }

    fn position(&self, mark: Mark) -> Position {
        Position::encode(self.generation, &self.base.at(mark))
    }

    /// I1: everything before the place is safe at the workflow's level, and the server may forget it.
    pub(super) fn keep(&self, place: &PostgresPlace) {
        // While the tables are copied, the place is the one where the stream begins.
        self.progress.keep(place.lsn);
        self.progress.changed.notify_one();
    }

    /// Has tables read once more while their changes go on. Those that are marked are emptied first where they are written, so
    /// that rows that are gone do not stay there.
    pub(super) fn take_again(&mut self, tables: Waiting) -> Result<(), ConnectorError> {
        let place = self.base.with_waiting(&tables);
        if place.waiting.len() > waiting::BYTES_MAX {
            let message = format!(
                "{} tables cannot be read again at once; take fewer, and the others later",
                waiting::read(&place.waiting).len()
            );
            return Err(ConnectorError::new(ErrorKind::Invalid, message));
        }
        if place.copy.is_some() {
            waiting::add(&mut self.ordered, &tables);
            self.base = Arc::new(place);
        }
        let ended = |_| ConnectorError::new(ErrorKind::Unavailable, "the capture has ended");
        self.commands.send(tables).map_err(ended)
    }

    pub(super) async fn end(&mut self) {
        self.progress.stop();
        self.parcels.close();
        // What still waits is not read any more, and its sender must not wait for it.
        while self.parcels.try_recv().is_ok() {}
        if timeout(GOODBYE, self.tasks.join_next()).await.is_err() {
            tracing::debug!("the stream of changes did not end in time and is cut");
        }
        self.tasks.shutdown().await;
        self.looks.shutdown().await;
    }
}

#[async_trait]
impl Source for PostgresCapture {
    async fn read(&mut self, limit: ReadLimit) -> Result<Read, ConnectorError> {
        let (messages, place) = match self.take(limit).await? {
            Taken::Messages(messages, place) => (messages, place),
            Taken::Place(place) => (Vec::new(), place),
        };
        let last = messages.last().and_then(|message| message.position.clone());
        let position = last.unwrap_or_else(|| Position::encode(self.generation, &place));
        Ok(Read::Batch(SourceBatch { messages, position }))
    }

    fn mark_each(&mut self, each: bool) {
        self.marks_each = each;
    }

    async fn acknowledge(&mut self, position: &Position) -> Result<(), ConnectorError> {
        if position.generation() == self.generation {
            let place = position.decode()?;
            self.keep(&place);
            let unsettled = self.unsettled.as_ref();
            if unsettled.is_some_and(|unsettled| unsettled.is_settled(&place)) {
                let mut catalog = Catalog::new(self.origin.clone(), Text::new());
                let slot = &self.base.slot.slot;
                publication::settle(&mut catalog, &self.publication, slot).await?;
                // Until it has worked, each acknowledgement tries it.
                self.unsettled = None;
            }
        }
        Ok(())
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        self.end().await;
        Ok(())
    }

    fn report(&self) -> SourceReport {
        let retained = self.retained();
        let mut report = SourceReport::default();
        report.snapshot.clone_from(&self.progress.copying.borrow());
        report.phase = if report.snapshot.is_some() {
            "copies tables"
        } else {
            "reads changes"
        }
        .into();
        report
            .gauges
            .push(Gauge::new("retained_bytes", retained.bytes as f64));
        if let Some(left) = retained.left_bytes {
            report.gauges.push(Gauge::new("left_bytes", left as f64));
        }
        let (guarded, trouble) = (self.guard.borrow(), self.trouble.borrow());
        let own = self.warning.iter().chain(&*trouble).map(String::as_str);
        let warnings: Vec<_> = own.chain(guarded.warnings()).collect();
        report.warning = (!warnings.is_empty()).then(|| warnings.join("; "));
        report
    }

    async fn command(&mut self, command: SourceCommand) -> Result<(), ConnectorError> {
        let SourceCommand::Snapshot { tables, .. } = command else {
            let message = format!("this source knows no command `{}`", command.name());
            return Err(ConnectorError::new(ErrorKind::Invalid, message));
        };
        let mut catalog = Catalog::new(self.origin.clone(), Text::new());
        let all = units::again(&mut catalog, &self.publication, &tables).await?;
        // Rows that are gone here must not stay where they were written.
        self.take_again(all.iter().map(|table| (*table, true)).collect())?;
        self.guard
            .send_modify(|status| status.diverged.retain(|table, _| !all.contains(table)));
        Ok(())
    }
}

fn tables_changed() -> ConnectorError {
    let message = "a table was replaced, or its children or replica identity have changed; the source reconnects to update its publication";
    ConnectorError::new(ErrorKind::Unavailable, message)
}

/// Names of the slot and the publication where none are given: the workflow's own, in the signs that a slot may have.
fn own_name(cx: &SourceContext) -> String {
    const BYTES_MAX: usize = 63;
    let whole = format!("hermod_{}_{}", cx.workflow, cx.source);
    let fits = |c: char| {
        if c.is_ascii_lowercase() || c.is_ascii_digit() {
            c
        } else {
            '_'
        }
    };
    let name: String = whole.to_ascii_lowercase().chars().map(fits).collect();
    if name == whole && name.len() <= BYTES_MAX {
        return name;
    }
    // Names that differ only in what was replaced or cut must not meet.
    let hash = <sha2::Sha256 as sha2::Digest>::digest(whole.as_bytes());
    let tail = u32::from_be_bytes([hash[0], hash[1], hash[2], hash[3]]);
    format!("{}_{tail:08x}", &name[..name.len().min(BYTES_MAX - 9)])
}

impl PostgresCaptureConfig {
    pub(super) fn flight(&self, cx: &SourceContext) -> Result<Flight, ConnectorError> {
        let own = || own_name(cx);
        Ok(Flight {
            origin: Origin::of(self)?,
            slot: self.slot_name.clone().unwrap_or_else(own),
            publication: self.publication_name.clone().unwrap_or_else(own),
            snapshot: self.snapshot,
            replaces: false,
            sessions: self.snapshot_connections.into(),
            is_failover: self.failover,
            idle_every: Duration::from_millis(self.heartbeat_ms.max(100)),
            beats: self.heartbeat_ms > 0,
            retained_bytes_max: self.retained_bytes_max,
            // Marks of earlier runs are in the log as well, and come again after an interruption.
            run: format!("{:016x}", RandomState::new().hash_one(&cx.workflow)),
        })
    }
}

#[async_trait]
impl SourceConnector for PostgresCapture {
    const SPEC: Spec = Spec {
        kind: "postgres_cdc",
        title: "PostgreSQL (changes)",
        summary: "Captures every change of tables of PostgreSQL, after the rows that are there already.",
        stability: Stability::Experimental,
        locality: Locality::Any,
        confirms: Confirms::Durable,
        repeats: Repeats::AtLeastOnce,
        rereadable: true,
        partial: false,
    };
    const VERIFIED: Option<&'static str> = Some("PostgreSQL 14, 15 and 18");
    type Config = PostgresCaptureConfig;
    type At = PostgresPlace;

    async fn open(
        config: Self::Config,
        position: Option<Position>,
        cx: SourceContext,
    ) -> Result<Self, ConnectorError> {
        match Self::open_at(&config, position, &cx).await {
            Err(error) => Err(setup::explained(&config, error).await),
            opened => opened,
        }
    }

    async fn probe(config: &Self::Config) -> Result<(), ConnectorError> {
        let reached = async {
            let origin = Origin::of(config)?;
            let mut connection = origin.connect(super::login::Purpose::Replication).await?;
            slot::identify(&mut connection).await.map(|_| ())
        };
        match reached.await {
            Err(error) => Err(setup::explained(config, error).await),
            reached => reached,
        }
    }

    fn terms(_: &Self::Config) -> SourceTerms {
        SourceTerms::of(&Self::SPEC).with_transactions()
    }

    async fn check(config: &Self::Config) -> Result<Vec<Finding>, ConnectorError> {
        setup::inspect(config).await
    }

    async fn discover(config: &Self::Config) -> Result<Vec<Dataset>, ConnectorError> {
        setup::tables(config).await
    }

    async fn sample(
        config: &Self::Config,
        dataset: &Dataset,
        messages: usize,
    ) -> Result<Vec<Message>, ConnectorError> {
        setup::sample(config, dataset, messages).await
    }

    /// The slot alone: address and publication may change while it stays in use, and then it must not be taken for left over.
    /// Its publications say for which slot they were made.
    fn traces(config: &Self::Config, cx: &SourceContext) -> Option<Text> {
        let slot = config.slot_name.clone().unwrap_or_else(|| own_name(cx));
        Some(format!("slot `{slot}`").into())
    }

    async fn remove(config: &Self::Config, cx: &SourceContext) -> Result<(), ConnectorError> {
        setup::remove(config, cx).await
    }
}
