//! A PostgreSQL wire protocol connection that supports simple queries, `COPY TO STDOUT` and
//! streaming replication.
//!
//! `postgres-protocol` encodes frontend messages and handles the authentication exchange. Framing
//! is done here, because its parser does not support `CopyBoth` and would copy every frame header.

use std::{io, time::Duration};

use async_trait::async_trait;
use bytes::{Buf as _, BufMut as _, Bytes, BytesMut};
use hermod_sdk::{ConnectorError, internal::MessageSizeLimit};
use postgres_protocol::message::frontend;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    time::timeout,
};

use super::{
    auth::PgLogin,
    code_page::CodePage,
    error::{PgErrorResponse, PgWireError},
    long_frame::FrameParts,
};
use crate::client::{frame::frame_len, transport::PgTransport};

/// Size of one read: large enough for many rows, small enough for the CPU cache.
const READ_BYTES: usize = 256 << 10;

/// Timeout for a response from the server. It exceeds the sessions' `lock_timeout`.
pub(crate) const READ_TIMEOUT: Duration = Duration::from_mins(1);
/// Timeout for statements that wait for the application's transactions, or scan a whole table for a
/// few rows.
pub(crate) const LONG_READ_TIMEOUT: Duration = Duration::from_hours(1);

/// A backend message.
#[derive(Clone, Debug)]
pub(crate) struct BackendFrame {
    pub(crate) tag: u8,
    pub(crate) body: Bytes,
}

/// A piece of the replication stream.
#[derive(Debug)]
pub(crate) enum StreamChunk {
    /// Complete frames in wire format.
    Frames(Bytes),
    /// The start of a `CopyData` frame that exceeds the size limit. Its body follows in parts.
    LongFrame {
        body_bytes: usize,
    },
    LongFramePart(Bytes),
}

impl StreamChunk {
    pub(crate) fn byte_len(&self) -> usize {
        match self {
            Self::Frames(bytes) | Self::LongFramePart(bytes) => bytes.len(),
            Self::LongFrame { .. } => 0,
        }
    }
}

/// A result row in text format; `None` is NULL.
pub(crate) type PgTextRow = Vec<Option<String>>;

/// An open session.
pub(crate) struct PgWireConnection {
    transport: PgTransport,
    read_buffer: BytesMut,
    /// The bytes of a long frame that have yet to be taken. They come before the next frame.
    long_frame_rest: usize,
    /// The size above which the source's rows are refused.
    pub(crate) size_limit: MessageSizeLimit,
    backend_pid: u32,
    encoding: String,
    version: u32,
    /// Set if text is transferred in the database's own encoding.
    code_page: Option<CodePage>,
    /// Timeout for a response from the server.
    pub(crate) read_timeout: Duration,
    /// Behind a pooler, the `SET LOCAL` statements that start each transaction.
    pub(super) local_settings: Option<String>,
    is_in_transaction: bool,
    /// The texts of the session's prepared statements.
    pub(super) prepared: Vec<String>,
}

impl PgWireConnection {
    /// Starts a session.
    pub(crate) async fn open(transport: PgTransport, login: &PgLogin) -> Result<Self, PgWireError> {
        let mut connection = Self {
            transport,
            read_buffer: BytesMut::new(),
            long_frame_rest: 0,
            size_limit: MessageSizeLimit::default(),
            backend_pid: 0,
            encoding: String::new(),
            version: 0,
            code_page: None,
            read_timeout: READ_TIMEOUT,
            local_settings: None,
            is_in_transaction: false,
            prepared: Vec::new(),
        };
        let startup = login.startup()?;
        connection.send(&startup).await?;
        login.authenticate(&mut connection).await?;
        connection.finish_startup().await?;
        Ok(connection)
    }

    /// Has text transferred in the database's own encoding, if that is a code page.
    pub(super) async fn use_code_page(&mut self) -> Result<(), PgWireError> {
        if let Some(page) = CodePage::for_encoding(&self.encoding) {
            let set_encoding = format!("SET client_encoding = '{}'", self.encoding);
            self.query(&set_encoding).await?;
            self.code_page = Some(page);
        }
        Ok(())
    }

