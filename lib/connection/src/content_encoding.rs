//! Decompresses bodies according to `Content-Encoding`, subject to the usual body size limit.

use std::io::{self, Read};

use bytes::Bytes;
use flate2::read::{DeflateDecoder, MultiGzDecoder, ZlibDecoder};
use hermod_sdk::{PushRejection, PushRejectionKind};
use http::{HeaderMap, header::CONTENT_ENCODING};

/// Maximum number of stacked encodings (I9). In practice one is enough.
const CODINGS_MAX: usize = 4;

/// How much the outer ones of stacked encodings may expand in [`visit_decompressed`] (I9).
const OUTER_GROWTH_BYTES_MAX: usize = 64 << 10;

/// Maximum zstd window size, as a power of two. Source: RFC 9659.
const WINDOW_LOG_MAX: u32 = 23;

/// Decodes a body according to its `Content-Encoding` header.
///
/// # Errors
/// Returns a [`PushRejection`] if an encoding is unsupported, the body does not match it, or the
/// decompressed body exceeds `limit`.
pub fn decompress(headers: &HeaderMap, body: Bytes, limit: usize) -> Result<Bytes, PushRejection> {
    decode_all(&codings(headers)?, body, limit)
}

/// Passes what [`decompress`] would return to `visit`, part by part, without holding all of it.
///
/// # Errors
/// As for [`decompress`]. Some parts may have been visited by then.
pub fn visit_decompressed(
    headers: &HeaderMap,
    body: Bytes,
    limit: usize,
    mut visit: impl FnMut(&[u8]),
) -> Result<(), PushRejection> {
    let codings = codings(headers)?;
    let Some((innermost, outer)) = codings.split_first() else {
        visit(&body);
        return Ok(());
    };

    // Compressing a second time gains little, so the outer layers hardly expand.
    let outer_limit = limit.min(body.len() + OUTER_GROWTH_BYTES_MAX);
    let body = decode_all(outer, body, outer_limit)?;
    visit_decoded(innermost, &body, limit, &mut visit)
}

/// Encodings are listed in the order applied, so this decodes in reverse.
fn decode_all(codings: &[&[u8]], body: Bytes, limit: usize) -> Result<Bytes, PushRejection> {
    codings
        .iter()
        .try_rfold(body, |body, coding| decode(coding, body, limit))
}

fn codings(headers: &HeaderMap) -> Result<Vec<&[u8]>, PushRejection> {
    let values = headers.get_all(CONTENT_ENCODING).iter();
    let values = values.flat_map(|value| value.as_bytes().split(|byte| *byte == b','));
    let codings: Vec<&[u8]> = values
        .map(<[u8]>::trim_ascii)
        .filter(|coding| !is_identity(coding))
        .take(CODINGS_MAX + 1)
        .collect();
    if codings.len() > CODINGS_MAX {
        let message = format!("body has more than {CODINGS_MAX} content encodings");
        return Err(PushRejection::new(
            PushRejectionKind::UnsupportedType,
            message,
        ));
    }
    Ok(codings)
}

/// Returns whether an encoding is a no-op. Some senders put the charset in this header.
fn is_identity(coding: &[u8]) -> bool {
    let identity: [&[u8]; 4] = [b"", b"identity", b"utf-8", b"utf8"];
    identity
        .iter()
        .any(|name| coding.eq_ignore_ascii_case(name))
}

/// Checks for the gzip magic bytes. Source: RFC 1952, section 2.3.1.
pub fn is_gzip(body: &[u8]) -> bool {
    body.starts_with(&[0x1f, 0x8b, 8])
}

/// Decodes a request body by its content coding, up to `limit` bytes.
pub fn decode(coding: &[u8], body: Bytes, limit: usize) -> Result<Bytes, PushRejection> {
    if body.is_empty() {
        return Ok(body);
    }

    let mut decompressed = Vec::new();
    visit_decoded(coding, &body, limit, &mut |part| {
        decompressed.extend_from_slice(part);
    })?;
    Ok(decompressed.into())
}

type PartVisitor<'a> = &'a mut dyn FnMut(&[u8]);

