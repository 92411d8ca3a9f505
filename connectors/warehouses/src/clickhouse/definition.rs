//! Creates and rebuilds tables.

use hermod_sdk::{Column, RowSchema, fingerprint};
use uuid::Uuid;

use super::{
    client::ClickHouseClient,
    data_type::type_name,
    error::RequestError,
    fence::Fence,
    syntax::{TableName, identifier, list, literal},
    table::{
        DELETED_COLUMN, INSERT_ID_COLUMN, INSERT_ID_EXPRESSION, OWN_COMMENT, ROW_ID_COLUMN,
        TargetColumn, TargetTable, VERSION_COLUMN,
    },
};

/// I3: by default, the server confirms an insert before it is on disk.
pub(super) const DURABILITY_SETTINGS: &str = "fsync_after_insert = 1, fsync_part_directory = 1";

/// Makes a table remember the tokens of as many parts as a replicated one does by default.
pub(super) const DEDUPLICATION_SETTING: &str = "non_replicated_deduplication_window = 10000";

/// A table that the sink creates.
pub(super) struct TableDefinition {
    pub(super) columns: Vec<TargetColumn>,
    pub(super) key: Vec<String>,
    is_versioned: bool,
}

impl TableDefinition {
    pub(super) fn for_documents() -> Self {
        let columns = [
            ("id", "String"),
            ("data", "String"),
            ("received_at", "DateTime64(3, 'UTC')"),
        ];
        Self {
            columns: columns
                .map(|(name, type_name)| TargetColumn::new(name, type_name.to_owned()))
                .into(),
            key: vec!["received_at".to_owned()],
            is_versioned: false,
        }
    }

    /// Only key columns are not nullable, because the source may drop a column.
    pub(super) fn for_rows(schema: &RowSchema, is_versioned: bool) -> Self {
        Self {
            columns: schema
                .columns()
                .iter()
                .map(|column| TargetColumn::new(&*column.name, type_name(column, !column.key)))
                .collect(),
            key: Column::ordered_key(schema.columns())
                .iter()
                .map(|column| column.name.to_string())
                .collect(),
            is_versioned,
        }
    }

    /// Describes a table with a key that the sink has created.
    pub(super) fn of(table: &TargetTable) -> Self {
        Self {
            columns: table.columns.clone(),
            key: table.sorting_key.clone(),
            is_versioned: table.versioning.is_some(),
        }
    }

    pub(super) async fn create(
        &self,
        client: &ClickHouseClient,
        name: &TableName,
    ) -> Result<(), RequestError> {
        let mut columns: Vec<String> = self.columns.iter().map(column_definition).collect();
        let mut key = list(self.key.iter().map(|name| identifier(name)));
        let mut engine = "MergeTree".to_owned();
        if self.is_versioned {
            columns.push(format!("{VERSION_COLUMN} UInt128"));
            columns.push(format!("{DELETED_COLUMN} UInt8"));
            engine = format!("ReplacingMergeTree({VERSION_COLUMN}, {DELETED_COLUMN})");
            if key.is_empty() {
                columns.push(format!("{ROW_ID_COLUMN} UInt128"));
                key.push_str(ROW_ID_COLUMN);
            }
        } else {
            columns.push(format!(
                "{INSERT_ID_COLUMN} UInt64 MATERIALIZED {INSERT_ID_EXPRESSION}"
            ));
        }

        let order = if key.is_empty() {
            "tuple()".to_owned()
        } else {
            format!("({key})")
        };
        let prefix = prepare_database(client, &name.database).await?;
        let sql = format!(
            "CREATE TABLE IF NOT EXISTS {} ({}) ENGINE = {prefix}{engine} ORDER BY {order} \
             SETTINGS {DURABILITY_SETTINGS}, {DEDUPLICATION_SETTING} COMMENT '{OWN_COMMENT}'",
            name.quoted(),
            list(columns)
        );
        client
            .execute(&sql)
            .await
            .map_err(|error| error.during(&format!("cannot create table `{name}`")))
    }

    /// Replaces a table atomically, because a sorting key cannot be altered. With `copies_rows`,
    /// the columns must correspond by position.
    pub(super) async fn replace(
        &self,
        fence: &Fence,
        old: &TargetTable,
        copies_rows: bool,
    ) -> Result<(), RequestError> {
        let client = &fence.tokens.client;
        let database = &old.name.database;
        let prefix = format!(
            "_hermod_rebuild_{:x}_",
            fingerprint(old.name.table.as_bytes())
        );

        // Dropping the table of an interrupted attempt also makes its late statements fail.
        let leftovers = format!(
            "SELECT name FROM system.tables WHERE database = {} AND startsWith(name, '{prefix}')",
            literal(database)
        );
        for [leftover] in client.rows(&leftovers).await? {
            drop_table(client, &TableName::new(database, leftover)).await?;
        }

        let new = TableName::new(database, format!("{prefix}{}", Uuid::new_v4().simple()));
        self.create(client, &new).await?;
        if copies_rows {
            let mut columns = list(old.columns.iter().map(|column| identifier(&column.name)));
            if self.is_versioned {
                columns += &format!(", {VERSION_COLUMN}, {DELETED_COLUMN}");
            }
            let copy = format!(
                "INSERT INTO {} SELECT {columns} FROM {}",
                new.quoted(),
                old.name.quoted()
            );
            client.rewrite(&copy).await?;
        }

        // I4: no tombstone would hide the rows of a late insert that was meant for the old key.
        fence.refuse_earlier_inserts(&new, &[]).await?;
        fence.check().await?;

        let exchange = format!("EXCHANGE TABLES {} AND {}", new.quoted(), old.name.quoted());
        client.execute(&exchange).await?;
        drop_table(client, &new).await
    }
}

async fn drop_table(client: &ClickHouseClient, name: &TableName) -> Result<(), RequestError> {
    let sql = format!(
        "DROP TABLE IF EXISTS {} SETTINGS max_table_size_to_drop = 0",
        name.quoted()
    );
    client.execute(&sql).await
}

pub(super) fn column_definition(column: &TargetColumn) -> String {
    let mut definition = format!("{} {}", identifier(&column.name), column.type_name);
    if !column.default.is_empty() {
        definition += &format!(" DEFAULT {}", column.default);
    }
    definition
}

/// Creates a database if it is missing, and returns the prefix for the engines of its tables.
pub(super) async fn prepare_database(
    client: &ClickHouseClient,
    database: &str,
) -> Result<&'static str, RequestError> {
    let sql = format!(
        "SELECT engine FROM system.databases WHERE name = {}",
        literal(database)
    );
    if let Some([engine]) = client.rows(&sql).await?.pop() {
        return Ok(if engine == "Replicated" {
            "Replicated"
        } else {
            ""
        });
    }

    client
        .execute(&format!(
            "CREATE DATABASE IF NOT EXISTS {}",
            identifier(database)
        ))
        .await?;
    Ok("")
}
