//! A connection to a MySQL server: authentication, queries, and the binlog stream.
//!
//! Handshake packets and password scrambling come from `mysql_common`. The connection is
//! implemented here because `mysql_async` does not accept a custom TLS configuration.
//!
//! Source: MySQL Internals, "Client/Server Protocol"; MariaDB, "Client/Server Protocol".

mod auth;
mod boundary;
mod counting;
mod long_packet;
mod packets;
mod prepared;
mod rows;
mod script;

use std::{
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use hermod_sdk::internal::MessageSizeLimit;
use mysql_common::constants::{CapabilityFlags, Command};
use tokio::time::timeout;

use super::error::MysqlSessionError;
use crate::config::MysqlConnectOptions;
use counting::ByteCountingTransport;
use packets::MysqlPacketStream;

pub(crate) use long_packet::LongPacket;
use long_packet::PacketFrames;
pub(crate) use prepared::{MysqlParameter, MysqlParameterList, MysqlPreparedStatement};
pub(crate) use rows::{MysqlTextRow, quote_identifier, quote_literal, read_length_encoded};
pub(crate) use script::{MysqlQueryResult, MysqlResponse};

/// Results must not depend on the server's defaults. `sql_select_limit` would silently cut them
/// short, and the other limits would make a statement fail every time it is tried.
const SESSION_SETTINGS: &str = "SET NAMES utf8mb4, time_zone = '+00:00', sql_mode = '', autocommit = 1, \
    completion_type = 0, sql_safe_updates = 0, sql_select_limit = 18446744073709551615, sql_big_selects = 1, \
    sql_auto_is_null = 0, sql_buffer_result = 0, sql_quote_show_create = 1, wait_timeout = 28800";

/// The timeouts to disable, in comments that only the versions that have them execute.
const MYSQL_TIMEOUTS: &str = "/*!50708 , max_execution_time = 0 */";
const MARIADB_TIMEOUTS: &str = "/*M!100303 , max_statement_time = 0, idle_transaction_timeout = 0, \
    idle_readonly_transaction_timeout = 0, idle_write_transaction_timeout = 0 */";

/// An open session, closed on drop.
pub(crate) struct MysqlSession {
    packets: MysqlPacketStream,
    /// The server's version string.
    pub(crate) version: String,
    /// Timeout for short queries.
    query_timeout: Duration,
    /// Maximum size of a query with several statements. `None` if the server accepts only one.
    query_bytes_max: Option<usize>,
    /// Set once the server has been told to refuse a query with several statements.
    is_single_enforced: bool,
    /// Total number of bytes received.
    bytes_received: Arc<AtomicU64>,
    /// The size above which a source refuses a row.
    pub(crate) size_limit: MessageSizeLimit,
}

/// The start of a binlog event.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum ReceivedEvent {
    Whole(Bytes),
    /// The event must be read with [`MysqlSession::long_packet`].
    Long,
}

impl MysqlSession {
    /// Connects and sets the session to UTF-8 and UTC, without the server's limits and modes.
    pub(crate) async fn connect(options: &MysqlConnectOptions) -> Result<Self, MysqlSessionError> {
        let time_limit = options.timeout;
        let connected = timeout(time_limit, auth::connect(options)).await;
        let (mut packets, version, capabilities) =
            connected.map_err(|_| MysqlSessionError::Timeout {
                server: options.to_string(),
                limit: time_limit,
            })??;
        let mut session = Self {
            bytes_received: ByteCountingTransport::wrap(&mut packets.transport),
            packets,
            version,
            query_timeout: time_limit,
            size_limit: options.size_limit,
            is_single_enforced: false,
            query_bytes_max: capabilities
                .contains(CapabilityFlags::CLIENT_MULTI_STATEMENTS)
                .then_some(script::DEFAULT_QUERY_BYTES),
        };
        let timeouts = if session.is_mariadb() {
            MARIADB_TIMEOUTS
        } else {
            MYSQL_TIMEOUTS
        };
        session
            .run(&format!("{SESSION_SETTINGS} {timeouts}"))
            .await?;
        Ok(session)
    }

    pub(crate) fn is_mariadb(&self) -> bool {
        self.version.contains("MariaDB")
    }

    /// Has the server refuse a query with several statements. A statement may then have a `;` of
    /// its own, as the body of a routine does.
    pub(crate) async fn accept_single_statements(&mut self) -> Result<(), MysqlSessionError> {
        const MULTI_STATEMENTS_OFF: [u8; 2] = [1, 0];

        if self.query_bytes_max.take().is_some() {
            self.packets
                .command(Command::COM_SET_OPTION as u8, &MULTI_STATEMENTS_OFF)
                .await?;
            self.next_packet(self.query_timeout).await?;
        }
        self.is_single_enforced = true;
        Ok(())
    }

