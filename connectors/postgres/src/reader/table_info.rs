//! What the catalog says about a table that is being read.

use hermod_connectors_sql::query::reader::{SqlQueryOrigin, SqlResultDescription};
use hermod_sdk::ConnectorError;
use tokio_postgres::SimpleQueryRow;

use super::{PostgresReader, text};
use crate::{name::quoted, quote::literal, source::catalog::IGNORES_CASE};

pub(super) struct PgTableInfo {
    pub(super) id: u32,
    /// Whether it stores its rows, unlike a view or a foreign table.
    pub(super) is_table: bool,
    schema: String,
    name: String,
    columns: Vec<PgColumnInfo>,
    key: Vec<String>,
}

struct PgColumnInfo {
    name: String,
    is_required: bool,
    ignores_case: bool,
    /// The OID and the modifier of its type, without any domain over that.
    type_id: Option<(u32, i32)>,
    type_name: String,
}

impl PgTableInfo {
    /// Reads it in one round trip. Returns `None` for a query, or a table that does not exist.
    pub(super) async fn read(
        reader: &PostgresReader,
        origin: &SqlQueryOrigin,
    ) -> Result<Option<Self>, ConnectorError> {
        let SqlQueryOrigin::Table(name) = origin else {
            return Ok(None);
        };

        let table = format!("to_regclass({})", literal(&name.quoted(quoted)));
        let relation = format!(
            "SELECT c.oid, n.nspname, c.relname, c.relkind IN ('r', 'p') FROM pg_class c \
             JOIN pg_namespace n ON n.oid = c.relnamespace WHERE c.oid = {table}"
        );
        let columns = format!(
            "SELECT attname, attnotnull, {IGNORES_CASE}, base.id, base.modifier, format_type(base.id, base.modifier) \
             FROM pg_attribute a LEFT JOIN pg_type d ON d.oid = atttypid AND d.typtype = 'd', \
             LATERAL (SELECT COALESCE(d.typbasetype, atttypid) AS id, COALESCE(d.typtypmod, atttypmod) AS modifier) base \
             WHERE attrelid = {table} AND attnum > 0 AND NOT attisdropped"
        );
        let key = format!(
            "SELECT a.attname FROM (SELECT i.indkey, i.indnkeyatts FROM pg_index i WHERE i.indrelid = {table} \
             AND i.indisunique AND i.indisvalid AND i.indimmediate AND i.indpred IS NULL AND i.indexprs IS NULL \
             AND NOT EXISTS (SELECT FROM pg_attribute n WHERE n.attrelid = {table} AND n.attnum = ANY ((i.indkey::int2[])[0:i.indnkeyatts - 1]) \
             AND NOT n.attnotnull) ORDER BY i.indisprimary DESC, i.indexrelid LIMIT 1) i, \
             unnest(i.indkey) WITH ORDINALITY AS k (number, at) \
             JOIN pg_attribute a ON a.attrelid = {table} AND a.attnum = k.number WHERE k.at <= i.indnkeyatts ORDER BY k.at"
        );
        let (relation, columns, key) = tokio::try_join!(
            reader.rows(&relation),
            reader.rows(&columns),
            reader.query_strings(&key),
        )?;

        Ok(relation.first().and_then(|row| {
            Some(Self {
                id: row.get(0)?.parse().ok()?,
                schema: text(row, 1),
                name: text(row, 2),
                is_table: row.get(3) == Some("t"),
                columns: columns.iter().map(PgColumnInfo::from_row).collect(),
                key,
            })
        }))
    }

    /// Returns the SQL name of a result column's type, if one of the table's columns has that type.
    pub(super) fn type_name(&self, column: &tokio_postgres::Column) -> Option<String> {
        let type_id = Some((column.type_().oid(), column.type_modifier()));
        let own = self.columns.iter().find(|own| own.type_id == type_id)?;
        Some(own.type_name.clone())
    }

    /// Adds the table's name, nullability and key.
    pub(super) fn complete(self, description: &mut SqlResultDescription) {
        for column in &mut description.columns {
            if let Some(own) = self.columns.iter().find(|own| *own.name == *column.name) {
                column.nullable = !own.is_required;
                column.ignores_case = own.ignores_case;
            }
        }
        description.schema = self.schema.into();
        description.table = self.name.into();
        description.key = self.key;
    }
}

impl PgColumnInfo {
    fn from_row(row: &SimpleQueryRow) -> Self {
        Self {
            name: text(row, 0),
            is_required: row.get(1) == Some("t"),
            ignores_case: row.get(2) == Some("t"),
            type_id: text(row, 3).parse().ok().zip(text(row, 4).parse().ok()),
            type_name: text(row, 5),
        }
    }
}
