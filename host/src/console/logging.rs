//! Logging to standard error, as text or JSON.

mod engine_failure;
mod moved_modules;
mod queue;
mod revoked_log;
mod ring;
mod streams;

use std::{
    io::{self, IsTerminal},
    sync::OnceLock,
    time::SystemTime,
};

use hermod_api::LogRing;
use serde_json::{Value, json};
use tracing_subscriber::{
    EnvFilter, Layer, Registry, fmt, layer::SubscriberExt, reload, util::SubscriberInitExt,
};

use crate::{
    config::{LogFormat, NodeConfig},
    error::CommandError,
};
use engine_failure::EngineFailureFilter;
use revoked_log::RevokedLogFilter;
use ring::RingLayer;
use streams::StderrWriter;

pub use engine_failure::omit_engine_failure;
pub use streams::{
    FlushOnExit, error_line, queue_for_stdout, register_metrics, start_queues, writes_json,
};

/// Number of recent log lines kept for the API.
const RING_LINES: usize = 2000;

/// Libraries that repeat errors that Hermod logs itself, each with the directive that quiets it.
const NOISY_LIBRARIES: &[(&str, &str)] = &[
    // Logs every step, and five times a second while a node is down.
    ("openraft", "openraft=off"),
    // Warns about its own retries, which users cannot act on.
    ("krafka", "krafka=off"),
];

/// Handle for replacing the filter of the running logger.
static FILTER: OnceLock<reload::Handle<EnvFilter, Registry>> = OnceLock::new();

/// Initializes logging, and returns the ring buffer of recent lines. Later calls have no effect.
pub fn start(config: &NodeConfig) -> LogRing {
    let ring = LogRing::new(RING_LINES);
    // The filter was validated with the rest of the configuration.
    let (filter, handle) = reload::Layer::new(filter(&config.log));
    FILTER.get_or_init(|| handle);
    streams::set_json(is_json(config.log_format));
    let lines = fmt::layer().with_writer(|| StderrWriter);
    let lines = if is_json(config.log_format) {
        lines
            .json()
            .flatten_event(true)
            .with_current_span(false)
            .with_span_list(false)
            .boxed()
    } else {
        // Module paths matter only to someone who is debugging.
        let shows_modules = config.log.contains("debug") || config.log.contains("trace");
        lines
            .with_ansi(io::stderr().is_terminal())
            .with_target(shows_modules)
            .boxed()
    };
    let started = tracing_subscriber::registry()
        .with(filter)
        .with(EngineFailureFilter)
        .with(RevokedLogFilter)
        .with(lines)
        .with(RingLayer(ring.clone()))
        .try_init();
    if let Err(error) = started {
        tracing::debug!(%error, "logging is already initialized");
    }
    ring
}

/// Replaces the log filter.
pub(crate) fn set_filter(text: &str) {
    if let Some(Err(error)) = FILTER.get().map(|handle| handle.reload(filter(text))) {
        tracing::error!(%error, "cannot change the log filter");
    }
}

/// Builds the filter, adding the directive of each library in [`NOISY_LIBRARIES`] that `text` does
/// not name.
fn filter(text: &str) -> EnvFilter {
    let unnamed = NOISY_LIBRARIES
        .iter()
        .filter(|(library, _)| !text.contains(library));
    let directives: Vec<_> = unnamed
        .map(|(_, directive)| (*directive).to_owned())
        .chain(moved_modules::directives(text))
        .chain([text.to_owned()])
        .collect();
    let text = directives.join(",");
    EnvFilter::try_new(text).unwrap_or_else(|_| EnvFilter::new("info"))
}

/// Returns whether logs are written as JSON.
pub(crate) fn is_json(format: LogFormat) -> bool {
    match format {
        LogFormat::Json => true,
        LogFormat::Text => false,
        LogFormat::Auto => !io::stderr().is_terminal(),
    }
}

/// Logs a node's fatal error in the configured format, regardless of the filter.
///
/// This bypasses `tracing`, because logging may not be initialized yet and `tracing` fields cannot
/// hold the JSON details.
pub fn log_fatal(format: LogFormat, failure: CommandError) -> CommandError {
    if !is_json(format) {
        return failure;
    }
    error_line(failure_line(&failure).to_string());
    CommandError {
        logged: true,
        ..failure
    }
}

fn timestamp() -> String {
    let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH);
    let now = now.map_or(0, |elapsed| i64::try_from(elapsed.as_millis()).unwrap_or(0));
    hermod_api::rfc3339_ms(now)
}

fn json_line(level: &str, message: &str) -> Value {
    json!({"timestamp": timestamp(), "level": level, "message": message})
}

fn failure_line(failure: &CommandError) -> Value {
    let mut line = json_line("ERROR", &failure.message);
    line["code"] = failure.code.text().into();
    line["hint"] = failure.hint().into();
    if let [only] = failure.details.as_slice()
        && let Some(pointer) = only.value.get("pointer")
    {
        line["pointer"] = pointer.clone();
    }
    if !failure.details.is_empty() {
        let details = failure.details.iter().map(|detail| detail.value.clone());
        line["details"] = details.collect();
    }
    line["target"] = "hermod".into();
    line
}

#[cfg(test)]
mod tests {
    use hermod_api::ErrorCode;

    use super::*;
    use crate::error::ErrorDetail;

    #[test]
    fn fatal_error_is_one_line_with_json_details() {
        let detail = ErrorDetail::at("/port", "`port` = `\n`: a number is needed");
        let failure = CommandError::new(ErrorCode::Configuration, ErrorCode::Configuration.title());
        let line = failure_line(&failure.clone().with_details(vec![detail.clone()]));
        assert!(!line.to_string().contains('\n'));
        assert_eq!(line["code"], "HMD-0001");
        assert_eq!(line["hint"], ErrorCode::Configuration.hint());
        assert_eq!(line["pointer"], "/port");
        assert_eq!(line["details"], json!([detail.value]));
        let several = vec![detail, ErrorDetail::at("/log", "no filter")];
        let line = failure_line(&failure.clone().with_details(several));
        assert_eq!(line.get("pointer"), None, "pointers belong to the details");
        assert_eq!(line["details"][1]["pointer"], "/log");
        assert_eq!(failure_line(&failure).get("details"), None);
    }
}
