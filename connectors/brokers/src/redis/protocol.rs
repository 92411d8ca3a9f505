//! The Redis protocol, RESP2: command encoding and reply decoding.
//!
//! Source: <https://redis.io/docs/latest/develop/reference/protocol-spec/>

use bytes::{Buf as _, Bytes, BytesMut};
use hermod_sdk::ConnectorError;

use super::{entry::unexpected_reply, error::RedisErrorReply};

/// Maximum nesting depth of a reply. Stream entries inside a transaction need six levels.
const DEPTH_MAX: usize = 16;

/// A pipeline of commands, each of which gets its own reply.
#[derive(Clone, Debug, Default)]
pub(crate) struct RedisPipeline {
    encoded: Vec<u8>,
    count: usize,
    /// The last command, whose argument count is not known yet.
    last: Vec<u8>,
    arg_count: usize,
}

/// Starts a pipeline with one command.
pub(crate) fn cmd(name: &str) -> RedisPipeline {
    let mut commands = RedisPipeline::default();
    commands.cmd(name);
    commands
}

impl RedisPipeline {
    /// Starts the next command.
    pub(crate) fn cmd(&mut self, name: &str) -> &mut Self {
        self.finish_command();
        self.count += 1;
        self.arg(name)
    }

    /// Appends an argument to the last command.
    pub(crate) fn arg(&mut self, arg: impl AsRef<[u8]>) -> &mut Self {
        let arg = arg.as_ref();
        self.arg_count += 1;
        write_header(&mut self.last, b'$', arg.len());
        self.last.extend_from_slice(arg);
        self.last.extend_from_slice(b"\r\n");
        self
    }

    /// Appends an integer argument to the last command.
    pub(crate) fn number(&mut self, number: impl TryInto<u64>) -> &mut Self {
        self.arg(number.try_into().unwrap_or(u64::MAX).to_string())
    }

    /// Appends the commands of another pipeline.
    pub(crate) fn append(&mut self, mut other: Self) -> &mut Self {
        self.finish_command();
        other.finish_command();
        self.encoded.append(&mut other.encoded);
        self.count += other.count;
        self
    }

    /// Returns the number of replies to expect.
    pub(crate) fn count(&self) -> usize {
        self.count
    }

    /// Returns the commands in wire format.
    pub(crate) fn into_bytes(mut self) -> Vec<u8> {
        self.finish_command();
        self.encoded
    }

    fn finish_command(&mut self) {
        if self.arg_count > 0 {
            write_header(&mut self.encoded, b'*', self.arg_count);
            self.encoded.extend_from_slice(&self.last);
            self.last.clear();
            self.arg_count = 0;
        }
    }
}

fn write_header(bytes: &mut Vec<u8>, kind: u8, mut count: usize) {
    // Using `format!` here would cost as much as encoding the rest of the command.
    let (mut digits, mut start) = ([0; 20], 20);
    loop {
        start -= 1;
        digits[start] = b'0' + (count % 10) as u8;
        count /= 10;
        if count == 0 {
            break;
        }
    }
    bytes.push(kind);
    bytes.extend_from_slice(&digits[start..]);
    bytes.extend_from_slice(b"\r\n");
}

/// A reply, or an element of one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum RespValue {
    Nil,
    Int(i64),
    Text(Bytes),
    Array(Vec<RespValue>),
    /// An error reply.
    Error(RedisErrorReply),
}

impl RespValue {
    pub(crate) fn as_array(&self) -> Option<&[Self]> {
        match self {
            Self::Array(values) => Some(values),
            _ => None,
        }
    }
}

/// Incremental decoder for replies.
#[derive(Debug)]
pub(crate) struct RespDecoder {
    bytes: BytesMut,
    /// Number of bytes of the next reply that have been scanned.
    scanned: usize,
    /// Number of values still missing from that reply.
    remaining: usize,
}

impl Default for RespDecoder {
    fn default() -> Self {
        Self {
            bytes: BytesMut::new(),
            scanned: 0,
            remaining: 1,
        }
    }
}

impl RespDecoder {
    /// Returns the buffer that received bytes are appended to.
    pub(crate) fn bytes_mut(&mut self) -> &mut BytesMut {
        &mut self.bytes
    }

    /// Returns the next reply once it is complete.
    pub(crate) fn next_reply(&mut self) -> Result<Option<RespValue>, ConnectorError> {
        while self.remaining > 0 {
            let Some((kind, line)) = first_line(&self.bytes[self.scanned..]) else {
                return Ok(None);
            };
            let mut end = self.scanned + line.len() + 3;
            match (kind, announced_length(kind, line)?) {
                (b'$', Some(bytes)) => end = end.saturating_add(bytes).saturating_add(2),
                (_, Some(values)) => self.remaining = self.remaining.saturating_add(values),
                (_, None) => {}
            }
            if end > self.bytes.len() {
                return Ok(None);
            }
            self.scanned = end;
            self.remaining -= 1;
        }
        let mut frame = self.bytes.split_to(self.scanned).freeze();
        (self.scanned, self.remaining) = (0, 1);
        parse_value(&mut frame, 0).map(Some)
    }
}

