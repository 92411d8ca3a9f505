//! Creates and rebuilds tables.

use hermod_sdk::{Column, RowSchema, fingerprint};
use uuid::Uuid;

use super::{
    client::ClickHouseClient,
    design::TableDesign,
    error::{RequestError, TableError},
    fence::Fence,
    syntax::{TableName, identifier, list, literal},
    table::{
        DELETED_COLUMN, INSERT_ID_COLUMN, INSERT_ID_EXPRESSION, OWN_COMMENT, ROW_ID_COLUMN,
        TargetColumn, TargetTable, VERSION_COLUMN,
    },
    table_settings::Partitioning,
};

/// I3: by default, the server confirms an insert before it is on disk.
pub(super) const DURABILITY_SETTINGS: &str = "fsync_after_insert = 1, fsync_part_directory = 1";

/// Makes a table remember the tokens of as many parts as a replicated one does by default.
pub(super) const DEDUPLICATION_SETTING: &str = "non_replicated_deduplication_window = 10000";

/// A table that the sink creates.
pub(super) struct TableDefinition {
    pub(super) columns: Vec<TargetColumn>,
    /// The sort key, without the row ID.
    key: Vec<String>,
    partitioning: Option<Partitioning>,
    is_versioned: bool,
    has_row_id: bool,
}

impl TableDefinition {
    pub(super) fn for_documents(design: TableDesign<'_>) -> Result<Self, TableError> {
        let columns = [
            ("id", "String"),
            ("data", "String"),
            ("received_at", "DateTime64(3, 'UTC')"),
        ];
        let columns = columns.map(|(name, type_name)| {
            TargetColumn::new(
                name,
                design.chosen_type(name).unwrap_or(type_name).to_owned(),
            )
        });
        Self::new(
            columns.into(),
            vec!["received_at".to_owned()],
            false,
            design,
        )
    }

    pub(super) fn for_rows(
        schema: &RowSchema,
        is_versioned: bool,
        design: TableDesign<'_>,
    ) -> Result<Self, TableError> {
        let mut columns: Vec<_> = schema
            .columns()
            .iter()
            .map(|column| TargetColumn::new(&*column.name, design.type_name(column, true)))
            .collect();

        // The first event need not have every field.
        let later = design
            .chosen_types()
            .filter(|(name, _)| !is_versioned && schema.column(name).is_none());
        columns.extend(later.map(|(name, type_name)| TargetColumn::new(name, type_name.clone())));

        let key = Column::ordered_key(schema.columns())
            .iter()
            .map(|column| column.name.to_string())
            .collect();
        Self::new(columns, key, is_versioned, design)
    }

    fn new(
        columns: Vec<TargetColumn>,
        key: Vec<String>,
        is_versioned: bool,
        design: TableDesign<'_>,
    ) -> Result<Self, TableError> {
        let has_row_id = is_versioned && key.is_empty();
        let key = design.sort_key(key);
        let is_missing = |name: &&String| columns.iter().all(|column| column.name != **name);
        if let Some(name) = key.iter().find(is_missing) {
            let reason = format!(
                "`tables` sorts or partitions by column `{name}`, which the source does not have"
            );
            return Err(TableError::Unsuitable { reason });
        }

        Ok(Self {
            columns,
            key,
            partitioning: design.partitioning(),
            is_versioned,
            has_row_id,
        })
    }

    /// Describes a table with a key that the sink has created.
    pub(super) fn of(table: &TargetTable) -> Self {
        let mut key = table.sorting_key.clone();
        key.retain(|name| name != ROW_ID_COLUMN);
        Self {
            columns: table.columns.clone(),
            key,
            partitioning: Partitioning::of_table(&table.partition_key),
            is_versioned: table.versioning.is_some(),
            has_row_id: table.has_row_id(),
        }
    }

    pub(super) fn rename(&mut self, from: &str, to: &str) {
        let names = self
            .columns
            .iter_mut()
            .map(|column| &mut column.name)
            .chain(&mut self.key)
            .chain(self.partitioning.as_mut().map(|it| &mut it.column));
        for name in names.filter(|name| *name == from) {
            to.clone_into(name);
        }
    }

    /// Returns the clauses from `PARTITION BY` to `SETTINGS`.
    fn clauses(&self) -> String {
        let partition = self
            .partitioning
            .as_ref()
            .map_or_default(|partitioning| format!("PARTITION BY {partitioning} "));

        let row_id = self.has_row_id.then(|| ROW_ID_COLUMN.to_owned());
        let key = list(self.key.iter().map(|name| identifier(name)).chain(row_id));
        let order = if key.is_empty() {
            "tuple()".to_owned()
        } else {
            format!("({key})")
        };

        let has_nullable_key = self.columns.iter().any(|column| {
            self.key.contains(&column.name) && column.type_name.contains("Nullable(")
        });
        let nullable_key = if has_nullable_key {
            ", allow_nullable_key = 1"
        } else {
            ""
        };
        format!(
            "{partition}ORDER BY {order} \
             SETTINGS {DURABILITY_SETTINGS}, {DEDUPLICATION_SETTING}{nullable_key}"
        )
    }

    pub(super) async fn create(
        &self,
        client: &ClickHouseClient,
        name: &TableName,
    ) -> Result<(), RequestError> {
        let mut columns: Vec<String> = self.columns.iter().map(column_definition).collect();
        let mut engine = "MergeTree".to_owned();
        if self.is_versioned {
            columns.push(format!("{VERSION_COLUMN} UInt128"));
            columns.push(format!("{DELETED_COLUMN} UInt8"));
            engine = format!("ReplacingMergeTree({VERSION_COLUMN}, {DELETED_COLUMN})");
            if self.has_row_id {
                columns.push(format!("{ROW_ID_COLUMN} UInt128"));
            }
        } else {
            columns.push(format!(
                "{INSERT_ID_COLUMN} UInt64 MATERIALIZED {INSERT_ID_EXPRESSION}"
            ));
        }

        let prefix = prepare_database(client, &name.database).await?;
        let sql = format!(
            "CREATE TABLE IF NOT EXISTS {} ({}) ENGINE = {prefix}{engine} {} COMMENT '{OWN_COMMENT}'",
            name.quoted(),
            list(columns),
            self.clauses()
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
            if self.has_row_id {
                columns += &format!(", {ROW_ID_COLUMN}");
            }
            let copy = format!(
                "INSERT INTO {} SELECT {columns} FROM {} SETTINGS max_partitions_per_insert_block = 0",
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
