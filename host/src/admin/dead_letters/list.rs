//! Lists dead letters in their API representation.

use std::time::Instant;

use hermod_api::platform::{
    self, DeadLetterQuery, EncodedPayload, MessageView, PlatformError,
    extended::{ExtendedDeadLetter, ExtendedReplayedDeadLetter},
};
use hermod_engine::{DeadLetterError, DeadLetterState, MessagePreview};
use hermod_sdk::OutputFormat;
use serde_json::Value;

use super::{
    cause::api_origin,
    counts::{CauseCountCache, ranges},
    filter::DeadLetterFilter,
    group::SCAN_TIMEOUT,
    queue::WorkflowDeadLetters,
    request::NodeDeadLetterPage,
    scanner::{CHUNK, DeadLetterScanner, api_error},
};

/// Lists the dead letters of a workflow. Blocks on disk I/O.
pub(super) fn list(
    queue: Option<WorkflowDeadLetters>,
    node: &str,
    count_cache: &CauseCountCache,
    query: &DeadLetterQuery,
    contains: Option<&str>,
) -> Result<NodeDeadLetterPage, PlatformError> {
    let mut page = NodeDeadLetterPage::default();
    let Some(WorkflowDeadLetters {
        id, dead_letters, ..
    }) = queue
    else {
        return Ok(page);
    };
    let filter = DeadLetterFilter::from_query(query);
    let is_by_cause = filter.is_by_cause() && !query.closed && contains.is_none();
    let is_unfiltered = is_by_cause && filter.matches_all();
    for range in ranges(&dead_letters) {
        // Counting by range leaves out dead letters that arrive during the scan, as the page does.
        page.open += dead_letters.count_between(range.start, range.end);

        let is_outside_page = range.end <= query.from || page.data.len() >= query.limit;
        if is_unfiltered && is_outside_page {
            continue;
        }
        if is_by_cause && !is_unfiltered {
            let count = count_cache.count(
                &id,
                &dead_letters,
                range.clone(),
                Instant::now() + SCAN_TIMEOUT,
            )?;
            let matching = count
                .groups
                .iter()
                .filter(|group| filter.matches_group(group));
            let matching: u64 = matching.map(|group| group.count).sum();
            if count.complete && (is_outside_page || matching == 0) {
                page.total += matching;
                continue;
            }
        }
        let from = range.start.max(if is_unfiltered { query.from } else { 0 });
        let mut scanner = DeadLetterScanner::range(&dead_letters, from, range.end);
        while !is_unfiltered || page.data.len() < query.limit {
            let chunk = scanner.read(CHUNK)?;
            if chunk.is_empty() {
                break;
            }
            let selected = chunk
                .iter()
                .filter(|dead_letter| query.closed || dead_letter.state == DeadLetterState::Open)
                .filter(|dead_letter| filter.matches(dead_letter))
                .filter(|dead_letter| contains.is_none_or(|text| dead_letter.contains(text)));
            for dead_letter in selected {
                page.total += 1;
                if dead_letter.seq >= query.from && page.data.len() < query.limit {
                    page.data.push(to_api(node, dead_letter, false));
                }
            }
        }
        page.damaged.extend(scanner.damaged);
    }
    if is_unfiltered {
        page.total = page.open;
    }
    Ok(page)
}

/// Returns one dead letter, including its message.
pub(super) fn show(
    queue: Option<WorkflowDeadLetters>,
    node: &str,
    seq: u64,
) -> Result<Option<ExtendedDeadLetter>, PlatformError> {
    let Some(WorkflowDeadLetters { dead_letters, .. }) = queue else {
        return Ok(None);
    };
    match dead_letters.get(seq) {
        Ok(dead_letter) => Ok(Some(to_api(node, &dead_letter, true))),
        Err(DeadLetterError::Missing { .. } | DeadLetterError::Closed { .. }) => Ok(None),
        Err(error) => Err(api_error(&error)),
    }
}

/// Returns the payload preview shown in lists, with credentials masked.
fn payload_preview(dead_letter: &hermod_engine::DeadLetter) -> EncodedPayload {
    const BYTES: usize = 300;
    let view = MessageView::of(&MessagePreview::of(
        &dead_letter.message,
        MessagePreview::BYTES_MAX,
    ))
    .masked();
    let mut payload = view.payload;
    payload.truncate(payload.floor_char_boundary(BYTES));
    EncodedPayload {
        payload,
        encoding: view.encoding,
    }
}

fn to_api(
    node: &str,
    dead_letter: &hermod_engine::DeadLetter,
    with_message: bool,
) -> ExtendedDeadLetter {
    let message = with_message.then(|| {
        let body = OutputFormat::Json.body(&dead_letter.message);
        serde_json::from_slice(&body).unwrap_or(Value::Null)
    });
    ExtendedDeadLetter {
        node: node.to_owned(),
        seq: dead_letter.seq,
        message_id: dead_letter.message.id.to_string(),
        reason: dead_letter.reason.clone(),
        kind: dead_letter.kind.to_string(),
        origin: api_origin(&dead_letter.origin, &dead_letter.kind),
        sinks: dead_letter.sinks.iter().map(ToString::to_string).collect(),
        attempts: dead_letter.attempts,
        at_ms: u64::try_from(dead_letter.time_ms).unwrap_or(0),
        state: match dead_letter.state {
            DeadLetterState::Open => "open",
            DeadLetterState::Replayed => "replayed",
            DeadLetterState::Discarded => "discarded",
        }
        .to_owned(),
        replay_of: dead_letter.replay_of.map(|original| {
            let mut replay_of = ExtendedReplayedDeadLetter::from(platform::ReplayedDeadLetter {
                node: node.to_owned(),
                seq: original.seq,
                attempts: original.attempts,
            });
            replay_of.more.first_ms = original.first_ms.and_then(|ms| u64::try_from(ms).ok());
            replay_of
        }),
        message,
        content: Some(if with_message {
            EncodedPayload::of(&dead_letter.message.payload.bytes())
        } else {
            payload_preview(dead_letter)
        }),
    }
}
