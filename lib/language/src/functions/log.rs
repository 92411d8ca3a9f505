//! The `log` function, which writes to the node's log.

use std::{
    sync::{Arc, Mutex, PoisonError},
    time::{Duration, Instant},
};

use vrl::prelude::{ArgumentList, Context, Expression, Resolved, TypeInfo, TypeState, Value};

use crate::{json, meter};

/// Maximum number of characters per line (I9).
const CHARS_MAX: usize = 1_000;

#[derive(Clone, Debug)]
pub(super) struct LogCall {
    standard: Box<dyn Expression>,
    value: Box<dyn Expression>,
    level: Option<Box<dyn Expression>>,
    rate_limit_secs: Option<Box<dyn Expression>>,
    limiter: Arc<Mutex<LogRateLimiter>>,
}

impl LogCall {
    pub(super) fn new(standard: Box<dyn Expression>, arguments: &ArgumentList) -> Self {
        Self {
            standard,
            value: arguments.required("value"),
            level: arguments.optional("level"),
            rate_limit_secs: arguments.optional("rate_limit_secs"),
            limiter: Arc::default(),
        }
    }
}

impl Expression for LogCall {
    fn resolve(&self, ctx: &mut Context<'_>) -> Resolved {
        // The arguments are always evaluated, so that the rate limit cannot affect the result.
        let value = self.value.resolve(ctx)?;
        let level = match &self.level {
            Some(level) => level.resolve(ctx)?.try_bytes()?,
            None => "info".into(),
        };
        let interval_secs = match &self.rate_limit_secs {
            Some(seconds) => seconds.resolve(ctx)?.try_integer()?.max(0) as u64,
            None => 1,
        };

        let admitted = self
            .limiter
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .admit(Instant::now(), Duration::from_secs(interval_secs));
        if let Some(suppressed) = admitted {
            write(&level, &one_line(&value), suppressed);
        }
        Ok(Value::Null)
    }

    fn type_info(&self, state: &TypeState) -> TypeInfo {
        self.standard.type_info(state)
    }
}

fn one_line(value: &Value) -> String {
    let text = match json::to_json(value) {
        Ok(serde_json::Value::String(text)) => text,
        Ok(json) => json.to_string(),
        Err(_) => value.to_string(),
    };
    text.chars()
        .take(CHARS_MAX)
        .map(|c| if c.is_control() { ' ' } else { c })
        .collect()
}

fn write(level: &[u8], text: &str, suppressed: u64) {
    let message_id = meter::message_id();
    let suppressed = (suppressed > 0).then_some(suppressed);
    match level {
        b"trace" => tracing::trace!(message_id, text, suppressed, "VRL log"),
        b"debug" => tracing::debug!(message_id, text, suppressed, "VRL log"),
        b"warn" => tracing::warn!(message_id, text, suppressed, "VRL log"),
        b"error" => tracing::error!(message_id, text, suppressed, "VRL log"),
        _ => tracing::info!(message_id, text, suppressed, "VRL log"),
    }
}

/// Limits how often one call in a program writes a line.
#[derive(Debug, Default)]
struct LogRateLimiter {
    last_written: Option<Instant>,
    suppressed: u64,
}

impl LogRateLimiter {
    /// If a line may be written, returns the number of lines suppressed since the previous one.
    fn admit(&mut self, now: Instant, interval: Duration) -> Option<u64> {
        if self
            .last_written
            .is_some_and(|last| now.duration_since(last) < interval)
        {
            self.suppressed += 1;
            return None;
        }
        self.last_written = Some(now);
        Some(std::mem::take(&mut self.suppressed))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn i9_lines_are_rate_limited_and_short() {
        let mut limiter = LogRateLimiter::default();
        let start = Instant::now();
        let second = Duration::from_secs(1);

        assert_eq!(limiter.admit(start, second), Some(0));
        assert_eq!(limiter.admit(start, second), None);
        assert_eq!(limiter.admit(start + second, second), Some(1));
        assert_eq!(limiter.admit(start + second, Duration::ZERO), Some(0));
        assert_eq!(one_line(&"a\n".repeat(900).into()), "a ".repeat(500));
    }
}
