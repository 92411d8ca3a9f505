//! The sink's connection and its in-flight messages.

use std::{
    collections::{BTreeSet, HashMap, VecDeque},
    future::IntoFuture as _,
    pin::{Pin, pin},
    sync::atomic::{AtomicBool, Ordering},
    time::{Duration, Instant},
};

use async_nats::{
    HeaderValue, Subject,
    header::NATS_MESSAGE_ID,
    jetstream::{
        self, Context, ErrorCode,
        context::{
            GetStreamByNameErrorKind::NotFound, PublishAckFuture, PublishError, PublishErrorKind,
        },
        message::PublishMessage,
    },
};
use hermod_connectors_kit::outcome::{retry_outcome, write_result};
use hermod_sdk::{
    Batch, ConnectorError, ErrorCause, ErrorKind, Message, RecordOutcome, SinkWriteResult,
};

use super::{
    config::NatsOptions,
    duplicate::{self, NatsDuplicate},
    recent_ids::RecentMessageIds,
};
use crate::nats::{client::NatsConnection, headers, subject::NatsSubjectRoute};

/// Minimum number of recent IDs to read. A batch interrupted by a crash may have been larger than
/// the first batch after it.
const MIN_RECENT_IDS: u64 = 8192;

/// Whether messages may have been stored without being acknowledged.
#[derive(Clone, Copy, Debug)]
pub(crate) enum UnacknowledgedPublishes {
    None,
    /// Messages first published at this time.
    Since(Instant),
    /// Messages from a previous run, of unknown age.
    FromPreviousRun,
}

pub(crate) struct JetStreamPublisher {
    connection: NatsConnection,
    context: Context,
    options: NatsOptions,
    recent_ids: RecentMessageIds,
    was_denied: AtomicBool,
}

/// A published message that is awaiting its acknowledgment.
type PendingPublishAck = (usize, <PublishAckFuture as IntoFuture>::IntoFuture);

/// State of a batch while it is being published.
struct NatsBatchProgress<'a> {
    batch: &'a Batch,
    outcomes: Vec<RecordOutcome>,
    in_flight: VecDeque<PendingPublishAck>,
    duplicates: Vec<NatsDuplicate<'a>>,
    /// Messages whose subject had no responders.
    no_responders: Vec<usize>,
    /// The reason that the rest of the batch is not published.
    blocked_reason: Option<String>,
}

impl JetStreamPublisher {
    pub(crate) async fn open(options: &NatsOptions) -> Result<Self, ConnectorError> {
        let connection = NatsConnection::open(&options.access).await?;
        Ok(Self {
            context: connection.jetstream(&options.access, options.domain.as_deref()),
            connection,
            options: options.clone(),
            recent_ids: RecentMessageIds::default(),
            was_denied: AtomicBool::new(false),
        })
    }

    /// Reads the IDs of recently stored messages if the server's deduplication window may have
    /// expired.
    pub(crate) async fn load_recent_ids(
        &mut self,
        route: &NatsSubjectRoute,
        batch: &Batch,
        unacknowledged: UnacknowledgedPublishes,
    ) -> Result<(), ConnectorError> {
        /// The shortest deduplication window that a server is likely to have, less a margin for its
        /// clock.
        const SAFE_DEDUP_WINDOW: Duration = Duration::from_mins(1);

        match unacknowledged {
            UnacknowledgedPublishes::None => return Ok(()),
            UnacknowledgedPublishes::Since(started) if started.elapsed() < SAFE_DEDUP_WINDOW => {
                return Ok(());
            }
            UnacknowledgedPublishes::Since(_) | UnacknowledgedPublishes::FromPreviousRun => {}
        }
        let subjects = batch.records.iter();
        let subjects = subjects.filter_map(|record| route.subject(&record.message).ok());
        let subjects: BTreeSet<String> = subjects.map(|subject| subject.to_string()).collect();
        let limit = MIN_RECENT_IDS.max(2 * batch.records.len() as u64);
        let timeout = self.options.access.timeout();
        let read = RecentMessageIds::read(&self.context, &subjects, limit, timeout);
        match self.connection.run(read).await {
            Ok(recent_ids) => self.recent_ids = recent_ids,
            // A publish-only user is a valid setup.
            Err(error) if error.kind() == ErrorKind::ACTION_REQUIRED => {
                tracing::warn!(
                    error = %error.report(),
                    "cannot read the streams; messages stored before a long outage may be duplicated"
                );
                *self = Self::open(&self.options).await?;
            }
            Err(error) => return Err(error),
        }
        Ok(())
    }

