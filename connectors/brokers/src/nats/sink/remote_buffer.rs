//! A remote buffer backed by a dedicated stream with a single writer.
//!
//! Each message carries the expected previous sequence, so the server rejects writes from a fenced
//! owner. After an outage, the stream is read to find out which of the last messages were stored.

mod reader;

use std::{future::IntoFuture as _, time::Duration};

use async_nats::{
    header::NATS_MESSAGE_ID,
    jetstream::{
        Context,
        context::{CreateStreamErrorKind, PublishErrorKind},
        message::PublishMessage,
        stream::{Config, DiscardPolicy},
    },
};
use async_trait::async_trait;
use bytes::Bytes;
use hermod_sdk::{
    ConnectorError, ErrorKind, RemoteLog, RemoteLogDurability, RemoteLogName, RemoteLogReader,
};

use super::NatsOptions;
use crate::nats::{client::NatsConnection, error};
use reader::{NatsBufferLocation, NatsBufferReader, NatsBufferSession, read_entries};

/// Number of messages fetched at a time.
const FETCH_SIZE: usize = 32;
/// Maximum entry size. Larger entries only make retries more expensive.
const MAX_ENTRY_BYTES: usize = 512 << 10;
/// Part of the server's maximum payload reserved for headers.
const HEADER_BYTES: usize = 1 << 10;
/// Number of takeover attempts while another node is still writing.
const TAKEOVER_ATTEMPTS: usize = 20;

/// A remote buffer stored in a JetStream stream.
pub(crate) struct NatsRemoteBuffer {
    options: NatsOptions,
    location: NatsBufferLocation,
    session: Option<NatsBufferSession>,
    guarantee: RemoteLogDurability,
    max_entry_bytes: usize,
    /// Distinguishes this owner's messages from those of other owners.
    owner_id: String,
    /// Number of messages that this owner has written.
    message_count: u64,
    /// Sequence of the last message in the stream.
    last_sequence: u64,
    /// Number of entries already stored from the append being retried.
    stored_before_retry: usize,
    /// Whether unacknowledged entries may have been stored.
    in_doubt: bool,
    /// Half-open range of the sequences that are still to be read.
    unread: (u64, u64),
}

impl NatsRemoteBuffer {
    /// Takes ownership of the buffer, creating its stream if necessary.
    pub(crate) async fn open(
        options: &NatsOptions,
        name: &RemoteLogName,
    ) -> Result<Self, ConnectorError> {
        let location = NatsBufferLocation::new(options, name)?;
        let connection = NatsConnection::open(&options.access).await?;
        let context = connection.jetstream(&options.access, options.domain.as_deref());
        let info = connection
            .run(get_or_create_stream(&context, &location, name.copies))
            .await?;
        let replicas = info.config.num_replicas.max(1);
        if name
            .copies
            .is_some_and(|required| replicas < usize::from(required))
        {
            let message = format!(
                "stream `{}` has too few replicas ({replicas})",
                location.stream
            );
            let required = name.copies.unwrap_or(1);
            let hint = format!("nats stream edit {} --replicas {required}", location.stream);
            return Err(ConnectorError::new(ErrorKind::Invalid, message).with_remedy(hint));
        }
        let max_payload = connection
            .client
            .server_info()
            .max_payload
            .saturating_sub(HEADER_BYTES);
        let mut buffer = Self {
            session: None,
            guarantee: durability_guarantee(replicas as u32),
            max_entry_bytes: max_payload.clamp(HEADER_BYTES, MAX_ENTRY_BYTES),
            owner_id: connection.client.new_inbox(),
            message_count: 0,
            last_sequence: info.state.last_sequence,
            stored_before_retry: 0,
            in_doubt: false,
            unread: (info.state.first_sequence.max(1), 0),
            options: options.clone(),
            location,
        };
        drop(connection);
        buffer.take_over().await?;
        buffer.unread.1 = buffer.last_sequence;
        Ok(buffer)
    }

