//! The contract of sources, kept by a capture.

use std::{sync::Arc, time::Duration};

use async_trait::async_trait;
use hermod_sdk::{
    Confirms, ConnectorError, Dataset, ErrorKind, Finding, Locality, Message, Position, Read,
    ReadLimit, Repeats, Source, SourceBatch, SourceCommand, SourceConnector, SourceContext,
    SourceReport, SourceTerms, Spec, Stability,
};
use sha2::{Digest as _, Sha256};
use tokio::{
    sync::{
        mpsc::{Receiver, UnboundedSender, channel, unbounded_channel},
        watch,
    },
    task::JoinSet,
    time::timeout,
};

use super::{
    charset::Charsets,
    config::{MysqlCaptureConfig, MysqlSnapshot},
    outlet::{Behind, Outlet, Parcel, Parcels},
    position::{MysqlAgain, MysqlCopied, MysqlPlace, later},
    pump::Pump,
    replica, setup,
};
use crate::connection::steps::Steps;

/// How many parcels of a MiB may wait for the reader.
const PARCELS: usize = 4;
/// How long the task may take to end.
const GOODBYE: Duration = Duration::from_secs(2);

/// Captures every change of tables of MySQL and MariaDB.
pub struct MysqlCapture {
    parcels: Receiver<Parcels>,
    ready: Steps<Behind>,
    /// Where the last message that was read stands.
    place: Arc<MysqlPlace>,
    /// What is done behind that place: events of rows, and messages of the next one.
    done: (u64, u64),
    config: MysqlCaptureConfig,
    commands: UnboundedSender<MysqlAgain>,
    generation: u64,
    marks_each: bool,
    report: watch::Receiver<SourceReport>,
    /// Ends with the source.
    tasks: JoinSet<()>,
}

impl MysqlCapture {
    fn position(&self) -> Position {
        let place = MysqlPlace {
            events: self.done.0,
            rows: self.done.1,
            ..MysqlPlace::clone(&self.place)
        };
        Position::encode(self.generation, &place)
    }

    fn stand(&mut self, place: Arc<MysqlPlace>) {
        self.done = (place.events, place.rows);
        self.place = place;
    }
}

#[async_trait]
impl Source for MysqlCapture {
    /// # Cancel safety
    /// What was received waits in `ready` until it is returned, without an await in between.
    async fn read(&mut self, limit: ReadLimit) -> Result<Read, ConnectorError> {
        if self.ready.is_empty() {
            let parcel = self.parcels.recv().await;
            let parcel = parcel.ok_or_else(|| {
                ConnectorError::new(ErrorKind::Unavailable, "the capture has ended")
            })??;
            match parcel {
                Parcel::Steps(steps) => self.ready = steps,
                Parcel::Place(place) => {
                    self.stand(place);
                    return Ok(Read::Batch(SourceBatch {
                        messages: Vec::new(),
                        position: self.position(),
                    }));
                }
            }
        }
        let (mut messages, places) = self.ready.take(limit);
        for (message, behind) in messages.iter_mut().zip(places) {
            match behind {
                Behind::Place(place) => self.stand(place),
                Behind::Inside { from, events, rows } => {
                    if let Some(from) = from {
                        self.place = from;
                    }
                    self.done = (events, rows);
                }
            }
            if self.marks_each && message.position.is_none() {
                message.position = Some(self.position());
            }
        }
        let last = messages.last().and_then(|message| message.position.clone());
        let position = last.unwrap_or_else(|| self.position());
        Ok(Read::Batch(SourceBatch { messages, position }))
    }

    fn mark_each(&mut self, each: bool) {
        self.marks_each = each;
    }

    /// The server keeps its log by its own rules, whatever we have read.
    async fn acknowledge(&mut self, _position: &Position) -> Result<(), ConnectorError> {
        Ok(())
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        self.parcels.close();
        // What still waits is not read any more, and its sender must not wait for it.
        while self.parcels.try_recv().is_ok() {}
        self.tasks.abort_all();
        if timeout(GOODBYE, self.tasks.shutdown()).await.is_err() {
            tracing::debug!("the capture did not end in time");
        }
        Ok(())
    }

    fn report(&self) -> SourceReport {
        self.report.borrow().clone()
    }

