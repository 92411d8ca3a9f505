//! Maps URL paths to push protocols and source paths.

use std::borrow::Cow;

use hermod_sdk::PushProtocol;

use super::grpc;
use crate::http::url_path;

/// Returns the push protocol that a URL path belongs to, if any.
pub(crate) fn protocol(path: &str) -> Option<PushProtocol> {
    let matches_prefix = |protocol: &PushProtocol| {
        let rest = protocol
            .prefix()
            .and_then(|prefix| path.strip_prefix(prefix));
        rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
    };
    [PushProtocol::Webhook, PushProtocol::Graphql]
        .into_iter()
        .find(matches_prefix)
}

/// Extracts the normalized source path from a URL path. Returns `None` if it does not decode to
/// valid UTF-8.
pub(super) fn source_path(protocol: PushProtocol, path: &str) -> Option<Cow<'_, str>> {
    let path = path.strip_prefix(protocol.prefix()?).unwrap_or_default();
    let path = decode(path.strip_prefix('/').unwrap_or(path))?;
    // Normalize again, because slashes can be percent-encoded.
    let normalized = match url_path::normalize(path.trim_matches('/')) {
        Cow::Borrowed(unchanged) if unchanged.len() == path.len() => None,
        changed => Some(changed.into_owned()),
    };
    Some(normalized.map_or(path, Cow::Owned))
}

/// Returns the normalized form of a source's configured path.
pub(crate) fn normalize_configured(protocol: PushProtocol, path: &str) -> String {
    match protocol {
        PushProtocol::Webhook | PushProtocol::Graphql => protocol.clean_path(path).to_owned(),
        PushProtocol::Grpc => grpc::normalize_path(path).into_owned(),
    }
}

/// Percent-decodes a path. Returns `None` if the result is not valid UTF-8.
fn decode(path: &str) -> Option<Cow<'_, str>> {
    if !path.contains('%') {
        return Some(Cow::Borrowed(path));
    }
    let mut bytes = Vec::with_capacity(path.len());
    let mut rest = path.as_bytes();
    while let Some((&first, after)) = rest.split_first() {
        if first == b'%' {
            let (digits, tail) = after.split_at_checked(2)?;
            let digit = |byte: u8| char::from(byte).to_digit(16);
            bytes.push((digit(digits[0])? * 16 + digit(digits[1])?) as u8);
            rest = tail;
        } else {
            bytes.push(first);
            rest = after;
        }
    }
    String::from_utf8(bytes).ok().map(Cow::Owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn decodes_valid_paths_and_rejects_others() {
        assert_eq!(decode("orders").as_deref(), Some("orders"));
        assert_eq!(decode("a%20b/%C3%A9").as_deref(), Some("a b/é"));
        for invalid in ["%", "%2", "%zz", "%ff", "%+1"] {
            assert_eq!(decode(invalid), None, "{invalid}");
        }
    }

    #[test]
    fn each_prefix_maps_to_one_protocol() {
        for (path, expected, expected_source_path) in [
            ("/api/webhooks/a/b", PushProtocol::Webhook, "a/b"),
            ("/api/graphql/a%20b", PushProtocol::Graphql, "a b"),
            ("/api/graphql", PushProtocol::Graphql, ""),
            ("/api/webhooks/%2Fa%2F%2Fb%2F", PushProtocol::Webhook, "a/b"),
        ] {
            assert_eq!(protocol(path), Some(expected));
            assert_eq!(
                source_path(expected, path).as_deref(),
                Some(expected_source_path)
            );
        }
        for other in ["/api/graphqls/x", "/api/webhook", "/api/grpc/x", "/"] {
            assert_eq!(protocol(other), None, "{other}");
        }
    }
}
