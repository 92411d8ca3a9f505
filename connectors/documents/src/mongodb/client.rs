//! Runs commands through the official driver, with deadlines and errors that name their cause.

pub(crate) mod cursor;
mod driver;
mod running_writes;
mod topology;
pub(crate) mod transaction;
mod tunnel;

use std::{sync::Arc, time::Duration};

use bson::{RawDocument, RawDocumentBuf, rawdoc};
use futures_util::future::BoxFuture;
use hermod_sdk::{ConnectorError, ErrorKind, internal::Opaque};
use mongodb::{
    error::{Error as DriverError, ErrorKind as DriverErrorKind},
    options::{ReadPreference, SelectionCriteria},
};
use tokio::time::timeout;

use super::{
    config::{MongodbConnectOptions, connection_string::MongodbHost},
    error::{MongodbCommandError, MongodbServerError, authentication_error, get_number},
};
use driver::MongodbDriver;

/// Extra time, beyond the server's time limit for a command, for the response to arrive.
const RESPONSE_GRACE: Duration = Duration::from_secs(5);

/// The wire version of MongoDB 6.0.
const WIRE_VERSION_6_0: i64 = 17;

/// The server's limits and topology.
///
/// Source: the `hello` command in the MongoDB manual.
#[derive(Clone, Debug, Default)]
pub(crate) struct MongodbServerInfo {
    pub(crate) document_bytes_max: usize,
    pub(crate) writes_max: usize,
    /// Name of the replica set; `None` for a standalone server.
    pub(crate) replica_set: Option<String>,
    /// Whether the server is the router (`mongos`) of a sharded cluster.
    pub(crate) is_router: bool,
    /// Whether change streams can report the creation of a collection.
    pub(crate) has_expanded_events: bool,
    is_primary: bool,
}

/// Which members a client sends its commands to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum MongodbMembers {
    Primary,
    /// Those that the read preference selects.
    Preferred,
}

/// A client of one database. Clones share its connections.
#[derive(Clone)]
pub(crate) struct MongodbClient {
    driver: Arc<Opaque<MongodbDriver>>,
    members: SelectionCriteria,
    pub(crate) server_info: MongodbServerInfo,
    pub(crate) database: String,
    command_timeout: Duration,
    /// The user and the authentication database, for errors.
    login: String,
}