    pub(crate) async fn send(
        &mut self,
        route: &NatsSubjectRoute,
        batch: &Batch,
        dropped: &mut Vec<hermod_sdk::Text>,
    ) -> Result<SinkWriteResult, ConnectorError> {
        let mut progress = NatsBatchProgress::new(batch);
        let mut found_duplicate = false;
        let mut fault = pin!(self.connection.wait_for_fault());
        for (index, record) in batch.records.iter().enumerate() {
            while progress.in_flight.len() >= self.options.max_in_flight {
                progress.await_oldest_ack(route, self, &mut fault).await?;
            }
            if progress.blocked_reason.is_some() || !progress.no_responders.is_empty() {
                progress.retry_from(index);
                break;
            }
            let (subject, message) = match self.prepare(route, &record.message) {
                Ok(prepared) => prepared,
                Err(reason) => {
                    progress.outcomes[index] = RecordOutcome::Rejected { reason };
                    continue;
                }
            };
            let id = self.options.dedup_id(&record.message, &subject);
            if let Some(original) = self.recent_ids.find(&subject, &id) {
                found_duplicate = true;
                let duplicate =
                    NatsDuplicate::new(&self.options, (index, &record.message), subject, original);
                progress.duplicates.push(duplicate);
                continue;
            }
            let sent = tokio::select! {
                biased;
                sent = self.context.send_publish(subject, message) => sent,
                fault = &mut fault => return Err(fault),
            };
            match sent {
                Ok(ack) => progress.in_flight.push_back((index, ack.into_future())),
                Err(error) if error.kind() == PublishErrorKind::MaxPayloadExceeded => {
                    let reason = format!(
                        "exceeds the server's maximum payload size: {}",
                        cause_message(&error)
                    );
                    progress.outcomes[index] = RecordOutcome::Rejected { reason };
                }
                Err(error) => return Err(unacknowledged_error(&error)),
            }
        }
        while !progress.in_flight.is_empty() {
            progress.await_oldest_ack(route, self, &mut fault).await?;
        }
        if !found_duplicate && !self.recent_ids.is_empty() {
            self.recent_ids = RecentMessageIds::default();
        }
        self.resolve(progress, route, dropped).await
    }

    /// Returns the result of a batch whose acknowledgments have all arrived.
    async fn resolve(
        &self,
        mut progress: NatsBatchProgress<'_>,
        route: &NatsSubjectRoute,
        dropped: &mut Vec<hermod_sdk::Text>,
    ) -> Result<SinkWriteResult, ConnectorError> {
        let batch = progress.batch;
        let duplicates = std::mem::take(&mut progress.duplicates);
        let mut outcomes = self
            .connection
            .run(progress.finish(&self.context, route))
            .await?;
        for (index, outcome) in self.verify_duplicates(duplicates).await? {
            if outcome == RecordOutcome::Written {
                dropped.push(batch.records[index].message.id.clone());
            }
            outcomes[index] = outcome;
        }
        Ok(write_result(outcomes))
    }

    /// Returns the likeliest reason why a message was not acknowledged. The server reports a
    /// subject without a stream only if nobody subscribes to it either.
    async fn explain_missing_ack(&self, subject: &str, error: &PublishError) -> ConnectorError {
        let lookup = async { Ok(self.context.stream_by_subject(subject).await) };
        match self.connection.run(lookup).await {
            Ok(Err(lookup_error)) if lookup_error.kind() == NotFound => {
                ConnectorError::new(ErrorKind::Unavailable, no_stream_reason(subject))
                    .with_cause(ErrorCause::MissingObject)
            }
            _ => unacknowledged_error(error),
        }
    }

    /// Returns whether the connection reported a fault that the last batch survived.
    pub(crate) fn must_reconnect(&self) -> bool {
        self.was_denied.load(Ordering::Relaxed)
    }

    async fn verify_duplicates(
        &self,
        duplicates: Vec<NatsDuplicate<'_>>,
    ) -> Result<Vec<(usize, RecordOutcome)>, ConnectorError> {
        if duplicates.is_empty() {
            return Ok(Vec::new());
        }
        let unverified = duplicates
            .iter()
            .map(|duplicate| (duplicate.index, RecordOutcome::Written));
        let unverified = unverified.collect();
        let verified = async { Ok(duplicate::verify_all(&self.context, duplicates).await) };
        match self.connection.run(verified).await {
            // A publish-only user is a valid setup.
            Err(error) if error.kind() == ErrorKind::ACTION_REQUIRED => {
                tracing::warn!(
                    error = %error.report(),
                    "cannot compare duplicates with their originals, so only their IDs are known to match"
                );
                self.was_denied.store(true, Ordering::Relaxed);
                Ok(unverified)
            }
            result => result,
        }
    }

    /// Returns the subject and message to publish, or the reason the message cannot be sent.
    fn prepare(
        &self,
        route: &NatsSubjectRoute,
        message: &Message,
    ) -> Result<(Subject, PublishMessage), String> {
        let subject = route.subject(message)?;
        let mut headers = headers::encode(message)?;
        let id = self.options.dedup_id(message, &subject);
        let id = id.parse::<HeaderValue>();
        let id = id.map_err(|_| {
            "the message ID contains a line break, which NATS does not support".to_owned()
        })?;
        headers.insert(NATS_MESSAGE_ID, id);
        let payload = self.options.format.body(message);
        let message = PublishMessage::build().payload(payload).headers(headers);
        Ok((subject, message))
    }
}

