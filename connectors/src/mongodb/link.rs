//! A connection to the primary, and one command after the other on it.

use std::{collections::VecDeque, io, sync::Arc, time::Duration};

use bson::{Binary, RawDocument, RawDocumentBuf, raw::cstr, rawdoc, spec::BinarySubtype};
use hermod_sdk::{ConnectorError, ErrorKind};
use rustls::{ClientConfig, pki_types::ServerName};
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::TcpStream,
    time::timeout,
};
use tokio_rustls::TlsConnector;

use super::{
    address::Host,
    failure::{Refusal, Trouble, number},
    frame::{List, receive, send},
    scram::Login,
    server::{Account, Way},
};
use crate::connection::{proxy::dial, watch::watch_as_usual};

/// A server that waits for TLS hangs up.
const WANTS_TLS: &str = "; if the server wants TLS, set `tls: {}`";

/// A server without TLS waits for the end of what it takes for a message.
const NO_TLS: &str = "; if the server speaks no TLS there, remove `tls`";

/// Over and above the time that a server has for a command: its answer has to come here.
const GRACE: Duration = Duration::from_secs(5);

trait Stream: AsyncRead + AsyncWrite + Unpin + Send {}
impl<T: AsyncRead + AsyncWrite + Unpin + Send> Stream for T {}

/// What the server takes, and what it is.
///
/// Source: the command `hello` in MongoDB's manual.
#[derive(Clone, Debug)]
pub(super) struct About {
    pub(super) document_bytes_max: usize,
    pub(super) message_bytes_max: usize,
    pub(super) writes_max: usize,
    /// Name of the replica set; nothing for a server that stands alone.
    pub(super) set: Option<String>,
    /// Whether it leads to the shards of a cluster.
    pub(super) is_router: bool,
}

/// A connection to the server that takes writes.
pub(super) struct Link {
    stream: Box<dyn Stream>,
    pub(super) about: About,
    pub(super) host: Host,
    pub(super) database: String,
    limit: Duration,
    number: i32,
    /// Whether an answer is still to come: then the connection is of no use any more.
    is_waiting: bool,
}

impl Link {
    /// Finds the primary among the servers, connects and logs in.
    pub(super) async fn open(way: &Way) -> Result<Self, ConnectorError> {
        let mut ahead: VecDeque<Host> = way.hosts.iter().cloned().collect();
        let mut asked: Vec<Host> = Vec::new();
        let mut troubles: Vec<String> = Vec::new();
        while let Some(host) = ahead.pop_front() {
            if asked.contains(&host) {
                continue;
            }
            asked.push(host.clone());
            let opening = Self::connect(way, &host);
            let opened = timeout(way.connect_limit, opening).await;
            let opened = opened.unwrap_or_else(|_| {
                let message = format!("`{host}` did not answer in time{}", hint(way));
                Err(ConnectorError::new(ErrorKind::Unavailable, message))
            });
            match opened {
                Ok((link, hello)) if is_primary(&hello) => return Ok(link),
                Ok((_, hello)) => {
                    let members = members(&hello);
                    let told = members.first().filter(|_| hello.get_str("primary").is_ok());
                    let told = told.map_or_else(
                        || "its replica set has no primary at the moment".to_owned(),
                        |primary| format!("its replica set names `{primary}` as the primary"),
                    );
                    troubles.push(format!("`{host}` takes no writes; {told}"));
                    if !way.is_direct {
                        // The primary stands first.
                        members
                            .into_iter()
                            .rev()
                            .for_each(|host| ahead.push_front(host));
                    }
                }
                // Another server knows the user no better.
                Err(error) if error.kind() != ErrorKind::Unavailable => return Err(error),
                Err(error) => troubles.push(error.report()),
            }
        }
        let message = troubles.join("; ");
        Err(ConnectorError::new(ErrorKind::Unavailable, message))
    }

