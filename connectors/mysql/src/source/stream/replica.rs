//! Requests the binlog stream using the replication protocol.

use hermod_sdk::{ConnectorError, ErrorKind};
use mysql_common::constants::Command;

use super::failover;
use crate::{
    client::{MysqlSession, quote_literal},
    config::MysqlConnectOptions,
    error::MysqlSessionError,
    source::{
        codec::binlog::gtid::GtidSet,
        position::MysqlCdcPosition,
        snapshot::chunk::{BinlogCoordinates, binlog_end},
    },
};

/// Interval at which an idle server sends heartbeats.
pub(crate) const HEARTBEAT_SECONDS: u64 = 10;
/// How long the server waits for a busy reader. Slow sinks can apply backpressure for a long time.
const WRITE_TIMEOUT_SECONDS: u32 = 86_400;

/// Returns the server's ID, which is unique within a replication topology.
pub(crate) async fn server_identity(
    session: &mut MysqlSession,
) -> Result<String, MysqlSessionError> {
    const UNKNOWN_VARIABLE: u16 = 1193;
    if !session.is_mariadb() {
        match session.text("SELECT @@server_uuid").await {
            Err(error) if error.code() == Some(UNKNOWN_VARIABLE) => {}
            uuid => return uuid,
        }
    }
    session.text("SELECT @@server_id").await
}

/// Returns the end of the binlog as a start position.
pub(crate) async fn latest_position(
    session: &mut MysqlSession,
) -> Result<MysqlCdcPosition, MysqlSessionError> {
    let end = binlog_end(session).await?;
    position_at(session, end).await
}

/// Returns the start of the oldest available binlog file.
pub(crate) async fn earliest_position(
    session: &mut MysqlSession,
) -> Result<MysqlCdcPosition, MysqlSessionError> {
    let file = session.text("SHOW BINARY LOGS").await?;
    let mut gtids = String::new();
    if !session.is_mariadb() {
        gtids = session.text("SELECT @@GLOBAL.gtid_purged").await?;
    }
    position_at(
        session,
        BinlogCoordinates {
            file,
            offset: 4,
            gtids,
        },
    )
    .await
}

/// Builds a position from a file and offset, including the GTIDs of all earlier transactions.
pub(crate) async fn position_at(
    session: &mut MysqlSession,
    coordinates: BinlogCoordinates,
) -> Result<MysqlCdcPosition, MysqlSessionError> {
    let gtids = if session.is_mariadb() {
        let sql = format!(
            "SELECT BINLOG_GTID_POS({}, {})",
            quote_literal(&coordinates.file),
            coordinates.offset
        );
        session.text(&sql).await?
    } else {
        coordinates.gtids
    };
    Ok(MysqlCdcPosition {
        server: server_identity(session).await?,
        file: coordinates.file,
        at: coordinates.offset,
        gtids: gtids.replace(['\n', ' '], ""),
        ..MysqlCdcPosition::default()
    })
}

/// Starts streaming the binlog from a position. If the server has changed, the position is located
/// by GTID.
pub(crate) async fn start_stream(
    options: &MysqlConnectOptions,
    position: &mut MysqlCdcPosition,
    server_id: u32,
) -> Result<MysqlSession, ConnectorError> {
    let mut session = MysqlSession::connect(options).await?;
    let server = server_identity(&mut session).await?;
    let by_gtid = server != position.server;
    if by_gtid {
        failover::check_gtids(&mut session, options, position).await?;
        tracing::info!(
            server = %options,
            "server changed; resuming the binlog stream by GTID"
        );
    } else {
        check_position_available(&mut session, position).await?;
    }
    configure_session(&mut session, by_gtid.then_some(&*position.gtids)).await?;
    let mut registration = server_id.to_le_bytes().to_vec();
    // Empty host name, user and password; zero port, rank and source ID.
    registration.extend([0; 3 + 2 + 4 + 4]);
    session.register(&registration).await?;
    match position
        .gtids
        .parse::<GtidSet>()
        .ok()
        .and_then(|gtids| gtids.encode())
    {
        Some(gtids) if by_gtid && !session.is_mariadb() => {
            const BINLOG_THROUGH_GTID: u16 = 4;
            let mut body = BINLOG_THROUGH_GTID.to_le_bytes().to_vec();
            body.extend(server_id.to_le_bytes());
            body.extend(0_u32.to_le_bytes());
            body.extend(4_u64.to_le_bytes());
            body.extend((gtids.len() as u32).to_le_bytes());
            body.extend(gtids);
            session.dump(Command::COM_BINLOG_DUMP_GTID, &body).await?;
        }
        _ => {
            let (file, offset) = if by_gtid {
                ("", 4)
            } else {
                (&*position.file, position.at)
            };
            let offset = u32::try_from(offset).map_err(|_| {
                let message = format!(
                    "binlog file `{file}` is larger than 4 GiB, and the replication protocol \
                     cannot request offset {offset}"
                );
                ConnectorError::gap(message).with_remedy("SET GLOBAL max_binlog_size = 1073741824")
            })?;
            let mut body = offset.to_le_bytes().to_vec();
            body.extend([0; 2]);
            body.extend(server_id.to_le_bytes());
            body.extend(file.as_bytes());
            session.dump(Command::COM_BINLOG_DUMP, &body).await?;
        }
    }
    if by_gtid {
        failover::switch_server(position, server);
    }
    Ok(session)
}

