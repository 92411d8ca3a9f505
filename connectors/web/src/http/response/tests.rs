use hermod_connectors_kit::http_status::retry_after;
use hermod_sdk::ErrorKind;
use reqwest::header::HeaderMap;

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

/// Parses the per-item results for `count` messages.
fn items(body: &'static str, count: usize) -> Result<SinkWriteResult, ConnectorError> {
    let messages: Vec<_> = (0..count)
        .map(|n| Message::new(n.to_string(), "{}"))
        .collect();
    response(200, body).outcomes_at_pointer("/items", &messages.iter().collect::<Vec<_>>())
}

fn headers(value: &'static str) -> HeaderMap {
    let mut headers = HeaderMap::new();
    headers.insert("retry-after", value.parse().unwrap());
    headers
}

#[test]
fn maps_statuses_to_error_kinds() {
    let kinds = [
        (200, None),
        (204, None),
        (299, None),
        (301, Some(ErrorKind::ACTION_REQUIRED)),
        (304, Some(ErrorKind::ACTION_REQUIRED)),
        (400, Some(ErrorKind::Rejected)),
        (401, Some(ErrorKind::ACTION_REQUIRED)),
        (402, Some(ErrorKind::ACTION_REQUIRED)),
        (403, Some(ErrorKind::ACTION_REQUIRED)),
        (404, Some(ErrorKind::ACTION_REQUIRED)),
        (405, Some(ErrorKind::ACTION_REQUIRED)),
        (408, Some(ErrorKind::Unavailable)),
        (409, Some(ErrorKind::Rejected)),
        (410, Some(ErrorKind::ACTION_REQUIRED)),
        (413, Some(ErrorKind::Rejected)),
        (414, Some(ErrorKind::ACTION_REQUIRED)),
        (421, Some(ErrorKind::ACTION_REQUIRED)),
        (422, Some(ErrorKind::Rejected)),
        (423, Some(ErrorKind::Unavailable)),
        (425, Some(ErrorKind::Unavailable)),
        (426, Some(ErrorKind::ACTION_REQUIRED)),
        (429, Some(ErrorKind::Throttled)),
        (500, Some(ErrorKind::Unavailable)),
        (503, Some(ErrorKind::Unavailable)),
        (799, Some(ErrorKind::Unavailable)),
    ];
    for (status, kind) in kinds {
        assert_eq!(
            classify_status(StatusCode::from_u16(status).unwrap()),
            kind,
            "{status}"
        );
    }
}

#[test]
fn parses_retry_after_as_seconds_or_date() {
    let now = httpdate::parse_http_date("Sun, 06 Nov 1994 08:49:37 GMT").unwrap();
    let cases = [
        ("7", Some(7)),
        (" 120 ", Some(120)),
        ("Sun, 06 Nov 1994 08:50:07 GMT", Some(30)),
        ("Sun, 06 Nov 1994 08:00:00 GMT", Some(0)),
        ("999999999", Some(3600)),
        ("soon", None),
        ("-5", None),
    ];
    for (text, seconds) in cases {
        let wait = retry_after(&headers(text), now);
        assert_eq!(wait, seconds.map(Duration::from_secs), "{text}");
    }
}

#[test]
fn honors_retry_delay_in_response_body() {
    for (body, millis) in [
        (
            r#"{"message": "slow down", "retry_after": 0.35}"#,
            Some(350),
        ),
        (
            r#"{"ok": false, "parameters": {"retry_after": 5}}"#,
            Some(5000),
        ),
        (r#"{"retry_after": 1e300}"#, None),
        (r#"{"retry_after": -1}"#, None),
        ("slow down", None),
    ] {
        let error = response(429, body)
            .error("It", RequestProperties::default())
            .unwrap();
        let expected = millis.map(Duration::from_millis);
        assert_eq!(error.retry_after(), expected, "{body}");
    }
}

#[test]
fn reads_result_of_each_item() {
    let body = r#"{"errors": true, "items": [
        {"index": {"status": 201}}, {"index": {"status": 429}}, {"status": 503},
        {"create": {"status": 400, "error": {"reason": "no such field"}}}, {"odd": 1}]}"#;
    let SinkWriteResult::Each(outcomes) = items(body, 5).unwrap() else {
        panic!("expected per-item results");
    };
    assert_eq!(outcomes[0], RecordOutcome::Written);
    assert!(matches!(outcomes[1], RecordOutcome::Retry { .. }));
    assert!(matches!(outcomes[2], RecordOutcome::Retry { .. }));
    assert!(
        matches!(&outcomes[3], RecordOutcome::Rejected { reason } if reason.contains("no such field"))
    );
    assert!(matches!(outcomes[4], RecordOutcome::Retry { .. }));
}

#[test]
fn without_statuses_only_items_with_error_field_fail() {
    let body = r#"{"items": [{"SequenceNumber": "1"}, {"ErrorCode": "TooBig"}, {"ErrorCode": "Throttled"}]}"#;
    let SinkWriteResult::Each(outcomes) = items(body, 3).unwrap() else {
        panic!("expected per-item results");
    };
    assert_eq!(outcomes[0], RecordOutcome::Written);
    assert!(matches!(outcomes[1], RecordOutcome::Rejected { .. }));
    assert!(matches!(outcomes[2], RecordOutcome::Retry { .. }));
}

