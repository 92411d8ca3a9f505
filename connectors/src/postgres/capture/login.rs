//! Who connects and how the server is told: start of a session and authentication.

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
    connection::Connection,
    failure::{Failure, Refusal},
};

/// What a connection is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Purpose {
    /// Statements.
    Statements,
    /// Slots and the stream of changes; it takes statements too.
    Replication,
}

/// Who connects.
pub(super) struct Login {
    pub(super) user: String,
    pub(super) password: Vec<u8>,
    pub(super) database: Option<String>,
    pub(super) options: Option<String>,
    pub(super) application_name: Option<String>,
    /// Whether a login is bound to the encrypted connection where both sides can.
    pub(super) binds: bool,
    /// Whether a login that is not bound is refused.
    pub(super) must_bind: bool,
    pub(super) purpose: Purpose,
}

/// Settings under which a value has one spelling, whatever the server, the database and the user are set to.
///
/// A session that only holds a snapshot must not be ended for being idle. With row security off, the server refuses a
/// table of which the user may see some rows only: it would give those rows as if they were all.
const SETTINGS: [(&str, &str); 14] = [
    ("client_encoding", "UTF8"),
    ("DateStyle", "ISO, YMD"),
    ("IntervalStyle", "postgres"),
    ("extra_float_digits", "3"),
    ("TimeZone", "UTC"),
    ("bytea_output", "hex"),
    ("search_path", "pg_catalog"),
    ("row_security", "off"),
    // The stream warns of changes that it skips.
    ("client_min_messages", "warning"),
    ("statement_timeout", "0"),
    ("lock_timeout", "30s"),
    ("idle_in_transaction_session_timeout", "0"),
    // A statement that writes a mark must not wait for a standby; nothing hangs on the mark's being safe.
    ("synchronous_commit", "local"),
    // Who has waited for a lock must see what was done under it.
    ("default_transaction_isolation", "read committed"),
];

impl Login {
    /// Returns the first message of a session.
    pub(super) fn startup(&self) -> io::Result<BytesMut> {
        let mut pairs = vec![("user", &*self.user)];
        let more = [
            ("database", &self.database),
            ("options", &self.options),
            ("application_name", &self.application_name),
        ];
        pairs.extend(
            more.iter()
                .filter_map(|(name, value)| Some((*name, value.as_deref()?))),
        );
        if self.purpose == Purpose::Replication {
            pairs.push(("replication", "database"));
        }
        pairs.extend(SETTINGS);
        let mut message = BytesMut::new();
        frontend::startup_message(pairs, &mut message)?;
        Ok(message)
    }

    /// Answers what the server asks for, until it is content.
    ///
    /// Source: PostgreSQL manual, "Message Flow", "Start-up".
    pub(super) async fn authenticate(&self, connection: &mut Connection) -> Result<(), Failure> {
        loop {
            let frame = connection.answer("a login").await?;
            let unexpected = || Failure::Unexpected {
                found: char::from(frame.tag),
                what: "a login",
            };
            if frame.tag != b'R' {
                return Err(unexpected());
            }
            let (kind, rest) = frame.body.split_first_chunk().ok_or_else(unexpected)?;
            let mut reply = BytesMut::new();
            match i32::from_be_bytes(*kind) {
                0 if self.must_bind => return Err(unbound()),
                0 => return Ok(()),
                3 => frontend::password_message(&self.password, &mut reply)?,
                5 => {
                    let salt = rest.try_into().map_err(|_| unexpected())?;
                    let hash = md5_hash(self.user.as_bytes(), &self.password, salt);
                    frontend::password_message(hash.as_bytes(), &mut reply)?;
                }
                10 => return self.scram(connection, rest).await,
                _ => {
                    return Err(refused(
                        "the server wants Kerberos, GSSAPI or SSPI, which are not spoken here; \
                         let `pg_hba.conf` take `scram-sha-256` or `cert` from this host",
                    ));
                }
            }
            connection.send(&reply).await?;
        }
    }

    async fn scram(&self, connection: &mut Connection, offered: &[u8]) -> Result<(), Failure> {
        let offers = |name: &str| {
            offered
                .split(|byte| *byte == 0)
                .any(|one| one == name.as_bytes())
        };
        let binding = connection.binding().filter(|_| self.binds);
        let (binding, mechanism) = match binding {
            Some(hash) if offers(SCRAM_SHA_256_PLUS) => (
                ChannelBinding::tls_server_end_point(hash),
                SCRAM_SHA_256_PLUS,
            ),
            _ if self.must_bind => return Err(unbound()),
            Some(_) => (ChannelBinding::unrequested(), SCRAM_SHA_256),
            None => (ChannelBinding::unsupported(), SCRAM_SHA_256),
        };
        if !offers(mechanism) {
            return Err(refused(
                "the server offers no way to log in that is spoken here",
            ));
        }
        let mut scram = ScramSha256::new(&self.password, binding);
        let mut reply = BytesMut::new();
        frontend::sasl_initial_response(mechanism, scram.message(), &mut reply)?;
        connection.send(&reply).await?;
        scram
            .update(&step(connection, 11).await?)
            .map_err(|error| impostor(&error))?;
        reply.clear();
        frontend::sasl_response(scram.message(), &mut reply)?;
        connection.send(&reply).await?;
        scram
            .finish(&step(connection, 12).await?)
            .map_err(|error| impostor(&error))?;
        match step(connection, 0).await {
            Ok(_) => Ok(()),
            Err(failure) => Err(failure),
        }
    }
}

/// Waits for one step of the login.
async fn step(connection: &mut Connection, kind: i32) -> Result<bytes::Bytes, Failure> {
    let frame = connection.answer("a login").await?;
    if frame.tag != b'R' || !frame.body.starts_with(&kind.to_be_bytes()) {
        return Err(Failure::Unexpected {
            found: char::from(frame.tag),
            what: "a login",
        });
    }
    Ok(frame.body.slice(4..))
}

fn refused(message: &str) -> Failure {
    Failure::Refused(Refusal {
        code: "28000".to_owned(),
        message: message.to_owned(),
        hint: String::new(),
    })
}

fn unbound() -> Failure {
    refused(
        "the server does not bind the login to the connection, and `channel_binding=require` wants it",
    )
}

fn impostor(error: &io::Error) -> Failure {
    refused(&format!(
        "the server does not prove that it knows the password: {error}"
    ))
}