    async fn command(&mut self, command: SourceCommand) -> Result<(), ConnectorError> {
        let SourceCommand::Snapshot { tables, .. } = command else {
            let message = format!("this source knows no command `{}`", command.name());
            return Err(ConnectorError::new(ErrorKind::Invalid, message));
        };
        for again in setup::again(&self.config, &tables).await? {
            let ended = |_| ConnectorError::new(ErrorKind::Unavailable, "the capture has ended");
            self.commands.send(again).map_err(ended)?;
        }
        Ok(())
    }
}

/// Makes the number by which the server knows us: two with the same number would drive each other out.
fn own_id(cx: &SourceContext) -> u32 {
    let hash = Sha256::digest(format!("{}/{}", cx.workflow, cx.source).as_bytes());
    // Those of people's own servers are small.
    u32::from_le_bytes([hash[0], hash[1], hash[2], hash[3]]) | 1 << 31
}

#[async_trait]
impl SourceConnector for MysqlCapture {
    const SPEC: Spec = Spec {
        kind: "mysql_cdc",
        title: "MySQL, MariaDB (changes)",
        summary: "Captures every change of tables of MySQL and MariaDB, after the rows that are there already.",
        stability: Stability::Experimental,
        locality: Locality::Any,
        confirms: Confirms::Durable,
        repeats: Repeats::AtLeastOnce,
        rereadable: true,
        partial: false,
    };
    const VERIFIED: Option<&'static str> = Some("MySQL 8.4 and MariaDB 10.11");
    type Config = MysqlCaptureConfig;
    type At = MysqlPlace;

    async fn open(
        config: Self::Config,
        position: Option<Position>,
        cx: SourceContext,
    ) -> Result<Self, ConnectorError> {
        let place = match position {
            Some(position) => Some(position.decode::<MysqlPlace>()?),
            None => None,
        };
        let (mut session, scope) = setup::connect(&config).await?;
        setup::refuse(&mut session).await?;
        let charsets = Charsets::load(&mut session).await?;
        let opened = later(place.as_ref().map_or(0, |place| place.copies));
        let mut place = match (place, config.snapshot) {
            (Some(place), _) => place,
            (None, MysqlSnapshot::Log) => replica::oldest(&mut session).await?,
            (None, MysqlSnapshot::Never) => replica::newest(&mut session).await?,
            (None, MysqlSnapshot::Initial) => {
                let mut place = replica::newest(&mut session).await?;
                place.copies = opened;
                place.copy = Some(MysqlCopied {
                    began: format!("{}:{}:{opened}", place.file, place.at),
                    ..MysqlCopied::default()
                });
                place
            }
        };
        let copies_new = config.snapshot == MysqlSnapshot::Initial;
        setup::adopt(&mut session, (&scope, &charsets), &mut place, copies_new).await?;
        let (sender, parcels) = channel(PARCELS);
        // Whoever says nothing at first is not asked again.
        let mut first = SourceReport::default();
        first.phase = "connects".into();
        let (told, report) = watch::channel(first);
        let outlet = Outlet::new(sender, cx.generation);
        let pump = Pump {
            address: config.address()?,
            config: config.clone(),
            scope,
            charsets,
            place: place.clone(),
            id: config.server_id.unwrap_or_else(|| own_id(&cx)),
            is_mariadb: session.is_mariadb(),
            connections: usize::from(config.snapshot_connections),
            opened,
            copies_new,
            report: told,
            warning: None,
        };
        let mut tasks = JoinSet::new();
        let (commands, ordered) = unbounded_channel();
        tasks.spawn(pump.run(outlet, ordered));
        Ok(Self {
            parcels,
            ready: Steps::default(),
            done: (place.events, place.rows),
            place: Arc::new(place),
            config,
            commands,
            generation: cx.generation,
            marks_each: false,
            report,
            tasks,
        })
    }

    async fn probe(config: &Self::Config) -> Result<(), ConnectorError> {
        let (mut session, _) = setup::connect(config).await?;
        replica::newest(&mut session).await?;
        Ok(())
    }

    fn terms(_config: &Self::Config) -> SourceTerms {
        SourceTerms::of(&Self::SPEC).with_transactions()
    }

    async fn check(config: &Self::Config) -> Result<Vec<Finding>, ConnectorError> {
        setup::check(config).await
    }

    async fn discover(config: &Self::Config) -> Result<Vec<Dataset>, ConnectorError> {
        setup::discover(config).await
    }

    async fn sample(
        config: &Self::Config,
        dataset: &Dataset,
        messages: usize,
    ) -> Result<Vec<Message>, ConnectorError> {
        setup::sample(config, dataset, messages).await
    }
}
