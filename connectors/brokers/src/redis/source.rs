//! The `redis` source, which reads streams either from its own stored position or as a member of a
//! consumer group.

mod config;
mod cursor;
mod fetch;
mod group;
mod group_progress;
mod open;
mod position;
mod standalone;

use std::collections::VecDeque;

use async_trait::async_trait;
use hermod_sdk::{
    ConnectorError, ConnectorLocality, ConnectorSpec, ConnectorStability, Dataset,
    DeliveryGuarantee, ErrorKind, GapRemedy, Message, Position, PreflightFinding, ReadLimit,
    ReadOutcome, ResumeMode, SinkDurability, Source, SourceBatch, SourceCapabilities,
    SourceConnector, SourceContext, SourceGauge, SourceReport, Text,
};

use self::{
    fetch::{EntrySizeEstimator, FetchedRedisEntries, RedisPendingFetch},
    group::{RedisGroupConsumer, RedisPendingEntries},
    position::RedisPositionKind,
    standalone::RedisStandaloneReader,
};
use super::{client::RedisConnection, entry::RedisStreamEntry, preflight, protocol::cmd, topology};

pub use config::{RedisLossPolicy, RedisSourceConfig, RedisStartFrom};
pub use position::RedisStreamPosition;

/// How entries are read: with `XREAD` or through a consumer group.
enum RedisReadMode {
    Standalone {
        reader: RedisStandaloneReader,
        in_flight: Option<RedisPendingFetch<(RedisStandaloneReader, FetchedRedisEntries)>>,
    },
    Group {
        group: Box<RedisGroupConsumer>,
        in_flight: Option<RedisPendingFetch<(RedisGroupConsumer, FetchedRedisEntries)>>,
        session_id: u64,
        pending: Vec<RedisPendingEntries>,
        /// A separate connection, because acknowledgments would queue behind the blocking read on
        /// the main one.
        ack_connection: RedisConnection,
    },
}

const FIRST_READ: ReadLimit = ReadLimit {
    messages: 1000,
    bytes: 1 << 20,
};

/// Reads entries from Redis streams.
pub struct RedisStreamSource {
    connection: RedisConnection,
    reader: RedisReadMode,
    streams: Vec<Text>,
    /// Fetched entries that have not been returned yet, in chunks that each belong to one stream.
    ready: VecDeque<(usize, VecDeque<RedisStreamEntry>)>,
    /// Positions to store before any entry is read.
    initial_positions: VecDeque<Position>,
    size_estimator: EntrySizeEstimator,
    payload_field: String,
    generation: u64,
    position_every_message: bool,
}

impl RedisStreamSource {
    /// Waits for entries. If more are available, prefetches them while the current ones are
    /// converted to messages.
    ///
    /// # Cancel safety
    /// A request in flight is kept for the next call.
    async fn fetch(&mut self, limit: ReadLimit) -> Result<(), ConnectorError> {
        let (connection, stream_count) = (&self.connection, self.streams.len());
        let count = self.size_estimator.count(limit, stream_count);
        let fetched = match &mut self.reader {
            RedisReadMode::Standalone { reader, in_flight } => {
                let request = || {
                    RedisPendingFetch::new(count, reader.clone().fetch(connection.clone(), count))
                };
                let result = in_flight.get_or_insert_with(request).wait().await;
                let completed = in_flight.take();
                let (updated, fetched) = result?;
                *reader = updated;
                self.size_estimator.observe(&fetched);
                if completed.is_some_and(|completed| completed.is_full(&fetched)) {
                    let (next, count) = (
                        reader.advanced_past(&fetched),
                        self.size_estimator.count(limit, stream_count),
                    );
                    let next = RedisPendingFetch::new(count, next.fetch(connection.clone(), count));
                    *in_flight = Some(next.start());
                }
                fetched
            }
            RedisReadMode::Group {
                group,
                in_flight,
                pending,
                ..
            } => {
                let request = || {
                    RedisPendingFetch::new(count, group.clone().fetch(connection.clone(), count))
                };
                let result = in_flight.get_or_insert_with(request).wait().await;
                // There is no read-ahead, because its check for loss could be long out of date.
                *in_flight = None;
                let (updated, mut fetched) = result?;
                **group = updated;
                self.size_estimator.observe(&fetched);
                for (index, entries) in &mut fetched {
                    pending[*index].register(entries);
                }
                fetched
            }
        };
        self.queue(fetched);
        Ok(())
    }