    /// Returns whether the server's session may change between transactions.
    pub(crate) fn is_pooled(&self) -> bool {
        self.local_settings.is_some()
    }

    /// Returns the backend PID reported at startup.
    pub(crate) fn backend_pid(&self) -> u32 {
        self.backend_pid
    }

    /// Returns the encoding of the database.
    pub(crate) fn encoding(&self) -> &str {
        &self.encoding
    }

    /// Returns the code page of the change stream, or `None` for UTF-8.
    pub(crate) fn code_page(&self) -> Option<CodePage> {
        self.code_page
    }

    /// Converts text from the server to UTF-8.
    pub(crate) fn decode_text(&self, text: Bytes) -> Bytes {
        match self.code_page {
            Some(page) if !text.is_ascii() => page.decode(&text).into_owned().into(),
            _ => text,
        }
    }

    /// Returns the server's major version, such as 15.
    pub(crate) fn version(&self) -> u32 {
        self.version
    }

    /// Returns the channel binding data of this connection.
    pub(crate) fn channel_binding(&self) -> Option<Vec<u8>> {
        self.transport.channel_binding.clone()
    }

    /// Reads the server's startup parameters up to `ReadyForQuery`.
    async fn finish_startup(&mut self) -> Result<(), PgWireError> {
        loop {
            let frame = self.read_response("startup").await?;
            match frame.tag {
                b'Z' => return Ok(()),
                b'K' if frame.body.len() >= 4 => self.backend_pid = frame.body.clone().get_u32(),
                b'S' => {
                    let text = String::from_utf8_lossy(&frame.body);
                    let mut parts = text.split('\0');
                    match (parts.next(), parts.next()) {
                        (Some("server_encoding"), Some(name)) => {
                            name.clone_into(&mut self.encoding);
                        }
                        (Some("server_version"), Some(text)) => {
                            let digits = text.split(|c: char| !c.is_ascii_digit()).next();
                            self.version = digits.and_then(|text| text.parse().ok()).unwrap_or(0);
                        }
                        _ => {}
                    }
                }
                _ => {}
            }
        }
    }

    /// Sends complete messages.
    pub(crate) async fn send(&mut self, messages: &[u8]) -> Result<(), PgWireError> {
        let sent = timeout(READ_TIMEOUT, async {
            self.transport.stream.write_all(messages).await?;
            self.transport.stream.flush().await
        });
        Ok(sent.await.map_err(|_| timeout_error(READ_TIMEOUT))??)
    }

    /// Reads more bytes from the server.
    ///
    /// # Cancel safety
    /// Dropping the future loses no data.
    pub(crate) async fn fill(&mut self) -> Result<(), PgWireError> {
        let needed = match self.read_buffer.split_first_chunk::<5>() {
            Some((header, _))
                if self.long_frame_rest == 0
                    && !self.size_limit.is_exceeded_by(frame_len(*header)) =>
            {
                frame_len(*header).saturating_sub(self.read_buffer.len())
            }
            _ => 0,
        };
        self.read_buffer.reserve(needed.max(READ_BYTES));
        let stream = &mut self.transport.stream;
        if stream.read_buf(&mut self.read_buffer).await? == 0 {
            let message = "the server closed the connection";
            return Err(io::Error::new(io::ErrorKind::UnexpectedEof, message).into());
        }
        Ok(())
    }

    /// Like [`fill`](Self::fill), but fails after the read timeout.
    async fn fill_in_time(&mut self) -> Result<(), PgWireError> {
        let read_timeout = self.read_timeout;
        let filled = timeout(read_timeout, self.fill()).await;
        filled.map_err(|_| timeout_error(read_timeout))?
    }

    /// Removes and returns the next piece of the replication stream, if one has been received.
    pub(crate) fn take_chunk(&mut self) -> Option<StreamChunk> {
        if self.long_frame_rest > 0 {
            return self.take_long_frame_part().map(StreamChunk::LongFramePart);
        }

        let frames = self.take_frames();
        if !frames.is_empty() {
            return Some(StreamChunk::Frames(frames));
        }
        let body_bytes = self.begin_long_frame(self.size_limit.bytes()?)?;
        Some(StreamChunk::LongFrame { body_bytes })
    }

