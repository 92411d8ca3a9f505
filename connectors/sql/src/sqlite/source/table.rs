//! Describes a table from its declaration and its data.

use hermod_sdk::{Column, ColumnKind, ConnectorError, SourceSystem};
use sqlx::{AssertSqlSafe, SqliteConnection};

use super::{
    SqliteSourceConfig,
    declared::{DeclaredType, is_checked_as_json},
    definition::automatic_key,
    profile::{ColumnProfile, ValueSort, clock_sql},
};
use crate::{
    query::{reader::SqlResultDescription, size_limit::RowSizeLimit},
    sqlite::{
        column_type::IGNORES_CASE, error::connector_error, size_guard, statement::quote_identifier,
    },
};

/// A table as the source emits it.
#[derive(Debug, Default)]
pub(super) struct SqliteTable {
    pub(super) name: String,
    /// The columns in table order, including generated ones.
    pub(super) columns: Vec<Column>,
    /// The SQL of each column's default.
    pub(super) defaults: Vec<Option<String>>,
    /// Indexes of the columns that identify a row, in key order.
    pub(super) key: Vec<usize>,
    pub(super) has_rowid: bool,
    /// Whether the key is the rowid under another name, which SQLite assigns automatically.
    pub(super) has_automatic_key: bool,
    /// Whether the key's values are emitted in another form than they are stored in.
    pub(super) converts_key: bool,
    /// Where the data does not allow what is declared.
    pub(super) warnings: Vec<String>,
}

/// A column as it is declared.
struct DeclaredColumn {
    name: String,
    type_name: String,
    is_required: bool,
    default: Option<String>,
    /// Its position in the primary key, from 1, or else 0.
    key_position: u32,
    ignores_case: bool,
}

impl SqliteTable {
    /// Describes a table, which reads all of it. Returns `None` if it does not exist.
    pub(super) async fn describe(
        connection: &mut SqliteConnection,
        name: &str,
        config: &SqliteSourceConfig,
    ) -> Result<Option<Self>, ConnectorError> {
        let entry: Option<(String, bool, bool)> = sqlx::query_as(
            "SELECT s.sql, t.type = 'virtual', NOT t.wr \
             FROM sqlite_schema s, pragma_table_list(?1) t \
             WHERE s.type = 'table' AND s.name = ?1 AND t.schema = 'main'",
        )
        .bind(name)
        .fetch_optional(&mut *connection)
        .await
        .map_err(connector_error)?;
        let Some((sql, is_virtual, has_rowid)) = entry else {
            return Ok(None);
        };

        let mut declared = DeclaredColumn::read_all(connection, name).await?;
        if is_virtual && sql.to_ascii_uppercase().contains("USING FTS") {
            declared.insert(0, DeclaredColumn::document_id());
        }
        let types: Vec<_> = declared
            .iter()
            .map(|column| (&*column.name, column.parse_type(&sql, config)))
            .collect();
        let profiles = ColumnProfile::read_all(connection, name, &types).await?;

        let mut table = Self {
            name: name.to_owned(),
            has_rowid,
            ..Self::default()
        };
        for ((column, (_, parsed)), profile) in declared.iter().zip(types).zip(&profiles) {
            table
                .add_column(connection, column, parsed, *profile)
                .await?;
        }
        table.choose_key(connection, &declared, &profiles).await?;
        table.has_automatic_key = automatic_key(connection, name).await?.is_some();
        Ok(Some(table))
    }

    /// Returns the description with which rows are encoded.
    pub(super) fn description(&self) -> SqlResultDescription {
        SqlResultDescription {
            system: SourceSystem::Sqlite,
            table: self.name.as_str().into(),
            columns: self.columns.clone(),
            key: self
                .key
                .iter()
                .map(|index| self.columns[*index].name.to_string())
                .collect(),
            ..SqlResultDescription::default()
        }
    }

    /// Returns the statement that reads all rows.
    pub(super) fn select_all(&self, size_limit: &RowSizeLimit) -> String {
        format!(
            "SELECT {} FROM {}",
            size_guard::select_list(&self.columns, size_limit),
            quote_identifier(&self.name)
        )
    }

    async fn add_column(
        &mut self,
        connection: &mut SqliteConnection,
        declared: &DeclaredColumn,
        parsed: DeclaredType,
        profile: ColumnProfile,
    ) -> Result<(), ConnectorError> {
        let name = &declared.name;
        let mut column = if let Some(column) = profile.declared_column(name, parsed) {
            column
        } else {
            let prefers_bytes =
                profile.mixes_blobs() && self.has_mostly_blobs(connection, name).await?;
            profile.stored_column(name, prefers_bytes)
        };

        let is_as_declared = match parsed {
            DeclaredType::Unknown => true,
            DeclaredType::Text(Some(_)) | DeclaredType::Decimal(Some(_)) => column.size.is_some(),
            _ => profile.declared_column(name, parsed).is_some(),
        };
        if !is_as_declared {
            self.warnings.push(format!(
                "column `{name}` of `{}` has values that do not fit its type `{}`, so it is copied \
                 as {}",
                self.name,
                declared.type_name,
                describe_kind(column.kind)
            ));
        }

        column.nullable = !declared.is_required;
        column.ignores_case = declared.ignores_case && declared.key_position > 0;
        self.columns.push(column);
        self.defaults.push(declared.default.clone());
        Ok(())
    }

