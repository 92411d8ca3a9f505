use hermod_sdk::{Message, Outcome};

use super::*;
use crate::elasticsearch::options::{ElasticsearchOperation, ElasticsearchOptions};

/// Returns what becomes of one message whose item is this.
fn outcome(index: &str, operation: ElasticsearchOperation, item: &str) -> Outcome {
    let mut options = ElasticsearchOptions::new("http://a:9200", index);
    options.operation = operation;
    let target = Target::of(&options).unwrap();
    let message = Message::new("m1", "{}").with_table("t");
    let changes = [target.change(&message).unwrap()];
    let body = format!(r#"{{"items":[{{"index":{item}}}]}}"#);
    let reply = Reply::read(body.as_bytes(), 1).unwrap();
    reply.outcomes(&target, &changes).next().unwrap()
}

fn failed(status: u16, kind: &str, reason: &str) -> String {
    format!(r#"{{"status":{status},"error":{{"type":"{kind}","reason":"{reason}"}}}}"#)
}

/// Status, type and reason of items as OpenSearch 2.19 writes them, and what the outcome says.
const FOR_NOW: &str = "
429|rejected_execution_exception|rejected execution of coordinating operation|no more at the moment
408|timeout_exception|timed out|no more at the moment
503|unavailable_shards_exception|[i][0] primary shard is not active|no more at the moment
429|cluster_block_exception|index [i] blocked by: [TOO_MANY_REQUESTS/12/disk usage exceeded flood-stage watermark]|disk is full
403|cluster_block_exception|index [i] blocked by: [FORBIDDEN/8/index write (api)];|blocked
403|security_exception|no permissions|lacks a right
400|illegal_argument_exception|only write ops with an op_type of create are allowed in data streams|`operation: create`
404|index_not_found_exception|no such index [i]|makes none by itself
400|index_closed_exception|closed|POST i/_open";

const FOR_GOOD: &str = "
400|mapper_parsing_exception|failed to parse field [t] of type [date]|`i` refuses the document `m1`: failed to parse field [t]
400|illegal_argument_exception|Limit of total fields [1000] has been exceeded|index.mapping.total_fields.limit
409|version_conflict_engine_exception|[m1]: version conflict, current version [9] is higher|a newer version of `m1`";

/// Returns the outcome of each line, and what it should say.
fn outcomes(lines: &'static str) -> impl Iterator<Item = (Outcome, &'static str)> {
    lines.trim().lines().map(|line| {
        let fields: Vec<_> = line.split('|').collect();
        let [status, kind, reason, part] = fields[..] else {
            panic!("{line}");
        };
        let item = failed(status.parse().unwrap(), kind, reason);
        (outcome("i", ElasticsearchOperation::Index, &item), part)
    })
}

#[test]
fn an_item_says_whether_the_message_is_at_fault_or_the_moment() {
    for (outcome, part) in outcomes(FOR_NOW) {
        assert!(
            matches!(&outcome, Outcome::Retry { reason, .. } if reason.contains(part)),
            "{outcome:?}"
        );
    }
    for (outcome, part) in outcomes(FOR_GOOD) {
        assert!(
            matches!(&outcome, Outcome::Rejected { reason } if reason.contains(part)),
            "{outcome:?}"
        );
    }
}

#[test]
fn a_status_alone_is_enough() {
    let index = ElasticsearchOperation::Index;
    for item in [
        r#"{"status":201}"#,
        r#"{"status":200}"#,
        r#"{"status":404}"#,
    ] {
        assert_eq!(outcome("i", index, item), Outcome::Written, "{item}");
    }
    for item in [r#"{"status":500}"#, r#"{"status":503,"error":"busy"}"#] {
        assert!(
            matches!(outcome("i", index, item), Outcome::Retry { .. }),
            "{item}"
        );
    }
}

#[test]
fn an_index_that_one_message_chose_holds_up_no_other() {
    let item = failed(404, "index_not_found_exception", "no such index [t]");
    let outcome = outcome("{table}", ElasticsearchOperation::Index, &item);
    assert!(matches!(outcome, Outcome::Rejected { .. }), "{outcome:?}");
}

#[test]
fn an_answer_about_other_numbers_of_documents_is_none() {
    assert!(Reply::read(br#"{"items":[{"index":{"status":200}}]}"#, 2).is_none());
    assert!(Reply::read(b"<html>", 1).is_none());
}
