//! MySQL's tables that only link to rows that are stored elsewhere.

use crate::{
    schema::SchemaTable,
    session::{MigrationError, SchemaSession, text},
};

const LINKED_TABLES: &str = "SELECT TABLE_NAME FROM information_schema.TABLES WHERE TABLE_SCHEMA = database() \
    AND upper(ENGINE) IN ('FEDERATED', 'CONNECT', 'SPIDER', 'SPHINX', 'MRG_MYISAM')";

/// Marks those tables as foreign.
pub(super) async fn mark(
    session: &mut dyn SchemaSession,
    tables: &mut [SchemaTable],
) -> Result<(), MigrationError> {
    let rows = session.run(LINKED_TABLES).await?;
    for table in tables {
        table.is_foreign = rows.iter().any(|row| text(row, 0) == table.name.name);
    }
    Ok(())
}
