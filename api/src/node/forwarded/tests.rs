use super::*;

fn forwarded() -> ForwardedRequest {
    ForwardedRequest {
        protocol: PushProtocol::Grpc,
        path: "a".to_owned(),
        method: "POST".to_owned(),
        query: "q".to_owned(),
        headers: vec![("h".to_owned(), Bytes::from_static(b"\xff"))],
        body: Bytes::from_static(b"hi"),
        deadline_ms: 300,
    }
}

/// Nodes of different versions communicate, so the encoding must not change.
#[test]
fn wire_format_is_stable() {
    let bytes = postcard::to_vec(&forwarded()).unwrap();
    let expected = [
        &[2, 1, b'a', 4][..],
        b"POST",
        &[1, b'q', 1, 1, b'h', 1, 0xff, 2, b'h', b'i', 0xac, 2],
    ]
    .concat();
    assert_eq!(bytes, expected);
    assert_eq!(
        postcard::from_bytes::<ForwardedRequest>(&bytes).unwrap(),
        forwarded()
    );
    let protocols = [
        PushProtocol::Webhook,
        PushProtocol::Graphql,
        PushProtocol::Grpc,
    ];
    for (number, protocol) in protocols.into_iter().enumerate() {
        let request = ForwardedRequest {
            protocol,
            ..forwarded()
        };
        assert_eq!(usize::from(postcard::to_vec(&request).unwrap()[0]), number);
    }

    let response = ForwardedResponse {
        status: 503,
        headers: vec![("retry-after".to_owned(), Bytes::from_static(b"1"))],
        body: Bytes::from_static(b"{}"),
    };
    let bytes = postcard::to_vec(&response).unwrap();
    let expected = [
        &[0xf7, 3, 1, 11][..],
        b"retry-after",
        &[1, b'1', 2, b'{', b'}'],
    ]
    .concat();
    assert_eq!(bytes, expected);
    assert_eq!(
        postcard::from_bytes::<ForwardedResponse>(&bytes).unwrap(),
        response
    );
}

#[test]
fn i10_debug_output_hides_secrets() {
    let mut request = forwarded();
    request.headers = vec![("x-api-key".to_owned(), Bytes::from_static(b"hunter2"))];
    request.body = Bytes::from_static(b"hunter2");
    assert!(!format!("{request:?}").contains("hunter2"));
}

#[test]
fn forwards_all_headers_except_hop_by_hop() {
    let mut headers = HeaderMap::new();
    for (name, value) in [
        ("host", "x"),
        ("authorization", "Bearer k"),
        ("x-hub-signature-256", "sha256=00"),
        ("connection", "keep-alive, X-Mine"),
        ("x-mine", "1"),
        ("transfer-encoding", "chunked"),
        ("content-length", "3"),
        ("te", "trailers"),
        ("cookie", "a=1"),
    ] {
        headers.append(HeaderName::from_static(name), value.parse().unwrap());
    }
    headers.append("cookie", "b=2".parse().unwrap());
    let forwarded_headers = end_to_end_headers(&headers);
    let names: Vec<_> = forwarded_headers.iter().map(|(name, _)| &**name).collect();
    let expected = [
        "host",
        "authorization",
        "x-hub-signature-256",
        "cookie",
        "cookie",
    ];
    assert_eq!(names, expected);
    assert_eq!(
        super::to_header_map(forwarded_headers)
            .unwrap()
            .get_all("cookie")
            .iter()
            .count(),
        2
    );
    assert!(super::to_header_map(vec![("a b".to_owned(), Bytes::new())]).is_none());
}

#[test]
fn rejects_forwarded_response_with_invalid_status() {
    for status in [0, 100, 200, 204, 302, 404, 503, 1000] {
        let response = ForwardedResponse {
            status,
            headers: Vec::new(),
            body: Bytes::new(),
        };
        let is_valid = matches!(status, 200 | 404 | 503);
        assert_eq!(response.into_response().is_some(), is_valid, "{status}");
    }
}
