//! The target table of the single-table sink, as described by the catalog.

use hermod_sdk::{ConnectorError, ErrorKind, OutputFormat};
use tokio_postgres::Client;

use super::{PostgresMissing, PostgresOperationMode, PostgresOptions, offsets};
use crate::{
    client::PgClient,
    error::connector_error,
    name::{PgTableName, quoted},
};

/// Key of the advisory lock that serializes table creation: "hermod" in ASCII.
pub(crate) const CREATION_LOCK: i64 = 0x6865_726d_6f64;

/// Staging column: the row's index in the batch.
pub(crate) const NUMBER: &str = "_hermod_number";
/// Staging column: whether the row is a delete.
pub(crate) const IS_DELETE: &str = "_hermod_is_delete";
/// Staging column: one bit per column, set if the message has its field; NULL if it has all of
/// them.
pub(crate) const PRESENT: &str = "_hermod_present";

/// The part of a message that fills a column.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum PgColumnSource {
    /// The message ID.
    Id,
    /// The ordering key.
    Key,
    /// The name of the operation.
    Operation,
    /// The message's source table.
    Table,
    /// The payload, or the whole message as a JSON object.
    Body(OutputFormat),
    /// A field of the JSON payload, by its dotted path.
    Path(String),
}

/// How a value is encoded for a column.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PgInputEncoding {
    /// As JSON text.
    Json,
    /// As bytes.
    Bytes,
    /// As text, parsed by the column's own type.
    Text,
    /// As a date or timestamp in text form.
    Time,
    /// As an integer in text form.
    Integer,
}

impl PgInputEncoding {
    /// Returns the encoding for a type name.
    fn for_type(type_name: &str) -> Self {
        match type_name {
            "json" | "jsonb" => Self::Json,
            "bytea" => Self::Bytes,
            "date" | "timestamp with time zone" | "timestamp without time zone" => Self::Time,
            "smallint" | "integer" | "bigint" => Self::Integer,
            _ => Self::Text,
        }
    }
}

/// A target column.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct PgTargetColumn {
    pub(crate) name: String,
    pub(crate) is_key: bool,
    pub(crate) field: PgColumnSource,
    pub(crate) kind: PgInputEncoding,
    /// The column's SQL type, with domains resolved to their base type.
    pub(crate) type_name: String,
    /// The element encoding, if the column is an array.
    pub(crate) element: Option<PgInputEncoding>,
    /// The SQL expression for the column's default.
    pub(crate) default: Option<String>,
    /// Whether it is `GENERATED ALWAYS AS IDENTITY`, which is inserted but never updated.
    pub(crate) is_identity_always: bool,
}

/// The target table.
#[derive(Clone, Debug)]
pub(crate) struct PgTargetTable {
    /// The quoted, schema-qualified table name.
    pub(crate) table: String,
    /// Name of the offset table.
    pub(crate) offset_table: String,
    pub(crate) columns: Vec<PgTargetColumn>,
    pub(crate) mode: PostgresOperationMode,
    /// Whether a missing field leaves its column unchanged.
    pub(crate) keeps_missing: bool,
    /// Whether COPY can write directly to the table. It cannot under row-level security.
    pub(crate) supports_copy: bool,
}

