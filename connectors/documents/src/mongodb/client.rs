//! A connection to the primary that runs one command at a time.

pub(crate) mod cursor;
pub(crate) mod frame;
mod scram;

use std::{collections::VecDeque, io, sync::Arc, time::Duration};

use bson::{Binary, RawDocument, RawDocumentBuf, raw::cstr, rawdoc, spec::BinarySubtype};
use hermod_connectors_kit::connection::{keepalive::set_default_keepalive, proxy::dial};
use hermod_sdk::{ConnectorError, ErrorKind};
use rustls::{ClientConfig, pki_types::ServerName};
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::TcpStream,
    time::timeout,
};
use tokio_rustls::TlsConnector;

use super::{
    config::{MongodbConnectOptions, MongodbCredentials, connection_string::MongodbHost},
    error::{MongodbCommandError, MongodbServerError, get_number},
};
use frame::{DocumentSequence, receive, send};
use scram::MongodbScramClient;

/// Hint for a dropped connection, which is how a TLS-only server responds to plaintext.
const TLS_REQUIRED_HINT: &str = "; if the server requires TLS, set `tls: {}`";

/// Hint for a stalled handshake: a plaintext server waits for the rest of what it takes to be a
/// message.
const TLS_UNSUPPORTED_HINT: &str = "; if the server does not use TLS on that port, remove `tls`";

/// Extra time, beyond the server's time limit for a command, for the response to arrive.
const RESPONSE_GRACE: Duration = Duration::from_secs(5);

trait MongodbTransport: AsyncRead + AsyncWrite + Unpin + Send {}
impl<T: AsyncRead + AsyncWrite + Unpin + Send> MongodbTransport for T {}

/// The server's limits and topology.
///
/// Source: the `hello` command in the MongoDB manual.
#[derive(Clone, Debug)]
pub(crate) struct MongodbServerInfo {
    pub(crate) document_bytes_max: usize,
    pub(crate) message_bytes_max: usize,
    pub(crate) writes_max: usize,
    /// Name of the replica set; `None` for a standalone server.
    pub(crate) replica_set: Option<String>,
    /// Whether the server is the router (`mongos`) of a sharded cluster.
    pub(crate) is_router: bool,
}

/// A connection to the writable primary.
pub(crate) struct MongodbConnection {
    stream: Box<dyn MongodbTransport>,
    pub(crate) server_info: MongodbServerInfo,
    pub(crate) host: MongodbHost,
    pub(crate) database: String,
    command_timeout: Duration,
    request_id: i32,
    /// Whether a response is outstanding, which makes the connection unusable for another command.
    is_waiting: bool,
}

impl MongodbConnection {
    /// Finds the primary among the servers, connects to it and authenticates.
    pub(crate) async fn open(options: &MongodbConnectOptions) -> Result<Self, ConnectorError> {
        let mut candidates: VecDeque<MongodbHost> = options.hosts.iter().cloned().collect();
        let mut tried: Vec<MongodbHost> = Vec::new();
        let mut failures: Vec<String> = Vec::new();
        while let Some(host) = candidates.pop_front() {
            if tried.contains(&host) {
                continue;
            }
            tried.push(host.clone());
            let connecting = Self::connect(options, &host);
            let opened = timeout(options.connect_timeout, connecting).await;
            let opened = opened.unwrap_or_else(|_| {
                let message = format!("timed out connecting to `{host}`{}", tls_hint(options));
                Err(ConnectorError::new(ErrorKind::Unavailable, message))
            });
            match opened {
                Ok((connection, hello)) if is_primary(&hello) => return Ok(connection),
                Ok((_, hello)) => {
                    let members = members(&hello);
                    let detail = members.first().filter(|_| hello.get_str("primary").is_ok());
                    let detail = detail.map_or_else(
                        || "its replica set currently has no primary".to_owned(),
                        |primary| format!("its replica set reports `{primary}` as the primary"),
                    );
                    failures.push(format!("`{host}` does not accept writes; {detail}"));
                    if !options.is_direct {
                        // The primary is listed first.
                        members
                            .into_iter()
                            .rev()
                            .for_each(|host| candidates.push_front(host));
                    }
                }
                // Another server would reject the credentials too.
                Err(error) if error.kind() != ErrorKind::Unavailable => return Err(error),
                Err(error) => failures.push(error.report()),
            }
        }
        let message = failures.join("; ");
        Err(ConnectorError::new(ErrorKind::Unavailable, message))
    }

