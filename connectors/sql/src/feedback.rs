//! The tables that a CDC source selects by pattern and that a sink writes, so that a workflow within
//! one database does not capture its own output.

use hermod_connectors_kit::offset::OFFSET_TABLE;
use hermod_sdk::{
    Message,
    internal::{DatasetName, InputPattern, SinkOutput},
};

use crate::name::{SqlTableName, TableNameTemplate};

/// Says whether a source captures a schema's table without naming it.
pub struct CapturedTables<F>(pub F);

impl<F: Fn(&str, &str) -> bool + Send + Sync> InputPattern for CapturedTables<F> {
    fn selects(&self, table: &DatasetName) -> bool {
        self.0(&table.schema, &table.name)
    }

    fn origin(&self, message: &Message) -> Option<DatasetName> {
        let schema = [&message.schema, &message.database]
            .into_iter()
            .find(|qualifier| !qualifier.is_empty())?;
        Some(DatasetName {
            schema: schema.clone(),
            name: message.table.clone(),
        })
    }

    fn reported_table(&self, qualified: &str) -> Option<DatasetName> {
        let (schema, name) = qualified.split_once('.')?;
        Some(DatasetName {
            schema: schema.into(),
            name: name.into(),
        })
    }

    fn option(&self) -> &'static str {
        "exclude_tables"
    }
}

/// The target tables and the offset table of a sink.
pub struct WrittenTables {
    /// The sink's `table`.
    pub route: TableNameTemplate,
    /// The schema of a table whose name has none.
    pub default_schema: String,
}

impl WrittenTables {
    fn qualify(&self, table: SqlTableName) -> DatasetName {
        DatasetName {
            schema: table
                .schema
                .unwrap_or_else(|| self.default_schema.clone())
                .into(),
            name: table.table.into(),
        }
    }
}

impl SinkOutput for WrittenTables {
    /// I12: a table that merely looks like the result of a template may be the user's, and is not
    /// skipped.
    fn owns(&self, table: &DatasetName, _: &dyn InputPattern) -> bool {
        *table.name == *OFFSET_TABLE
            || self
                .route
                .fixed()
                .is_some_and(|fixed| self.qualify(fixed) == *table)
    }

    fn destination(&self, message: &Message) -> Option<DatasetName> {
        Some(self.qualify(self.route.render(message).ok()?))
    }
}
