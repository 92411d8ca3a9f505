//! Session startup and authentication.

use std::io;

use bytes::BytesMut;
use postgres_protocol::{
    authentication::{
        md5_hash,
        sasl::{ChannelBinding, SCRAM_SHA_256, SCRAM_SHA_256_PLUS, ScramSha256},
    },
    message::frontend,
};

use super::{
    connection::PgWireConnection,
    error::{PgErrorResponse, PgWireError},
};

/// The kind of session to open.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PgSessionMode {
    /// A regular SQL session.
    Sql,
    /// A replication session, for slot commands and streaming. It also accepts SQL.
    Replication,
}

/// Credentials and startup parameters.
pub(crate) struct PgLogin {
    pub(crate) user: String,
    pub(crate) password: Vec<u8>,
    pub(crate) database: Option<String>,
    pub(crate) options: Option<String>,
    pub(crate) application_name: Option<String>,
    /// Whether to use channel binding if both sides support it.
    pub(crate) allows_channel_binding: bool,
    /// Whether to reject authentication without channel binding.
    pub(crate) requires_channel_binding: bool,
    pub(crate) session_mode: PgSessionMode,
    /// Whether the settings wait until after the login, because a pooler would reject or ignore them.
    pub(crate) accepts_pooler: bool,
}

/// Session settings that fix the text format of values, regardless of server, database and role
/// defaults.
///
/// The idle timeout is disabled, because a session may do nothing but hold a snapshot. With
/// `row_security` off, the server raises an error for a table that the user can see only partially,
/// instead of silently returning a subset of its rows.
const SESSION_SETTINGS: [(&str, &str); 17] = [
    ("DateStyle", "ISO, YMD"),
    ("IntervalStyle", "postgres"),
    ("extra_float_digits", "3"),
    ("TimeZone", "UTC"),
    ("bytea_output", "hex"),
    ("search_path", "pg_catalog"),
    ("row_security", "off"),
    // The server reports skipped changes as warnings.
    ("client_min_messages", "warning"),
    ("statement_timeout", "0"),
    ("lock_timeout", "30s"),
    ("idle_in_transaction_session_timeout", "0"),
    // Writing a watermark or heartbeat must not wait for a standby; nothing depends on its
    // durability.
    ("synchronous_commit", "local"),
    // A statement that waited for a lock must see the changes made under that lock.
    ("default_transaction_isolation", "read committed"),
    // A database is often made read-only for a cutover, while its publication is still maintained.
    ("default_transaction_read_only", "off"),
    ("quote_all_identifiers", "off"),
    ("exit_on_error", "off"),
    // The planner overestimates catalog queries, and would take longer to compile than to run them.
    ("jit", "off"),
];

/// Returns the statements that apply the settings to a session.
pub(super) fn session_settings_sql() -> String {
    SESSION_SETTINGS
        .map(|(name, value)| format!("SET {name} = '{value}'; "))
        .concat()
}

/// Returns the statements that apply the settings to a transaction, given the server's major version.
pub(super) fn local_settings_sql(version: u32) -> String {
    let mut sql = SESSION_SETTINGS
        .map(|(name, value)| format!("SET LOCAL {name} = '{value}'; "))
        .concat();

    // The defaults for transactions do not affect one that has started.
    sql.push_str("SET TRANSACTION ISOLATION LEVEL READ COMMITTED; ");
    if version >= 17 {
        sql.push_str("SET LOCAL transaction_timeout = 0; ");
    }
    sql
}

impl PgLogin {
    /// Builds the `StartupMessage`.
    pub(crate) fn startup(&self) -> io::Result<BytesMut> {
        let mut pairs = vec![("user", &*self.user), ("client_encoding", "UTF8")];
        let optional = [
            ("database", &self.database),
            ("options", &self.options),
            ("application_name", &self.application_name),
        ];
        pairs.extend(
            optional
                .iter()
                .filter_map(|(name, value)| Some((*name, value.as_deref()?))),
        );
        if self.session_mode == PgSessionMode::Replication {
            pairs.push(("replication", "database"));
        }
        if !self.accepts_pooler {
            pairs.extend(SESSION_SETTINGS);
        }
        let mut message = BytesMut::new();
        frontend::startup_message(pairs, &mut message)?;
        Ok(message)
    }