    async fn connect(
        options: &MongodbConnectOptions,
        host: &MongodbHost,
    ) -> Result<(Self, RawDocumentBuf), ConnectorError> {
        let stream = dial(options.proxy.as_ref(), &host.name, host.port).await;
        let stream = stream.and_then(|stream| {
            stream.set_nodelay(true)?;
            set_default_keepalive(&stream)?;
            Ok(stream)
        });
        let stream = stream.map_err(|error| connect_error(host, "", error))?;
        let stream: Box<dyn MongodbTransport> = match &options.tls {
            Some(tls) => Box::new(start_tls(host, tls, stream).await?),
            None => Box::new(stream),
        };
        let mut connection = Self {
            stream,
            server_info: MongodbServerInfo::from_hello(&RawDocumentBuf::new()),
            host: host.clone(),
            database: options.database.clone(),
            command_timeout: options.connect_timeout,
            request_id: 0,
            is_waiting: false,
        };
        let hello = connection.handshake(options).await?;
        connection.server_info = MongodbServerInfo::from_hello(&hello);
        if let (Some(credentials), true) = (&options.credentials, is_primary(&hello)) {
            connection.authenticate(credentials).await?;
        }
        connection.command_timeout = options.command_timeout;
        Ok((connection, hello))
    }

    /// Performs the `hello` handshake.
    async fn handshake(
        &mut self,
        options: &MongodbConnectOptions,
    ) -> Result<RawDocumentBuf, ConnectorError> {
        let hello = rawdoc! {
            "hello": 1,
            "client": {
                "application": {"name": "hermod"},
                "driver": {"name": "hermod", "version": env!("CARGO_PKG_VERSION")},
                "os": {"type": std::env::consts::OS},
            },
        };
        let host = self.host.clone();
        let response = self.run_command_in("admin", hello, None).await;
        let response = response.map_err(|failure| match failure {
            MongodbCommandError::Connection(error) => {
                let message = format!("`{host}` closed the connection{}", tls_hint(options));
                ConnectorError::new(ErrorKind::Unavailable, message).with_source(error)
            }
            MongodbCommandError::Server(server_error) => {
                server_error.to_connector_error("the handshake")
            }
        })?;
        let actual = response.get_str("setName").unwrap_or_default();
        if let Some(expected) = options
            .replica_set
            .as_deref()
            .filter(|expected| *expected != actual)
        {
            let message =
                format!("`{host}` belongs to the replica set `{actual}`, not to `{expected}`");
            return Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message));
        }
        Ok(response)
    }

    async fn authenticate(
        &mut self,
        credentials: &MongodbCredentials,
    ) -> Result<(), ConnectorError> {
        let MongodbCredentials {
            user,
            password,
            source,
        } = credentials;
        let auth_error = |detail: &str| {
            let message =
                format!("authentication failed for user `{user}` in database `{source}`{detail}");
            ConnectorError::new(ErrorKind::ACTION_REQUIRED, message)
                .denied()
                .with_remedy(
                    "check `user` and `password`, and that `auth_source` is the database in which \
                 the user is defined",
                )
        };
        let to_error = |failure| match failure {
            MongodbCommandError::Server(server_error) if !server_error.is_transient() => {
                auth_error(&format!(": {server_error}"))
            }
            failure => failure.into_connector_error("authentication"),
        };
        let mut nonce = [0; 24];
        let random = rustls::crypto::ring::default_provider().secure_random;
        random.fill(&mut nonce).map_err(|_| {
            ConnectorError::new(
                ErrorKind::Internal,
                "the system random number generator failed",
            )
        })?;
        let scram = MongodbScramClient::new(user, password, &nonce);
        let sasl_start = rawdoc! {
            "saslStart": 1,
            "mechanism": "SCRAM-SHA-256",
            "payload": sasl_payload(&scram.client_first()),
            "options": {"skipEmptyExchange": true},
        };
        let response = self
            .run_command_in(source, sasl_start, None)
            .await
            .map_err(to_error)?;
        let proof = scram.respond(sasl_response(&response));
        let proof =
            proof.ok_or_else(|| auth_error(": the server sent an invalid SCRAM challenge"))?;
        let conversation = get_number(&response, "conversationId").unwrap_or(1) as i32;
        let sasl_continue = |text: &str| {
            rawdoc! {
                "saslContinue": 1,
                "conversationId": conversation,
                "payload": sasl_payload(text),
            }
        };
        let client_final = sasl_continue(&proof.message);
        let response = self
            .run_command_in(source, client_final, None)
            .await
            .map_err(to_error)?;
        if !proof.verify_server(sasl_response(&response)) {
            return Err(auth_error(": the server's SCRAM signature is invalid"));
        }
        if get_number(&response, "done") == Some(0) {
            self.run_command_in(source, sasl_continue(""), None)
                .await
                .map_err(to_error)?;
        }
        Ok(())
    }

    /// Returns whether the connection can run another command.
    pub(crate) fn is_ready(&self) -> bool {
        !self.is_waiting
    }

    /// Runs a command in the configured database.
    pub(crate) async fn run_command(
        &mut self,
        command: RawDocumentBuf,
        sequence: Option<DocumentSequence<'_>>,
    ) -> Result<RawDocumentBuf, MongodbCommandError> {
        let database = self.database.clone();
        self.run_command_in(&database, command, sequence).await
    }

    /// Runs a command in the given database.
    ///
    /// # Cancel safety
    /// Dropping the future leaves the connection unusable.
    pub(crate) async fn run_command_in(
        &mut self,
        database: &str,
        mut command: RawDocumentBuf,
        sequence: Option<DocumentSequence<'_>>,
    ) -> Result<RawDocumentBuf, MongodbCommandError> {
        command.append(cstr!("$db"), database);
        self.request_id = self.request_id.wrapping_add(1);
        self.is_waiting = true;
        let (stream, request_id) = (&mut *self.stream, self.request_id);
        let exchange = async {
            send(stream, request_id, &command, sequence).await?;
            receive(stream, request_id).await
        };
        let host = &self.host;
        let response = timeout(self.command_timeout + RESPONSE_GRACE, exchange)
            .await
            .map_err(|_| {
                let message = format!("timed out waiting for a response from `{host}`");
                ConnectorError::new(ErrorKind::Unavailable, message)
            })?;
        let response = response.map_err(|error| {
            let message = format!("lost the connection to `{host}`");
            ConnectorError::new(ErrorKind::Unavailable, message).with_source(error)
        })?;
        self.is_waiting = false;
        if get_number(&response, "ok") == Some(1) {
            return Ok(response);
        }
        Err(MongodbCommandError::Server(
            MongodbServerError::from_document(&response),
        ))
    }

    /// Returns the server-side time limit for a command, in milliseconds.
    pub(crate) fn timeout_ms(&self) -> i64 {
        i64::try_from(self.command_timeout.as_millis()).unwrap_or(i64::MAX)
    }
}

