use hyper::header::HeaderValue;

use super::*;

fn headers(lines: &[(&'static str, &str)]) -> HeaderMap {
    let mut headers = HeaderMap::new();
    for (name, value) in lines {
        headers.append(*name, HeaderValue::from_str(value).unwrap());
    }
    headers
}

fn peer_at(address: &str) -> RequestPeer {
    RequestPeer {
        address: address.parse().unwrap(),
        https: false,
    }
}

fn resolve_origin(
    trusted: &[&str],
    connection: &str,
    lines: &[(&'static str, &str)],
) -> (String, bool) {
    let proxies = TrustedProxies::new(trusted).unwrap();
    let peer = proxies.origin(peer_at(connection), &headers(lines));
    (peer.address.to_string(), peer.https)
}

#[test]
fn without_trusted_proxies_ignores_forwarded_address_but_honors_https() {
    let forwarded = [
        ("x-forwarded-for", "192.0.2.1"),
        ("x-forwarded-proto", "https"),
    ];
    assert_eq!(
        resolve_origin(&[], "10.0.0.1", &forwarded),
        ("10.0.0.1".to_owned(), true)
    );
}

#[test]
fn ignores_forwarding_headers_from_untrusted_peer() {
    let forwarded = [
        ("x-forwarded-for", "192.0.2.1"),
        ("x-forwarded-proto", "https"),
        ("forwarded", "for=192.0.2.1;proto=https"),
    ];
    let origin = resolve_origin(&["10.0.0.0/8"], "11.0.0.1", &forwarded);
    assert_eq!(origin, ("11.0.0.1".to_owned(), false));
}

#[test]
fn client_is_the_peer_of_the_outermost_trusted_proxy() {
    let trusted = ["10.0.0.0/8", "2001:db8::/32", "127.0.0.1"];
    for (connection, forwarded, client) in [
        ("10.0.0.1", "192.0.2.1", "192.0.2.1"),
        ("10.0.0.1", "8.8.8.8, 192.0.2.1", "192.0.2.1"),
        ("10.0.0.1", "8.8.8.8, 192.0.2.1, 10.1.1.1", "192.0.2.1"),
        ("::ffff:10.0.0.1", "192.0.2.1:4711", "192.0.2.1"),
        ("2001:db8::1", "[2001:db9::7]:80", "2001:db9::7"),
        ("127.0.0.1", "::ffff:192.0.2.1", "192.0.2.1"),
        // If all hops are trusted, the first one is the client.
        ("10.0.0.1", "10.0.0.3, 10.0.0.2", "10.0.0.3"),
        // An invalid address is ignored, along with all hops before it.
        ("10.0.0.1", "192.0.2.1, unknown", "10.0.0.1"),
        ("10.0.0.1", "192.0.2.1, , 10.0.0.2", "10.0.0.2"),
    ] {
        let origin = resolve_origin(&trusted, connection, &[("x-forwarded-for", forwarded)]);
        assert_eq!(origin.0, client, "{forwarded}");
    }
    // Repeated header lines form one list.
    let lines = [
        ("x-forwarded-for", "8.8.8.8"),
        ("x-forwarded-for", "192.0.2.1"),
    ];
    assert_eq!(resolve_origin(&trusted, "10.0.0.1", &lines).0, "192.0.2.1");
}

#[test]
fn forwarded_header_is_used_when_x_forwarded_headers_are_absent() {
    let trusted = ["10.0.0.1"];
    let forwarded = (
        "forwarded",
        "for=8.8.8.8, For=\"[2001:db8::17]:4711\";Proto=HTTPS;by=203.0.113.43",
    );
    let origin = resolve_origin(&trusted, "10.0.0.1", &[forwarded]);
    assert_eq!(origin, ("2001:db8::17".to_owned(), false), "{origin:?}");
    let origin = resolve_origin(
        &trusted,
        "10.0.0.1",
        &[("forwarded", "for=192.0.2.1;proto=https")],
    );
    assert_eq!(origin, ("192.0.2.1".to_owned(), true));
    let both = [forwarded, ("x-forwarded-for", "192.0.2.1")];
    assert_eq!(resolve_origin(&trusted, "10.0.0.1", &both).0, "192.0.2.1");
}

#[test]
fn trusted_proxy_scheme_overrides_connection_scheme() {
    let proxies = TrustedProxies::new(&["10.0.0.1"]).unwrap();
    let connection = RequestPeer {
        https: true,
        ..peer_at("10.0.0.1")
    };
    let origin_for =
        |scheme| proxies.origin(connection, &headers(&[("x-forwarded-proto", scheme)]));
    assert!(!origin_for("http").https);
    assert!(origin_for("https").https);
    assert!(proxies.origin(connection, &HeaderMap::new()).https);
}

#[test]
fn error_names_invalid_network() {
    for invalid in ["10.0.0.0/33", "proxy.example", "10.0.0.1:80", "10.0.0"] {
        let error = TrustedProxies::new(&["10.0.0.1", invalid]).unwrap_err();
        assert!(
            error.to_string().contains(&format!("`{invalid}`")),
            "{error}"
        );
    }
}
