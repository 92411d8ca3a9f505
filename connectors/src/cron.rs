//! The `cron` source: emits a message on a schedule to trigger periodic work.

use std::time::Duration;

use async_trait::async_trait;
use hermod_connectors_kit::schedule::CronSchedule;
use hermod_sdk::{
    ConfigProblems, ConnectorConfig, ConnectorError, ConnectorLocality, ConnectorSpec,
    ConnectorStability, DeliveryGuarantee, ErrorKind, Message, Position, ReadLimit, ReadOutcome,
    SinkDurability, Source, SourceBatch, SourceConnector, SourceContext, Text, TypedPosition,
};
use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tokio::time::sleep;

/// Maximum time to sleep before checking the clock again, since it may be adjusted in the meantime.
const CLOCK_CHECK_INTERVAL: Duration = Duration::from_secs(20);

/// Configuration for the `cron` source.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct CronConfig {
    /// A cron expression with minute, hour, day of month, month and day of week, such as
    /// `*/5 * * * *`. With six fields, the first one is seconds. `@hourly`, `@daily`, `@weekly`,
    /// `@monthly` and `@yearly` are also supported.
    pub schedule: String,
    /// The time zone in which the schedule is evaluated, such as `Europe/Berlin`.
    #[serde(default = "default_timezone")]
    pub timezone: String,
    /// The payload of each message. A string is sent as is, and any other value as JSON. If unset,
    /// the payload is an object with a `time` field.
    #[serde(default, skip_serializing_if = "Value::is_null")]
    pub payload: Value,
    /// How to handle scheduled times that were missed while the source was not running.
    #[serde(default)]
    pub missed: CronCatchUp,
}

fn default_timezone() -> String {
    "UTC".to_owned()
}

/// How to handle scheduled times that were missed while the source was not running.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
#[schemars(rename = "CronMissed")]
pub enum CronCatchUp {
    /// Immediately emit one message for the most recent missed time.
    #[default]
    Last,
    /// Emit a message for every missed time.
    All,
    /// Skip all missed times.
    Skip,
}

impl ConnectorConfig for CronConfig {
    fn check(&self, problems: &mut ConfigProblems) {
        if let Err(error) = CronSchedule::parse_cron(&self.schedule) {
            problems.add("/schedule", error);
        }
        if let Err(error) = CronSchedule::parse_zone(&self.timezone) {
            problems.add("/timezone", error);
        }
    }

    fn example() -> Value {
        json!({"schedule": "0 6 * * MON-FRI", "timezone": "Europe/Berlin", "payload": {"report": "orders"}})
    }
}

/// Source position: the time up to which messages have been emitted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CronPosition {
    /// Unix timestamp in milliseconds.
    pub until_ms: i64,
}

impl TypedPosition for CronPosition {
    const VERSION: u16 = 1;

    fn covers(&self, other: &Self) -> bool {
        self.until_ms >= other.until_ms
    }
}

/// A source that emits a message on a schedule.
///
/// The message ID combines the workflow ID and the scheduled time, so it is unique and stays the
/// same if the message is emitted again.
pub struct CronSource {
    schedule: CronSchedule,
    workflow: Text,
    payload: Value,
    /// Whether to emit a message for every missed time.
    emits_all_missed: bool,
    generation: u64,
    /// Messages have been emitted up to this time.
    until: Timestamp,
    /// Whether a position must be stored before the first message. Otherwise a first scheduled time
    /// that passes while the source is down would be forgotten.
    is_new: bool,
}

impl CronSource {
    fn position(&self) -> Position {
        let until_ms = self.until.as_millisecond();
        Position::encode(self.generation, &CronPosition { until_ms })
    }

    fn message(&self, scheduled_at: Timestamp) -> Message {
        let time = self.schedule.format_time(scheduled_at);
        let payload = match &self.payload {
            Value::Null => json!({ "time": time }).to_string(),
            Value::String(text) => text.clone(),
            document => document.to_string(),
        };
        let id = format!("{}/{time}", self.workflow);
        let mut message = Message::new(Text::from(id), payload)
            .with_table("cron")
            .with_position(self.position());
        message.event_time_ms = Some(scheduled_at.as_millisecond());
        message
    }