    /// Appends a marker message from this owner, which fences all other writers.
    async fn take_over(&mut self) -> Result<(), ConnectorError> {
        for _ in 0..TAKEOVER_ATTEMPTS {
            let session = self.session().await?;
            let info = session.stream.get_info();
            let info = session
                .connection
                .run(async { info.await.map_err(|error| error::request_error(&error)) });
            self.last_sequence = info.await?.state.last_sequence;
            self.in_doubt = false;
            match self.append(&[Bytes::new()]).await {
                Ok(()) => return Ok(()),
                Err(error) => {
                    tracing::debug!(
                        error = error.report(),
                        "remote buffer is still being written by another owner"
                    );
                }
            }
            self.stored_before_retry = 0;
        }
        let message = format!(
            "cannot take over `{}`: another node keeps writing to it",
            self.location.stream
        );
        Err(ConnectorError::new(ErrorKind::Unavailable, message))
    }

    async fn session(&mut self) -> Result<&mut NatsBufferSession, ConnectorError> {
        let session = match self.session.take() {
            Some(session) => session,
            None => NatsBufferSession::open(&self.options, &self.location).await?,
        };
        Ok(self.session.insert(session))
    }

    /// Determines which of the unacknowledged entries were stored.
    async fn resolve_in_doubt(&mut self) -> Result<(), ConnectorError> {
        // Messages still in flight on the old connection will be rejected or deduplicated by ID.
        self.session = None;
        let (owner, mut count, mut last_sequence) = (
            self.owner_id.clone(),
            self.message_count,
            self.last_sequence,
        );
        let session = self.session().await?;
        let lookup = async {
            let info = session.stream.get_info().await;
            let end = info
                .map_err(|error| error::request_error(&error))?
                .state
                .last_sequence;
            while last_sequence < end {
                let stored = session.stream.get_raw_message(last_sequence + 1).await;
                let id = match &stored {
                    Ok(stored) => stored.headers.get(NATS_MESSAGE_ID),
                    Err(error) => return Err(error::request_error(error)),
                };
                if id.is_none_or(|id| id.as_str() != format!("{owner}:{}", count + 1)) {
                    return Err(ConnectorError::new(
                        ErrorKind::Fenced,
                        "another node has taken over the buffer",
                    ));
                }
                (last_sequence, count) = (last_sequence + 1, count + 1);
            }
            Ok((last_sequence, count))
        };
        let (last_sequence, count) = session.connection.run(lookup).await?;
        self.stored_before_retry += (count - self.message_count) as usize;
        (self.last_sequence, self.message_count) = (last_sequence, count);
        self.in_doubt = false;
        Ok(())
    }

    /// Publishes entries, each conditional on the previous sequence, and waits for all
    /// acknowledgments.
    async fn send(&mut self, entries: &[Bytes]) -> Result<(), ConnectorError> {
        let (owner, count, last_sequence) = (
            self.owner_id.clone(),
            self.message_count,
            self.last_sequence,
        );
        let subject = self.location.subject.clone();
        let session = self.session().await?;
        let publish = async {
            let mut acks = Vec::with_capacity(entries.len());
            for (entry, index) in entries.iter().zip(0_u64..) {
                let message = PublishMessage::build()
                    .payload(entry.clone())
                    .message_id(format!("{owner}:{}", count + index + 1))
                    .expected_last_sequence(last_sequence + index);
                let sent = session.context.send_publish(subject.clone(), message).await;
                let sent = sent.map_err(|error| publish_error(&error))?;
                acks.push(sent.into_future());
            }
            for (ack, index) in acks.into_iter().zip(1..) {
                let stored = ack.await.map_err(|error| publish_error(&error))?;
                if stored.sequence != last_sequence + index {
                    let message = "a remote buffer entry was stored at an unexpected sequence";
                    return Err(ConnectorError::new(ErrorKind::Unavailable, message));
                }
            }
            Ok(())
        };
        session.connection.run(publish).await
    }
}

