//! One connection: statements, COPY to here, and the stream of changes.
//!
//! `postgres-protocol` makes the messages and the proofs of a login. Frames are cut here: its reader knows no COPY in
//! both directions, and would copy each frame's head.

use std::{io, time::Duration};

use bytes::{Buf as _, BufMut as _, Bytes, BytesMut};
use postgres_protocol::message::frontend;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    time::timeout,
};

use super::{
    code_page::CodePage,
    failure::{Failure, Refusal},
    login::Login,
    transport::Transport,
};

/// How much is read at once: many rows, and few enough for the processor's cache.
const READ_BYTES: usize = 256 << 10;

/// How long the server may be silent while an answer is awaited. It is longer than the sessions' `lock_timeout`.
pub(super) const SILENCE: Duration = Duration::from_mins(1);
/// The same for statements that wait for the application's transactions, or scan a whole table for a few rows.
pub(super) const LONG_SILENCE: Duration = Duration::from_hours(1);

/// One message of the server.
#[derive(Clone, Debug)]
pub(super) struct Frame {
    pub(super) tag: u8,
    pub(super) body: Bytes,
}

/// A row of a statement's result, as text; nothing stands for NULL.
pub(super) type Cells = Vec<Option<String>>;

/// An open session.
pub(crate) struct Connection {
    transport: Transport,
    inbox: BytesMut,
    process: u32,
    encoding: String,
    version: u32,
    /// Set where text travels in the database's own encoding.
    code_page: Option<CodePage>,
    /// How long the server may be silent while an answer is awaited.
    pub(super) silence: Duration,
}

impl Connection {
    /// Starts a session.
    pub(super) async fn open(transport: Transport, login: &Login) -> Result<Self, Failure> {
        let mut connection = Self {
            transport,
            inbox: BytesMut::new(),
            process: 0,
            encoding: String::new(),
            version: 0,
            code_page: None,
            silence: SILENCE,
        };
        let startup = login.startup()?;
        connection.send(&startup).await?;
        login.authenticate(&mut connection).await?;
        connection.greet().await?;
        if let Some(page) = CodePage::of(&connection.encoding) {
            let native = format!("SET client_encoding = '{}'", connection.encoding);
            connection.query(&native).await?;
            connection.code_page = Some(page);
        }
        Ok(connection)
    }

    /// Returns the number of the server's process, as it stood in its greeting.
    pub(super) fn process(&self) -> u32 {
        self.process
    }

    /// Returns the encoding of the database.
    pub(super) fn encoding(&self) -> &str {
        &self.encoding
    }

    /// Returns the code page in which the stream of changes comes, unless that is UTF-8.
    pub(super) fn code_page(&self) -> Option<CodePage> {
        self.code_page
    }

    /// Converts text of the server's to UTF-8.
    fn utf8(&self, text: Bytes) -> Bytes {
        match self.code_page {
            Some(page) if !text.is_ascii() => page.decode(&text).into_owned().into(),
            _ => text,
        }
    }

    /// Returns the server's main version, such as 15.
    pub(super) fn version(&self) -> u32 {
        self.version
    }

    /// Returns what binds a login to this connection.
    pub(super) fn binding(&self) -> Option<Vec<u8>> {
        self.transport.binding()
    }

