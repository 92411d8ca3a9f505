//! MongoDB wire protocol framing for commands and responses.
//!
//! Source: the MongoDB driver specification `OP_MSG`.

use std::io;

use bson::RawDocumentBuf;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};

const OP_MSG: i32 = 2013;
/// Header size: message length, request ID, ID of the request being answered, and opcode.
const HEADER_BYTES: usize = 16;
/// Maximum response size (I9). Servers send at most 48,000,000 bytes.
const RESPONSE_BYTES_MAX: usize = 64 << 20;
/// Flag for a message that ends with a checksum. The checksum is discarded, since the transport is
/// TCP.
const CHECKSUM_PRESENT: u32 = 1;

/// A document sequence sent with a command. Its total size may exceed the limit for a single
/// document.
#[derive(Clone, Copy, Debug)]
pub(crate) struct DocumentSequence<'a> {
    /// The command field that the documents belong to.
    pub(crate) name: &'a str,
    /// The concatenated documents.
    pub(crate) documents: &'a [u8],
}

/// Sends a command.
pub(crate) async fn send(
    stream: &mut (impl AsyncWrite + Unpin + ?Sized),
    request_id: i32,
    command: &RawDocumentBuf,
    sequence: Option<DocumentSequence<'_>>,
) -> io::Result<()> {
    let command = command.as_bytes();
    let sequence_len = sequence.map_or(0, |sequence| {
        6 + sequence.name.len() + sequence.documents.len()
    });
    let length = HEADER_BYTES + 5 + command.len() + sequence_len;
    let mut message = Vec::with_capacity(length);
    for field in [length as i32, request_id, 0, OP_MSG, 0] {
        message.extend_from_slice(&field.to_le_bytes());
    }
    message.push(0);
    message.extend_from_slice(command);
    if let Some(sequence) = sequence {
        message.push(1);
        message.extend_from_slice(&(sequence_len as i32 - 1).to_le_bytes());
        message.extend_from_slice(sequence.name.as_bytes());
        message.push(0);
        message.extend_from_slice(sequence.documents);
    }
    stream.write_all(&message).await?;
    stream.flush().await
}

/// Receives the response to the command with the given request ID.
pub(crate) async fn receive(
    stream: &mut (impl AsyncRead + Unpin + ?Sized),
    request_id: i32,
) -> io::Result<RawDocumentBuf> {
    let mut header = [0; HEADER_BYTES];
    stream.read_exact(&mut header).await?;
    let field_at = |offset: usize| {
        let bytes = header[offset..].first_chunk().copied();
        bytes.map_or(0, i32::from_le_bytes)
    };
    let length = usize::try_from(field_at(0)).unwrap_or_default();
    let length = length
        .checked_sub(HEADER_BYTES)
        .filter(|length| *length > 5);
    let (Some(length), OP_MSG) = (length, field_at(12)) else {
        return Err(protocol_error("the peer is not a MongoDB server"));
    };
    if length > RESPONSE_BYTES_MAX {
        return Err(protocol_error(
            "the response exceeds the maximum message size",
        ));
    }
    if field_at(8) != request_id {
        return Err(protocol_error(
            "the response belongs to a different request",
        ));
    }
    let mut body = vec![0; length];
    stream.read_exact(&mut body).await?;
    let flags = body.first_chunk().copied().map_or(0, u32::from_le_bytes);
    if flags & CHECKSUM_PRESENT != 0 {
        body.truncate(length.saturating_sub(4));
    }
    // A response consists of a single body section.
    if body.get(4) != Some(&0) {
        return Err(protocol_error(
            "the response has an unsupported section type",
        ));
    }
    RawDocumentBuf::from_bytes(body.split_off(5)).map_err(io::Error::other)
}

fn protocol_error(message: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, message)
}

#[cfg(test)]
mod tests {
    use bson::rawdoc;

    use super::*;

    #[tokio::test]
    async fn encodes_lengths_and_matches_response_to_request() {
        let document = rawdoc! {"a": 1};
        let (mut client, mut server) = tokio::io::duplex(1000);
        let sequence = DocumentSequence {
            name: "documents",
            documents: document.as_bytes(),
        };
        send(&mut client, 7, &document, Some(sequence))
            .await
            .unwrap();
        let mut bytes = vec![0; 16 + 4 + 1 + 12 + 1 + 4 + 10 + 12];
        server.read_exact(&mut bytes).await.unwrap();
        assert_eq!(bytes[0] as usize, bytes.len());
        assert_eq!(bytes[33..38], [1, 26, 0, 0, 0]);
        // Echo the message back as the response to request 7.
        bytes.truncate(33);
        (bytes[0], bytes[8]) = (33, 7);
        server.write_all(&bytes).await.unwrap();
        server.write_all(&bytes).await.unwrap();
        assert_eq!(receive(&mut client, 7).await.unwrap(), document);
        assert!(receive(&mut client, 8).await.is_err());
    }

    #[tokio::test]
    async fn rejects_invalid_response_without_allocating() {
        for header in [
            "HTTP/1.1 400 Bad Request\r\n",
            "\u{7f}\u{7f}\u{7f}\u{7f}aaaabbbb\u{7f}\u{7}\0\0",
        ] {
            assert!(receive(&mut header.as_bytes(), 1).await.is_err());
        }
    }
}
