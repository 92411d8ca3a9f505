//! Keeps recent log lines in memory for the API.

use std::time::SystemTime;

use hermod_api::{LogLevel, LogLine, LogRing};
use hermod_sdk::ErrorCause;
use tracing::{
    Event, Level, Metadata, Subscriber,
    field::{Field, Visit},
};
use tracing_subscriber::{Layer, layer::Context};

/// Modules that never handle message data or connector errors. Viewers see their lines in full.
const TRUSTED_TARGETS: &[&str] = &[
    "hermod_storage",
    "hermod_wal",
    "hermod_api::http::accept",
    "hermod_api::http::tls",
    "hermod_api::server::listener",
    "hermod_host::data_log",
    "hermod_host::node",
    "hermod_platform::cluster::worker_gateway",
    "hermod_platform::documents::compatibility",
    "hermod_platform::metadata",
];

/// Fields of named events that contain only configured IDs, error kinds or counts.
const TRUSTED_FIELDS: &[&str] = &[
    "workflow", "source", "sink", "node", "kind", "code", "action", "state", "epoch", "messages",
    "more", "attempts",
];

/// How `tracing` begins the name of an event that has none of its own.
const DEFAULT_NAME_PREFIX: &str = "event ";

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
        let summary = formatter.summary(metadata);
        let line = LogLine {
            sequence: 0,
            at_ms: now.map_or(0, |elapsed| u64::try_from(elapsed.as_millis()).unwrap_or(0)),
            level,
            target: metadata.target().to_owned(),
            message: formatter.line(),
            workflow: formatter.workflow,
        };
        self.0.push_with_summary(line, summary);
    }
}

/// Formats an event as a single line.
#[derive(Default)]
struct EventFormatter {
    message: String,
    workflow: Option<String>,
    fields: String,
    trusted_fields: String,
    cause: Option<ErrorCause>,
}

impl EventFormatter {
    fn add(&mut self, name: &str, value: &str) {
        match name {
            "message" if self.message.is_empty() => return value.clone_into(&mut self.message),
            "workflow" => self.workflow = Some(value.trim_matches('"').to_owned()),
            "cause" => self.cause = Some(ErrorCause::from_name(value)),
            "error" | "reason" => self.cause = self.cause.or(Some(ErrorCause::Unknown)),
            _ => {}
        }

        let field = format!(" {name}={value}");
        if TRUSTED_FIELDS.contains(&name) {
            self.trusted_fields += &field;
        }
        self.fields += &field;
    }

    fn line(&self) -> String {
        format!("{}{}", self.message, self.fields)
    }

    /// Returns what a Viewer sees (I10). An event's name is a constant, so unlike its message, it
    /// cannot quote any data.
    fn summary(&self, metadata: &Metadata<'_>) -> String {
        let is_trusted = TRUSTED_TARGETS.iter().any(|module| {
            let rest = metadata.target().strip_prefix(module);
            rest.is_some_and(|rest| rest.is_empty() || rest.starts_with("::"))
        });
        if is_trusted {
            return self.line();
        }
        if metadata.name().starts_with(DEFAULT_NAME_PREFIX) {
            return self.cause.unwrap_or_default().summary().to_owned();
        }

        let event = format!("{}{}", metadata.name(), self.trusted_fields);
        match self.cause {
            None => event,
            Some(cause @ ErrorCause::Unknown) => format!("{event}; {}", cause.summary()),
            Some(cause) => format!("{event}: {}", cause.summary()),
        }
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

    /// Collects what Viewers would see.
    struct Summaries(std::sync::mpsc::Sender<String>);

    impl<S: Subscriber> Layer<S> for Summaries {
        fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
            let mut formatter = EventFormatter::default();
            event.record(&mut formatter);
            self.0.send(formatter.summary(event.metadata())).unwrap();
        }
    }

    #[test]
    fn i10_summary_has_only_the_name_ids_and_cause() {
        let (sender, summaries) = std::sync::mpsc::channel();
        let subscriber = tracing_subscriber::registry().with(Summaries(sender));
        tracing::subscriber::with_default(subscriber, || {
            tracing::warn!(name: "failed", error = "PRIVATE sink=PRIVATE", sink = "out", cause = "tls", "PRIVATE");
            tracing::warn!(sink = "PRIVATE", "failed: PRIVATE, connection refused");
        });

        assert_eq!(
            summaries.try_iter().collect::<Vec<_>>(),
            [
                "failed sink=out: the TLS connection failed",
                ErrorCause::Unknown.summary()
            ]
        );
    }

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
