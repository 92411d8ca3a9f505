//! W3C Trace Context propagation for distributed tracing.
//!
//! Source: <https://www.w3.org/TR/trace-context/>

use std::fmt;

use crate::Message;

/// The trace context from a message's `traceparent` header.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct TraceContext {
    /// The trace ID.
    pub trace: [u8; 16],
    /// The ID of the sender's span.
    pub span: [u8; 8],
    /// Trace flags. The lowest bit is the sampled flag.
    pub flags: u8,
}

impl TraceContext {
    /// Name of the header that carries the context.
    pub const HEADER: &'static str = "traceparent";

    /// Name of the header that carries vendor-specific trace state.
    pub const STATE: &'static str = "tracestate";

    /// Creates a trace context.
    pub const fn new(trace: [u8; 16], span: [u8; 8], flags: u8) -> Self {
        Self { trace, span, flags }
    }

    /// Parses a header value. Returns `None` if it is invalid and must be ignored.
    pub fn parse(text: &str) -> Option<Self> {
        let mut parts = text.trim().split('-');
        let version = parse_hex::<1>(parts.next()?)?;
        let context = Self {
            trace: parse_hex(parts.next()?)?,
            span: parse_hex(parts.next()?)?,
            flags: parse_hex::<1>(parts.next()?)?[0],
        };
        // Later versions may append more fields.
        let is_valid_version = version[0] != 0xff && (version[0] > 0 || parts.next().is_none());
        let has_ids = context.trace != [0; 16] && context.span != [0; 8];
        (is_valid_version && has_ids).then_some(context)
    }

    /// Returns a message's trace context, if it has one.
    pub fn of(message: &Message) -> Option<Self> {
        let mut headers = message.headers().iter();
        let (_, value) = headers.find(|(name, _)| name.eq_ignore_ascii_case(Self::HEADER))?;
        Self::parse(std::str::from_utf8(value).ok()?)
    }

    /// Returns whether the trace is sampled.
    pub fn is_sampled(&self) -> bool {
        self.flags & 1 == 1
    }
}

/// Parses exactly `N` bytes of lowercase hex.
fn parse_hex<const N: usize>(text: &str) -> Option<[u8; N]> {
    let digit = |byte: u8| match byte {
        b'0'..=b'9' => Some(byte - b'0'),
        b'a'..=b'f' => Some(byte - b'a' + 10),
        _ => None,
    };
    let (pairs, rest) = text.as_bytes().as_chunks::<2>();
    if pairs.len() != N || !rest.is_empty() {
        return None;
    }
    let mut bytes = [0; N];
    for (byte, [high, low]) in bytes.iter_mut().zip(pairs) {
        *byte = digit(*high)? << 4 | digit(*low)?;
    }
    Some(bytes)
}

impl fmt::Display for TraceContext {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("00-")?;
        self.trace
            .iter()
            .try_for_each(|byte| write!(f, "{byte:02x}"))?;
        f.write_str("-")?;
        self.span
            .iter()
            .try_for_each(|byte| write!(f, "{byte:02x}"))?;
        write!(f, "-{:02x}", self.flags)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";

    #[test]
    fn header_round_trips() {
        let context = TraceContext::parse(TEXT).unwrap();
        assert!(context.is_sampled());
        assert_eq!(context.to_string(), TEXT);
        let message = Message::new("m", "").with_header("Traceparent", TEXT);
        assert_eq!(TraceContext::of(&message), Some(context));
        assert!(TraceContext::parse(&TEXT.replacen("00", "01", 1)).is_some());
        assert!(TraceContext::parse(&format!("01{}-more", &TEXT[2..])).is_some());
    }

    #[test]
    fn ignores_invalid_headers() {
        let zero = "00-00000000000000000000000000000000-00f067aa0ba902b7-01";
        for text in [
            "",
            "00",
            zero,
            &TEXT.to_uppercase(),
            &TEXT.replacen("00", "ff", 1),
            &format!("{TEXT}-more"),
            &TEXT[..54],
        ] {
            assert_eq!(TraceContext::parse(text), None, "{text}");
        }
    }
}