fn visit_decoded(
    coding: &[u8],
    body: &[u8],
    limit: usize,
    visit: PartVisitor<'_>,
) -> Result<(), PushRejection> {
    let (name, length) = match coding.to_ascii_lowercase().as_slice() {
        b"gzip" | b"x-gzip" => (
            "gzip",
            read_limited(MultiGzDecoder::new(body), limit, visit),
        ),
        // `deflate` means the zlib format, but some senders omit the zlib header.
        b"deflate" if has_zlib_header(body) => {
            let mut decoder = ZlibDecoder::new(body);
            let read = read_limited(&mut decoder, limit, visit);
            (
                "deflate",
                reject_rest(read, decoder.total_in(), body, limit),
            )
        }
        b"deflate" => {
            let mut decoder = DeflateDecoder::new(body);
            let read = read_limited(&mut decoder, limit, visit);
            (
                "deflate",
                reject_rest(read, decoder.total_in(), body, limit),
            )
        }
        b"zstd" => ("zstd", read_zstd(body, limit, visit)),
        _ => {
            let message = "`Content-Encoding` is not one of `gzip`, `deflate`, `zstd`, `identity`";
            return Err(PushRejection::new(
                PushRejectionKind::UnsupportedType,
                message,
            ));
        }
    };
    match length {
        Ok(length) if length > limit => {
            let message = format!("body exceeds {limit} bytes after decompression");
            Err(PushRejection::new(PushRejectionKind::TooLarge, message))
        }
        Ok(_) => Ok(()),
        Err(_) => {
            let message =
                format!("body is not valid `{name}`, which its `Content-Encoding` declares");
            Err(PushRejection::new(PushRejectionKind::Malformed, message))
        }
    }
}

/// Reads to the end, or to one byte past the limit, since a small body can decompress to any size
/// (I9). Returns the number of bytes read.
fn read_limited(decoder: impl Read, limit: usize, visit: PartVisitor<'_>) -> io::Result<usize> {
    let mut decoder = decoder.take(limit as u64 + 1);
    let mut buffer = [0; 16 << 10];
    let mut total = 0;
    loop {
        let length = decoder.read(&mut buffer)?;
        total += length;
        if length == 0 || total > limit {
            return Ok(total);
        }
        visit(&buffer[..length]);
    }
}

/// Fails if data follows a deflate stream, because the decoder would ignore it.
fn reject_rest(
    read: io::Result<usize>,
    consumed: u64,
    body: &[u8],
    limit: usize,
) -> io::Result<usize> {
    let length = read?;
    let rest = body.get(consumed as usize..).unwrap_or_default();
    if length <= limit && rest.len() > DEFLATE_TRAILER_BYTES_MAX {
        return Err(io::ErrorKind::InvalidData.into());
    }
    Ok(length)
}

fn read_zstd(body: &[u8], limit: usize, visit: PartVisitor<'_>) -> io::Result<usize> {
    let mut decoder = zstd::Decoder::with_buffer(body)?;
    decoder.window_log_max(WINDOW_LOG_MAX)?;
    read_limited(decoder, limit, visit)
}

/// Some senders of raw deflate append the checksum of zlib or gzip.
pub const DEFLATE_TRAILER_BYTES_MAX: usize = 8;

