//! The source trait implementation for a polled database.

use std::{collections::VecDeque, sync::Arc};

use async_trait::async_trait;
use hermod_sdk::{
    ConfigProblems, ConnectorError, ConnectorLocality, ConnectorSpec, ConnectorStability, Dataset,
    DeliveryGuarantee, ErrorKind, Lookup, LookupQuery, Message, Position, PreflightFinding,
    ReadLimit, ReadOutcome, SinkDurability, Source, SourceBatch, SourceCapabilities,
    SourceConnector, SourceContext, SourceReport,
};
use tokio::{
    sync::{
        mpsc::{Receiver, channel},
        watch,
    },
    task::JoinSet,
};

use super::{
    SqlQueryConfig, SqlQueryPosition, check,
    lookup::SqlLookup,
    poller::{SqlPollEvent, SqlPollerStatus, SqlQueryPoller},
};

/// Polls a table or a query for rows.
pub struct SqlQuerySource {
    events: Receiver<Result<SqlPollEvent, ConnectorError>>,
    ready: VecDeque<(Message, SqlQueryPosition)>,
    has_ended: bool,
    generation: u64,
    position_per_message: bool,
    status: watch::Receiver<SqlPollerStatus>,
    /// Aborted when the source is dropped.
    poller: JoinSet<()>,
}

#[async_trait]
impl Source for SqlQuerySource {
    async fn read(&mut self, limit: ReadLimit) -> Result<ReadOutcome, ConnectorError> {
        while self.ready.is_empty() {
            if self.has_ended {
                return Ok(ReadOutcome::End);
            }
            let event = self.events.recv().await.ok_or_else(|| {
                ConnectorError::new(ErrorKind::Unavailable, "the database session has ended")
            })?;
            match event? {
                SqlPollEvent::Rows(rows) => self.ready = rows.into(),
                SqlPollEvent::End => self.has_ended = true,
            }
        }
        let (mut messages, mut bytes) = (Vec::new(), 0);
        let mut position = None;
        while let Some((message, _)) = self.ready.front() {
            bytes += message.size();
            let is_full = messages.len() >= limit.messages.max(1) || bytes > limit.bytes;
            if is_full && !messages.is_empty() {
                break;
            }
            let Some((mut message, row_position)) = self.ready.pop_front() else {
                break;
            };
            if self.position_per_message {
                message.position = Some(Position::encode(self.generation, &row_position));
            }
            position = Some(row_position);
            messages.push(message);
        }
        let position = Position::encode(self.generation, &position.unwrap_or_default());
        Ok(ReadOutcome::Batch(SourceBatch { messages, position }))
    }

    fn mark_each(&mut self, enabled: bool) {
        self.position_per_message = enabled;
    }

    /// Does nothing: reading does not remove rows from the database.
    async fn acknowledge(&mut self, _position: &Position) -> Result<(), ConnectorError> {
        Ok(())
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        self.poller.shutdown().await;
        Ok(())
    }

    fn report(&self) -> SourceReport {
        let status = self.status.borrow();
        let mut report = SourceReport::default();
        report.phase = status.phase.into();
        report.warning.clone_from(&status.warning);
        report
    }
}

#[async_trait]
impl SourceConnector for SqlQuerySource {
    const SPEC: ConnectorSpec = ConnectorSpec {
        kind: "sql_query",
        title: "SQL query",
        summary: "Polls a table or a query in PostgreSQL, MySQL, MariaDB or SQLite for rows.",
        stability: ConnectorStability::Experimental,
        locality: ConnectorLocality::Any,
        confirms: SinkDurability::Durable,
        repeats: DeliveryGuarantee::AtLeastOnce,
        rereadable: true,
        partial: false,
    };
    const VERIFIED: Option<&'static str> = Some("PostgreSQL 15, MariaDB 10.11 and SQLite 3");
    type Config = SqlQueryConfig;
    type At = SqlQueryPosition;

    async fn open(
        config: Self::Config,
        position: Option<Position>,
        cx: SourceContext,
    ) -> Result<Self, ConnectorError> {
        let row_position = position.map(|position| position.decode()).transpose()?;
        let poller = SqlQueryPoller::open(&config, row_position.unwrap_or_default()).await?;
        // Prefetch one page while the previous one is being consumed.
        let (sender, events) = channel(1);
        let status = poller.status.subscribe();
        let mut tasks = JoinSet::new();
        tasks.spawn(poller.run(sender));
        Ok(Self {
            events,
            ready: VecDeque::new(),
            has_ended: false,
            generation: cx.generation,
            position_per_message: true,
            status,
            poller: tasks,
        })
    }

    fn lookup(
        config: &Self::Config,
        query: &LookupQuery,
    ) -> Result<Arc<dyn Lookup>, ConfigProblems> {
        Ok(Arc::new(SqlLookup::new(config, query)?))
    }

    fn terms(config: &Self::Config) -> SourceCapabilities {
        SourceCapabilities::of(&Self::SPEC).bounded(config.once)
    }

    async fn probe(config: &Self::Config) -> Result<(), ConnectorError> {
        SqlQueryPoller::open(config, SqlQueryPosition::default())
            .await
            .map(drop)
    }

    async fn check(config: &Self::Config) -> Result<Vec<PreflightFinding>, ConnectorError> {
        check::check(config).await
    }

    async fn discover(config: &Self::Config) -> Result<Vec<Dataset>, ConnectorError> {
        check::discover(config).await
    }

    async fn sample(
        config: &Self::Config,
        dataset: &Dataset,
        messages: usize,
    ) -> Result<Vec<Message>, ConnectorError> {
        check::sample(config, dataset, messages).await
    }
}