    async fn has_mostly_blobs(
        &self,
        connection: &mut SqliteConnection,
        column: &str,
    ) -> Result<bool, ConnectorError> {
        let column = quote_identifier(column);
        let table = quote_identifier(&self.name);
        let sql =
            format!("SELECT 2 * sum(typeof({column}) = 'blob') >= count({column}) FROM {table}");
        is_true(connection, sql).await
    }

    /// I12: keeps the primary key only if it still tells all rows apart in the target. In SQLite, it may
    /// hold NULL, or both `1` and `'1'`, or two notations of one time.
    async fn choose_key(
        &mut self,
        connection: &mut SqliteConnection,
        declared: &[DeclaredColumn],
        profiles: &[ColumnProfile],
    ) -> Result<(), ConnectorError> {
        let mut key: Vec<_> = (0..declared.len())
            .filter(|index| declared[*index].key_position > 0)
            .collect();
        key.sort_by_key(|index| declared[*index].key_position);

        let mut parts = Vec::new();
        for index in &key {
            let column = &self.columns[*index];
            let converted = converted_sql(column, profiles[*index]);
            self.converts_key |= converted.is_some();
            parts.push(converted.unwrap_or_else(|| quote_identifier(&column.name)));
        }
        let duplicates = format!(
            "SELECT EXISTS (SELECT 1 FROM {} GROUP BY {} HAVING count(*) > 1)",
            quote_identifier(&self.name),
            parts.join(", ")
        );

        let problem = if key
            .iter()
            .any(|index| profiles[*index].has(&[ValueSort::Null]))
        {
            "NULL"
        } else if self.converts_key && is_true(connection, duplicates).await? {
            "different notations of the same value"
        } else {
            for index in &key {
                self.columns[*index].key = true;
                self.columns[*index].nullable = false;
            }
            self.key = key;
            return Ok(());
        };
        self.warnings.push(format!(
            "the primary key of `{}` holds {problem}, so the table is copied without a key",
            self.name
        ));
        Ok(())
    }
}

impl DeclaredColumn {
    async fn read_all(
        connection: &mut SqliteConnection,
        table: &str,
    ) -> Result<Vec<Self>, ConnectorError> {
        let sql = format!(
            "SELECT name, type, \"notnull\", dflt_value, pk, {IGNORES_CASE} \
             FROM pragma_table_xinfo(?1) c WHERE hidden <> 1 ORDER BY cid"
        );
        let query = sqlx::query_as(AssertSqlSafe(sql)).bind(table);
        let rows = query.fetch_all(connection).await.map_err(connector_error)?;

        let columns = rows.into_iter().map(
            |(name, type_name, is_required, default, key_position, ignores_case)| Self {
                name,
                type_name,
                is_required,
                default,
                key_position,
                ignores_case,
            },
        );
        Ok(columns.collect())
    }

    /// Returns the hidden column that links the rows of a full-text table to those of others.
    fn document_id() -> Self {
        Self {
            name: "rowid".to_owned(),
            type_name: "INTEGER".to_owned(),
            is_required: true,
            default: None,
            key_position: 1,
            ignores_case: false,
        }
    }

    fn parse_type(&self, table_sql: &str, config: &SqliteSourceConfig) -> DeclaredType {
        match DeclaredType::parse(&self.type_name) {
            parsed if !config.declared_types => parsed.as_stored(),
            // Two texts may be the same document.
            DeclaredType::Json if self.key_position > 0 => DeclaredType::Unknown,
            DeclaredType::Text(_)
                if self.key_position == 0 && is_checked_as_json(table_sql, &self.name) =>
            {
                DeclaredType::Json
            }
            parsed => parsed,
        }
    }
}

/// Returns an expression that is equal for the values that are emitted alike, unless those are the
/// ones that are stored alike.
fn converted_sql(column: &Column, profile: ColumnProfile) -> Option<String> {
    let name = quote_identifier(&column.name);
    let moment = |text: &str| {
        format!(
            "unixepoch({text}), iif(instr({text}, '.'), CAST('0' || substr({text}, instr({text}, '.')) AS REAL), 0)"
        )
    };
    match column.kind {
        ColumnKind::Text if profile.has_numbers() => Some(format!("CAST({name} AS TEXT)")),
        ColumnKind::Boolean => Some(format!("lower({name}) IN ('1', 't', 'true')")),
        ColumnKind::DateTime | ColumnKind::Instant => Some(moment(&name)),
        ColumnKind::Time => Some(moment(&clock_sql(&name))),
        _ => None,
    }
}

async fn is_true(connection: &mut SqliteConnection, sql: String) -> Result<bool, ConnectorError> {
    let query = sqlx::query_scalar(AssertSqlSafe(sql)).persistent(false);
    query.fetch_one(connection).await.map_err(connector_error)
}

fn describe_kind(kind: ColumnKind) -> &'static str {
    match kind {
        ColumnKind::Integer => "integers",
        ColumnKind::Float => "floating-point numbers",
        ColumnKind::Decimal => "decimals of any size",
        ColumnKind::Bytes => "bytes",
        _ => "text of any length",
    }
}