/// Checks that the server still has the given binlog position.
async fn check_position_available(
    session: &mut MysqlSession,
    position: &MysqlCdcPosition,
) -> Result<(), ConnectorError> {
    let files = session.rows("SHOW BINARY LOGS").await?;
    let file = files.iter().find(|row| row.text(0) == position.file);
    let reason = match file {
        Some(file) if file.number(1).is_none_or(|size| size >= position.at) => return Ok(()),
        Some(file) => format!(
            "that file ends at offset {}, as after a restore",
            file.text(1)
        ),
        None => match files.first() {
            Some(first) => format!("the oldest binlog file is `{}`", first.text(0)),
            None => "it has no binlog".to_owned(),
        },
    };
    Err(ConnectorError::gap(format!(
        "the server no longer has the changes after `{}:{}`: {reason}",
        position.file, position.at
    ))
    .with_gap_details(|gap| gap.is_rollback = file.is_some()))
}

/// Sets the session variables that declare this replica's capabilities.
async fn configure_session(
    session: &mut MysqlSession,
    gtids: Option<&str>,
) -> Result<(), ConnectorError> {
    let period = HEARTBEAT_SECONDS * 1_000_000_000;
    let mut settings = vec![
        format!("net_write_timeout = {WRITE_TIMEOUT_SECONDS}"),
        "@master_binlog_checksum = @@GLOBAL.binlog_checksum".to_owned(),
        "@source_binlog_checksum = @@GLOBAL.binlog_checksum".to_owned(),
        format!("@master_heartbeat_period = {period}"),
        format!("@source_heartbeat_period = {period}"),
    ];
    if session.is_mariadb() {
        // Level 4 enables GTIDs and compressed events.
        settings.push("@mariadb_slave_capability = 4".to_owned());
        if let Some(gtids) = gtids {
            settings.push(format!("@slave_connect_state = {}", quote_literal(gtids)));
            settings.push("@slave_gtid_strict_mode = 0".to_owned());
            settings.push("@slave_gtid_ignore_duplicates = 0".to_owned());
        }
    } else {
        settings.push("@slave_uuid = UUID()".to_owned());
        settings.push("@replica_uuid = @slave_uuid".to_owned());
    }
    session.run(&format!("SET {}", settings.join(", "))).await?;
    Ok(())
}

/// Converts a stream error, distinguishing a purged binlog from a lost connection.
pub(crate) fn classify_stream_error(
    error: MysqlSessionError,
    position: &MysqlCdcPosition,
) -> ConnectorError {
    const FATAL_ERROR_READING_LOG: u16 = 1236;
    if error.code() != Some(FATAL_ERROR_READING_LOG) {
        return error.into();
    }
    let text = error.to_string();
    let message = format!(
        "the server cannot send the changes after `{}:{}`: {text}",
        position.file, position.at
    );
    // The server uses the same error code when it stops its dump threads.
    if [
        "purged",
        "could not find",
        "does not exist",
        "not in the binlog",
        "not in the master's binlog",
    ]
    .iter()
    .any(|phrase| text.to_lowercase().contains(phrase))
    {
        let remedy = "set `snapshot: when_needed` to copy the tables again, and keep the binlog for \
                      longer with `binlog_expire_logs_seconds`";
        return ConnectorError::gap(message).with_remedy(remedy);
    }
    ConnectorError::new(ErrorKind::Unavailable, message)
}
