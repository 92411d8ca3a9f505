//! Messages that the log cannot hold: each becomes a dead letter without its content, and the source goes on behind it.

use std::sync::Arc;

use hermod_sdk::{Message, Text};

use crate::{
    clock,
    dead_letter::{DeadLetters, Entry, Origin, store_dead_letters},
    metrics::Metrics,
    status::Board,
    stop::Stop,
};

/// Longest key that a dead letter names.
const KEY_BYTES_MAX: usize = 256;

/// Where a source's messages go that are too large.
pub(crate) struct Oversized {
    pub(crate) dead_letters: Option<DeadLetters>,
    /// The workflow's sinks: none of them gets the message.
    pub(crate) sinks: Arc<[Text]>,
    pub(crate) board: Board,
    pub(crate) metrics: Metrics,
    pub(crate) workflow: Text,
    pub(crate) source: Text,
    /// The latest one, for people who look at the source.
    pub(crate) latest: Option<String>,
}

impl Oversized {
    /// Writes the dead letter of a message and waits until it is on disk: only then the source's position may pass it (I3).
    pub(crate) async fn set_aside(
        &mut self,
        message: &Message,
        (bytes, max): (usize, usize),
    ) -> Result<(), Stop> {
        let what = named(message);
        let reason = format!("{what} takes {bytes} bytes, and the log holds {max} at most");
        let Some(dead_letters) = &self.dead_letters else {
            return Err(Stop::failed(format!(
                "{reason}; `on_oversized: dead_letter` beside the source's `config` goes on without it"
            )));
        };
        tracing::error!(
            workflow = %self.workflow, source = %self.source, message_id = %message.id, reason,
            "a message is too large and not delivered; the targets lack it"
        );
        let mut bare =
            Message::new(message.id.clone(), Vec::new()).with_operation(message.operation);
        bare.database.clone_from(&message.database);
        bare.schema.clone_from(&message.schema);
        bare.table.clone_from(&message.table);
        bare.key = message.key.clone().filter(|key| key.len() <= KEY_BYTES_MAX);
        bare.event_time_ms = message.event_time_ms;
        let entry = Entry {
            message: bare,
            origin: Origin::Log(format!("source {}", self.source).into()),
            sinks: self.sinks.to_vec(),
            kind: Text::from_static("oversized"),
            reason: reason.clone(),
            attempts: 1,
            time_ms: clock::now_ms(),
            replay_of: None,
        };
        for sink in &*self.sinks {
            let labels = [&*self.workflow, &**sink];
            self.metrics.dead_letters.with_label_values(&labels).inc();
        }
        let (board, metrics, workflow) = (&self.board, &self.metrics, &self.workflow);
        store_dead_letters(dead_letters, &[entry], board, metrics, workflow).await?;
        self.latest = Some(format!("the targets are incomplete: {reason}"));
        Ok(())
    }
}

/// Names a message by its table and key, or by its id.
fn named(message: &Message) -> String {
    let key = message
        .key
        .as_ref()
        .filter(|key| key.len() <= KEY_BYTES_MAX);
    let key = key.map(|key| format!(" with key `{}`", String::from_utf8_lossy(key)));
    let key = key.unwrap_or_default();
    match (&*message.schema, &*message.table) {
        (_, "") => format!("message `{}`{key}", message.id),
        ("", table) => format!("a row of `{table}`{key}"),
        (schema, table) => format!("a row of `{schema}.{table}`{key}"),
    }
}
