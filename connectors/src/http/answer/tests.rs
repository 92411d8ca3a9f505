use hermod_sdk::ErrorKind;

use super::*;

fn answer(status: u16, body: &'static str) -> Answer {
    Answer {
        status: StatusCode::from_u16(status).unwrap(),
        retry_after: None,
        location: None,
        body: Bytes::from_static(body.as_bytes()),
        cut: false,
    }
}

/// Reads the results of so many messages.
fn items(body: &'static str, count: usize) -> Result<Written, ConnectorError> {
    let messages: Vec<_> = (0..count)
        .map(|n| Message::new(n.to_string(), "{}"))
        .collect();
    answer(200, body).items("/items", &messages.iter().collect::<Vec<_>>())
}

fn headers(value: &'static str) -> HeaderMap {
    let mut headers = HeaderMap::new();
    headers.insert("retry-after", value.parse().unwrap());
    headers
}

#[test]
fn case_http6_every_class_of_status_has_its_kind() {
    let kinds = [
        (200, None),
        (204, None),
        (299, None),
        (301, Some(ErrorKind::Auth)),
        (304, Some(ErrorKind::Auth)),
        (400, Some(ErrorKind::Rejected)),
        (401, Some(ErrorKind::Auth)),
        (402, Some(ErrorKind::Auth)),
        (403, Some(ErrorKind::Auth)),
        (404, Some(ErrorKind::Auth)),
        (405, Some(ErrorKind::Auth)),
        (408, Some(ErrorKind::Unavailable)),
        (409, Some(ErrorKind::Rejected)),
        (410, Some(ErrorKind::Auth)),
        (413, Some(ErrorKind::Rejected)),
        (414, Some(ErrorKind::Auth)),
        (421, Some(ErrorKind::Auth)),
        (422, Some(ErrorKind::Rejected)),
        (423, Some(ErrorKind::Unavailable)),
        (425, Some(ErrorKind::Unavailable)),
        (426, Some(ErrorKind::Auth)),
        (429, Some(ErrorKind::Throttled)),
        (500, Some(ErrorKind::Unavailable)),
        (503, Some(ErrorKind::Unavailable)),
        (799, Some(ErrorKind::Unavailable)),
    ];
    for (status, kind) in kinds {
        assert_eq!(
            failure(StatusCode::from_u16(status).unwrap()),
            kind,
            "{status}"
        );
    }
}

#[test]
fn retry_after_is_read_as_seconds_and_as_a_date() {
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
fn a_wait_that_stands_in_the_body_is_kept() {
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
        let error = answer(429, body).error("It", Own::default()).unwrap();
        let expected = millis.map(Duration::from_millis);
        assert_eq!(error.retry_after(), expected, "{body}");
    }
}

#[test]
fn case_es1_case_es2_each_item_is_read() {
    let body = r#"{"errors": true, "items": [
        {"index": {"status": 201}}, {"index": {"status": 429}}, {"status": 503},
        {"create": {"status": 400, "error": {"reason": "no such field"}}}, {"odd": 1}]}"#;
    let Written::Each(outcomes) = items(body, 5).unwrap() else {
        panic!("not all are written");
    };
    assert_eq!(outcomes[0], Outcome::Written);
    assert!(matches!(outcomes[1], Outcome::Retry { .. }));
    assert!(matches!(outcomes[2], Outcome::Retry { .. }));
    assert!(
        matches!(&outcomes[3], Outcome::Rejected { reason } if reason.contains("no such field"))
    );
    assert!(matches!(outcomes[4], Outcome::Retry { .. }));
}

#[test]
fn where_no_result_has_a_status_only_what_names_an_error_has_failed() {
    let body = r#"{"items": [{"SequenceNumber": "1"}, {"ErrorCode": "TooBig"}, {"ErrorCode": "Throttled"}]}"#;
    let Written::Each(outcomes) = items(body, 3).unwrap() else {
        panic!("not all are written");
    };
    assert_eq!(outcomes[0], Outcome::Written);
    assert!(matches!(outcomes[1], Outcome::Rejected { .. }));
    assert!(matches!(outcomes[2], Outcome::Retry { .. }));
}

#[test]
fn i3_a_list_of_another_length_is_no_result() {
    for body in [r#"{"items": [{"status": 200}]}"#, "{}", "", "not json"] {
        let error = items(body, 2).unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Auth, "{body}");
    }
}

#[test]
fn what_is_the_same_for_all_messages_pauses_and_what_is_one_messages_own_refuses_it() {
    let kind = |status, own| answer(status, "").error("It", own).unwrap().kind();
    let own = Own {
        content_type: true,
        long_header: true,
        in_flight: true,
    };
    for (status, of_all, of_one) in [
        (415, ErrorKind::Auth, ErrorKind::Rejected),
        (431, ErrorKind::Auth, ErrorKind::Rejected),
        (409, ErrorKind::Rejected, ErrorKind::Unavailable),
        (422, ErrorKind::Rejected, ErrorKind::Rejected),
    ] {
        assert_eq!(kind(status, Own::default()), of_all, "{status}");
        assert_eq!(kind(status, own), of_one, "{status}");
    }
}

#[test]
fn a_conflict_with_a_request_that_is_still_worked_on_is_worth_another_try() {
    for body in [
        r#"{"error": {"code": "idempotency_key_in_use"}}"#,
        "A request with this key is being processed",
    ] {
        let error = answer(409, body).error("It", Own::default()).unwrap();
        assert_eq!(error.kind(), ErrorKind::Unavailable, "{body}");
    }
    let mut asked = answer(409, "");
    asked.retry_after = Some(Duration::from_secs(1));
    let error = asked.error("It", Own::default()).unwrap();
    assert_eq!(error.kind(), ErrorKind::Unavailable);
}

#[test]
fn an_address_that_refuses_everything_says_what_to_do() {
    let gone = answer(410, "").error("It", Own::default()).unwrap();
    assert_eq!(
        gone.to_string(),
        "It was answered with 410 Gone; the address was given up, set `url` to its successor"
    );
}

#[test]
fn the_reason_is_the_other_sides_own_words() {
    let error = answer(422, "{\"error\": {\"message\": \"total\\nis missing\"}}")
        .error("POST `http://x/`", Own::default())
        .unwrap();
    assert_eq!(
        error.to_string(),
        "POST `http://x/` was answered with 422 Unprocessable Entity: total is missing"
    );
    let plain = |body: &'static str| {
        answer(422, body)
            .error("It", Own::default())
            .unwrap()
            .to_string()
    };
    let bare = "It was answered with 422 Unprocessable Entity";
    assert_eq!(
        plain("total is missing\r\nat line 7"),
        format!("{bare}: total is missing")
    );
    assert_eq!(plain("<html><title>Oh no</title>"), bare);
    assert_eq!(plain("\u{0}\u{1}"), bare);
}

#[test]
fn a_redirect_names_its_target_without_its_query() {
    let mut redirect = answer(302, "");
    redirect.location = Some("https://user:pw@elsewhere.example/new?token=hunter2".to_owned());
    let text = redirect
        .error("POST `http://x/`", Own::default())
        .unwrap()
        .to_string();
    assert!(text.contains("`https://elsewhere.example/new`"), "{text}");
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
            ErrorKind::Auth,
        ),
        (400, r#"{"error":"invalid_token"}"#, ErrorKind::Auth),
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
            answer(status, body).kind(Own::default()),
            Some(kind),
            "{body}"
        );
    }
    let slack = answer(200, r#"{"ok":false,"error":"invalid_auth"}"#);
    let error = slack.results(&[&Message::new("1", "{}")]).unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Auth);
}
