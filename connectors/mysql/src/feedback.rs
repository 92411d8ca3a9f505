//! Finds out whether a source and a sink use the same server.

use hermod_sdk::{ConnectorError, internal::Located};

use crate::client::MysqlSession;

/// Places tables on a session's server. MariaDB has no `server_uuid`, and a copied data directory
/// keeps it, so the server's host and files count too.
pub(crate) async fn on_server<T: ?Sized>(
    session: &mut MysqlSession,
    datasets: Box<T>,
) -> Result<Located<T>, ConnectorError> {
    let uuid = session
        .row("SHOW GLOBAL VARIABLES WHERE Variable_name IN ('server_uuid', 'server_uid')")
        .await?
        .map_or_default(|row| row.text(1));
    let identity = session
        .row("SELECT CONCAT_WS(' ', @@hostname, @@port, @@server_id, @@datadir)")
        .await?
        .map(|row| format!("{uuid} {}", row.text(0)));
    Ok(Located {
        server: identity.into_iter().collect(),
        datasets,
    })
}
