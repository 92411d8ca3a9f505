//! CSV whose quoted fields escape a quote as `\"`, as MySQL and Spark write it.

use memchr::memmem;

use super::csv::CsvDialect;

/// Returns whether text may read differently with backslash escapes than without.
pub fn has_escapes(text: &[u8]) -> bool {
    memchr::memchr(b'\\', text).is_some_and(|first| {
        [br#"\""#, br"\\"]
            .iter()
            .any(|escape| memmem::find(&text[first..], *escape).is_some())
    })
}

/// Reads text both ways, from the start of a record.
pub struct EscapeEvidence {
    standard: QuoteTracker,
    escaped: QuoteTracker,
}

impl EscapeEvidence {
    /// Starts without evidence.
    pub fn new(dialect: CsvDialect) -> Self {
        Self {
            standard: QuoteTracker::new(dialect, false),
            escaped: QuoteTracker::new(dialect, true),
        }
    }

    /// Adds the next text.
    pub fn add(&mut self, text: &[u8]) {
        for &byte in text {
            self.standard.step(byte);
            self.escaped.step(byte);
        }
    }

    /// Returns whether the text is invalid with backslash escapes, whatever follows.
    pub fn rules_out_escapes(&self) -> bool {
        self.escaped.has_stray_text
    }

    /// Returns whether the text is invalid as RFC 4180, but valid with backslash escapes.
    pub fn proves_escapes(&self, is_complete: bool) -> bool {
        let has_bare_quote = self.standard.has_bare_quote && !self.escaped.has_bare_quote;
        (has_bare_quote || !self.standard.is_valid(is_complete))
            && self.escaped.is_valid(is_complete)
    }
}

/// Rewrites records as RFC 4180 has them. A backslash before any other character than a quote, a
/// backslash or a line break is text.
pub(super) fn to_standard(text: &[u8], dialect: CsvDialect) -> Vec<u8> {
    let mut tracker = QuoteTracker::new(dialect, true);
    let mut standard = Vec::with_capacity(text.len());

    for &byte in text {
        if tracker.state == FieldState::Escaped && matches!(byte, b'"' | b'\\' | b'\n') {
            standard.pop();
            standard.extend((byte == b'"').then_some(byte));
        }
        standard.push(byte);
        tracker.step(byte);
    }
    standard
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum FieldState {
    Start,
    Plain,
    Quoted,
    /// After a backslash within quotes.
    Escaped,
    /// After a quote that ends the field, unless another follows.
    Closed,
}

struct QuoteTracker {
    dialect: CsvDialect,
    has_escapes: bool,
    state: FieldState,
    /// Whether text has followed a closing quote.
    has_stray_text: bool,
    /// Whether a field without enclosing quotes has had one.
    has_bare_quote: bool,
}

impl QuoteTracker {
    fn new(dialect: CsvDialect, has_escapes: bool) -> Self {
        Self {
            dialect,
            has_escapes,
            state: FieldState::Start,
            has_stray_text: false,
            has_bare_quote: false,
        }
    }

    fn step(&mut self, byte: u8) {
        use FieldState::{Closed, Escaped, Plain, Quoted, Start};

        self.has_bare_quote |= self.state == Plain && byte == b'"';
        self.state = match (self.state, byte) {
            (Quoted, b'"') => Closed,
            (Quoted, b'\\') if self.has_escapes => Escaped,
            (Quoted | Escaped, _) | (Start | Closed, b'"') => Quoted,
            _ if byte == self.dialect.separator || byte == self.dialect.line_end => Start,
            (Start, b' ') if self.dialect.spaced => Start,
            (Start | Plain, _) | (Closed, b'\r') => Plain,
            (Closed, _) => {
                self.has_stray_text = true;
                Plain
            }
        };
    }

    fn is_valid(&self, is_complete: bool) -> bool {
        let is_unclosed =
            is_complete && matches!(self.state, FieldState::Quoted | FieldState::Escaped);
        !self.has_stray_text && !is_unclosed
    }
}
