//! Creates the offset table.

use hermod_sdk::{ConnectorError, ErrorKind};

use super::MysqlSinkConnection;
use crate::sink::error::with_hint;

/// Returns the statement that creates the offset table.
fn create_offset_table_sql(offset_table: &str) -> String {
    let name = "varchar(255) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin NOT NULL";
    format!(
        "CREATE TABLE IF NOT EXISTS {offset_table} (workflow {name}, sink {name}, stream {name}, epoch bigint NOT NULL, \
         sequence bigint, position longblob, updated_at timestamp NOT NULL DEFAULT CURRENT_TIMESTAMP, \
         PRIMARY KEY (workflow, sink, stream)) ENGINE = InnoDB"
    )
}

impl MysqlSinkConnection {
    pub(super) async fn ensure_offset_table(
        &mut self,
        may_create: bool,
    ) -> Result<(), ConnectorError> {
        let probe = format!("SELECT 1 FROM {} LIMIT 1", self.offset_table);
        match self.session.rows(&probe).await {
            Ok(_) => return Ok(()),
            Err(error) if error.code() == Some(1146) => {}
            Err(error) => return Err(with_hint(error)),
        }
        let sql = create_offset_table_sql(&self.offset_table);
        if !may_create {
            let message = format!("table {} does not exist", self.offset_table);
            let hint = format!("set `create_table`, or run: {sql}");
            return Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message).with_remedy(hint));
        }
        self.run_ddl(&[sql]).await
    }
}