    /// Runs a statement that returns no rows.
    pub(crate) async fn run(&mut self, sql: &str) -> Result<(), MysqlSessionError> {
        self.rows(sql).await.map(|_| ())
    }

    /// Runs a query and collects all rows. Intended for small results.
    pub(crate) async fn rows(&mut self, sql: &str) -> Result<Vec<MysqlTextRow>, MysqlSessionError> {
        let time_limit = self.query_timeout;
        let response = async {
            let mut rows = Vec::new();
            if self.query(sql).await? {
                while let Some(row) = self.next_row().await? {
                    rows.push(row);
                }
            }
            Ok(rows)
        };
        match timeout(time_limit, response).await {
            Ok(response) => response,
            Err(_) => Err(self.packets.timeout_error(time_limit)),
        }
    }

    /// Like [`query`](Self::query), with a timeout for the start of the response.
    pub(crate) async fn query_with_timeout(
        &mut self,
        sql: &str,
        time_limit: Duration,
    ) -> Result<bool, MysqlSessionError> {
        let response = timeout(time_limit, self.query(sql)).await;
        response.unwrap_or_else(|_| Err(self.packets.timeout_error(time_limit)))
    }

    /// Like [`next_row`](Self::next_row), but fails if no data arrives for `idle_timeout`.
    pub(crate) async fn next_row_with_timeout(
        &mut self,
        idle_timeout: Duration,
    ) -> Result<Option<MysqlTextRow>, MysqlSessionError> {
        let packet = self.next_packet(idle_timeout).await?;
        Ok((!rows::is_eof(&packet)).then(|| MysqlTextRow::new(packet)))
    }

    /// Like [`next_row_with_timeout`](Self::next_row_with_timeout), but skips the values that take a
    /// row beyond the size limit, except for those of its `key`.
    #[inline]
    pub(crate) async fn next_limited_row(
        &mut self,
        key: &[usize],
        idle_timeout: Duration,
    ) -> Result<Option<MysqlTextRow>, MysqlSessionError> {
        if !self.may_abridge_next(idle_timeout).await? {
            return self.next_row_with_timeout(idle_timeout).await;
        }

        let size_limit = self.size_limit;
        let packet = self.long_packet(idle_timeout);
        MysqlTextRow::read_long(packet, key, size_limit)
            .await
            .map(Some)
    }