    fn queue(&mut self, fetched: FetchedRedisEntries) {
        let fetched = (fetched.into_iter())
            .filter(|(_, entries)| !entries.is_empty())
            .map(|(index, entries)| (index, entries.into()));
        self.ready.extend(fetched);
    }

    /// Takes the first entries after the gaps, which grow until then in a stream that is at its limit.
    /// `on_loss` applies from then on.
    async fn pass_gaps(&mut self, on_loss: RedisLossPolicy) -> Result<(), ConnectorError> {
        let count = self.size_estimator.count(FIRST_READ, self.streams.len());
        let has_entries = match &mut self.reader {
            RedisReadMode::Group { group, .. } => group.skip_gaps(&self.connection).await?,
            RedisReadMode::Standalone { reader, .. } => {
                let fetched = reader.read_and_verify(&self.connection, count).await?;
                self.queue(fetched);
                false
            }
        };
        if has_entries {
            self.fetch(FIRST_READ).await?;
        }

        match &mut self.reader {
            RedisReadMode::Group { group, .. } => group.on_loss = on_loss,
            RedisReadMode::Standalone { reader, .. } => reader.on_loss = on_loss,
        }
        Ok(())
    }

    /// Advances past an entry and returns the new position.
    fn advance(&mut self, index: usize, entry: &RedisStreamEntry) -> RedisPositionKind {
        let id = entry.id;
        match &mut self.reader {
            RedisReadMode::Standalone { reader, .. } => {
                let cursor = &mut reader.cursors[index];
                cursor.advance(id);
                let number = cursor.number;
                RedisPositionKind::Entry { id, number }
            }
            RedisReadMode::Group {
                group,
                session_id: opening,
                pending,
                ..
            } => RedisPositionKind::Given {
                group: group.name.clone(),
                session_id: *opening,
                count: pending[index].record_emitted(id),
                id,
            },
        }
    }

    fn position(
        &self,
        index: usize,
        entry_position: RedisPositionKind,
    ) -> Result<Position, ConnectorError> {
        let stream = self.streams[index].clone();
        let position = Position::for_part(
            self.generation,
            stream,
            &RedisStreamPosition(entry_position),
        );
        position.map_err(|error| {
            ConnectorError::new(ErrorKind::Internal, "cannot encode the source position")
                .with_source(error)
        })
    }

    /// Returns buffered entries from one stream at a time, because each stream has its own
    /// position.
    fn take_ready(&mut self, limit: ReadLimit) -> Result<Option<SourceBatch>, ConnectorError> {
        let Some((index, mut entries)) = self.ready.pop_front() else {
            return Ok(None);
        };
        let (mut messages, mut bytes) = (Vec::new(), 0);
        let mut position = None;
        while messages.len() < limit.messages.max(1)
            && let Some(entry) = entries.front()
        {
            bytes += entry.size();
            if !messages.is_empty() && bytes > limit.bytes {
                break;
            }
            let Some(entry) = entries.pop_front() else {
                break;
            };
            let entry_position = self.advance(index, &entry);
            let mut message = entry.into_message(&self.streams[index], &self.payload_field);
            if self.position_every_message {
                message.position = Some(self.position(index, entry_position)?);
            } else {
                position = Some(entry_position);
            }
            messages.push(message);
        }
        if !entries.is_empty() {
            self.ready.push_front((index, entries));
        }
        if let (Some(entry_position), Some(last)) = (position, messages.last_mut()) {
            last.position = Some(self.position(index, entry_position)?);
        }
        let position = messages.last().and_then(|last| last.position.clone());
        Ok(position.map(|position| SourceBatch { messages, position }))
    }
}

#[async_trait]
impl Source for RedisStreamSource {
    async fn read(&mut self, limit: ReadLimit) -> Result<ReadOutcome, ConnectorError> {
        if let Some(position) = self.initial_positions.pop_front() {
            let messages = Vec::new();
            return Ok(ReadOutcome::Batch(SourceBatch { messages, position }));
        }
        loop {
            if let Some(batch) = self.take_ready(limit)? {
                return Ok(ReadOutcome::Batch(batch));
            }
            self.fetch(limit).await?;
        }
    }

    fn mark_each(&mut self, enabled: bool) {
        self.position_every_message = enabled;
    }