    /// Responds to authentication requests until the server accepts the login.
    ///
    /// Source: PostgreSQL manual, "Message Flow", "Start-up".
    pub(crate) async fn authenticate(
        &self,
        connection: &mut PgWireConnection,
    ) -> Result<(), PgWireError> {
        loop {
            let frame = connection.read_response("authentication").await?;
            let unexpected = || PgWireError::Unexpected {
                tag: char::from(frame.tag),
                phase: "authentication",
            };
            if frame.tag != b'R' {
                return Err(unexpected());
            }
            let (kind, rest) = frame.body.split_first_chunk().ok_or_else(unexpected)?;
            let mut reply = BytesMut::new();
            match i32::from_be_bytes(*kind) {
                // Fail before sending the password or its hash, as libpq does.
                0 | 3 | 5 if self.requires_channel_binding => return Err(channel_binding_error()),
                0 => return Ok(()),
                3 => frontend::password_message(&self.password, &mut reply)?,
                5 => {
                    let salt = rest.try_into().map_err(|_| unexpected())?;
                    let hash = md5_hash(self.user.as_bytes(), &self.password, salt);
                    frontend::password_message(hash.as_bytes(), &mut reply)?;
                }
                10 => return self.scram(connection, rest).await,
                _ => {
                    return Err(auth_error(
                        "the server requires Kerberos, GSSAPI or SSPI authentication, which \
                         Hermod does not support. Allow `scram-sha-256` or `cert` for this host \
                         in `pg_hba.conf`",
                    ));
                }
            }
            connection.send(&reply).await?;
        }
    }

    async fn scram(
        &self,
        connection: &mut PgWireConnection,
        offered: &[u8],
    ) -> Result<(), PgWireError> {
        let offers = |name: &str| {
            offered
                .split(|byte| *byte == 0)
                .any(|mechanism_name| mechanism_name == name.as_bytes())
        };
        let binding = connection
            .channel_binding()
            .filter(|_| self.allows_channel_binding);
        let (binding, mechanism) = match binding {
            Some(hash) if offers(SCRAM_SHA_256_PLUS) => (
                ChannelBinding::tls_server_end_point(hash),
                SCRAM_SHA_256_PLUS,
            ),
            _ if self.requires_channel_binding => return Err(channel_binding_error()),
            Some(_) => (ChannelBinding::unrequested(), SCRAM_SHA_256),
            None => (ChannelBinding::unsupported(), SCRAM_SHA_256),
        };
        if !offers(mechanism) {
            return Err(auth_error(
                "the server offers no supported authentication mechanism",
            ));
        }
        let mut scram = ScramSha256::new(&self.password, binding);
        let mut reply = BytesMut::new();
        frontend::sasl_initial_response(mechanism, scram.message(), &mut reply)?;
        connection.send(&reply).await?;
        scram
            .update(&read_auth_message(connection, 11).await?)
            .map_err(|error| scram_error(&error))?;
        reply.clear();
        frontend::sasl_response(scram.message(), &mut reply)?;
        connection.send(&reply).await?;
        scram
            .finish(&read_auth_message(connection, 12).await?)
            .map_err(|error| scram_error(&error))?;
        match read_auth_message(connection, 0).await {
            Ok(_) => Ok(()),
            Err(failure) => Err(failure),
        }
    }
}

/// Waits for the authentication message of the given kind.
async fn read_auth_message(
    connection: &mut PgWireConnection,
    kind: i32,
) -> Result<bytes::Bytes, PgWireError> {
    let frame = connection.read_response("authentication").await?;
    if frame.tag != b'R' || !frame.body.starts_with(&kind.to_be_bytes()) {
        return Err(PgWireError::Unexpected {
            tag: char::from(frame.tag),
            phase: "authentication",
        });
    }
    Ok(frame.body.slice(4..))
}

fn auth_error(message: &str) -> PgWireError {
    PgWireError::Server(PgErrorResponse {
        code: "28000".to_owned(),
        message: message.to_owned(),
        hint: String::new(),
        is_local: true,
    })
}

fn channel_binding_error() -> PgWireError {
    auth_error("the server did not use channel binding, which `channel_binding=require` enforces")
}

fn scram_error(error: &io::Error) -> PgWireError {
    auth_error(&format!("SCRAM verification of the server failed: {error}"))
}
