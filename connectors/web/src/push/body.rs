//! Decodes the body of a push request.

use std::borrow::Cow;

use bytes::Bytes;
use encoding_rs::{Encoding, UTF_8, UTF_16BE, UTF_16LE};
use hermod_connectors_kit::connection::content_encoding;
use hermod_sdk::{NESTING_MAX, PushRejection, PushRejectionKind, is_json_type, nests_too_deep};
use http::{HeaderMap, header::CONTENT_TYPE};
use serde_json::value::RawValue;

use super::verified::VerifiedBody;

/// The content type that clients send by default, notably `curl -d`.
const FORM: &str = "application/x-www-form-urlencoded";

/// An authenticated, decoded and validated request body.
pub(crate) struct PushBody<'a> {
    /// The decompressed body. JSON is converted to UTF-8 without a byte-order mark; other content
    /// is unchanged.
    bytes: Bytes,
    /// The content type, if the client sent one.
    content_type: Option<Cow<'a, str>>,
}

impl<'a> PushBody<'a> {
    /// Decodes a body.
    ///
    /// # Errors
    /// Returns a [`PushRejection`] if the body cannot be decompressed within `limit`, is invalid in
    /// its charset, or is JSON that is nested too deeply.
    pub(super) fn decode(
        headers: &'a HeaderMap,
        body: VerifiedBody,
        limit: usize,
    ) -> Result<Self, PushRejection> {
        let content_type_header = headers.get(CONTENT_TYPE);
        let content_type_header = content_type_header.and_then(|value| value.to_str().ok());
        let mut body = Self {
            bytes: content_encoding::decompress(headers, body.into_bytes(), limit)?,
            content_type: content_type_header.map(Cow::Borrowed),
        };
        let content_type_header = content_type_header.unwrap_or_default();
        let media_type = content_type_header
            .split(';')
            .next()
            .unwrap_or_default()
            .trim();
        if is_json_type(content_type_header) {
            // JSON never starts with the gzip magic bytes, so an intermediary must have stripped
            // `Content-Encoding`.
            if content_encoding::is_gzip(&body.bytes) {
                body.bytes = content_encoding::decode(b"gzip", body.bytes, limit)?;
            }
            body.normalize_json(content_type_header)
        } else if media_type.is_empty() || media_type.eq_ignore_ascii_case(FORM) {
            body.sniff_json()
        } else {
            Ok(body)
        }
    }

    pub(super) fn bytes(&self) -> &Bytes {
        &self.bytes
    }

    pub(super) fn content_type(&self) -> Option<&str> {
        self.content_type.as_deref()
    }

    /// Replaces the body with its conversion to JSON.
    pub(super) fn replace_with_json(&mut self, document: String) {
        self.bytes = document.into();
        self.content_type = Some("application/json".into());
    }

    fn normalize_json(mut self, content_type_header: &'a str) -> Result<Self, PushRejection> {
        let is_charset = |part: &&str| {
            let name = part.split('=').next().unwrap_or_default();
            name.trim().eq_ignore_ascii_case("charset")
        };
        let charset = content_type_header.split(';').skip(1).find(is_charset);
        let charset = charset.and_then(|part| part.split_once('='));
        let charset = charset.map(|(_, name)| name.trim().trim_matches('"'));
        let charset = charset.filter(|name| !name.is_empty());
        if charset.is_some_and(|name| Encoding::for_label(name.as_bytes()) != Some(UTF_8)) {
            // The body is converted to UTF-8, the default for JSON, so drop the charset parameter.
            let others: Vec<&str> = content_type_header
                .split(';')
                .filter(|part| !is_charset(part))
                .collect();
            self.content_type = Some(Cow::Owned(others.join(";")));
        }
        self.bytes = transcode_to_utf8(&self.bytes, charset)?;
        check_nesting("body", &self.bytes)?;
        Ok(self)
    }

    /// Normalizes the body if it looks like JSON, and leaves anything else unchanged.
    fn sniff_json(mut self) -> Result<Self, PushRejection> {
        if Encoding::for_bom(&self.bytes).is_some() {
            match transcode_to_utf8(&self.bytes, None) {
                Ok(text) if is_json(&text) => self.bytes = text,
                _ => return Ok(self),
            }
        }
        check_nesting("body", &self.bytes)?;
        Ok(self)
    }
}

/// Rejects JSON that is nested too deeply for its fields to be read later.
///
/// # Errors
/// Returns a [`PushRejection`] that states the limit.
pub(crate) fn check_nesting(subject: &str, text: &[u8]) -> Result<(), PushRejection> {
    if !nests_too_deep(text) {
        return Ok(());
    }
    let message = format!("{subject} contains JSON nested more than {NESTING_MAX} levels deep");
    Err(PushRejection::new(PushRejectionKind::Malformed, message))
}

/// Returns whether `text` is a JSON object or array.
fn is_json(text: &[u8]) -> bool {
    matches!(text.trim_ascii_start().first(), Some(b'{' | b'['))
        && serde_json::from_slice::<&RawValue>(text).is_ok()
}