    /// Returns the messages that are due.
    fn take_due(&mut self, now: Timestamp, limit: ReadLimit) -> Vec<Message> {
        let (mut messages, mut bytes) = (Vec::new(), 0);
        while messages.is_empty() || messages.len() < limit.messages && bytes < limit.bytes {
            let next = self.schedule.next(self.until).filter(|next| *next <= now);
            let scheduled_at = if self.emits_all_missed {
                next
            } else {
                next.and_then(|_| self.schedule.latest(now))
            };
            let Some(scheduled_at) = scheduled_at else {
                break;
            };
            self.until = scheduled_at;
            let message = self.message(scheduled_at);
            bytes += message.size();
            messages.push(message);
        }
        messages
    }
}

#[async_trait]
impl Source for CronSource {
    /// # Cancel safety
    /// State changes only when messages are created, which involves no await.
    async fn read(&mut self, limit: ReadLimit) -> Result<ReadOutcome, ConnectorError> {
        let mut messages = Vec::new();
        if !std::mem::take(&mut self.is_new) {
            loop {
                let now = Timestamp::now();
                messages = self.take_due(now, limit);
                if !messages.is_empty() {
                    break;
                }
                let Some(next) = self.schedule.next(self.until.max(now)) else {
                    return Ok(ReadOutcome::End);
                };
                let wait = Duration::try_from(next.duration_since(now));
                sleep(wait.unwrap_or_default().min(CLOCK_CHECK_INTERVAL)).await;
            }
        }
        let position = self.position();
        Ok(ReadOutcome::Batch(SourceBatch { messages, position }))
    }

    async fn acknowledge(&mut self, _position: &Position) -> Result<(), ConnectorError> {
        Ok(())
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        Ok(())
    }
}

#[async_trait]
impl SourceConnector for CronSource {
    const SPEC: ConnectorSpec = ConnectorSpec {
        kind: "cron",
        title: "Schedule",
        summary: "Emits a message on a cron schedule.",
        stability: ConnectorStability::Stable,
        locality: ConnectorLocality::Any,
        confirms: SinkDurability::Accepted,
        repeats: DeliveryGuarantee::AtLeastOnce,
        rereadable: true,
        partial: false,
    };
    type Config = CronConfig;
    type At = CronPosition;

    async fn open(
        config: Self::Config,
        position: Option<Position>,
        cx: SourceContext,
    ) -> Result<Self, ConnectorError> {
        let invalid = |message: String| ConnectorError::new(ErrorKind::Invalid, message);
        let schedule = CronSchedule::new(&config.schedule, &config.timezone).map_err(invalid)?;
        let now = Timestamp::now();
        let is_new = position.is_none();
        let until = match position {
            Some(position) => {
                let until_ms = position.decode::<CronPosition>()?.until_ms;
                let until = Timestamp::from_millisecond(until_ms);
                until.map_err(|error| ConnectorError::new(ErrorKind::Corrupt, error.to_string()))?
            }
            None => now,
        };
        if is_new && schedule.next(now).is_none() {
            let message = format!(
                "the schedule `{}` has no future occurrences",
                config.schedule
            );
            return Err(invalid(message));
        }
        Ok(Self {
            until: match config.missed {
                CronCatchUp::Skip => until.max(now),
                CronCatchUp::Last | CronCatchUp::All => until,
            },
            emits_all_missed: config.missed == CronCatchUp::All,
            schedule,
            workflow: cx.workflow,
            payload: config.payload,
            generation: cx.generation,
            is_new,
        })
    }

    async fn probe(_config: &Self::Config) -> Result<(), ConnectorError> {
        Ok(())
    }
}

#[cfg(test)]
mod tests;