    /// Waits for the header of the next frame. If that is `CopyData` of more than `bytes_max`,
    /// returns the size of its body, which must then be read through [`FrameParts`].
    pub(crate) async fn next_long_frame(
        &mut self,
        bytes_max: usize,
    ) -> Result<Option<usize>, PgWireError> {
        while self.read_buffer.len() < 5 {
            self.fill_in_time().await?;
        }
        Ok(self.begin_long_frame(bytes_max))
    }

    fn begin_long_frame(&mut self, bytes_max: usize) -> Option<usize> {
        let header = *self.read_buffer.first_chunk::<5>()?;
        if header[0] != b'd' || frame_len(header) <= bytes_max {
            return None;
        }

        self.read_buffer.advance(5);
        self.long_frame_rest = frame_len(header) - 5;
        Some(self.long_frame_rest)
    }

    fn take_long_frame_part(&mut self) -> Option<Bytes> {
        let length = self.long_frame_rest.min(self.read_buffer.len());
        self.long_frame_rest -= length;
        (length > 0).then(|| self.read_buffer.split_to(length).freeze())
    }

    /// Removes and returns all complete frames received so far, in wire format.
    fn take_frames(&mut self) -> Bytes {
        let mut end = 0;
        while let Some((header, _)) = self.read_buffer[end..].split_first_chunk::<5>() {
            if self.read_buffer.len() - end < frame_len(*header) {
                break;
            }
            end += frame_len(*header);
        }
        self.read_buffer.split_to(end).freeze()
    }

    /// Waits for the next message of any type.
    ///
    /// # Cancel safety
    /// Dropping the future loses no data.
    async fn read_frame(&mut self) -> Result<BackendFrame, PgWireError> {
        loop {
            if let Some((header, _)) = self.read_buffer.split_first_chunk::<5>()
                && self.read_buffer.len() >= frame_len(*header)
            {
                let (tag, length) = (header[0], frame_len(*header));
                let body = self.read_buffer.split_to(length).freeze().slice(5..);
                return Ok(BackendFrame { tag, body });
            }
            self.fill_in_time().await?;
        }
    }

    /// Waits for the next response. Skips notices and notifications, and returns an `ErrorResponse`
    /// as an error.
    pub(crate) async fn read_response(
        &mut self,
        phase: &'static str,
    ) -> Result<BackendFrame, PgWireError> {
        loop {
            let frame = self.read_frame().await?;
            match frame.tag {
                b'N' | b'A' => {}
                b'E' => {
                    return Err(PgWireError::Server(PgErrorResponse::parse(
                        &self.decode_text(frame.body),
                    )));
                }
                0 => return Err(PgWireError::Unexpected { tag: '0', phase }),
                b'Z' => {
                    self.is_in_transaction = frame.body != "I";
                    return Ok(frame);
                }
                _ => return Ok(frame),
            }
        }
    }

    /// Runs statements and returns the rows of all of them.
    pub(crate) async fn query(&mut self, sql: &str) -> Result<Vec<PgTextRow>, PgWireError> {
        self.send_query(sql).await?;
        let mut rows = Vec::new();
        let mut first_error = None;
        loop {
            let frame = match self.read_response("a query").await {
                // Keep reading until `ReadyForQuery`, so that the session stays usable.
                Err(PgWireError::Server(error)) => {
                    first_error = first_error.or(Some(error));
                    continue;
                }
                frame => frame?,
            };
            match frame.tag {
                b'D' => rows.push(parse_data_row(&frame.body, self.code_page).ok_or(
                    PgWireError::Unexpected {
                        tag: 'D',
                        phase: "a query",
                    },
                )?),
                b'Z' => {
                    return first_error.map_or(Ok(rows), |error| Err(PgWireError::Server(error)));
                }
                _ => {}
            }
        }
    }

    /// Runs statements and returns their first value that is not NULL.
    pub(crate) async fn query_value(&mut self, sql: &str) -> Result<Option<String>, PgWireError> {
        let rows = self.query(sql).await?;
        Ok(rows.into_iter().flatten().flatten().next())
    }

    /// Starts a `COPY … TO STDOUT`. Read its rows with [`next_copy_row`](Self::next_copy_row).
    pub(crate) async fn copy_out(&mut self, sql: &str) -> Result<(), PgWireError> {
        self.start_copy(sql, b'H', "COPY").await
    }

