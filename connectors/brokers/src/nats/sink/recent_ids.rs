//! Finds out which of the messages about to be published are already stored.
//!
//! The server deduplicates IDs only within a window, two minutes by default. After a longer outage
//! or a slow restart, a message that was stored but not acknowledged would be stored again.

use std::{
    collections::{BTreeSet, HashMap},
    time::Duration,
};

use async_nats::{
    header::NATS_MESSAGE_ID,
    jetstream::{
        Context,
        consumer::{AckPolicy, DeliverPolicy, pull},
        stream::RetentionPolicy,
    },
};
use futures_util::StreamExt as _;
use hermod_sdk::ConnectorError;

use crate::nats::{client::find_stream_name, error};

/// Maximum number of subjects to look up streams for. Each costs a request, and batches rarely span
/// more (I9).
const MAX_SUBJECTS: usize = 64;

/// The stream and sequence of the most recent messages, by subject and ID.
#[derive(Default)]
pub(crate) struct RecentMessageIds(HashMap<(String, String), (String, u64)>);

impl RecentMessageIds {
    /// Reads the IDs of the last `limit` messages of each stream that is bound to one of the
    /// subjects.
    pub(crate) async fn read(
        context: &Context,
        subjects: &BTreeSet<String>,
        limit: u64,
        read_timeout: Duration,
    ) -> Result<Self, ConnectorError> {
        let mut ids = Self::default();
        let mut streams = BTreeSet::new();
        for subject in subjects.iter().take(MAX_SUBJECTS) {
            // A missing stream is reported when publishing.
            streams.extend(find_stream_name(context, subject).await?);
        }
        for name in streams {
            let read_future = ids.read_stream(context, &name, limit);
            if let Ok(result) = tokio::time::timeout(read_timeout, read_future).await {
                result?;
            } else {
                tracing::warn!(
                    stream = %name,
                    "timed out reading recent message IDs; the stream may get duplicates"
                );
            }
        }
        Ok(ids)
    }

    async fn read_stream(
        &mut self,
        context: &Context,
        name: &str,
        limit: u64,
    ) -> Result<(), ConnectorError> {
        let stream = context.get_stream(name).await;
        let stream = stream.map_err(|error| error::stream_error(name, &error))?;
        let info = stream.cached_info();
        // Under other retention policies, an extra consumer would affect which messages are kept.
        if info.state.messages == 0 || info.config.retention != RetentionPolicy::Limits {
            return Ok(());
        }
        let first = info.state.last_sequence.saturating_sub(limit) + 1;
        let config = pull::Config {
            deliver_policy: DeliverPolicy::ByStartSequence {
                start_sequence: first.max(info.state.first_sequence).max(1),
            },
            ack_policy: AckPolicy::None,
            headers_only: true,
            memory_storage: true,
            inactive_threshold: Duration::from_secs(30),
            ..pull::Config::default()
        };
        let to_error = |error| error::consumer_error(name, &error);
        let consumer = stream.create_consumer(config).await.map_err(to_error)?;
        // Request the exact count, since the server does not always signal that there are no more
        // messages.
        let count = consumer.cached_info().num_pending as usize;
        let fetched = consumer.fetch().max_messages(count.max(1)).messages();
        if count > 0 {
            let mut messages = fetched
                .await
                .map_err(|error| error::request_error(&error))?;
            while let Some(message) = messages.next().await {
                // A missed ID would cause a duplicate.
                let message = message.map_err(|error| error::request_error(&*error))?;
                let headers = message.headers.as_ref();
                if let Some(id) = headers.and_then(|headers| headers.get(NATS_MESSAGE_ID)) {
                    let subject = message.subject.to_string();
                    let info = message
                        .info()
                        .map_err(|error| error::request_error(&*error))?;
                    self.0.insert(
                        (subject, id.as_str().to_owned()),
                        (name.to_owned(), info.stream_sequence),
                    );
                }
            }
        }
        let name = &consumer.cached_info().name;
        stream.delete_consumer(name).await.map_err(to_error)?;
        Ok(())
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn find(&self, subject: &str, id: &str) -> Option<(String, u64)> {
        if self.0.is_empty() {
            return None;
        }
        self.0.get(&(subject.to_owned(), id.to_owned())).cloned()
    }
}
