//! Per-message results in a response. A request can succeed even though some of its messages
//! failed.
//!
//! Services report this in many ways: an array with one result per message, at the top level or in
//! a field (`items`, `results`, `responses`, `Records`, …), an `errors` array with or without
//! indices, `errors: true`, `success: false`, or a status in the body that differs from the HTTP
//! status. A message that is reported as failed in any of these ways does not count as delivered
//! (I3). If the response does not identify the failed messages, the request counts as rejected, and
//! the engine bisects it to isolate them.

use std::time::Duration;

use hermod_connectors_kit::{
    connection::web::SecretRedactor,
    outcome::{retry_outcome, write_result},
};
use hermod_sdk::{ConnectorError, ErrorKind, Message, RecordOutcome, SinkWriteResult};
use reqwest::StatusCode;
use serde_json::{Map, Value};

use super::{
    HttpResponseSummary,
    failure_markers::{failure_in, failure_in_text, is_result_name, is_transient_error, status_of},
    first_line, quote, server_message,
};

/// The name of BigQuery's error array, whose indices are 0-based.
const ZERO_BASED_ERRORS_FIELD: &str = "insertErrors";

/// A failure reported in a response body.
struct BodyFailure {
    kind: ErrorKind,
    /// The status in the body, if any.
    status: Option<StatusCode>,
    reason: String,
}

impl HttpResponseSummary {
    /// Returns the outcome of each message in a request that succeeded overall.
    ///
    /// # Errors
    /// `Rejected` if messages failed but are not identified; `Auth` if the status announces
    /// per-message results and none are found.
    pub(crate) fn detect_outcomes(
        &self,
        sent: &[&Message],
    ) -> Result<SinkWriteResult, ConnectorError> {
        if let Some(document) = self.json() {
            if let Some(list) = find_results(&document, sent.len()) {
                let outcomes = list.iter().zip(sent);
                return Ok(preserve_order(
                    outcomes.map(|(item, message)| self.outcome_by_result(item, message)),
                ));
            }
            if let Some(by_index) =
                outcomes_from_error_indices(&document, sent.len(), &self.secrets)
            {
                return Ok(preserve_order(by_index.into_iter()));
            }
            let overall = detect_failure(&document, sent, &self.secrets);
            if let Some(failure) =
                overall.or_else(|| find_any_failure(&document, sent, &self.secrets))
            {
                // Without a status, only an authentication error code yields `Auth`.
                let is_denied = failure.status.is_none_or(super::is_denial);
                let error = self.body_failure_error(failure.kind, &failure.reason);
                return Err(error.denied_if(is_denied));
            }
        } else if !self.truncated
            && let Some(kind) = failure_in_text(&self.body)
        {
            let detail = first_line(&self.body, &self.secrets);
            let detail = detail.unwrap_or_else(|| "the body is an error document".to_owned());
            return Err(self.body_failure_error(kind, &detail));
        }
        // I3: bisecting the batch yields responses that are short enough to read.
        if self.truncated && sent.len() > 1 && has_errors_flag(&self.body) {
            let message = format!(
                "the {} response reports failed messages but is too long to identify them",
                self.status
            );
            return Err(ConnectorError::new(ErrorKind::Rejected, message));
        }
        if self.status == StatusCode::MULTI_STATUS {
            let message = format!(
                "the {} response announces per-message results but has no array of {} results. \
                 Set `items` to the array's JSON pointer",
                self.status,
                sent.len()
            );
            return Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message));
        }
        Ok(SinkWriteResult::All)
    }

    /// Returns the error for a successful status whose body reports a failure.
    fn body_failure_error(&self, kind: ErrorKind, detail: &str) -> ConnectorError {
        let message = format!(
            "the response status is {} but the body reports a failure: {detail}",
            self.status
        );
        let error = ConnectorError::new(kind, message);
        match self.retry_after {
            Some(wait) => error.with_retry_after(wait),
            None => error,
        }
    }

    /// Returns the outcome of a message from its individual result.
    pub(crate) fn outcome_by_result(&self, item: &Value, message: &Message) -> RecordOutcome {
        outcome(
            detect_failure(item, &[message], &self.secrets),
            self.retry_after,
        )
    }
}

