//! Resumes streaming on a different server after a failover.

use hermod_sdk::ConnectorError;

use crate::{
    client::{MysqlSession, MysqlTextRow},
    config::MysqlConnectOptions,
    source::{
        codec::binlog::gtid::GtidSet,
        position::{MysqlCdcPosition, MysqlSnapshotRequest},
    },
};

/// Checks that the new server has every transaction already read and has not purged any later ones.
pub(crate) async fn check_gtids(
    session: &mut MysqlSession,
    options: &MysqlConnectOptions,
    position: &MysqlCdcPosition,
) -> Result<(), ConnectorError> {
    let no_gtids_error = || {
        ConnectorError::gap(format!(
            "cannot resume on `{options}`: the binlog was read up to `{1}:{2}` on a different \
             server (`{0}`), and no GTIDs are available",
            position.server, position.file, position.at
        ))
    };
    let ours: GtidSet = position.gtids.parse().map_err(|_| no_gtids_error())?;
    if ours.is_empty() && !session.is_mariadb() {
        return Err(no_gtids_error());
    }
    let missing = if session.is_mariadb() {
        let logged = session.text("SELECT @@GLOBAL.gtid_binlog_state").await?;
        // Transactions that the replica was provisioned with before its binlog started.
        let initial = session.text("SELECT @@GLOBAL.gtid_slave_pos").await?;
        ours.missing_from(&format!("{logged},{initial}"))
    } else {
        ours.difference(&parse_gtids(
            &session.text("SELECT @@GLOBAL.gtid_executed").await?,
        ))
    };
    if !missing.is_empty() {
        return Err(missing_transactions_error(session, options, &missing).await);
    }
    if session.is_mariadb() {
        return Ok(());
    }
    let purged = parse_gtids(&session.text("SELECT @@GLOBAL.gtid_purged").await?);
    if purged.is_empty() || ours.covers(&purged) {
        return Ok(());
    }
    Err(ConnectorError::gap(format!(
        "`{options}` no longer has all transactions after `{ours}`: it has purged `{purged}`"
    )))
}

fn parse_gtids(text: &str) -> GtidSet {
    text.parse().unwrap_or_else(|_| GtidSet::empty(false))
}

/// Builds the error for emitted transactions that the new server lacks. It may still receive them
/// through replication.
async fn missing_transactions_error(
    session: &mut MysqlSession,
    options: &MysqlConnectOptions,
    missing: &GtidSet,
) -> ConnectorError {
    let message = format!(
        "`{options}` is missing transactions `{missing}`, which were already emitted from another server"
    );
    if is_replicating(session).await {
        let message = format!("{message}; it is still replicating");
        return ConnectorError::new(hermod_sdk::ErrorKind::Unavailable, message);
    }
    ConnectorError::gap(message)
}

/// Returns whether the server is replicating from another one, or `false` if the user may not query
/// that.
async fn is_replicating(session: &mut MysqlSession) -> bool {
    // Columns that report whether the I/O thread and the SQL thread are running.
    const THREAD_STATE_COLUMNS: [usize; 2] = [10, 11];
    let rows = match session.rows("SHOW SLAVE STATUS").await {
        // MySQL 8.4 supports only the new syntax.
        Err(failure) if failure.code() == Some(1064) => session.rows("SHOW REPLICA STATUS").await,
        rows => rows,
    };
    let is_running = |row: &MysqlTextRow| {
        THREAD_STATE_COLUMNS
            .iter()
            .all(|index| row.text(*index) == "Yes")
    };
    rows.is_ok_and(|rows| rows.iter().any(is_running))
}

/// Moves a position to a new server, clearing the parts that depend on the old server's binlog
/// files.
pub(crate) fn switch_server(position: &mut MysqlCdcPosition, server: String) {
    position.server = server;
    position.born = 0;
    // The new server may have split the transaction's rows into events differently, so replay it
    // from the start.
    (position.events, position.rows) = (0, 0);
    if let Some(watermark) = position.ahead.take() {
        let request = MysqlSnapshotRequest::following((watermark.database, watermark.table), true);
        position.again.insert(0, request);
    }
}