impl<'a> NatsBatchProgress<'a> {
    fn new(batch: &'a Batch) -> Self {
        Self {
            batch,
            outcomes: vec![RecordOutcome::Written; batch.records.len()],
            in_flight: VecDeque::new(),
            duplicates: Vec::new(),
            no_responders: Vec::new(),
            blocked_reason: None,
        }
    }

    /// Marks all messages from `index` onward for retry.
    fn retry_from(&mut self, index: usize) {
        let reason = self.blocked_reason.as_deref();
        let reason = reason.unwrap_or("blocked by an earlier message that no stream accepted");
        for outcome in &mut self.outcomes[index..] {
            *outcome = retry_outcome(reason);
        }
    }

    /// Waits for the acknowledgment of the oldest in-flight message.
    async fn await_oldest_ack(
        &mut self,
        route: &NatsSubjectRoute,
        publisher: &JetStreamPublisher,
        fault: &mut Pin<&mut (impl Future<Output = ConnectorError> + Send)>,
    ) -> Result<(), ConnectorError> {
        let Some((index, mut ack)) = self.in_flight.pop_front() else {
            return Ok(());
        };
        let ack = tokio::select! {
            biased;
            ack = &mut ack => ack,
            fault = fault => return Err(fault),
        };
        let message = &self.batch.records[index].message;
        match ack {
            Ok(publish_ack) if publish_ack.duplicate => {
                let subject = route.subject(message).unwrap_or_else(|_| "".into());
                let original = (publish_ack.stream, publish_ack.sequence);
                self.duplicates.push(NatsDuplicate::new(
                    &publisher.options,
                    (index, message),
                    subject,
                    original,
                ));
            }
            Ok(_) => {}
            Err(error) if error.kind() == PublishErrorKind::StreamNotFound => {
                self.no_responders.push(index);
            }
            Err(error) => {
                let Some(outcome) = rejection_outcome(&error) else {
                    let subject = route.subject(message).unwrap_or_else(|_| "".into());
                    return Err(publisher.explain_missing_ack(&subject, &error).await);
                };
                if let RecordOutcome::Retry { reason, .. } = &outcome {
                    self.blocked_reason.get_or_insert_with(|| reason.clone());
                }
                self.outcomes[index] = outcome;
            }
        }
        Ok(())
    }

    /// Resolves the outcomes that the acknowledgments alone did not determine.
    async fn finish(
        mut self,
        context: &Context,
        route: &NatsSubjectRoute,
    ) -> Result<Vec<RecordOutcome>, ConnectorError> {
        let mut by_subject: HashMap<String, RecordOutcome> = HashMap::new();
        for index in self.no_responders {
            let subject = route.subject(&self.batch.records[index].message);
            let subject = subject.map_or_else(|_| String::new(), |subject| subject.to_string());
            let outcome = match by_subject.get(&subject) {
                Some(outcome) => outcome.clone(),
                None => no_responders_outcome(context, &subject, route.fixed().is_some()).await,
            };
            by_subject.insert(subject, outcome.clone());
            self.outcomes[index] = outcome;
        }
        Ok(self.outcomes)
    }
}

/// Returns the outcome of a message whose subject had no responders, which happens briefly during a
/// leader election.
async fn no_responders_outcome(
    context: &Context,
    subject: &str,
    is_fixed_subject: bool,
) -> RecordOutcome {
    let stream_name = context.stream_by_subject(subject).await;
    let is_missing = matches!(&stream_name, Err(error) if error.kind() == NotFound);
    let reason = match stream_name {
        Ok(name) => format!("stream `{name}` is not responding"),
        Err(_) => no_stream_reason(subject),
    };
    if is_missing && !is_fixed_subject {
        // Messages for other subjects must not be blocked by this one.
        return RecordOutcome::Rejected { reason };
    }
    retry_outcome(reason)
}

/// Returns the outcome of a message that the server rejected, or `None` if the server did not
/// respond. Source: `server/errors.json` in nats-server.
fn rejection_outcome(error: &PublishError) -> Option<RecordOutcome> {
    let cause = std::error::Error::source(error)?;
    let cause = cause.downcast_ref::<jetstream::Error>()?;
    let reason = cause.to_string();
    Some(match cause.error_code() {
        ErrorCode::STREAM_MESSAGE_EXCEEDS_MAXIMUM | ErrorCode::STREAM_HEADER_EXCEEDS_MAXIMUM => {
            RecordOutcome::Rejected { reason }
        }
        // The stream is full, leaderless or sealed, which is not specific to this message.
        _ => retry_outcome(reason),
    })
}

fn no_stream_reason(subject: &str) -> String {
    format!(
        "no stream is bound to subject `{subject}`. To fix it, run: nats stream add --subjects \
         \"{subject}\""
    )
}

fn cause_message(error: &PublishError) -> String {
    let cause = std::error::Error::source(error);
    cause.map_or_else(|| error.to_string(), ToString::to_string)
}

fn unacknowledged_error(error: &PublishError) -> ConnectorError {
    let message = format!("a message was sent but not acknowledged: {error}");
    ConnectorError::new(ErrorKind::Unavailable, message)
}