/// Returns the type byte and contents of the first line, if it is complete.
fn first_line(bytes: &[u8]) -> Option<(u8, &[u8])> {
    let (kind, rest) = bytes.split_first()?;
    let end = memchr::memchr(b'\r', rest)?;
    // Require the LF that follows the CR.
    rest.get(end + 1)?;
    Some((*kind, &rest[..end]))
}

/// Returns the number of bytes or values that a line announces, or `None` for nulls and simple
/// types.
fn announced_length(kind: u8, line: &[u8]) -> Result<Option<usize>, ConnectorError> {
    match kind {
        b'$' | b'*' if line == b"-1" => Ok(None),
        b'$' | b'*' => {
            let count = std::str::from_utf8(line).ok().and_then(|n| n.parse().ok());
            count.map(Some).ok_or_else(unexpected_reply)
        }
        b'+' | b'-' | b':' => Ok(None),
        _ => Err(unexpected_reply()),
    }
}

/// Parses one value from a complete reply. Strings are zero-copy slices of the reply.
fn parse_value(rest: &mut Bytes, depth: usize) -> Result<RespValue, ConnectorError> {
    let (kind, text) = first_line(rest).ok_or_else(unexpected_reply)?;
    let (length, count) = (text.len(), announced_length(kind, text)?);
    rest.advance(1);
    let text = rest.split_to(length);
    rest.advance(2);
    Ok(match (kind, count) {
        (b'$', Some(count)) => {
            let bytes = rest.split_to(count);
            rest.advance(2);
            RespValue::Text(bytes)
        }
        (b'*', Some(_)) if depth == DEPTH_MAX => return Err(unexpected_reply()),
        (b'*', Some(count)) => {
            // The reply is complete, so the count cannot exceed its size in bytes.
            let mut values = Vec::with_capacity(count);
            for _ in 0..count {
                values.push(parse_value(rest, depth + 1)?);
            }
            RespValue::Array(values)
        }
        (b'+', _) => RespValue::Text(text),
        (b'-', _) => RespValue::Error(RedisErrorReply::parse(&String::from_utf8_lossy(&text))),
        (b':', _) => {
            let number = std::str::from_utf8(&text).ok().and_then(|n| n.parse().ok());
            RespValue::Int(number.ok_or_else(unexpected_reply)?)
        }
        _ => RespValue::Nil,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text(text: &str) -> RespValue {
        RespValue::Text(Bytes::copy_from_slice(text.as_bytes()))
    }

    #[test]
    fn encodes_commands_with_argument_counts() {
        let mut commands = cmd("MULTI");
        commands.cmd("XADD").arg("s").number(7_u64);
        commands.append(cmd("EXEC"));
        assert_eq!(commands.count(), 3);
        let expected =
            "*1\r\n$5\r\nMULTI\r\n*3\r\n$4\r\nXADD\r\n$1\r\ns\r\n$1\r\n7\r\n*1\r\n$4\r\nEXEC\r\n";
        assert_eq!(String::from_utf8(commands.into_bytes()).unwrap(), expected);
    }

    #[test]
    fn decodes_replies_at_any_chunk_size() {
        let input = "+OK\r\n*4\r\n$3\r\na\r\n\r\n*2\r\n:-3\r\n$-1\r\n*-1\r\n$0\r\n\r\n-WRONGTYPE Operation\r\n*0\r\n";
        let error_reply = RedisErrorReply {
            code: "WRONGTYPE".to_owned(),
            detail: "Operation".to_owned(),
        };
        let inner = RespValue::Array(vec![RespValue::Int(-3), RespValue::Nil]);
        let expected = [
            text("OK"),
            RespValue::Array(vec![text("a\r\n"), inner, RespValue::Nil, text("")]),
            RespValue::Error(error_reply),
            RespValue::Array(Vec::new()),
        ];
        for size in 1..input.len() {
            let (mut decoder, mut replies) = (RespDecoder::default(), Vec::new());
            for chunk in input.as_bytes().chunks(size) {
                decoder.bytes_mut().extend_from_slice(chunk);
                while let Some(value) = decoder.next_reply().unwrap() {
                    replies.push(value);
                }
            }
            assert_eq!(replies, expected, "{size} bytes at a time");
        }
    }

    #[test]
    fn rejects_malformed_replies() {
        let deep = "*1\r\n".repeat(100) + "+x\r\n";
        for input in ["HTTP/1.1 400\r\n", "$x\r\n", "*-7\r\n", ":x\r\n", &deep] {
            let mut decoder = RespDecoder::default();
            decoder.bytes_mut().extend_from_slice(input.as_bytes());
            assert!(decoder.next_reply().is_err(), "{input}");
        }
    }
}
