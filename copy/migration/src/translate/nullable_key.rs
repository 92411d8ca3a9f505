//! SQLite's primary keys, which unlike PostgreSQL's may hold NULL.

use crate::{
    plan::{MigrationPlan, ObjectName},
    schema::{DatabaseEngine, DatabaseSchema, IndexRole},
    session::{MigrationError, SchemaSession},
    token::backquote,
};

/// Turns each primary key that holds NULL into a unique key, which refuses the same rows.
pub(super) async fn make_unique_keys(
    session: &mut dyn SchemaSession,
    source: &mut DatabaseSchema,
    plan: &mut MigrationPlan,
) -> Result<(), MigrationError> {
    if source.engine != DatabaseEngine::Sqlite {
        return Ok(());
    }

    for table in &mut source.tables {
        let mut indexes = table.indexes.iter_mut();
        let Some(key) = indexes.find(|index| index.role == IndexRole::PrimaryKey) else {
            continue;
        };
        let conditions: Vec<_> = key
            .parts
            .iter()
            .map(|part| format!("{} IS NULL", backquote(&part.text)))
            .collect();
        let query = format!(
            "SELECT 1 FROM {} WHERE {} LIMIT 1",
            backquote(&table.name.name),
            conditions.join(" OR ")
        );

        if !session.run(&query).await?.is_empty() {
            key.role = IndexRole::UniqueConstraint;
            let object = ObjectName::within(&table.name, "primary key", &key.name);
            plan.changed
                .push(object.remark("it is a unique key, because it holds NULL"));
        }
    }
    Ok(())
}
