//! Rewrites the driver's requests so that they rely on nothing in the server's session, and leave
//! nothing in it (I11).
//!
//! | The driver sends | The pooler gets |
//! |---|---|
//! | `Parse` with a name | An unnamed `Parse`. The text and the parameter types are remembered here |
//! | `Bind` of that name | An unnamed `Parse` and its `Bind`, together |
//! | `Bind` of a `COPY` | A simple query, because poolers miscount the two `Sync`s of a prepared one |
//! | `Close` | Nothing |
//! | A simple query outside a transaction | The same, after `SET LOCAL` for each setting |
//! | Another request outside a transaction | The same, in a transaction with those settings |
//!
//! The driver gets only the responses that it expects. Transactions must begin and end with simple
//! queries, as the driver's own do.
//!
//! Source: PostgreSQL manual, "Message Flow" and "Message Formats".

use std::{
    collections::{HashMap, VecDeque},
    io,
};

use bytes::BytesMut;
use postgres_protocol::message::backend::{
    BIND_COMPLETE_TAG, CLOSE_COMPLETE_TAG, COMMAND_COMPLETE_TAG, PARAMETER_DESCRIPTION_TAG,
    PARSE_COMPLETE_TAG, READY_FOR_QUERY_TAG,
};
use tokio::sync::watch;

use crate::client::frame::{HEADER_BYTES, put_frame};

const BIND: u8 = b'B';
const CLOSE: u8 = b'C';
const COPY_DATA: u8 = b'd';
const COPY_DONE: u8 = b'c';
const COPY_FAIL: u8 = b'f';
const DESCRIBE: u8 = b'D';
const PARSE: u8 = b'P';
const QUERY: u8 = b'Q';
const SYNC: u8 = b'S';

/// The empty name. Like all strings here, it includes its terminator.
const UNNAMED: &[u8] = b"\0";

/// The state of one connection to a pooler. It does no I/O.
pub(super) struct SessionRewriter {
    pub(super) to_server: BytesMut,
    pub(super) to_driver: BytesMut,
    /// The `SET LOCAL` statements that start each transaction.
    settings: watch::Receiver<String>,
    /// The text and parameter types of the driver's statements by name, as in a `Parse`.
    statements: HashMap<Vec<u8>, Vec<u8>>,
    request: Option<OpenRequest>,
    responses: VecDeque<PendingResponse>,
    transaction: TransactionState,
}

/// How a request is treated, until its `Sync`.
#[derive(Clone, Copy, PartialEq, Eq)]
enum OpenRequest {
    /// It is part of the driver's transaction.
    Forwarded,
    /// It has a transaction of its own.
    Wrapped,
    /// The rest of it is not sent.
    Replaced,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum TransactionState {
    Idle,
    Open,
    /// A simple query is running, which may begin or end a transaction.
    Unknown,
}

enum PendingResponse {
    /// The server's messages up to `ReadyForQuery`.
    Server {
        /// The tags of those that the driver has not asked for.
        hidden: Vec<u8>,
        /// The statement that they describe.
        prepared: Option<NamedStatement>,
    },
    /// A message that is given in the server's place.
    Local { tag: u8, body: &'static [u8] },
}

struct NamedStatement {
    name: Vec<u8>,
    text: Vec<u8>,
}

impl SessionRewriter {
    pub(super) fn new(settings: watch::Receiver<String>) -> Self {
        let login = PendingResponse::Server {
            hidden: Vec::new(),
            prepared: None,
        };
        Self {
            to_server: BytesMut::new(),
            to_driver: BytesMut::new(),
            settings,
            statements: HashMap::new(),
            request: None,
            responses: VecDeque::from([login]),
            transaction: TransactionState::Unknown,
        }
    }

    /// Returns whether the driver's next message can be handled now. A request waits until it is
    /// known whether it needs the settings, so nothing is ever in flight when the pooler takes the
    /// session back.
    pub(super) fn accepts(&self, tag: Option<u8>) -> bool {
        let starts_request = self.request.is_none() && matches!(tag, Some(QUERY | PARSE | BIND));
        !starts_request || self.transaction != TransactionState::Unknown
    }

    /// Handles a frame from the driver.
    pub(super) fn on_request(&mut self, frame: &[u8]) -> io::Result<()> {
        let body = &frame[HEADER_BYTES..];
        match frame[0] {
            SYNC => self.end_request(),
            _ if self.request == Some(OpenRequest::Replaced) => {}
            QUERY => self.query(body),
            PARSE => self.parse(body),
            BIND => self.bind(body)?,
            // The driver describes a statement only together with its `Parse`.
            DESCRIBE if body.starts_with(b"S") => {
                put_frame(&mut self.to_server, DESCRIBE, &[b"S", UNNAMED]);
            }
            CLOSE => {
                self.statements.remove(&body[1..]);
                self.request = Some(OpenRequest::Replaced);
                self.respond(CLOSE_COMPLETE_TAG, b"");
                self.respond(READY_FOR_QUERY_TAG, b"I");
            }
            tag @ (COPY_DATA | COPY_DONE | COPY_FAIL) => {
                // Otherwise, the server has already ended the COPY with an error.
                if !self.responses.is_empty() {
                    self.to_server.extend_from_slice(frame);
                }
                self.request = (tag != COPY_DATA).then_some(OpenRequest::Replaced);
            }
            _ => self.to_server.extend_from_slice(frame),
        }
        Ok(())
    }