/// Converts a reported failure, if any, into a message outcome.
fn outcome(failure: Option<BodyFailure>, retry_after: Option<Duration>) -> RecordOutcome {
    match failure {
        None => RecordOutcome::Written,
        Some(BodyFailure { kind, reason, .. }) => match kind {
            ErrorKind::Unavailable | ErrorKind::Throttled => RecordOutcome::Retry {
                reason,
                after: retry_after,
            },
            // The request as a whole was accepted, so this concerns the message, even for 401, 403
            // and 404.
            _ => RecordOutcome::Rejected { reason },
        },
    }
}

/// Returns the outcome of a single message from a reply that has no status code.
pub(crate) fn outcome_from_reply(
    response: &[u8],
    message: &Message,
    secrets: &SecretRedactor,
) -> RecordOutcome {
    let sent = [message];
    let failure = match serde_json::from_slice(response) {
        Ok(document) => detect_failure(&document, &sent, secrets)
            .or_else(|| find_any_failure(&document, &sent, secrets)),
        Err(_) => failure_in_text(response).map(|kind| BodyFailure {
            kind,
            status: None,
            reason: first_line(response, secrets)
                .unwrap_or_else(|| "the reply is an error document".to_owned()),
        }),
    };
    outcome(failure, None)
}

/// Returns whether the start of a truncated JSON response contains `"errors": true`, as bulk APIs
/// report.
fn has_errors_flag(text: &[u8]) -> bool {
    let text = text.iter().filter(|byte| !byte.is_ascii_whitespace());
    let text: Vec<u8> = text.copied().collect();
    let marker = b"\"errors\":true";
    text.first() == Some(&b'{') && text.windows(marker.len()).any(|part| part == marker)
}

/// I4: messages that follow a retried message are resent after it.
fn preserve_order(outcomes: impl Iterator<Item = RecordOutcome>) -> SinkWriteResult {
    let mut retrying = false;
    let outcomes: Vec<_> = outcomes
        .map(|outcome| match outcome {
            RecordOutcome::Written if retrying => {
                retry_outcome("an earlier message in the batch was not accepted")
            }
            RecordOutcome::Retry { .. } => {
                retrying = true;
                outcome
            }
            _ => outcome,
        })
        .collect();
    write_result(outcomes)
}

/// Finds the array with one result per message: the response itself, or one of its fields.
fn find_results(document: &Value, count: usize) -> Option<&[Value]> {
    let is_result_array = |list: &&Vec<Value>| list.len() == count && list.iter().any(is_result);
    if let Some(list) = document.as_array() {
        return Some(list).filter(is_result_array).map(Vec::as_slice);
    }
    let fields = document.as_object()?;
    // An `errors` array lists only failures, even if it happens to be as long as the batch.
    let lists = fields
        .iter()
        .filter(|(name, _)| !name.to_ascii_lowercase().ends_with("errors"));
    let mut lists = lists.filter_map(|(_, value)| value.as_array());
    lists.find(is_result_array).map(Vec::as_slice)
}

/// Returns whether an element looks like a per-message result.
fn is_result(item: &Value) -> bool {
    let Some(fields) = result_fields(item) else {
        return false;
    };
    status_of(fields).is_some() || fields.keys().any(|name| is_result_name(name))
}

/// Returns the first failure in a result array that does not map one-to-one to the messages.
fn find_any_failure(
    document: &Value,
    sent: &[&Message],
    secrets: &SecretRedactor,
) -> Option<BodyFailure> {
    let top_level = document.as_array().into_iter();
    let fields = document.as_object().into_iter().flat_map(Map::values);
    let mut items = top_level
        .chain(fields.filter_map(Value::as_array))
        .flatten();
    items.find_map(|item| detect_failure(item, sent, secrets))
}

