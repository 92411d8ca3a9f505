use bytes::Bytes;

use super::*;

fn response(status: u16, body: &'static str) -> HttpResponseSummary {
    HttpResponseSummary {
        status: StatusCode::from_u16(status).unwrap(),
        retry_after: None,
        location: None,
        body: Bytes::from_static(body.as_bytes()),
        truncated: false,
        secrets: SecretRedactor::default(),
    }
}

/// Returns the outcomes of three messages, one letter each (`w` written, `r` rejected, `a` retry),
/// or the error kind.
fn outcome_codes(status: u16, body: &'static str) -> String {
    let messages = [1, 2, 3].map(|n| Message::new(n.to_string(), format!("{{\"id\": {n}}}")));
    match response(status, body).detect_outcomes(&messages.iter().collect::<Vec<_>>()) {
        Ok(SinkWriteResult::All) => "all".to_owned(),
        Ok(SinkWriteResult::Each(outcomes)) => outcomes
            .iter()
            .map(|outcome| match outcome {
                RecordOutcome::Written => 'w',
                RecordOutcome::Rejected { .. } => 'r',
                RecordOutcome::Retry { .. } => 'a',
            })
            .collect(),
        Err(error) => error.kind().name().to_owned(),
    }
}

#[test]
fn i3_partial_failure_in_2xx_response_is_resolved_per_message() {
    for (status, body, expected) in [
        (
            207,
            r#"[{"status": 201}, {"status": 400, "error": "no"}, {"status": 201}]"#,
            "wrw",
        ),
        (
            200,
            r#"{"errors": true, "items": [{"index": {"status": 201}}, {"index": {"status": 400}}, {"index": {"status": 201}}]}"#,
            "wrw",
        ),
        (
            200,
            r#"{"FailedRecordCount": 1, "Records": [{"ErrorCode": "TooBig"}, {"SequenceNumber": "1", "ErrorCode": null}, {}]}"#,
            "rww",
        ),
        (
            207,
            r#"{"responses": [{"status": "HTTP/1.1 200 OK"}, {"status": "404 Not Found"}, {"status": "200"}]}"#,
            "wrw",
        ),
        (
            200,
            r#"{"results": [{"success": true}, {"success": true}, {"success": false}]}"#,
            "wwr",
        ),
        (200, r#"{"errors": [{"index": 0, "message": "no"}]}"#, "rww"),
        (200, r#"{"insertErrors": [{"index": 1}]}"#, "wrw"),
        (200, r#"{"insertErrors": [{"index": 3}]}"#, "wwr"),
        (
            207,
            r#"[{"status": 201}, {"status": 201}, {"status": 201}]"#,
            "all",
        ),
    ] {
        assert_eq!(outcome_codes(status, body), expected, "{body}");
    }
}

#[test]
fn i4_messages_after_retried_message_are_retried_too() {
    let body = r#"[{"status": 201}, {"status": 503}, {"status": 201}]"#;
    assert_eq!(outcome_codes(200, body), "waa");
}

#[test]
fn transient_errors_are_retried_not_rejected() {
    for (body, expected) in [
        (
            r#"{"FailedRecordCount": 1, "Records": [{"SequenceNumber": "1"}, {"SequenceNumber": "2"}, {"ErrorCode": "ProvisionedThroughputExceededException"}]}"#,
            "wwa",
        ),
        // One invalid row prevented all inserts.
        (
            r#"{"insertErrors": [{"index": 0, "errors": [{"reason": "stopped"}]}, {"index": 1, "errors": [{"reason": "invalid"}]}, {"index": 2, "errors": [{"reason": "stopped"}]}]}"#,
            "ara",
        ),
        (
            r#"{"success": 2, "failure": 1, "results": [{"message_id": "1"}, {"error": "Unavailable"}, {"message_id": "3"}]}"#,
            "waa",
        ),
        (
            r#"{"error": {"code": "ThrottlingException"}}"#,
            "unavailable",
        ),
        // Keywords inside a free-text message do not make an error transient.
        (r#"{"error": "field `timeout` is missing"}"#, "rejected"),
    ] {
        assert_eq!(outcome_codes(200, body), expected, "{body}");
    }
}

#[test]
fn i3_detects_errors_in_2xx_bodies_of_all_known_formats() {
    for body in [
        r#"{"Successful": [{"Id": "1"}], "Failed": [{"Id": "2", "Message": "too long"}]}"#,
        r#"{"partialSuccess": {"rejectedLogRecords": "2", "errorMessage": "old"}}"#,
        r#"{"results": [{"statement_id": 0, "error": "no such database"}]}"#,
        r#"{"status": "error", "message": "no such table"}"#,
        r#"{"errcode": 40001, "errmsg": "invalid credential"}"#,
        r#"{"success": "false"}"#,
        "ERROR: no such table",
        "Code: 60. DB::Exception: Table t does not exist.",
        "<?xml version=\"1.0\"?><s:Envelope><s:Body><s:Fault/></s:Body></s:Envelope>",
        "<ErrorResponse><Error><Code>AccessDenied</Code></Error></ErrorResponse>",
    ] {
        assert_eq!(outcome_codes(200, body), "rejected", "{body}");
    }
    let busy = "<Error><Code>SlowDown</Code></Error>";
    assert_eq!(outcome_codes(200, busy), "unavailable");
}

#[test]
fn i3_whole_request_fails_when_failed_messages_are_unidentified() {
    for (status, body, expected) in [
        // The index could be 0-based or 1-based, and a wrong guess would lose a message.
        (200, r#"{"errors": [{"index": 1}]}"#, "rejected"),
        (200, r#"{"errors": ["row is too long"]}"#, "rejected"),
        (
            200,
            r#"{"data": null, "errors": [{"message": "no such field"}]}"#,
            "rejected",
        ),
        (200, r#"{"errors": true}"#, "rejected"),
        (
            200,
            r#"{"ok": false, "error": "not_in_channel"}"#,
            "rejected",
        ),
        (200, r#"{"status": 503}"#, "unavailable"),
        (207, "<multistatus/>", "auth"),
        (207, r#"[{"status": 201}]"#, "auth"),
    ] {
        assert_eq!(outcome_codes(status, body), expected, "{body}");
    }
}

#[test]
fn plain_success_bodies_are_successes() {
    for body in [
        "",
        "ok",
        "3",
        "{}",
        "[]",
        "[1, 2, 3]",
        r#"{"errors": []}"#,
        r#"{"errors": 0, "failed": 0}"#,
        r#"{"errors": false, "items": [{"status": "shipped"}]}"#,
        r#"{"error": null, "success": true, "code": 0}"#,
        r#"{"status": "created", "code": "E7"}"#,
        r#"{"accepted": 3, "rejected": 0, "failed": []}"#,
        // More failures than messages sent, so this is a cumulative counter.
        r#"{"queued": true, "failed": 4711}"#,
        r#"{"id": 17, "status": "failed"}"#,
        "Errors: 0",
        "<html><body>thanks</body></html>",
        r#"<result><error count="0"/></result>"#,
    ] {
        assert_eq!(outcome_codes(200, body), "all", "{body}");
    }
}

#[test]
fn echoed_payload_is_not_interpreted_as_result() {
    let message = Message::new("1", r#"{"path": "/x", "status": 404, "error": "gone"}"#);
    for body in [
        r#"{"path": "/x", "status": 404, "error": "gone", "id": 17}"#,
        r#"[{"path": "/x", "status": 404, "error": "gone", "id": 17}]"#,
    ] {
        let written = response(201, body).detect_outcomes(&[&message]).unwrap();
        assert_eq!(written, SinkWriteResult::All, "{body}");
    }
}

#[test]
fn i3_truncated_response_reporting_errors_is_not_a_success() {
    let messages = [1, 2].map(|n| Message::new(n.to_string(), "{}"));
    let sent: Vec<_> = messages.iter().collect();
    for (body, is_rejected) in [
        (r#"{"took": 3, "errors": true, "items": [{"index""#, true),
        (r#"{"took": 3, "errors": false, "items": [{"index""#, false),
        ("xxxxxxxx", false),
    ] {
        let mut truncated_response = response(200, body);
        truncated_response.truncated = true;
        assert_eq!(
            truncated_response.detect_outcomes(&sent).is_err(),
            is_rejected,
            "{body}"
        );
    }
}
