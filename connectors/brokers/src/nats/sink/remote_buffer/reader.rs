//! Reads a remote buffer, possibly concurrently with its writer.

use std::ops::Range;

use async_nats::jetstream::{
    Context,
    stream::{RawMessageErrorKind, Stream},
};
use async_trait::async_trait;
use bytes::Bytes;
use futures_util::{StreamExt as _, TryStreamExt as _};
use hermod_sdk::{ConnectorError, ErrorKind, RemoteLogName, RemoteLogReader};

use super::FETCH_SIZE;
use crate::nats::{client::NatsConnection, error, sink::NatsOptions, subject::buffer_subject};

/// The stream name and subject of a remote buffer.
#[derive(Clone)]
pub(crate) struct NatsBufferLocation {
    pub(crate) stream: String,
    pub(crate) subject: String,
}

/// A connection to a remote buffer's stream.
pub(crate) struct NatsBufferSession {
    pub(crate) connection: NatsConnection,
    pub(crate) context: Context,
    pub(crate) stream: Stream<()>,
}

impl NatsBufferSession {
    pub(crate) async fn open(
        options: &NatsOptions,
        location: &NatsBufferLocation,
    ) -> Result<Self, ConnectorError> {
        let connection = NatsConnection::open(&options.access).await?;
        let context = connection.jetstream(&options.access, options.domain.as_deref());
        let name = &location.stream;
        let stream = context.get_stream_no_info(name).await;
        Ok(Self {
            stream: stream.map_err(|error| error::stream_error(name, &error))?,
            connection,
            context,
        })
    }
}

impl NatsBufferLocation {
    pub(crate) fn new(options: &NatsOptions, name: &RemoteLogName) -> Result<Self, ConnectorError> {
        let route = options.route()?;
        let subject = route.fixed().ok_or_else(|| {
            let message =
                "the subject depends on the message, so it cannot be used for a remote buffer";
            ConnectorError::new(ErrorKind::Invalid, message)
                .with_remedy("set a fixed `subject`, such as `hermod.buffer`")
        })?;
        let subject = buffer_subject(subject, &name.workflow);
        Ok(Self {
            stream: subject.replace('.', "="),
            subject,
        })
    }
}

/// Reads a remote buffer over its own connection, concurrently with the owner.
pub(crate) struct NatsBufferReader {
    pub(crate) options: NatsOptions,
    pub(crate) location: NatsBufferLocation,
    pub(crate) session: Option<NatsBufferSession>,
}

#[async_trait]
impl RemoteLogReader for NatsBufferReader {
    async fn read(
        &mut self,
        range: Range<u64>,
        limit: usize,
    ) -> Result<Vec<(u64, Bytes)>, ConnectorError> {
        let session = match self.session.take() {
            Some(session) => session,
            None => NatsBufferSession::open(&self.options, &self.location).await?,
        };
        let entries = read_entries(&session, &self.location.subject, range, limit).await?;
        // After an error, the next call opens a new connection.
        self.session = Some(session);
        Ok(entries)
    }
}

/// Returns the next entries in a range, skipping takeover markers.
pub(crate) async fn read_entries(
    session: &NatsBufferSession,
    subject: &str,
    range: Range<u64>,
    limit: usize,
) -> Result<Vec<(u64, Bytes)>, ConnectorError> {
    let mut next = range.start;
    while next < range.end {
        let fetch = fetch_messages(&session.stream, subject, next..range.end, limit);
        let messages = session.connection.run(fetch).await?;
        let Some((last, _)) = messages.last() else {
            break;
        };
        next = last + 1;
        let entries = messages.into_iter().filter(|(_, entry)| !entry.is_empty());
        let entries: Vec<_> = entries.collect();
        if !entries.is_empty() {
            return Ok(entries);
        }
    }
    Ok(Vec::new())
}

/// Returns the next messages in a range. Each is fetched directly, because a consumer could be
/// placed on an unreachable server.
async fn fetch_messages(
    stream: &Stream<()>,
    subject: &str,
    range: Range<u64>,
    limit: usize,
) -> Result<Vec<(u64, Bytes)>, ConnectorError> {
    // A previous owner may have just purged the start of the range.
    let first = stream.get_first_raw_message_by_subject(subject, range.start);
    let first = match first.await {
        Ok(first) if first.sequence < range.end => first,
        Ok(_) => return Ok(Vec::new()),
        // I6: if the stream ends before the range does, data is missing, temporarily or
        // permanently.
        Err(error) if error.kind() == RawMessageErrorKind::NoMessageFound => {
            let message = format!(
                "cannot read the messages of `{subject}` from sequence {}",
                range.start
            );
            return Err(ConnectorError::new(ErrorKind::Unavailable, message));
        }
        Err(error) => return Err(error::request_error(&error)),
    };
    let rest = (first.sequence + 1..range.end).take(limit.clamp(1, FETCH_SIZE) - 1);
    let rest = futures_util::stream::iter(rest).map(|sequence| stream.get_raw_message(sequence));
    let rest = rest
        .buffered(FETCH_SIZE)
        .map_err(|error| error::request_error(&error));
    let mut messages = vec![(first.sequence, first.payload)];
    messages.extend(
        rest.map_ok(|message| (message.sequence, message.payload))
            .try_collect::<Vec<_>>()
            .await?,
    );
    Ok(messages)
}