    /// Waits for the next row of a COPY. Returns `None` after the last one.
    pub(crate) async fn next_copy_row(&mut self) -> Result<Option<Bytes>, PgWireError> {
        loop {
            let frame = self.read_response("COPY").await?;
            match frame.tag {
                b'd' => return Ok(Some(self.decode_text(frame.body))),
                b'Z' => return Ok(None),
                _ => {}
            }
        }
    }

    /// Consumes the next row of a COPY in place, if it has been received and needs no transcoding.
    #[inline]
    pub(crate) fn with_received_row<T>(&mut self, consume: impl FnOnce(&[u8]) -> T) -> Option<T> {
        let header = *self.read_buffer.first_chunk::<5>()?;
        if header[0] != b'd' || self.code_page.is_some() {
            return None;
        }

        let length = frame_len(header);
        let result = consume(self.read_buffer.get(5..length)?);
        self.read_buffer.advance(length);
        Some(result)
    }

    /// Starts streaming replication, after which either side may send at any time.
    pub(crate) async fn start_stream(&mut self, command: &str) -> Result<(), PgWireError> {
        self.start_copy(command, b'W', "START_REPLICATION").await
    }

    /// Discards messages up to `ReadyForQuery`, after the server has rejected a command.
    pub(crate) async fn wait_until_ready(&mut self) -> Result<(), PgWireError> {
        while self.read_response("error recovery").await?.tag != b'Z' {}
        Ok(())
    }

    async fn start_copy(
        &mut self,
        sql: &str,
        tag: u8,
        phase: &'static str,
    ) -> Result<(), PgWireError> {
        self.send_query(sql).await?;
        let mut frame = self.read_response(phase).await?;
        // The responses to any settings come first.
        while matches!(frame.tag, b'C' | b'S' | b'T') {
            frame = self.read_response(phase).await?;
        }
        if frame.tag == tag {
            return Ok(());
        }
        let actual_tag = char::from(frame.tag);
        Err(PgWireError::Unexpected {
            tag: actual_tag,
            phase,
        })
    }

    pub(super) async fn send_query(&mut self, sql: &str) -> Result<(), PgWireError> {
        // The statements of one query form a transaction, which a `BEGIN` among them keeps open.
        let sql = match &self.local_settings {
            Some(settings) if !self.is_in_transaction => &format!("{settings}{sql}"),
            _ => sql,
        };

        let mut message = BytesMut::new();
        frontend::query(sql, &mut message)?;
        if let Some(page) = self.code_page {
            let text = page.encode(sql);
            message.truncate(1);
            message.put_u32(text.len() as u32 + 5);
            message.put_slice(&text);
            message.put_u8(0);
        }
        self.send(&message).await
    }
}

#[async_trait]
impl FrameParts for PgWireConnection {
    async fn next_part(&mut self) -> Result<Bytes, ConnectorError> {
        loop {
            if let Some(part) = self.take_long_frame_part() {
                return Ok(part);
            }
            self.fill_in_time().await?;
        }
    }
}

fn timeout_error(limit: Duration) -> io::Error {
    let message = format!("the server did not respond for {} s", limit.as_secs());
    io::Error::new(io::ErrorKind::TimedOut, message)
}

fn parse_data_row(body: &[u8], code_page: Option<CodePage>) -> Option<PgTextRow> {
    let (count, mut rest) = body.split_first_chunk::<2>()?;
    let mut values = Vec::with_capacity(u16::from_be_bytes(*count).into());
    for _ in 0..u16::from_be_bytes(*count) {
        let (length, text) = rest.split_first_chunk::<4>()?;
        rest = text;
        values.push(match usize::try_from(i32::from_be_bytes(*length)) {
            Ok(length) => {
                let (text, after) = rest.split_at_checked(length)?;
                rest = after;
                let decoded = code_page.map(|page| page.decode(text));
                Some(
                    decoded
                        .unwrap_or_else(|| String::from_utf8_lossy(text))
                        .into_owned(),
                )
            }
            Err(_) => None,
        });
    }
    Some(values)
}