impl PgTargetTable {
    /// Inspects the table without creating anything. Returns `None` if it does not exist.
    pub(crate) async fn find(
        client: &Client,
        config: &PostgresOptions,
    ) -> Result<Option<Self>, ConnectorError> {
        let name: PgTableName = parse_table_name(config)?;
        let query = "SELECT n.nspname, c.relkind::text, c.relpersistence::text, row_security_active(c.oid) \
                     FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace WHERE c.oid = to_regclass($1)";
        let row = client
            .query_opt(query, &[&name.to_string()])
            .await
            .map_err(connector_error)?;
        let Some(row) = row else { return Ok(None) };
        let schema: String = row.try_get(0).map_err(connector_error)?;
        let relation: &str = row.try_get(1).map_err(connector_error)?;
        let persistence: &str = row.try_get(2).map_err(connector_error)?;
        let has_row_security: bool = row.try_get(3).map_err(connector_error)?;
        if !matches!(relation, "r" | "p") {
            let message = format!("{name} is not a table");
            return Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message));
        }
        // I3: a confirmed row must survive a crash of the server.
        if persistence == "u" {
            let message = format!("the table {name} is UNLOGGED, so a server crash would empty it");
            return Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message));
        }
        let mut target = Self {
            table: format!("{}.{}", quoted(&schema), quoted(&name.table)),
            offset_table: format!("{}.hermod_tokens", quoted(&schema)),
            columns: columns(config),
            mode: config.operation_mode,
            keeps_missing: config.missing == PostgresMissing::Default && !config.columns.is_empty(),
            supports_copy: !has_row_security,
        };
        target.describe(client).await?;
        Ok(Some(target))
    }

    /// Inspects the table, creating it and the offset table if they are missing and `create_table`
    /// is set.
    pub(crate) async fn ensure(
        client: &mut PgClient,
        config: &PostgresOptions,
    ) -> Result<Self, ConnectorError> {
        let mut existing = Self::find(client, config).await?;
        if existing.is_none() {
            let name = parse_table_name(config)?;
            if let Some(twin) = Self::find_case_variant(client, config).await? {
                if !config.create_table {
                    return Err(missing_table_error(config, Some(twin)));
                }
                tracing::warn!(table = %name, twin, "creating the table although another table's name differs from it only in case");
            }
            create(
                client,
                config,
                &name.to_string(),
                &create_table_sql(config, &name),
            )
            .await?;
            existing = Self::find(client, config).await?;
        }
        let target = existing.ok_or_else(|| {
            let message = format!(
                "the table `{}` was dropped right after it was created",
                config.table
            );
            ConnectorError::new(ErrorKind::Unavailable, message)
        })?;
        let is_integer_id = |column: &&PgTargetColumn| {
            column.field == PgColumnSource::Id && column.kind == PgInputEncoding::Integer
        };
        if let Some(column) = target.columns.iter().find(is_integer_id) {
            tracing::warn!(
                table = target.table,
                column = column.name,
                r#type = column.type_name,
                "the column accepts only numeric message IDs, but generated IDs are not \
                 numeric; map this table's columns with `columns`"
            );
        }
        let existing = client
            .query_one(
                "SELECT to_regclass($1) IS NOT NULL",
                &[&target.offset_table],
            )
            .await
            .map_err(connector_error)?;
        if !existing.try_get::<_, bool>(0).map_err(connector_error)? {
            let sql = offsets::create_sql(&target.offset_table);
            create(client, config, &target.offset_table, &sql).await?;
        }
        Ok(target)
    }

    /// Returns a table whose name differs from the configured one only in case.
    pub(crate) async fn find_case_variant(
        client: &Client,
        config: &PostgresOptions,
    ) -> Result<Option<String>, ConnectorError> {
        let name = parse_table_name(config)?;
        let query = "SELECT c.oid::regclass::text FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace \
                     WHERE c.relkind IN ('r', 'p') AND lower(c.relname) = lower($1) \
                     AND lower(n.nspname) = lower(COALESCE($2, current_schema())) LIMIT 1";
        let row = client
            .query_opt(query, &[&name.table, &name.schema])
            .await
            .map_err(connector_error)?;
        row.map(|row| row.try_get(0))
            .transpose()
            .map_err(connector_error)
    }

    /// Returns whether some batches cannot be copied directly into the table.
    pub(crate) fn needs_staging(&self) -> bool {
        let has_defaults = self.columns.iter().any(|column| column.default.is_some());
        self.mode != PostgresOperationMode::Insert
            || !self.supports_copy
            || (self.keeps_missing && has_defaults)
    }

    /// Loads the column definitions, and rejects mappings to columns that cannot be written.
    async fn describe(&mut self, client: &Client) -> Result<(), ConnectorError> {
        let config_error = |message| Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message));
        let rows = client
            .query(COLUMNS_QUERY, &[&self.table])
            .await
            .map_err(connector_error)?;
        for column in &mut self.columns {
            let (table, name) = (&self.table, &column.name);
            let matching = rows.iter().find(|row| row.get::<_, &str>(0) == name);
            let Some(row) = matching else {
                let mut names = rows.iter().map(|row| row.get::<_, &str>(0));
                let similar_name =
                    names.find(|existing| existing.to_lowercase() == name.to_lowercase());
                let hint = similar_name.map_or_else(
                    || {
                        "set `mapping: auto` to write fields to columns of the same name, map the \
                         existing columns with `columns`, or add the column"
                            .to_owned()
                    },
                    |similar_name| format!("`{similar_name}` exists, but names are case-sensitive"),
                );
                return config_error(format!("the table {table} has no column `{name}`; {hint}"));
            };
            if row.get::<_, bool>("is_generated") {
                return config_error(format!(
                    "the column `{name}` of {table} is a generated column \
                     (`GENERATED ALWAYS AS`); remove it from `columns`"
                ));
            }
            let kind: &str = row.get("kind");
            column.kind = PgInputEncoding::for_type(kind);
            let is_array: bool = row.get("is_array");
            column.element =
                is_array.then(|| PgInputEncoding::for_type(kind.trim_end_matches("[]")));
            column.type_name = row.get("type_name");
            column.default = row.get("default_value");
            column.is_identity_always = row.get("is_fixed");
        }
        Ok(())
    }
}