impl MongodbClient {
    /// Discovers the deployment, waits for a suitable member and authenticates.
    pub(crate) fn open(
        options: &MongodbConnectOptions,
        members: MongodbMembers,
    ) -> BoxFuture<'_, Result<Self, ConnectorError>> {
        Box::pin(async move {
            let mut client = Self::new(options, members, None).await?;
            let Err(mut error) = client.handshake(options).await else {
                return Ok(client);
            };
            // Behind a port mapping or an SSH tunnel, the members' own addresses are unreachable.
            let seeds = options.address.seeds().iter();
            for seed in seeds.filter(|seed| client.driver.topology.is_unlisted(seed)) {
                let mut direct = Self::new(options, members, Some(seed)).await?;
                match direct.handshake(options).await {
                    Ok(()) if direct.server_info.is_primary => return Ok(direct),
                    Err(refusal) if refusal.kind() != ErrorKind::Unavailable => error = refusal,
                    _ => {}
                }
            }
            Err(error)
        })
    }

    async fn new(
        options: &MongodbConnectOptions,
        members: MongodbMembers,
        direct: Option<&MongodbHost>,
    ) -> Result<Self, ConnectorError> {
        let driver = MongodbDriver::start(options, direct).await?;
        let preferred = driver.read_preference.clone();
        let preferred = preferred.filter(|_| members == MongodbMembers::Preferred);
        Ok(Self {
            driver: Arc::new(Opaque::new(driver)),
            members: preferred.unwrap_or(ReadPreference::Primary.into()),
            server_info: MongodbServerInfo::default(),
            database: options.database.clone(),
            command_timeout: options.command_timeout,
            login: options.describe_login(),
        })
    }

    async fn handshake(&mut self, options: &MongodbConnectOptions) -> Result<(), ConnectorError> {
        let probe = self.with_timeout(options.connect_timeout);
        let hello = tokio::select! {
            biased;
            hello = probe.run_command_in("admin", rawdoc! {"hello": 1}) => hello,
            () = self.driver.topology.until_unreachable() => {
                return Err(self.driver.topology.selection_error());
            }
        };
        let hello = hello.map_err(|failure| failure.into_connector_error("the handshake"))?;
        self.server_info = MongodbServerInfo::from_hello(&hello);
        let actual = self.server_info.replica_set.as_deref().unwrap_or_default();
        match options.address.replica_set.as_deref() {
            Some(expected) if expected != actual => {
                let message = format!(
                    "the server belongs to the replica set `{actual}`, not to `{expected}`"
                );
                Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message))
            }
            _ => Ok(()),
        }
    }

    /// Returns a client with another time limit for each command.
    pub(crate) fn with_timeout(&self, command_timeout: Duration) -> Self {
        Self {
            command_timeout,
            ..self.clone()
        }
    }

    /// Returns a client that sends its commands to the primary.
    pub(crate) fn on_primary(&self) -> Self {
        Self {
            members: ReadPreference::Primary.into(),
            ..self.clone()
        }
    }

    pub(crate) fn uses_only_primary(&self) -> bool {
        matches!(
            self.members,
            SelectionCriteria::ReadPreference(ReadPreference::Primary)
        )
    }

    /// Runs a command in the configured database.
    pub(crate) async fn run_command(
        &self,
        command: RawDocumentBuf,
    ) -> Result<RawDocumentBuf, MongodbCommandError> {
        self.run_command_in(&self.database, command).await
    }

    /// Runs a command in the given database. The response must not contain users' documents, which
    /// may be invalid UTF-8; those are read with a cursor.
    pub(crate) fn run_command_in<'a>(
        &'a self,
        database: &'a str,
        command: RawDocumentBuf,
    ) -> BoxFuture<'a, Result<RawDocumentBuf, MongodbCommandError>> {
        Box::pin(async move {
            let database = self.driver.client.database(database);
            let command = database.run_raw_command(command);
            let command = command.selection_criteria(self.members.clone());
            let response = self.within_deadline(command.into_future()).await?;
            RawDocumentBuf::try_from(response).map_err(|error| self.classify(error.into()))
        })
    }

    async fn within_deadline<T>(
        &self,
        operation: impl Future<Output = Result<T, DriverError>>,
    ) -> Result<T, MongodbCommandError> {
        let Ok(result) = timeout(self.command_timeout + RESPONSE_GRACE, operation).await else {
            let message = "timed out waiting for a response from the server";
            return Err(ConnectorError::new(ErrorKind::Unavailable, message).into());
        };
        result.map_err(|error| self.classify(error))
    }

    fn classify(&self, error: DriverError) -> MongodbCommandError {
        let (kind, message) = match *error.kind {
            DriverErrorKind::Command(ref failure) if failure.code == 18 => {
                return authentication_error(&self.login, &failure.message).into();
            }
            DriverErrorKind::Command(ref failure) => {
                let labels = error.labels().iter().map(String::as_str);
                let (name, message) = (&failure.code_name, &failure.message);
                let failure = MongodbServerError::new(failure.code, name, message, labels);
                return MongodbCommandError::Server(failure);
            }
            DriverErrorKind::Authentication { message, .. } => {
                return authentication_error(&self.login, &message).into();
            }
            DriverErrorKind::ServerSelection { .. } | DriverErrorKind::ProxyConnect { .. } => {
                return self.driver.topology.selection_error().into();
            }
            DriverErrorKind::IncompatibleServer { message, .. }
            | DriverErrorKind::InvalidArgument { message, .. } => {
                (ErrorKind::ACTION_REQUIRED, message)
            }
            cause => (
                ErrorKind::Unavailable,
                format!("lost the connection to the server: {cause}"),
            ),
        };
        ConnectorError::new(kind, message).into()
    }

    /// Returns the server-side time limit for a command, in milliseconds.
    pub(crate) fn timeout_ms(&self) -> i64 {
        i64::try_from(self.command_timeout.as_millis()).unwrap_or(i64::MAX)
    }

    /// Returns the write concern under which an acknowledged write survives a crash and a failover.
    pub(crate) fn write_concern(&self) -> RawDocumentBuf {
        rawdoc! {"w": "majority", "j": true, "wtimeout": self.timeout_ms()}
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
            writes_max: limit("maxWriteBatchSize", 100_000),
            replica_set: hello.get_str("setName").ok().map(str::to_owned),
            is_router: hello.get_str("msg").is_ok_and(|msg| msg == "isdbgrid"),
            has_expanded_events: get_number(hello, "maxWireVersion") >= Some(WIRE_VERSION_6_0),
            is_primary: get_number(hello, "isWritablePrimary") == Some(1),
        }
    }
}