    /// Handles a frame from the server.
    pub(super) fn on_response(&mut self, frame: &[u8]) {
        let Some(PendingResponse::Server { hidden, prepared }) = self.responses.front_mut() else {
            self.to_driver.extend_from_slice(frame);
            return;
        };

        let tag = frame[0];
        let body = &frame[HEADER_BYTES..];
        if !hidden.contains(&tag) {
            self.to_driver.extend_from_slice(frame);
        }

        // I12: the driver encodes values for these types, so they must not be inferred again.
        if tag == PARAMETER_DESCRIPTION_TAG
            && let Some(NamedStatement { name, text }) = prepared.take()
        {
            self.statements.insert(name, [&text[..], body].concat());
        }

        if tag == READY_FOR_QUERY_TAG {
            self.responses.pop_front();
            self.release_local_responses();
            if self.responses.is_empty() {
                self.transaction = match body {
                    b"I" => TransactionState::Idle,
                    _ => TransactionState::Open,
                };
            }
        }
    }

    /// The statements of one simple query form a transaction, which a `BEGIN` among them keeps open.
    fn query(&mut self, text: &[u8]) {
        if self.transaction == TransactionState::Idle {
            let settings = self.settings.borrow().clone();
            self.send_query(&[settings.as_bytes(), text], &[]);
        } else {
            self.send_query(&[text], &[]);
        }
    }

    fn parse(&mut self, body: &[u8]) {
        let (name, definition) = split_string(body);
        let prepared = (name != UNNAMED).then(|| NamedStatement {
            name: name.to_vec(),
            text: split_string(definition).0.to_vec(),
        });

        self.start_request(Vec::new(), prepared);
        put_frame(&mut self.to_server, PARSE, &[UNNAMED, definition]);
    }

    fn bind(&mut self, body: &[u8]) -> io::Result<()> {
        let (portal, rest) = split_string(body);
        let (name, values) = split_string(rest);

        if name != UNNAMED {
            let definition = self.statements.get(name).cloned().ok_or_else(|| {
                io::Error::other("the statement was not prepared on this connection")
            })?;
            if definition.starts_with(b"COPY ") {
                self.request = Some(OpenRequest::Replaced);
                self.respond(BIND_COMPLETE_TAG, b"");
                self.query(split_string(&definition).0);
                return Ok(());
            }

            self.start_request(vec![PARSE_COMPLETE_TAG], None);
            put_frame(&mut self.to_server, PARSE, &[UNNAMED, &definition]);
        }

        put_frame(&mut self.to_server, BIND, &[portal, UNNAMED, values]);
        Ok(())
    }

    fn start_request(&mut self, mut hidden: Vec<u8>, prepared: Option<NamedStatement>) {
        self.request = Some(OpenRequest::Forwarded);
        if self.transaction == TransactionState::Idle {
            let begin = format!("BEGIN; {}\0", *self.settings.borrow());
            self.send_query(
                &[begin.as_bytes()],
                &[COMMAND_COMPLETE_TAG, READY_FOR_QUERY_TAG],
            );
            self.request = Some(OpenRequest::Wrapped);
            // I3: the request succeeds only if its commit does.
            hidden.push(READY_FOR_QUERY_TAG);
        }
        self.responses
            .push_back(PendingResponse::Server { hidden, prepared });
    }

    fn end_request(&mut self) {
        let request = self.request.take();
        if request != Some(OpenRequest::Replaced) {
            put_frame(&mut self.to_server, SYNC, &[]);
        }
        if request == Some(OpenRequest::Wrapped) {
            self.send_query(&[b"COMMIT\0"], &[COMMAND_COMPLETE_TAG]);
        }
    }

    fn send_query(&mut self, text: &[&[u8]], hidden: &[u8]) {
        put_frame(&mut self.to_server, QUERY, text);
        self.transaction = TransactionState::Unknown;
        self.responses.push_back(PendingResponse::Server {
            hidden: hidden.to_vec(),
            prepared: None,
        });
    }

    /// Gives the driver a message after the responses to its earlier requests.
    fn respond(&mut self, tag: u8, body: &'static [u8]) {
        self.responses
            .push_back(PendingResponse::Local { tag, body });
        self.release_local_responses();
    }

    fn release_local_responses(&mut self) {
        while let Some(&PendingResponse::Local { tag, body }) = self.responses.front() {
            put_frame(&mut self.to_driver, tag, &[body]);
            self.responses.pop_front();
        }
    }
}

/// Splits off a string with its terminator.
fn split_string(bytes: &[u8]) -> (&[u8], &[u8]) {
    bytes.split_at(memchr::memchr(0, bytes).map_or(bytes.len(), |end| end + 1))
}