impl MongodbServerInfo {
    fn from_hello(hello: &RawDocument) -> Self {
        let limit = |name: &str, fallback: usize| {
            let reported = get_number(hello, name).and_then(|limit| usize::try_from(limit).ok());
            reported.filter(|limit| *limit > 0).unwrap_or(fallback)
        };
        Self {
            document_bytes_max: limit("maxBsonObjectSize", 16 << 20),
            message_bytes_max: limit("maxMessageSizeBytes", 48_000_000),
            writes_max: limit("maxWriteBatchSize", 100_000),
            replica_set: hello.get_str("setName").ok().map(str::to_owned),
            is_router: hello.get_str("msg").is_ok_and(|msg| msg == "isdbgrid"),
        }
    }
}

fn sasl_payload(text: &str) -> Binary {
    Binary {
        subtype: BinarySubtype::Generic,
        bytes: text.as_bytes().to_vec(),
    }
}

/// Returns the SASL payload of a response.
fn sasl_response(response: &RawDocument) -> &str {
    let bytes = response.get_binary("payload").map(|binary| binary.bytes);
    std::str::from_utf8(bytes.unwrap_or_default()).unwrap_or_default()
}

fn is_primary(hello: &RawDocument) -> bool {
    get_number(hello, "isWritablePrimary") == Some(1)
}

/// Returns the members of the replica set, primary first.
fn members(hello: &RawDocument) -> Vec<MongodbHost> {
    let parse_host = |text: &str| MongodbHost::parse(text, None).ok();
    let primary = hello.get_str("primary").ok().and_then(parse_host);
    let hosts = hello.get_array("hosts").ok();
    let hosts = hosts.into_iter().flatten().filter_map(Result::ok);
    let hosts = hosts.filter_map(|host| parse_host(host.as_str()?));
    primary.into_iter().chain(hosts).collect()
}

fn tls_hint(options: &MongodbConnectOptions) -> &'static str {
    if options.tls.is_some() {
        TLS_UNSUPPORTED_HINT
    } else {
        TLS_REQUIRED_HINT
    }
}

fn connect_error(host: &MongodbHost, hint: &str, error: io::Error) -> ConnectorError {
    let hint = match error.kind() {
        io::ErrorKind::ConnectionRefused => {
            "; check that the server is running and that the host and port are correct"
        }
        _ => hint,
    };
    let message = format!("cannot connect to `{host}`: {error}{hint}");
    ConnectorError::new(
        hermod_connectors_kit::connection::proxy::connect_error_kind(&error),
        message,
    )
    .denied()
    .with_source(error)
}

async fn start_tls(
    host: &MongodbHost,
    tls: &Arc<ClientConfig>,
    stream: TcpStream,
) -> Result<tokio_rustls::client::TlsStream<TcpStream>, ConnectorError> {
    let name = ServerName::try_from(host.name.clone())
        .map_err(|error| connect_error(host, "", io::Error::other(error)))?;
    let connector = TlsConnector::from(Arc::clone(tls));
    let stream = connector.connect(name, stream).await;
    stream.map_err(|error| {
        let cause = error.get_ref();
        let cause = cause.and_then(|cause| cause.downcast_ref::<rustls::Error>());
        let hint = match cause {
            Some(rustls::Error::InvalidCertificate(_)) => {
                "; its certificate is not trusted, so set `tls.ca_file` to the CA that signed it"
            }
            _ => TLS_UNSUPPORTED_HINT,
        };
        connect_error(host, hint, error)
    })
}
