//! Detects a server that applies another server's changes without writing them to its own binlog.

use hermod_sdk::{FindingSeverity, PreflightFinding};

use super::global_variable;
use crate::{client::MysqlSession, error::MysqlSessionError};

/// Returns a fault if the server applies such changes, and a warning if it is a replica that is
/// stopped. That may be one that was promoted.
///
/// Source: MySQL manual, `log_replica_updates`; MariaDB, `log_slave_updates`.
pub(crate) async fn check(
    session: &mut MysqlSession,
) -> Result<Option<PreflightFinding>, MysqlSessionError> {
    let sql = "SHOW GLOBAL VARIABLES WHERE Variable_name IN ('log_replica_updates', 'log_slave_updates') AND Value = 'OFF'";
    let Some(setting) = session.row(sql).await?.map(|row| row.text(0)) else {
        return Ok(None);
    };
    let Some(severity) = replication_severity(session).await? else {
        return Ok(None);
    };

    let text = format!(
        "the server is a replica, and its binlog omits the changes that it replicates: `{setting}` is `OFF`"
    );
    let remedy = format!(
        "connect to the primary, or set {setting} = ON in the server's option file and restart the server"
    );
    Ok(Some(
        PreflightFinding::new(severity, text).with_remedy(remedy),
    ))
}

async fn replication_severity(
    session: &mut MysqlSession,
) -> Result<Option<FindingSeverity>, MysqlSessionError> {
    // Unlike the replica status, these need no privilege on MariaDB.
    let is_galera = global_variable(session, "wsrep_on").await?.as_deref() == Some("ON");
    let appliers = session
        .row("SHOW GLOBAL STATUS LIKE 'Slaves_running'")
        .await?;
    if is_galera || appliers.is_some_and(|row| row.number(1) > Some(0)) {
        return Ok(Some(FindingSeverity::Fault));
    }

    // Each server knows some of these statements. The number is the column `Replica_SQL_Running`.
    for (statement, column) in [
        ("SHOW ALL SLAVES STATUS", 13),
        ("SHOW REPLICA STATUS", 11),
        ("SHOW SLAVE STATUS", 11),
    ] {
        let channels = match session.rows(statement).await {
            Err(MysqlSessionError::Server { .. }) => continue,
            rows => rows?,
        };
        if channels.iter().any(|row| row.text(column) == "Yes") {
            return Ok(Some(FindingSeverity::Fault));
        }
        return Ok((!channels.is_empty()).then_some(FindingSeverity::Warning));
    }
    Ok(None)
}