/// Queries a table's columns. Domains resolve to their base type, because their constraints apply
/// only once a row is complete. Catalog columns that older servers lack are read through JSON.
const COLUMNS_QUERY: &str = "\
    SELECT a.attname::text, format_type(base.oid, base.modifier) AS type_name, base.oid::regtype::text AS kind, \
    t.typcategory = 'A' AS is_array, \
    COALESCE(to_jsonb(a)->>'attidentity', '') = 'a' AS is_fixed, \
    COALESCE(to_jsonb(a)->>'attgenerated', '') <> '' AS is_generated, \
    CASE WHEN COALESCE(to_jsonb(a)->>'attidentity', '') <> '' \
         THEN format('nextval(%L::regclass)', pg_get_serial_sequence($1, a.attname)) \
         WHEN d.adbin IS NOT NULL THEN pg_get_expr(d.adbin, d.adrelid) \
         WHEN t.typdefaultbin IS NOT NULL THEN t.typdefault END AS default_value \
    FROM pg_attribute a JOIN pg_type t ON t.oid = a.atttypid \
    LEFT JOIN pg_attrdef d ON d.adrelid = a.attrelid AND d.adnum = a.attnum \
    CROSS JOIN LATERAL ( \
        WITH RECURSIVE below (depth, oid, modifier) AS ( \
            SELECT 0, a.atttypid, a.atttypmod \
            UNION ALL SELECT b.depth + 1, u.typbasetype, u.typtypmod \
            FROM below b JOIN pg_type u ON u.oid = b.oid WHERE u.typtype = 'd' \
        ) SELECT oid, modifier FROM below ORDER BY depth DESC LIMIT 1 \
    ) base \
    WHERE a.attrelid = to_regclass($1) AND a.attnum > 0 AND NOT a.attisdropped";

/// Returns the error for a missing table that may not be created.
pub(crate) fn missing_table_error(
    config: &PostgresOptions,
    similar_name: Option<String>,
) -> ConnectorError {
    let hint = match similar_name {
        Some(similar_name) => format!("`{similar_name}` exists, but names are case-sensitive"),
        None => "create it, or set `create_table`".to_owned(),
    };
    let message = format!("the table `{}` does not exist; {hint}", config.table);
    ConnectorError::new(ErrorKind::ACTION_REQUIRED, message)
}

fn parse_table_name(config: &PostgresOptions) -> Result<PgTableName, ConnectorError> {
    config
        .table
        .parse()
        .map_err(|error| ConnectorError::new(ErrorKind::Internal, format!("{error}")))
}

/// Returns the configured columns. Their encodings are filled in from the catalog later.
pub(crate) fn columns(config: &PostgresOptions) -> Vec<PgTargetColumn> {
    let column = |name: &str, is_key, field| PgTargetColumn {
        name: name.to_owned(),
        is_key,
        field,
        kind: PgInputEncoding::Text,
        type_name: String::new(),
        element: None,
        default: None,
        is_identity_always: false,
    };
    if config.columns.is_empty() {
        return vec![
            column("id", true, PgColumnSource::Id),
            column("data", false, PgColumnSource::Body(config.format)),
        ];
    }
    config
        .columns
        .iter()
        .map(|mapped| {
            let field = match mapped.source_field.as_str() {
                "$id" => PgColumnSource::Id,
                "$key" => PgColumnSource::Key,
                "$operation" => PgColumnSource::Operation,
                "$table" => PgColumnSource::Table,
                "$payload" => PgColumnSource::Body(OutputFormat::Payload),
                path => PgColumnSource::Path(path.to_owned()),
            };
            column(&mapped.target_column, mapped.is_primary_key, field)
        })
        .collect()
}

fn create_table_sql(config: &PostgresOptions, name: &PgTableName) -> String {
    if config.columns.is_empty() {
        let data_type = config.data_type.name();
        return format!(
            "CREATE TABLE IF NOT EXISTS {name} (id text PRIMARY KEY, data {data_type})"
        );
    }
    let mut parts: Vec<_> = config
        .columns
        .iter()
        .map(|column| format!("{} {}", quoted(&column.target_column), column.data_type))
        .collect();
    let keys: Vec<_> = config
        .columns
        .iter()
        .filter(|column| column.is_primary_key)
        .map(|column| quoted(&column.target_column))
        .collect();
    if !keys.is_empty() {
        parts.push(format!("PRIMARY KEY ({})", keys.join(", ")));
    }
    format!("CREATE TABLE IF NOT EXISTS {name} ({})", parts.join(", "))
}

/// Creates a table under an advisory lock, because two sessions that create the same table
/// concurrently would both fail.
async fn create(
    client: &mut PgClient,
    config: &PostgresOptions,
    name: &str,
    sql: &str,
) -> Result<(), ConnectorError> {
    if !config.create_table {
        let message = format!("the table {name} does not exist; set `create_table`, or run: {sql}");
        return Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message));
    }
    let transaction = client.transaction().await.map_err(connector_error)?;
    transaction
        .execute("SELECT pg_advisory_xact_lock($1)", &[&CREATION_LOCK])
        .await
        .map_err(connector_error)?;
    transaction
        .batch_execute(sql)
        .await
        .map_err(connector_error)?;
    transaction.commit().await.map_err(connector_error)
}