/// Checks for a zlib header. Source: RFC 1950, section 2.2.
fn has_zlib_header(body: &[u8]) -> bool {
    let is_header = |method: u8, flags: u8| {
        method & 0x0f == 8 && (u16::from(method) << 8 | u16::from(flags)) % 31 == 0
    };
    matches!(body, [method, flags, ..] if is_header(*method, *flags))
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;

    use flate2::{
        Compression,
        write::{DeflateEncoder, GzEncoder, ZlibEncoder},
    };

    use super::*;

    const TEXT: &[u8] = b"{\"total\": 12.50}";

    fn gzip(bytes: &[u8]) -> Vec<u8> {
        let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
        encoder.write_all(bytes).unwrap();
        encoder.finish().unwrap()
    }

    fn decompress_with(
        codings: &[&str],
        body: Vec<u8>,
        limit: usize,
    ) -> Result<Bytes, PushRejection> {
        let mut headers = HeaderMap::new();
        for coding in codings {
            headers.append(CONTENT_ENCODING, coding.parse().unwrap());
        }
        decompress(&headers, body.into(), limit)
    }

    #[test]
    fn decodes_all_encodings_in_reverse_order() {
        let mut zlib = ZlibEncoder::new(Vec::new(), Compression::best());
        zlib.write_all(TEXT).unwrap();
        let mut raw_deflate = DeflateEncoder::new(Vec::new(), Compression::fast());
        raw_deflate.write_all(TEXT).unwrap();
        let zstd = zstd::encode_all(TEXT, 3).unwrap();
        for (codings, body) in [
            (&[][..], TEXT.to_vec()),
            (&["identity"], TEXT.to_vec()),
            (&["gzip"], gzip(TEXT)),
            (&["X-GZip"], gzip(TEXT)),
            (&["gzip"], [gzip(&TEXT[..5]), gzip(&TEXT[5..])].concat()),
            (&["deflate"], zlib.finish().unwrap()),
            (&["deflate"], raw_deflate.finish().unwrap()),
            (&["zstd"], zstd.clone()),
            (&["zstd, gzip"], gzip(&zstd)),
            (&["zstd", "gzip"], gzip(&zstd)),
        ] {
            assert_eq!(
                decompress_with(codings, body, 100).unwrap(),
                TEXT,
                "{codings:?}"
            );
        }
        assert_eq!(decompress_with(&["gzip"], Vec::new(), 9).unwrap(), "");
    }

    #[test]
    fn i9_visiting_holds_no_large_outer_layer() {
        let headers = HeaderMap::from_iter([(CONTENT_ENCODING, "gzip, gzip".parse().unwrap())]);
        let visit = |inner: &[u8]| {
            let mut visited = Vec::new();
            visit_decompressed(&headers, gzip(inner).into(), 1 << 20, |part| {
                visited.extend_from_slice(part);
            })
            .map(|()| visited)
        };

        assert_eq!(visit(&gzip(TEXT)).unwrap(), TEXT);
        let rejection = visit(&gzip(TEXT).repeat(10_000)).unwrap_err();
        assert_eq!(rejection.kind, PushRejectionKind::TooLarge);
    }

    #[test]
    fn i9_rejects_decompression_bomb() {
        let bomb = vec![0; 1 << 20];
        let zstd = zstd::encode_all(&*bomb, 1).unwrap();
        for (coding, body) in [("gzip", gzip(&bomb)), ("zstd", zstd)] {
            let rejection = decompress_with(&[coding], body, 1000).unwrap_err();
            assert_eq!(rejection.kind, PushRejectionKind::TooLarge, "{rejection}");
            assert!(rejection.message.contains("1000 bytes after decompression"));
        }
        let rejection = decompress_with(&["gzip"], gzip(TEXT), TEXT.len() - 1).unwrap_err();
        assert_eq!(rejection.kind, PushRejectionKind::TooLarge);
    }

    #[test]
    fn rejects_unsupported_or_mismatched_encoding() {
        let truncated = gzip(TEXT)[..12].to_vec();
        for (codings, body, kind) in [
            (
                &["br"][..],
                TEXT.to_vec(),
                PushRejectionKind::UnsupportedType,
            ),
            (
                &["gzip, gzip, gzip, gzip, gzip"],
                TEXT.to_vec(),
                PushRejectionKind::UnsupportedType,
            ),
            (&["gzip"], TEXT.to_vec(), PushRejectionKind::Malformed),
            (&["gzip"], truncated, PushRejectionKind::Malformed),
            (&["deflate"], TEXT.to_vec(), PushRejectionKind::Malformed),
            (&["zstd"], TEXT.to_vec(), PushRejectionKind::Malformed),
        ] {
            let rejection = decompress_with(codings, body, 1000).unwrap_err();
            assert_eq!(rejection.kind, kind, "{codings:?}: {rejection}");
        }
    }
}