    /// Reads what the server says of itself, until it is ready.
    async fn greet(&mut self) -> Result<(), Failure> {
        loop {
            let frame = self.answer("a greeting").await?;
            match frame.tag {
                b'Z' => return Ok(()),
                b'K' if frame.body.len() >= 4 => self.process = frame.body.clone().get_u32(),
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

    /// Sends whole messages.
    pub(super) async fn send(&mut self, messages: &[u8]) -> Result<(), Failure> {
        let sent = timeout(SILENCE, async {
            self.transport.write_all(messages).await?;
            self.transport.flush().await
        });
        Ok(sent.await.map_err(|_| silent(SILENCE))??)
    }

    /// Waits for more bytes of the server.
    ///
    /// # Cancel safety
    /// Dropping the future loses nothing.
    pub(super) async fn fill(&mut self) -> Result<(), Failure> {
        let wanted = match self.inbox.split_first_chunk::<5>() {
            Some((head, _)) => length(*head).saturating_sub(self.inbox.len()),
            None => 0,
        };
        self.inbox.reserve(wanted.max(READ_BYTES));
        if self.transport.read_buf(&mut self.inbox).await? == 0 {
            let message = "the server closed the connection";
            return Err(io::Error::new(io::ErrorKind::UnexpectedEof, message).into());
        }
        Ok(())
    }

    /// Takes all whole frames that have come, as they stand on the wire.
    pub(super) fn take_whole(&mut self) -> Bytes {
        let mut end = 0;
        while let Some((head, _)) = self.inbox[end..].split_first_chunk::<5>() {
            if self.inbox.len() - end < length(*head) {
                break;
            }
            end += length(*head);
        }
        self.inbox.split_to(end).freeze()
    }

    /// Waits for the next message, whatever it is.
    ///
    /// # Cancel safety
    /// Dropping the future loses nothing.
    async fn frame(&mut self) -> Result<Frame, Failure> {
        loop {
            if let Some((head, _)) = self.inbox.split_first_chunk::<5>()
                && self.inbox.len() >= length(*head)
            {
                let (tag, length) = (head[0], length(*head));
                let body = self.inbox.split_to(length).freeze().slice(5..);
                return Ok(Frame { tag, body });
            }
            let silence = self.silence;
            let filled = timeout(silence, self.fill()).await;
            filled.map_err(|_| silent(silence))??;
        }
    }

    /// Waits for the next message that answers something. Notices are passed over, errors are returned.
    pub(super) async fn answer(&mut self, what: &'static str) -> Result<Frame, Failure> {
        loop {
            let frame = self.frame().await?;
            match frame.tag {
                b'N' | b'A' => {}
                b'E' => return Err(Failure::Refused(Refusal::read(&self.utf8(frame.body)))),
                0 => return Err(Failure::Unexpected { found: '0', what }),
                _ => return Ok(frame),
            }
        }
    }

    /// Runs statements and returns the rows of all of them.
    pub(super) async fn query(&mut self, sql: &str) -> Result<Vec<Cells>, Failure> {
        self.ask(sql).await?;
        let mut rows = Vec::new();
        let mut refusal = None;
        loop {
            let frame = match self.answer("a statement").await {
                // What follows up to the server's being ready belongs to it.
                Err(Failure::Refused(error)) => {
                    refusal = refusal.or(Some(error));
                    continue;
                }
                frame => frame?,
            };
            match frame.tag {
                b'D' => rows.push(cells(&frame.body, self.code_page).ok_or(
                    Failure::Unexpected {
                        found: 'D',
                        what: "a statement",
                    },
                )?),
                b'Z' => return refusal.map_or(Ok(rows), |error| Err(Failure::Refused(error))),
                _ => {}
            }
        }
    }

    /// Begins a `COPY … TO STDOUT`, whose rows [`copied`](Self::copied) returns.
    pub(super) async fn copy_out(&mut self, sql: &str) -> Result<(), Failure> {
        self.begin(sql, b'H', "COPY").await
    }

    /// Waits for the next row of a COPY; nothing comes after the last.
    pub(super) async fn copied(&mut self) -> Result<Option<Bytes>, Failure> {
        loop {
            let frame = self.answer("COPY").await?;
            match frame.tag {
                b'd' => return Ok(Some(self.utf8(frame.body))),
                b'Z' => return Ok(None),
                _ => {}
            }
        }
    }

    /// Begins the stream of changes. From here on both sides send at any time.
    pub(super) async fn start_stream(&mut self, command: &str) -> Result<(), Failure> {
        self.begin(command, b'W', "START_REPLICATION").await
    }

    /// Reads on until the server is ready for the next statement, after it refused to begin something.
    pub(super) async fn settle(&mut self) -> Result<(), Failure> {
        while self.answer("a refusal").await?.tag != b'Z' {}
        Ok(())
    }

    async fn begin(&mut self, sql: &str, tag: u8, what: &'static str) -> Result<(), Failure> {
        self.ask(sql).await?;
        let frame = self.answer(what).await?;
        if frame.tag == tag {
            return Ok(());
        }
        let found = char::from(frame.tag);
        Err(Failure::Unexpected { found, what })
    }

    async fn ask(&mut self, sql: &str) -> Result<(), Failure> {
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

fn silent(limit: Duration) -> io::Error {
    let message = format!("the server did not respond for {} s", limit.as_secs());
    io::Error::new(io::ErrorKind::TimedOut, message)
}

/// Returns a frame's length with its tag.
fn length(head: [u8; 5]) -> usize {
    // A length counts itself; one below that is caught by the tag 0 or the next frame.
    let [_, a, b, c, d] = head;
    1 + (u32::from_be_bytes([a, b, c, d]) as usize).max(4)
}

fn cells(body: &[u8], code_page: Option<CodePage>) -> Option<Cells> {
    let (count, mut rest) = body.split_first_chunk::<2>()?;
    let mut cells = Vec::with_capacity(u16::from_be_bytes(*count).into());
    for _ in 0..u16::from_be_bytes(*count) {
        let (length, text) = rest.split_first_chunk::<4>()?;
        rest = text;
        cells.push(match usize::try_from(i32::from_be_bytes(*length)) {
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
    Some(cells)
}