/// Converts JSON to UTF-8. A byte-order mark overrides the charset; without either, UTF-16 is
/// detected by its null bytes.
fn transcode_to_utf8(bytes: &Bytes, charset: Option<&str>) -> Result<Bytes, PushRejection> {
    let (encoding, bom) = match (Encoding::for_bom(bytes), charset) {
        (Some(with_bom), _) => with_bom,
        (None, Some(name)) => {
            let declared = Encoding::for_label(name.as_bytes()).ok_or_else(|| {
                let message = "the charset in `Content-Type` is not supported. Send UTF-8";
                PushRejection::new(PushRejectionKind::UnsupportedType, message)
            })?;
            // Many clients declare Latin-1 or Unicode but send UTF-8. Latin-1 text is rarely valid
            // UTF-8, and JSON in UTF-16 has null bytes in its delimiters.
            let is_utf8 = !bytes.contains(&0) && std::str::from_utf8(bytes).is_ok();
            (if is_utf8 { UTF_8 } else { declared }, 0)
        }
        (None, None) => match &**bytes {
            [0, _, ..] => (UTF_16BE, 0),
            [_, 0, ..] => (UTF_16LE, 0),
            _ => (UTF_8, 0),
        },
    };
    let text = bytes.slice(bom..);
    if encoding == UTF_8 {
        return Ok(text);
    }
    let decoded = encoding.decode_without_bom_handling_and_without_replacement(&text);
    let decoded = decoded.ok_or_else(|| {
        let message = format!("body is not valid in its charset, `{}`", encoding.name());
        PushRejection::new(PushRejectionKind::Malformed, message)
    })?;
    Ok(Bytes::from(decoded.into_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    const JSON: &str = "application/json";

    fn read(
        content_type_header: Option<&'static str>,
        body: &[u8],
    ) -> Result<(Bytes, Option<String>), PushRejection> {
        let mut headers = HeaderMap::new();
        if let Some(content_type_header) = content_type_header {
            headers.insert(CONTENT_TYPE, content_type_header.parse().unwrap());
        }
        let decoded = PushBody::decode(&headers, VerifiedBody::assume(body), 1 << 20)?;
        Ok((decoded.bytes, decoded.content_type.map(Cow::into_owned)))
    }

    fn utf16(text: &str, bom: &[u8]) -> Vec<u8> {
        let units = text.encode_utf16().flat_map(u16::to_le_bytes);
        bom.iter().copied().chain(units).collect()
    }

    #[test]
    fn converts_json_to_utf8() {
        let text = "{\"name\":\"Zoë\"}";
        let latin: Vec<u8> = text.chars().map(|c| c as u8).collect();
        let with_bom = [b"\xef\xbb\xbf", text.as_bytes()].concat();
        for (content_type_header, body, expected) in [
            (
                Some("application/json"),
                text.as_bytes().to_vec(),
                Some("application/json"),
            ),
            (
                Some("application/json"),
                with_bom.clone(),
                Some("application/json"),
            ),
            (None, with_bom.clone(), None),
            (Some(FORM), with_bom, Some(FORM)),
            (
                Some("application/json; charset=utf-16"),
                utf16(text, &[]),
                Some("application/json"),
            ),
            (
                Some("application/json"),
                utf16(text, b"\xff\xfe"),
                Some("application/json"),
            ),
            (
                Some("application/json"),
                utf16(text, &[]),
                Some("application/json"),
            ),
            (
                Some("text/json;charset=\"ISO-8859-1\""),
                latin,
                Some("text/json"),
            ),
            (
                Some("application/json; charset=unicode"),
                text.as_bytes().to_vec(),
                Some("application/json"),
            ),
            (
                Some("application/json; charset="),
                text.as_bytes().to_vec(),
                Some("application/json; charset="),
            ),
            (
                Some("application/a+json; charset=latin1; v=1"),
                text.as_bytes().to_vec(),
                Some("application/a+json; v=1"),
            ),
        ] {
            let (bytes, content_type) = read(content_type_header, &body).unwrap();
            assert_eq!(bytes, text, "{content_type_header:?}");
            assert_eq!(content_type.as_deref(), expected, "{content_type_header:?}");
        }
    }

    #[test]
    fn leaves_non_json_unchanged() {
        for (content_type_header, body) in [
            (Some("text/csv; charset=windows-1252"), &b"\xe9;1"[..]),
            (Some("text/plain"), b"\xef\xbb\xbf[1]"),
            (Some(FORM), b"a=%5B1%5D&b=2"),
            (Some(FORM), b"[a]=1"),
            (None, b"\xff\xfe\x00"),
            (None, b"\xef\xbb\xbf[open"),
            (Some("image/png"), b"\x89PNG"),
        ] {
            let (bytes, content_type) = read(content_type_header, body).unwrap();
            assert_eq!(
                (&*bytes, content_type.as_deref()),
                (body, content_type_header),
                "{content_type_header:?}"
            );
        }
    }

    #[test]
    fn rejects_deep_nesting_and_invalid_charsets() {
        let deep = |levels: usize| [vec![b'['; levels], vec![b']'; levels]].concat();
        assert!(read(Some(JSON), &deep(NESTING_MAX)).is_ok());
        for content_type_header in [None, Some(JSON), Some(FORM)] {
            for levels in [NESTING_MAX + 1, 10_000, 200_000] {
                let rejection = read(content_type_header, &deep(levels)).unwrap_err();
                assert_eq!(rejection.kind, PushRejectionKind::Malformed);
                assert!(
                    rejection.message.contains("more than 127 levels"),
                    "{rejection}"
                );
            }
        }
        for (content_type_header, body, kind) in [
            (
                "application/json; charset=klingon",
                &b"{}"[..],
                PushRejectionKind::UnsupportedType,
            ),
            (
                "application/json; charset=utf-16",
                b"{\0}",
                PushRejectionKind::Malformed,
            ),
        ] {
            assert_eq!(
                read(Some(content_type_header), body).unwrap_err().kind,
                kind
            );
        }
    }
}