    /// Starts reading the next packet in parts.
    pub(crate) fn long_packet(&mut self, idle_timeout: Duration) -> LongPacket<'_> {
        LongPacket::new(PacketFrames::new(&mut self.packets, idle_timeout))
    }

    /// A packet of one frame is always read whole, which takes at most 16 MiB.
    #[inline]
    async fn may_abridge_next(
        &mut self,
        idle_timeout: Duration,
    ) -> Result<bool, MysqlSessionError> {
        Ok(self.size_limit.bytes().is_some() && self.packets.is_next_long(idle_timeout).await?)
    }

    /// Waits for a packet as long as data keeps arriving.
    #[inline]
    async fn next_packet(&mut self, idle_timeout: Duration) -> Result<Bytes, MysqlSessionError> {
        loop {
            if self.packets.has_packet() {
                return self.packets.receive().await;
            }
            let received = self.bytes_received.load(Ordering::Relaxed);
            match timeout(idle_timeout, self.packets.receive()).await {
                Ok(packet) => return packet,
                Err(_) if self.bytes_received.load(Ordering::Relaxed) > received => {}
                Err(_) => return Err(self.packets.timeout_error(idle_timeout)),
            }
        }
    }

    /// Runs a query and returns its first row.
    pub(crate) async fn row(
        &mut self,
        sql: &str,
    ) -> Result<Option<MysqlTextRow>, MysqlSessionError> {
        Ok(self.rows(sql).await?.into_iter().next())
    }

    /// Runs a query and returns its first value, which is empty if there is no row.
    pub(crate) async fn text(&mut self, sql: &str) -> Result<String, MysqlSessionError> {
        let row = self.row(sql).await?;
        Ok(row.map_or_default(|row| row.text(0)))
    }

    /// Sends a statement. Returns whether a result set follows, which must be read to the end.
    pub(crate) async fn query(&mut self, sql: &str) -> Result<bool, MysqlSessionError> {
        self.send_query(sql).await?;
        self.read_response().await
    }

    /// Sends a statement. [`read_response`](Self::read_response) must be called next.
    pub(crate) async fn send_query(&mut self, sql: &str) -> Result<(), MysqlSessionError> {
        if !self.is_single_enforced && !boundary::is_single(sql) {
            return Err(MysqlSessionError::UnclearBoundary);
        }
        self.packets
            .command(Command::COM_QUERY as u8, sql.as_bytes())
            .await
    }

    /// Waits for the response to a statement. Returns whether a result set follows.
    pub(crate) async fn read_response(&mut self) -> Result<bool, MysqlSessionError> {
        let header = self.packets.receive().await?;
        match header.first() {
            Some(0) => Ok(false),
            Some(0xfb) | None => Err(self
                .packets
                .protocol_error("an invalid response to a statement")),
            Some(_) => {
                // Skip the column definitions, up to the EOF packet.
                while !rows::is_eof(&self.packets.receive().await?) {}
                Ok(true)
            }
        }
    }

    /// Reads the next row of the result of [`query`](Self::query), or returns `None` after the last
    /// one.
    pub(crate) async fn next_row(&mut self) -> Result<Option<MysqlTextRow>, MysqlSessionError> {
        let packet = self.packets.receive().await?;
        Ok((!rows::is_eof(&packet)).then(|| MysqlTextRow::new(packet)))
    }

    /// Registers this session as a replica.
    pub(crate) async fn register(&mut self, body: &[u8]) -> Result<(), MysqlSessionError> {
        self.packets
            .command(Command::COM_REGISTER_SLAVE as u8, body)
            .await?;
        self.next_packet(self.query_timeout).await.map(|_| ())
    }

    /// Requests the binlog stream. Only [`next_event`](Self::next_event) may be called afterward.
    pub(crate) async fn dump(
        &mut self,
        command: Command,
        body: &[u8],
    ) -> Result<(), MysqlSessionError> {
        self.packets.command(command as u8, body).await
    }

    /// Waits for the next binlog event, or returns `None` if the server ends the stream. An event
    /// may take arbitrarily long while data keeps arriving. The call fails only after
    /// `idle_timeout` without any data.
    ///
    /// # Cancel safety
    /// This method is cancel safe.
    pub(crate) async fn next_event(
        &mut self,
        idle_timeout: Duration,
    ) -> Result<Option<ReceivedEvent>, MysqlSessionError> {
        if self.may_abridge_next(idle_timeout).await? {
            return Ok(Some(ReceivedEvent::Long));
        }

        let packet = self.next_packet(idle_timeout).await?;
        match packet.first() {
            Some(0) => Ok(Some(ReceivedEvent::Whole(packet.slice(1..)))),
            Some(0xfe) if packet.len() < 9 => Ok(None),
            _ => Err(self
                .packets
                .protocol_error("a packet that is not a binlog event")),
        }
    }

    /// Returns whether a complete event is already buffered.
    pub(crate) fn has_event(&self) -> bool {
        self.packets.has_packet()
    }
}

#[cfg(test)]
mod tests {
    use tokio::{io::AsyncWriteExt as _, time::sleep};

    use super::*;

    /// Sends a 100-byte event at one byte per second, then goes silent.
    #[tokio::test(start_paused = true)]
    async fn slow_event_does_not_trigger_idle_timeout() {
        let (client, mut server) = tokio::io::duplex(1 << 10);
        let mut packets = MysqlPacketStream::new(Box::new(client), "db:1".to_owned());
        let mut session = MysqlSession {
            bytes_received: ByteCountingTransport::wrap(&mut packets.transport),
            packets,
            version: String::new(),
            query_timeout: Duration::from_secs(1),
            size_limit: MessageSizeLimit::default(),
            query_bytes_max: None,
            is_single_enforced: false,
        };
        let send_slowly = async {
            server.write_all(&[100, 0, 0, 0]).await.unwrap();
            for _ in 0..100 {
                sleep(Duration::from_secs(1)).await;
                server.write_all(&[0]).await.unwrap();
            }
        };
        let idle_timeout = Duration::from_secs(30);
        let (event, ()) = tokio::join!(session.next_event(idle_timeout), send_slowly);
        assert_eq!(
            event.unwrap(),
            Some(ReceivedEvent::Whole(vec![0; 99].into()))
        );
        let error = session.next_event(idle_timeout).await.unwrap_err();
        assert_eq!(error.to_string(), "`db:1` did not respond within 30 s");
    }
}