/// Returns the fields of a result: `{"status": 201}`, or `{"index": {"status": 201}}`.
fn result_fields(item: &Value) -> Option<&Map<String, Value>> {
    let fields = item.as_object()?;
    let mut single_field = fields.iter().filter(|_| fields.len() == 1);
    let inner = single_field.find(|(name, _)| !is_result_name(name));
    Some(
        inner
            .and_then(|(_, value)| value.as_object())
            .unwrap_or(fields),
    )
}

/// Returns the outcome of each message from the indices in an error array:
/// `{"errors": [{"index": 0, …}]}`.
///
/// Indices are 0-based for some services and 1-based for others, so the array is used only if its
/// base is unambiguous.
fn outcomes_from_error_indices(
    document: &Value,
    count: usize,
    secrets: &SecretRedactor,
) -> Option<Vec<RecordOutcome>> {
    let fields = document.as_object()?;
    let mut lists = fields
        .iter()
        .filter(|(name, _)| name.to_ascii_lowercase().ends_with("errors"));
    let (name, errors) = lists.find_map(|(name, list)| {
        let list = list.as_array().filter(|list| !list.is_empty())?;
        Some((name, list))
    })?;
    let indices: Vec<_> = errors
        .iter()
        .map(|error| usize::try_from(error.get("index")?.as_u64()?).ok())
        .collect::<Option<_>>()?;
    let (min, max) = (*indices.iter().min()?, *indices.iter().max()?);
    let base = match (min == 0 || name == ZERO_BASED_ERRORS_FIELD, max == count) {
        (true, false) if max < count => 0,
        (_, true) if min > 0 => 1,
        _ => return None,
    };
    let mut outcomes = vec![RecordOutcome::Written; count];
    for (index, error) in indices.iter().zip(errors) {
        let detail = error_message(error, secrets).unwrap_or_else(|| "no reason given".to_owned());
        let reason = format!("the response reports an error for this message: {detail}");
        outcomes[index - base] = if is_transient_error(error) {
            let after = None;
            RecordOutcome::Retry { reason, after }
        } else {
            RecordOutcome::Rejected { reason }
        };
    }
    Some(outcomes)
}

/// Returns the failure that a result or a response body reports.
fn detect_failure(
    document: &Value,
    sent: &[&Message],
    secrets: &SecretRedactor,
) -> Option<BodyFailure> {
    let fields = result_fields(document)?;
    let (kind, status) = failure_in(fields, sent.len())?;
    if sent.iter().any(|message| echoes_message(fields, message)) {
        return None;
    }
    let mut reason = match status {
        Some(status) => format!("the result is {status}"),
        None => "the result is an error".to_owned(),
    };
    if let Some(detail) = error_message(document, secrets)
        .or_else(|| error_message(&Value::Object(fields.clone()), secrets))
    {
        reason.push_str(": ");
        reason.push_str(&detail);
    }
    Some(BodyFailure {
        kind,
        status,
        reason,
    })
}

/// Returns an error's message, or that of the first element in one of its arrays.
fn error_message(error: &Value, secrets: &SecretRedactor) -> Option<String> {
    let fields = error.as_object().into_iter().flat_map(Map::values);
    let mut first_elements = fields.filter_map(|value| value.get(0));
    server_message(error, secrets).or_else(|| {
        first_elements.find_map(|element| {
            server_message(element, secrets).or_else(|| quote(element.as_str()?, secrets))
        })
    })
}

/// Returns whether a response echoes the message, in which case its fields say nothing about the
/// outcome.
fn echoes_message(fields: &Map<String, Value>, message: &Message) -> bool {
    let sent = serde_json::from_slice::<Map<String, Value>>(&message.payload.bytes());
    // A message with a single field could match a result by chance.
    sent.is_ok_and(|sent| {
        sent.len() > 1
            && sent
                .iter()
                .all(|(name, value)| fields.get(name) == Some(value))
    })
}

#[cfg(test)]
mod tests;