    async fn acknowledge(&mut self, position: &Position) -> Result<(), ConnectorError> {
        let RedisReadMode::Group {
            group,
            session_id,
            pending,
            ack_connection,
            ..
        } = &mut self.reader
        else {
            // Without a group, the server stores no state for this source.
            return Ok(());
        };
        for (stream, pending) in self.streams.iter().zip(pending) {
            let Some(part) = position.part(stream) else {
                continue;
            };
            if let RedisStreamPosition(RedisPositionKind::Given {
                session_id: acked_session,
                count,
                ..
            }) = part.decode()?
                && acked_session == *session_id
            {
                pending
                    .acknowledge(ack_connection, &group.name, stream, count)
                    .await?;
            }
        }
        Ok(())
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        match &mut self.reader {
            RedisReadMode::Standalone {
                in_flight: fetching,
                ..
            } => *fetching = None,
            // Leave the consumer in the group: deleting it would discard its pending entries.
            RedisReadMode::Group {
                in_flight: fetching,
                ..
            } => *fetching = None,
        }
        Ok(())
    }

    fn report(&self) -> SourceReport {
        let mut report = SourceReport::default();
        match &self.reader {
            RedisReadMode::Standalone { reader, .. } => {
                report.phase = "reading".into();
                let backlog_gauge = reader
                    .backlog
                    .map(|backlog| SourceGauge::new("entries_behind", backlog as f64));
                report.gauges.extend(backlog_gauge);
                report.warning.clone_from(&reader.last_loss);
            }
            RedisReadMode::Group { group, .. } => {
                report.phase = "reading as a consumer group member".into();
                let removed = group.removed;
                report
                    .gauges
                    .push(SourceGauge::new("entries_lost", removed as f64));
                let removal = (removed > 0).then(|| {
                    format!("{removed} entries were trimmed or deleted before they were delivered")
                });
                report.warning = group.last_loss.clone().or(removal);
            }
        }
        report
    }
}

#[async_trait]
impl SourceConnector for RedisStreamSource {
    const SPEC: ConnectorSpec = ConnectorSpec {
        kind: "redis",
        title: "Redis Streams",
        summary: "Reads Redis streams, either directly or as a member of a consumer group.",
        stability: ConnectorStability::Stable,
        locality: ConnectorLocality::Any,
        confirms: SinkDurability::Durable,
        repeats: DeliveryGuarantee::AtLeastOnce,
        rereadable: true,
        partial: false,
    };
    const VERIFIED: Option<&'static str> = Some("Redis 7.0");
    type Config = RedisSourceConfig;
    type At = RedisStreamPosition;

    async fn open(
        config: Self::Config,
        position: Option<Position>,
        cx: SourceContext,
    ) -> Result<Self, ConnectorError> {
        open::source(config, position, &cx).await
    }

    async fn open_after_gap(
        config: Self::Config,
        position: Option<Position>,
        cx: SourceContext,
        _: GapRemedy,
    ) -> Result<Self, ConnectorError> {
        open::after_gap(config, position, &cx).await
    }

    async fn probe(config: &Self::Config) -> Result<(), ConnectorError> {
        let connection = topology::connect(&config.server).await?;
        connection.query(cmd("PING"), "pinging the server").await?;
        Ok(())
    }

    fn terms(config: &Self::Config) -> SourceCapabilities {
        let capabilities = SourceCapabilities::of(&Self::SPEC)
            .with_partitions()
            .with_gap_remedies(&[GapRemedy::Accept]);
        match config.group {
            Some(_) => capabilities.resumes(ResumeMode::Redelivers),
            None => capabilities,
        }
    }

    async fn check(config: &Self::Config) -> Result<Vec<PreflightFinding>, ConnectorError> {
        let mut findings = preflight::server(&topology::connect(&config.server).await?).await?;
        for stream in config.streams() {
            let connection = topology::connect_for(&config.server, &stream).await?;
            findings.extend(preflight::source_stream(&connection, &stream).await?);
        }
        Ok(findings)
    }

    async fn discover(config: &Self::Config) -> Result<Vec<Dataset>, ConnectorError> {
        preflight::discover(&config.server).await
    }

    async fn sample(
        config: &Self::Config,
        dataset: &Dataset,
        count: usize,
    ) -> Result<Vec<Message>, ConnectorError> {
        let connection = topology::connect_for(&config.server, &dataset.name).await?;
        preflight::sample(&connection, &dataset.name, count, &config.payload_field).await
    }
}