    async fn connect(way: &Way, host: &Host) -> Result<(Self, RawDocumentBuf), ConnectorError> {
        let stream = dial(way.proxy.as_ref(), &host.name, host.port).await;
        let stream = stream.and_then(|stream| {
            stream.set_nodelay(true)?;
            watch_as_usual(&stream)?;
            Ok(stream)
        });
        let stream = stream.map_err(|error| unreachable(host, "", error))?;
        let stream: Box<dyn Stream> = match &way.tls {
            Some(tls) => Box::new(encrypt(host, tls, stream).await?),
            None => Box::new(stream),
        };
        let mut link = Self {
            stream,
            about: About::of(&RawDocumentBuf::new()),
            host: host.clone(),
            database: way.database.clone(),
            limit: way.connect_limit,
            number: 0,
            is_waiting: false,
        };
        let hello = link.greet(way).await?;
        link.about = About::of(&hello);
        if let (Some(account), true) = (&way.account, is_primary(&hello)) {
            link.log_in(account).await?;
        }
        link.limit = way.limit;
        Ok((link, hello))
    }

    /// Says who asks, and learns who answers.
    async fn greet(&mut self, way: &Way) -> Result<RawDocumentBuf, ConnectorError> {
        let hello = rawdoc! {
            "hello": 1,
            "client": {
                "application": {"name": "hermod"},
                "driver": {"name": "hermod", "version": env!("CARGO_PKG_VERSION")},
                "os": {"type": std::env::consts::OS},
            },
        };
        let host = self.host.clone();
        let answer = self.ask_of("admin", hello, None).await;
        let answer = answer.map_err(|trouble| match trouble {
            Trouble::Broken(error) => {
                let message = format!("`{host}` hung up{}", hint(way));
                ConnectorError::new(ErrorKind::Unavailable, message).with_source(error)
            }
            Trouble::Refused(refusal) => refusal.error("greeting the server"),
        })?;
        let found = answer.get_str("setName").unwrap_or_default();
        if let Some(set) = way.set.as_deref().filter(|set| *set != found) {
            let message = format!("`{host}` belongs to the replica set `{found}`, not to `{set}`");
            return Err(ConnectorError::new(ErrorKind::Auth, message));
        }
        Ok(answer)
    }

    async fn log_in(&mut self, account: &Account) -> Result<(), ConnectorError> {
        let Account {
            user,
            password,
            source,
        } = account;
        let refused = |what: &str| {
            let message = format!("the server does not let `{user}` of `{source}` in{what}");
            ConnectorError::new(ErrorKind::Auth, message).with_mend(
                "check `user` and `password`, and whether `auth_source` is the database that knows the user",
            )
        };
        let failed = |trouble| match trouble {
            Trouble::Refused(refusal) if !refusal.is_passing() => refused(&format!(": {refusal}")),
            trouble => trouble.error("logging in"),
        };
        let mut nonce = [0; 24];
        let random = rustls::crypto::ring::default_provider().secure_random;
        random.fill(&mut nonce).map_err(|_| {
            ConnectorError::new(ErrorKind::Internal, "the system gives no random numbers")
        })?;
        let login = Login::new(user, password, &nonce);
        let begin = rawdoc! {
            "saslStart": 1,
            "mechanism": "SCRAM-SHA-256",
            "payload": payload(&login.message()),
            "options": {"skipEmptyExchange": true},
        };
        let answer = self.ask_of(source, begin, None).await.map_err(failed)?;
        let proof = login.answer(said(&answer));
        let proof = proof.ok_or_else(|| refused(": its answer is none to the login"))?;
        let conversation = number(&answer, "conversationId").unwrap_or(1) as i32;
        let go_on = |text: &str| {
            rawdoc! {
                "saslContinue": 1,
                "conversationId": conversation,
                "payload": payload(text),
            }
        };
        let last = go_on(&proof.message);
        let answer = self.ask_of(source, last, None).await.map_err(failed)?;
        if !proof.is_met(said(&answer)) {
            return Err(refused(": it does not know the password either"));
        }
        if number(&answer, "done") == Some(0) {
            self.ask_of(source, go_on(""), None).await.map_err(failed)?;
        }
        Ok(())
    }

    /// Returns whether the connection can take another command.
    pub(super) fn is_ready(&self) -> bool {
        !self.is_waiting
    }

    /// Runs a command in the database of the configuration.
    pub(super) async fn ask(
        &mut self,
        command: RawDocumentBuf,
        list: Option<List<'_>>,
    ) -> Result<RawDocumentBuf, Trouble> {
        let database = self.database.clone();
        self.ask_of(&database, command, list).await
    }

