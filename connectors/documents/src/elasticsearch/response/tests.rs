use hermod_sdk::{Message, RecordOutcome};

use super::*;
use crate::elasticsearch::config::{ElasticsearchOperation, ElasticsearchOptions};

/// Returns the outcome of a single message whose bulk response item is `item`.
fn outcome(index: &str, operation: ElasticsearchOperation, item: &str) -> RecordOutcome {
    let mut options = ElasticsearchOptions::new("http://a:9200", index);
    options.operation = operation;
    let target = DocumentMapper::from_options(&options).unwrap();
    let message = Message::new("m1", "{}").with_table("t");
    let changes = [target.to_change(&message).unwrap()];
    let body = format!(r#"{{"items":[{{"index":{item}}}]}}"#);
    let response = BulkResponse::parse(body.as_bytes(), 1).unwrap();
    response.outcomes(&target, &changes).next().unwrap()
}

fn failed_item(status: u16, kind: &str, reason: &str) -> String {
    format!(r#"{{"status":{status},"error":{{"type":"{kind}","reason":"{reason}"}}}}"#)
}

/// Bulk items as OpenSearch 2.19 returns them: status, error type, reason, and the text expected in
/// the outcome.
const RETRYABLE_ITEMS: &str = "
429|rejected_execution_exception|rejected execution of coordinating operation|overloaded or temporarily unavailable
408|timeout_exception|timed out|overloaded or temporarily unavailable
503|unavailable_shards_exception|[i][0] primary shard is not active|overloaded or temporarily unavailable
429|cluster_block_exception|index [i] blocked by: [TOO_MANY_REQUESTS/12/disk usage exceeded flood-stage watermark]|disk is full
403|cluster_block_exception|index [i] blocked by: [FORBIDDEN/8/index write (api)];|blocked
403|security_exception|no permissions|lacks a required privilege
400|illegal_argument_exception|only write ops with an op_type of create are allowed in data streams|`operation: create`
404|index_not_found_exception|no such index [i]|automatic index creation is disabled
400|index_closed_exception|closed|POST i/_open";

const REJECTED_ITEMS: &str = "
400|mapper_parsing_exception|failed to parse field [t] of type [date]|`i` rejected document `m1`: failed to parse field [t]
400|illegal_argument_exception|Limit of total fields [1000] has been exceeded|index.mapping.total_fields.limit
409|version_conflict_engine_exception|[m1]: version conflict, current version [9] is higher|a newer version of `m1`";

/// Returns the outcome for each line, with the text that it should contain.
fn outcomes(lines: &'static str) -> impl Iterator<Item = (RecordOutcome, &'static str)> {
    lines.trim().lines().map(|line| {
        let fields: Vec<_> = line.split('|').collect();
        let [status, kind, reason, expected_text] = fields[..] else {
            panic!("{line}");
        };
        let item = failed_item(status.parse().unwrap(), kind, reason);
        (
            outcome("i", ElasticsearchOperation::Index, &item),
            expected_text,
        )
    })
}

#[test]
fn item_errors_are_classified_as_retryable_or_rejected() {
    for (outcome, expected_text) in outcomes(RETRYABLE_ITEMS) {
        assert!(
            matches!(&outcome, RecordOutcome::Retry { reason, .. } if reason.contains(expected_text)),
            "{outcome:?}"
        );
    }
    for (outcome, expected_text) in outcomes(REJECTED_ITEMS) {
        assert!(
            matches!(&outcome, RecordOutcome::Rejected { reason } if reason.contains(expected_text)),
            "{outcome:?}"
        );
    }
}

#[test]
fn classifies_item_by_status_alone() {
    let index = ElasticsearchOperation::Index;
    for item in [
        r#"{"status":201}"#,
        r#"{"status":200}"#,
        r#"{"status":404}"#,
    ] {
        assert_eq!(outcome("i", index, item), RecordOutcome::Written, "{item}");
    }
    for item in [r#"{"status":500}"#, r#"{"status":503,"error":"busy"}"#] {
        assert!(
            matches!(outcome("i", index, item), RecordOutcome::Retry { .. }),
            "{item}"
        );
    }
}

#[test]
fn missing_templated_index_rejects_only_that_message() {
    let item = failed_item(404, "index_not_found_exception", "no such index [t]");
    let outcome = outcome("{table}", ElasticsearchOperation::Index, &item);
    assert!(
        matches!(outcome, RecordOutcome::Rejected { .. }),
        "{outcome:?}"
    );
}

#[test]
fn rejects_response_with_wrong_item_count_or_invalid_json() {
    assert!(BulkResponse::parse(br#"{"items":[{"index":{"status":200}}]}"#, 2).is_none());
    assert!(BulkResponse::parse(b"<html>", 1).is_none());
}
