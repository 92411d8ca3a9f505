//! Keeps recent log lines in memory for the API.

use std::time::SystemTime;

use hermod_api::{LogLevel, LogLine, LogRing};
use tracing::{
    Event, Level, Subscriber,
    field::{Field, Visit},
};
use tracing_subscriber::{Layer, layer::Context};

/// Pushes every event at level `info` or above into a ring buffer.
pub(super) struct RingLayer(pub(super) LogRing);

impl<S: Subscriber> Layer<S> for RingLayer {
    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        let metadata = event.metadata();
        let level = match *metadata.level() {
            Level::ERROR => LogLevel::Error,
            Level::WARN => LogLevel::Warn,
            Level::INFO => LogLevel::Info,
            _ => return,
        };
        let mut formatter = EventFormatter::default();
        event.record(&mut formatter);
        let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH);
        self.0.push(LogLine {
            sequence: 0,
            at_ms: now.map_or(0, |elapsed| u64::try_from(elapsed.as_millis()).unwrap_or(0)),
            level,
            target: metadata.target().to_owned(),
            workflow: formatter.workflow,
            message: format!("{}{}", formatter.message, formatter.fields),
        });
    }
}

/// Formats an event as a single line.
#[derive(Default)]
struct EventFormatter {
    message: String,
    workflow: Option<String>,
    fields: String,
}

impl EventFormatter {
    fn add(&mut self, name: &str, value: &str) {
        if name == "message" && self.message.is_empty() {
            value.clone_into(&mut self.message);
            return;
        }
        if name == "workflow" {
            self.workflow = Some(value.trim_matches('"').to_owned());
        }
        self.fields += &format!(" {name}={value}");
    }
}

impl Visit for EventFormatter {
    fn record_str(&mut self, field: &Field, value: &str) {
        self.add(field.name(), value);
    }

    fn record_debug(&mut self, field: &Field, value: &dyn std::fmt::Debug) {
        self.add(field.name(), &format!("{value:?}"));
    }
}

#[cfg(test)]
mod tests {
    use tracing_subscriber::layer::SubscriberExt;

    use super::*;

    #[test]
    fn keeps_lines_with_fields_and_workflow() {
        let ring = LogRing::new(8);
        let subscriber = tracing_subscriber::registry().with(RingLayer(ring.clone()));
        tracing::subscriber::with_default(subscriber, || {
            tracing::warn!(workflow = %"w1", error = "away", "sink does not answer");
            tracing::debug!("not kept");
        });
        let (lines, _) = ring.since(0, 10);
        assert_eq!(lines.len(), 1);
        assert_eq!(lines[0].workflow.as_deref(), Some("w1"));
        assert_eq!(
            lines[0].message,
            "sink does not answer workflow=w1 error=away"
        );
        assert_eq!(lines[0].level, LogLevel::Warn);
    }
}