    /// Runs a command in a database.
    ///
    /// # Cancel safety
    /// A command whose future is dropped leaves the connection unready.
    pub(super) async fn ask_of(
        &mut self,
        database: &str,
        mut command: RawDocumentBuf,
        list: Option<List<'_>>,
    ) -> Result<RawDocumentBuf, Trouble> {
        command.append(cstr!("$db"), database);
        self.number = self.number.wrapping_add(1);
        self.is_waiting = true;
        let (stream, number_of_it) = (&mut *self.stream, self.number);
        let exchange = async {
            send(stream, number_of_it, &command, list).await?;
            receive(stream, number_of_it).await
        };
        let host = &self.host;
        let answer = timeout(self.limit + GRACE, exchange).await.map_err(|_| {
            let message = format!("`{host}` did not answer in time");
            ConnectorError::new(ErrorKind::Unavailable, message)
        })?;
        let answer = answer.map_err(|error| {
            let message = format!("the connection to `{host}` broke");
            ConnectorError::new(ErrorKind::Unavailable, message).with_source(error)
        })?;
        self.is_waiting = false;
        if number(&answer, "ok") == Some(1) {
            return Ok(answer);
        }
        Err(Trouble::Refused(Refusal::read(&answer)))
    }

    /// Returns the time that a server may take for a command, in milliseconds.
    pub(super) fn limit_ms(&self) -> i64 {
        i64::try_from(self.limit.as_millis()).unwrap_or(i64::MAX)
    }
}

impl About {
    fn of(hello: &RawDocument) -> Self {
        let limit = |name: &str, usual: usize| {
            let told = number(hello, name).and_then(|limit| usize::try_from(limit).ok());
            told.filter(|limit| *limit > 0).unwrap_or(usual)
        };
        Self {
            document_bytes_max: limit("maxBsonObjectSize", 16 << 20),
            message_bytes_max: limit("maxMessageSizeBytes", 48_000_000),
            writes_max: limit("maxWriteBatchSize", 100_000),
            set: hello.get_str("setName").ok().map(str::to_owned),
            is_router: hello.get_str("msg").is_ok_and(|msg| msg == "isdbgrid"),
        }
    }
}

fn payload(text: &str) -> Binary {
    Binary {
        subtype: BinarySubtype::Generic,
        bytes: text.as_bytes().to_vec(),
    }
}

/// Returns what the server says in an exchange of a login.
fn said(answer: &RawDocument) -> &str {
    let said = answer.get_binary("payload").map(|binary| binary.bytes);
    std::str::from_utf8(said.unwrap_or_default()).unwrap_or_default()
}

fn is_primary(hello: &RawDocument) -> bool {
    number(hello, "isWritablePrimary") == Some(1)
}

/// Returns the members of the replica set, the primary first.
fn members(hello: &RawDocument) -> Vec<Host> {
    let read = |text: &str| Host::parse(text, None).ok();
    let primary = hello.get_str("primary").ok().and_then(read);
    let hosts = hello.get_array("hosts").ok();
    let hosts = hosts.into_iter().flatten().filter_map(Result::ok);
    let hosts = hosts.filter_map(|host| read(host.as_str()?));
    primary.into_iter().chain(hosts).collect()
}

fn hint(way: &Way) -> &'static str {
    if way.tls.is_some() { NO_TLS } else { WANTS_TLS }
}

fn unreachable(host: &Host, hint: &str, error: io::Error) -> ConnectorError {
    let hint = match error.kind() {
        io::ErrorKind::ConnectionRefused => {
            "; nothing listens there: is the server running, and are host and port right?"
        }
        _ => hint,
    };
    let message = format!("connecting to `{host}` failed{hint}");
    ConnectorError::new(crate::connection::proxy::failure_kind(&error), message).with_source(error)
}

async fn encrypt(
    host: &Host,
    tls: &Arc<ClientConfig>,
    stream: TcpStream,
) -> Result<tokio_rustls::client::TlsStream<TcpStream>, ConnectorError> {
    let name = ServerName::try_from(host.name.clone())
        .map_err(|error| unreachable(host, "", io::Error::other(error)))?;
    let connector = TlsConnector::from(Arc::clone(tls));
    let stream = connector.connect(name, stream).await;
    stream.map_err(|error| {
        let cause = error.get_ref();
        let cause = cause.and_then(|cause| cause.downcast_ref::<rustls::Error>());
        let hint = match cause {
            Some(rustls::Error::InvalidCertificate(_)) => {
                "; its certificate is not trusted: name the authority that has signed it in `tls.ca_file`"
            }
            _ => NO_TLS,
        };
        unreachable(host, hint, error)
    })
}