/// Converts a publish error, including the server's reason, such as a full stream.
fn publish_error(error: &async_nats::error::Error<PublishErrorKind>) -> ConnectorError {
    let cause =
        std::error::Error::source(error).map_or_else(String::new, |cause| format!(": {cause}"));
    let message = format!("a remote buffer entry was sent but not acknowledged: {error}{cause}");
    ConnectorError::new(ErrorKind::Unavailable, message)
}

fn durability_guarantee(replicas: u32) -> RemoteLogDurability {
    let description = match replicas {
        1 => {
            "each message is stored on one NATS server, which syncs it to disk within two minutes, \
         or immediately with `sync_interval: always`"
                .to_owned()
        }
        replicas => format!(
            "each message is stored on a majority of {replicas} NATS servers, which sync it to \
             disk within two minutes, or immediately with `sync_interval: always`"
        ),
    };
    RemoteLogDurability::new(replicas, false, description)
}

async fn get_or_create_stream(
    context: &Context,
    location: &NatsBufferLocation,
    replicas: Option<u8>,
) -> Result<async_nats::jetstream::stream::Info, ConnectorError> {
    if let Ok(stream) = context.get_stream(&location.stream).await {
        return Ok(stream.cached_info().clone());
    }
    let config = Config {
        name: location.stream.clone(),
        subjects: vec![location.subject.clone()],
        num_replicas: replicas.map_or(1, usize::from),
        // When the stream is full, reject new messages instead of discarding old ones.
        discard: DiscardPolicy::New,
        duplicate_window: Duration::from_mins(2),
        description: Some("Buffer of a workflow of Hermod; written by its owner only".to_owned()),
        ..Config::default()
    };
    let created = context.create_stream(config).await;
    let stream = created.map_err(|error| match error.kind() {
        CreateStreamErrorKind::JetStream(error) => {
            error::api_error(&format!("stream `{}`", location.stream), &error)
        }
        _ => error::request_error(&error),
    })?;
    Ok(stream.cached_info().clone())
}

#[async_trait]
impl RemoteLog for NatsRemoteBuffer {
    fn entry_bytes_max(&self) -> usize {
        self.max_entry_bytes
    }

    fn promise(&self) -> RemoteLogDurability {
        self.guarantee.clone()
    }

    async fn read(&mut self) -> Result<Vec<(u64, Bytes)>, ConnectorError> {
        let (next, end) = self.unread;
        let subject = self.location.subject.clone();
        let session = self.session().await?;
        let entries = read_entries(session, &subject, next..end, FETCH_SIZE).await;
        let entries = entries.inspect_err(|_| self.session = None)?;
        self.unread.0 = entries.last().map_or(end, |(last, _)| last + 1);
        Ok(entries)
    }

    async fn end(&mut self) -> Result<u64, ConnectorError> {
        Ok(self.last_sequence + 1)
    }

    async fn append(&mut self, entries: &[Bytes]) -> Result<(), ConnectorError> {
        if self.in_doubt {
            self.resolve_in_doubt().await?;
        }
        let unwritten = entries.get(self.stored_before_retry..).unwrap_or_default();
        if !unwritten.is_empty() {
            if let Err(error) = self.send(unwritten).await {
                self.in_doubt = true;
                return Err(error);
            }
            self.message_count += unwritten.len() as u64;
            self.last_sequence += unwritten.len() as u64;
        }
        self.stored_before_retry = 0;
        Ok(())
    }

    async fn forget(&mut self, before: u64) -> Result<(), ConnectorError> {
        let session = self.session().await?;
        let purge = async {
            let result = session.stream.purge().sequence(before).await;
            result
                .map(drop)
                .map_err(|error| error::request_error(&error))
        };
        let result = session.connection.run(purge).await;
        result.inspect_err(|_| self.session = None)
    }

    fn reader(&self) -> Option<Box<dyn RemoteLogReader>> {
        Some(Box::new(NatsBufferReader {
            options: self.options.clone(),
            location: self.location.clone(),
            session: None,
        }))
    }
}