#[test]
fn i3_result_list_of_wrong_length_is_an_error() {
    for body in [r#"{"items": [{"status": 200}]}"#, "{}", "", "not json"] {
        let error = items(body, 2).unwrap_err();
        assert_eq!(error.kind(), ErrorKind::ACTION_REQUIRED, "{body}");
    }
}

#[test]
fn shared_cause_pauses_sink_and_per_message_cause_rejects_message() {
    let kind = |status, per_message| {
        response(status, "")
            .error("It", per_message)
            .unwrap()
            .kind()
    };
    let per_message = RequestProperties {
        content_type: true,
        long_header: true,
        in_flight: true,
        url: false,
    };
    for (status, when_shared, when_per_message) in [
        (415, ErrorKind::ACTION_REQUIRED, ErrorKind::Rejected),
        (431, ErrorKind::ACTION_REQUIRED, ErrorKind::Rejected),
        (409, ErrorKind::Rejected, ErrorKind::Unavailable),
        (422, ErrorKind::Rejected, ErrorKind::Rejected),
    ] {
        assert_eq!(
            kind(status, RequestProperties::default()),
            when_shared,
            "{status}"
        );
        assert_eq!(kind(status, per_message), when_per_message, "{status}");
    }
}

#[test]
fn conflict_with_in_flight_request_is_retryable() {
    for body in [
        r#"{"error": {"code": "idempotency_key_in_use"}}"#,
        "A request with this key is being processed",
    ] {
        let error = response(409, body)
            .error("It", RequestProperties::default())
            .unwrap();
        assert_eq!(error.kind(), ErrorKind::Unavailable, "{body}");
    }
    let mut with_retry_after = response(409, "");
    with_retry_after.retry_after = Some(Duration::from_secs(1));
    let error = with_retry_after
        .error("It", RequestProperties::default())
        .unwrap();
    assert_eq!(error.kind(), ErrorKind::Unavailable);
}

#[test]
fn gone_endpoint_error_includes_hint() {
    let gone = response(410, "")
        .error("It", RequestProperties::default())
        .unwrap();
    assert_eq!(
        gone.to_string(),
        "It returned 410 Gone; the endpoint no longer exists, so set `url` to its replacement"
    );
}

#[test]
fn error_quotes_message_from_server() {
    let error = response(422, "{\"error\": {\"message\": \"total\\nis missing\"}}")
        .error("POST `http://x/`", RequestProperties::default())
        .unwrap();
    assert_eq!(
        error.to_string(),
        "POST `http://x/` returned 422 Unprocessable Entity: total is missing"
    );
    let error_text = |body: &'static str| {
        response(422, body)
            .error("It", RequestProperties::default())
            .unwrap()
            .to_string()
    };
    let base_message = "It returned 422 Unprocessable Entity";
    assert_eq!(
        error_text("total is missing\r\nat line 7"),
        format!("{base_message}: total is missing")
    );
    assert_eq!(error_text("<html><title>Oh no</title>"), base_message);
    assert_eq!(error_text("\u{0}\u{1}"), base_message);
}

#[test]
fn redirect_error_shows_target_without_query_or_credentials() {
    let mut redirect = response(302, "");
    redirect.location = Some("https://user:pw@elsewhere.example/new?token=hunter2".to_owned());
    let text = redirect
        .error("POST `http://x/`", RequestProperties::default())
        .unwrap()
        .to_string();
    assert!(text.contains("`https://elsewhere.example`"), "{text}");
    assert!(!text.contains("hunter2") && !text.contains("pw"), "{text}");
}

#[test]
fn throttling_and_expired_credentials_never_reject_a_message() {
    for (status, body, kind) in [
        (
            400,
            r#"{"__type":"ThrottlingException"}"#,
            ErrorKind::Throttled,
        ),
        (
            400,
            r#"{"__type":"ExpiredTokenException"}"#,
            ErrorKind::ACTION_REQUIRED,
        ),
        (
            400,
            r#"{"error":"invalid_token"}"#,
            ErrorKind::ACTION_REQUIRED,
        ),
        (
            400,
            r#"{"errors":[{"message":"Access token expired"}]}"#,
            ErrorKind::ACTION_REQUIRED,
        ),
        (
            400,
            r#"{"error":"The device token is invalid"}"#,
            ErrorKind::Rejected,
        ),
        (409, "deadlock detected", ErrorKind::Unavailable),
        (499, "", ErrorKind::Unavailable),
        (400, r#"{"error":"invalid_timeout"}"#, ErrorKind::Rejected),
        (
            400,
            r#"{"error":"the throttle field is missing"}"#,
            ErrorKind::Rejected,
        ),
    ] {
        assert_eq!(
            response(status, body).kind(RequestProperties::default()),
            Some(kind),
            "{body}"
        );
    }
    let slack = response(200, r#"{"ok":false,"error":"invalid_auth"}"#);
    let error = slack
        .detect_outcomes(&[&Message::new("1", "{}")])
        .unwrap_err();
    assert_eq!(error.kind(), ErrorKind::ACTION_REQUIRED);
}
