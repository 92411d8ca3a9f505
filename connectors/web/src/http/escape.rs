//! Puts a message's values into the parts of a request, so that no value can leave its place.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use reqwest::{
    Method,
    header::{HeaderName, HeaderValue},
};
use url::Url;

/// Characters to percent-encode: all but the unreserved ones.
///
/// Source: RFC 3986, section 2.3.
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'.')
    .remove(b'_')
    .remove(b'~');

/// The HTTP client cannot send a longer URL.
const URL_BYTES_MAX: usize = 65_000;

const METHODS: [Method; 5] = [
    Method::GET,
    Method::POST,
    Method::PUT,
    Method::PATCH,
    Method::DELETE,
];

/// Headers that route or frame a request, and therefore never come from a message.
const TRANSPORT_HEADERS: [&str; 11] = [
    "connection",
    "content-encoding",
    "content-length",
    "expect",
    "forwarded",
    "host",
    "keep-alive",
    "te",
    "transfer-encoding",
    "upgrade",
    "x-forwarded-host",
];

/// Why a message's values cannot be part of a request. The text never quotes a value.
#[derive(Debug, thiserror::Error)]
pub(super) enum UnfitValue {
    #[error("`.` and `..` are not valid URL path segments")]
    DotSegment,
    #[error("the values do not form a valid URL")]
    Url,
    #[error("the URL would be longer than {URL_BYTES_MAX} bytes")]
    UrlLength,
    #[error("the method is not `GET`, `POST`, `PUT`, `PATCH` or `DELETE`")]
    Method,
    #[error("the value for the header `{0}` has a line break or another control character")]
    Header(HeaderName),
}

/// Appends a value to a URL's path or query.
pub(super) fn push_url_value(url: &mut String, value: &str) {
    url.extend(utf8_percent_encode(value, RESERVED));
}

/// Refuses a URL or path that would climb out of its folder. Escaping does not help, because URL
/// parsers also resolve `%2E%2E`.
pub(super) fn check_segments(text: &str) -> Result<(), UnfitValue> {
    // The parser drops tabs and line breaks wherever they are.
    let text = text.replace(['\t', '\n', '\r'], "");
    let path = text.split('?').next().unwrap_or_default();
    if path.split(['/', '\\']).any(|segment| {
        matches!(
            &*percent_decode_str(segment).decode_utf8_lossy(),
            "." | ".."
        )
    }) {
        return Err(UnfitValue::DotSegment);
    }
    Ok(())
}

/// Parses a URL that holds a message's values. It must have the origin of `configured` (I10).
pub(super) fn parse_rendered(text: &str, configured: &Url) -> Result<Url, UnfitValue> {
    // The path also ends at a fragment, and before trailing spaces.
    let before_fragment = text.split('#').next().unwrap_or_default();
    check_segments(before_fragment.trim_end_matches(|character| character <= ' '))?;

    let url = Url::parse(text).map_err(|_| UnfitValue::Url)?;
    if url.origin() != configured.origin() {
        return Err(UnfitValue::Url);
    }
    Ok(url)
}

/// Appends a path, a query, or both, to a URL's own.
pub(super) fn append_path(url: &mut Url, suffix: &str) -> Result<(), UnfitValue> {
    check_segments(suffix)?;
    let (path, query) = suffix.split_once('?').unwrap_or((suffix, ""));

    if !path.is_empty() {
        let base = format!("{}/", url.path().trim_end_matches('/'));
        url.set_path(&format!("{base}{}", path.strip_prefix('/').unwrap_or(path)));

        // I10: whatever the parser made of the text, the credentials stay below their URL.
        if !url.path().starts_with(&base) {
            return Err(UnfitValue::DotSegment);
        }
    }

    if !query.is_empty() {
        let joined = match url.query() {
            Some(existing) => format!("{existing}&{query}"),
            None => query.to_owned(),
        };
        url.set_query(Some(&joined));
    }
    Ok(())
}

pub(super) fn check_length(url: &Url) -> Result<(), UnfitValue> {
    if url.as_str().len() > URL_BYTES_MAX {
        return Err(UnfitValue::UrlLength);
    }
    Ok(())
}

/// Parses a method in any case.
pub(super) fn parse_method(text: &str) -> Result<Method, UnfitValue> {
    METHODS
        .into_iter()
        .find(|method| method.as_str().eq_ignore_ascii_case(text.trim()))
        .ok_or(UnfitValue::Method)
}

/// Returns a header's value. HTTP has no escape for a line break, so such a value is refused.
pub(super) fn header_value(name: &HeaderName, value: &[u8]) -> Result<HeaderValue, UnfitValue> {
    HeaderValue::from_bytes(value).map_err(|_| UnfitValue::Header(name.clone()))
}

/// Returns whether a header must not come from a message.
pub(super) fn is_transport_header(name: &HeaderName) -> bool {
    TRANSPORT_HEADERS.contains(&name.as_str())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn i10_no_suffix_leaves_the_url() {
        let base = Url::parse("https://example.com/team/inbox").unwrap();
        let pieces = [".", "%2e", "%2", "E", "/", "\\", "\t", "\n", " ", "#", "?"];
        let mut suffixes = vec![String::new()];
        for _ in 0..4 {
            suffixes = suffixes
                .iter()
                .flat_map(|start| pieces.map(|piece| format!("{start}{piece}")))
                .collect();
        }

        for suffix in suffixes {
            let mut url = base.clone();
            let appended = append_path(&mut url, &suffix).map(|()| url);
            let rendered = parse_rendered(&format!("{base}/{suffix}"), &base);
            for url in appended.into_iter().chain(rendered) {
                let sent = Url::parse(url.as_str()).unwrap();
                assert!(sent.path().starts_with("/team/inbox"), "{suffix:?}");
            }
        }
        assert!(append_path(&mut base.clone(), "/a/.\t./b").is_err());
        assert!(append_path(&mut base.clone(), "/a..b/.c").is_ok());
    }
}
