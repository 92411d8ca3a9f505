//! Reads table definitions from the catalog.

use hermod_connectors_sql::{
    name::SqlTableName,
    sink::{
        self,
        table::{ColumnWritability, SqlTargetTable},
    },
};
use hermod_sdk::{Column, ConnectorError, ErrorKind, IndexDefinition, Text, fingerprint, nearest};
use tokio_postgres::{Client, Row, Statement};

use super::{column_type, replica::describe_side_effects};
use crate::{error::connector_error, name::quoted};

/// Queries a table's columns in order. Domains resolve to their base type. Catalog columns that
/// older servers lack are read through JSON.
const COLUMNS: &str = "\
    SELECT a.attname::text AS name, format_type(base.oid, base.modifier) AS native, \
    quote_ident(n.nspname) || '.' || quote_ident(t.typname) AS type_name, \
    COALESCE(e.typname, t.typname)::text AS kind, COALESCE(e.typcategory, t.typcategory)::text AS category, \
    t.typcategory = 'A' AS is_list, t.typtype = 'c' OR t.typdelim <> ',' AS is_composite, a.attnotnull AS is_required, \
    COALESCE(to_jsonb(a)->>'attidentity', '') AS identity, \
    COALESCE(to_jsonb(a)->>'attgenerated', '') <> '' AS is_generated, \
    t.typname = 'citext' OR EXISTS (SELECT FROM pg_collation l WHERE l.oid = a.attcollation \
        AND to_jsonb(l)->>'collisdeterministic' = 'false') AS ignores_case, \
    a.atthasdef OR COALESCE(to_jsonb(a)->>'attidentity', '') <> '' OR d.typdefault IS NOT NULL AS has_default \
    FROM pg_attribute a JOIN pg_type d ON d.oid = a.atttypid \
    CROSS JOIN LATERAL ( \
        WITH RECURSIVE below (depth, oid, modifier) AS ( \
            SELECT 0, a.atttypid, a.atttypmod \
            UNION ALL SELECT b.depth + 1, u.typbasetype, u.typtypmod \
            FROM below b JOIN pg_type u ON u.oid = b.oid WHERE u.typtype = 'd' \
        ) SELECT oid, modifier FROM below ORDER BY depth DESC LIMIT 1 \
    ) base \
    JOIN pg_type t ON t.oid = base.oid JOIN pg_namespace n ON n.oid = t.typnamespace \
    LEFT JOIN pg_type e ON e.oid = t.typelem AND t.typcategory = 'A' \
    WHERE a.attrelid = $1::oid AND a.attnum > 0 AND NOT a.attisdropped ORDER BY a.attnum";

/// Queries the unique indexes, primary key first. A deferrable one is the key only if it is the
/// primary key and no other can be.
const KEYS: &str = "\
    SELECT c.relname::text AS name, bool_and(a.attnotnull) AND (i.indimmediate OR i.indisprimary) AS is_key, \
    NOT i.indimmediate AS is_deferrable, \
    array_agg(a.attname::text ORDER BY k.at) AS columns \
    FROM pg_index i JOIN pg_class c ON c.oid = i.indexrelid \
    CROSS JOIN LATERAL unnest(i.indkey::int2[]) WITH ORDINALITY AS k (number, at) \
    JOIN pg_attribute a ON a.attrelid = i.indrelid AND a.attnum = k.number \
    WHERE i.indrelid = $1::oid AND i.indisunique AND i.indisvalid AND i.indpred IS NULL AND i.indexprs IS NULL \
    AND k.at <= COALESCE((to_jsonb(i)->>'indnkeyatts')::int, i.indnatts) \
    GROUP BY i.indexrelid, c.relname, i.indisprimary, i.indimmediate ORDER BY i.indimmediate DESC, i.indisprimary DESC, i.indexrelid";

/// An expression over the table `c` that changes with its columns, defaults and unique indexes.
const DEFINITION: &str = "\
    concat_ws(' ', c.oid, \
    ARRAY(SELECT concat_ws(' ', attnum, attname, atttypid, atttypmod, attnotnull, attcollation) \
        FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0 ORDER BY attnum), \
    ARRAY(SELECT oid FROM pg_attrdef WHERE adrelid = c.oid ORDER BY 1), \
    ARRAY(SELECT indexrelid FROM pg_index WHERE indrelid = c.oid AND indisunique AND indisvalid ORDER BY 1)) AS definition";

const PARENTS: &str = "\
    SELECT n.nspname::text, c.relname::text FROM pg_constraint f JOIN pg_class c ON c.oid = f.confrelid \
    JOIN pg_namespace n ON n.oid = c.relnamespace WHERE f.contype = 'f' AND f.conrelid = $1::oid";

/// Queries the tables in a schema or, if it is null, in the search path. I9: the list is limited.
const TABLE_NAMES: &str = "\
    SELECT c.relname::text FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace \
    WHERE c.relkind IN ('r', 'p') AND COALESCE(n.nspname::text = $1, n.nspname = ANY (current_schemas(false))) \
    ORDER BY 1 LIMIT 10000";

/// Returns the table whose name differs from `name` only by case or by a typo.
pub(super) async fn similar_table(client: &Client, name: &SqlTableName) -> Option<String> {
    let rows = client.query(TABLE_NAMES, &[&name.schema]).await.ok()?;
    let names = rows.iter().filter_map(|row| row.try_get::<_, &str>(0).ok());
    let other_case = names
        .clone()
        .find(|other| other.eq_ignore_ascii_case(&name.table));
    other_case
        .or_else(|| nearest(&name.table, names))
        .map(str::to_owned)
}

pub(super) async fn prepare_definition_hashes(
    client: &Client,
) -> Result<Statement, ConnectorError> {
    let query = format!(
        "SELECT {DEFINITION} FROM (SELECT to_regclass(name)::oid AS oid FROM unnest($1::text[]) name OFFSET 0) c"
    );
    client.prepare(&query).await.map_err(connector_error)
}

/// Hashes the definitions of tables, with the statement from [`prepare_definition_hashes`].
pub(super) async fn definition_hashes(
    client: &Client,
    statement: &Statement,
    tables: &[&SqlTargetTable],
) -> Result<Vec<u64>, ConnectorError> {
    let names: Vec<_> = tables.iter().map(|table| &table.sql).collect();
    let rows = client
        .query(statement, &[&names])
        .await
        .map_err(connector_error)?;
    Ok(rows.iter().map(definition_hash).collect())
}

fn definition_hash(row: &Row) -> u64 {
    fingerprint(row.get::<_, &str>("definition").as_bytes())
}

/// Describes a table. Returns `None` if it does not exist.
pub(crate) async fn describe(
    client: &Client,
    name: &SqlTableName,
) -> Result<Option<SqlTargetTable>, ConnectorError> {
    let query = format!(
        "SELECT c.oid, n.nspname::text, c.relkind::text, c.relpersistence::text, \
                 row_security_active(c.oid) OR NOT has_any_column_privilege(c.oid, 'INSERT'), {DEFINITION} \
                 FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace WHERE c.oid = to_regclass($1)"
    );
    let table_row = client.query_opt(&query, &[&name.quoted(quoted)]).await;
    let Some(table_row) = table_row.map_err(connector_error)? else {
        return Ok(None);
    };
    let schema: String = table_row.try_get(1).map_err(connector_error)?;
    let relation: &str = table_row.try_get(2).map_err(connector_error)?;
    let persistence: &str = table_row.try_get(3).map_err(connector_error)?;
    let config_error = |message, hint| {
        let error = ConnectorError::new(ErrorKind::ACTION_REQUIRED, message);
        Err(ConnectorError::with_remedy(error, hint))
    };
    if !matches!(relation, "r" | "p") {
        let message = format!("`{name}` is not a table");
        return config_error(message, "set `table` to the name of a table".to_owned());
    }
    let sql = format!("{}.{}", quoted(&schema), quoted(&name.table));
    // I3: a confirmed row must survive a crash of the server.
    if persistence == "u" {
        let message = format!("the table `{name}` is UNLOGGED, so a server crash would empty it");
        return config_error(message, format!("ALTER TABLE {sql} SET LOGGED"));
    }
    let id: u32 = table_row.try_get(0).map_err(connector_error)?;
    let columns = client.query(COLUMNS, &[&id]).await;
    let columns: Result<Vec<_>, _> = columns
        .map_err(connector_error)?
        .iter()
        .map(parse_column)
        .collect();
    let name = SqlTableName {
        schema: Some(schema),
        table: name.table.clone(),
    };
    let mut table = SqlTargetTable::new(name, sql, columns.map_err(connector_error)?);
    table.definition_hash = definition_hash(&table_row);
    describe_money(client, &mut table)
        .await
        .map_err(connector_error)?;
    // A COPY that fails to start breaks the connection, and with it the writes to other tables.
    table.allows_bulk_load = !table_row.try_get::<_, bool>(4).map_err(connector_error)?;
    let mut has_key = false;
    for row in client.query(KEYS, &[&id]).await.map_err(connector_error)? {
        if row.get("is_key") && !has_key {
            has_key = true;
            table.has_deferrable_key = row.get("is_deferrable");
            table.key_index = Some(row.get("name"));
            table = table.with_key(&row.get::<_, Vec<String>>("columns"));
        } else {
            table.unique_indexes.push(row.get("name"));
            if row.get("is_deferrable") {
                table.deferrable_indexes.push(row.get("name"));
            }
        }
    }
    let parents = client.query(PARENTS, &[&id]).await;
    for row in parents.map_err(connector_error)? {
        let (schema, name): (String, String) = (row.get(0), row.get(1));
        table
            .parents
            .push(format!("{}.{}", quoted(&schema), quoted(&name)));
    }
    describe_side_effects(client, id, &mut table)
        .await
        .map_err(connector_error)?;
    Ok(Some(table))
}

/// Gives `money` columns the scale of the session's `lc_monetary`. They have none if a point
/// separates thousands there, so that `1.50` would be read as 150.
async fn describe_money(
    client: &Client,
    table: &mut SqlTargetTable,
) -> Result<(), tokio_postgres::Error> {
    let query = "SELECT CASE WHEN 1000000::money::text NOT LIKE '%.000.%' THEN scale(1::money::numeric) END";
    for column in &mut table.columns {
        if column.spec.native.trim_end_matches("[]") == "money" {
            column.spec.scale = client.query_one(query, &[]).await?.try_get(0)?;
            column.domain = column_type::domain(&column.spec);
        }
    }
    Ok(())
}

/// Returns the quoted names of a table's partitions or inheriting tables, at any depth.
pub(super) async fn descendants(
    client: &Client,
    table: &SqlTargetTable,
) -> Result<Vec<String>, ConnectorError> {
    let query = "WITH RECURSIVE family (id) AS (SELECT inhrelid FROM pg_inherits WHERE inhparent = to_regclass($1) \
                 UNION SELECT inhrelid FROM pg_inherits JOIN family ON inhparent = id) \
                 SELECT n.nspname::text, c.relname::text FROM family JOIN pg_class c ON c.oid = id \
                 JOIN pg_namespace n ON n.oid = c.relnamespace";
    let rows = client
        .query(query, &[&table.sql])
        .await
        .map_err(connector_error)?;

    let name = |row: &Row| {
        let schema: &str = row.get(0);
        let child: &str = row.get(1);
        format!("{}.{}", quoted(schema), quoted(child))
    };
    Ok(rows.iter().map(name).collect())
}

/// Lists a table's indexes on plain columns.
pub(super) async fn indexes(
    client: &Client,
    table: &SqlTargetTable,
) -> Result<Vec<IndexDefinition>, ConnectorError> {
    let query = "SELECT c.relname::text, i.indisunique, array_agg(a.attname::text ORDER BY k.at) \
                 FROM pg_index i JOIN pg_class c ON c.oid = i.indexrelid \
                 CROSS JOIN LATERAL unnest(i.indkey::int2[]) WITH ORDINALITY AS k (number, at) \
                 JOIN pg_attribute a ON a.attrelid = i.indrelid AND a.attnum = k.number \
                 WHERE i.indrelid = to_regclass($1) AND i.indpred IS NULL AND i.indexprs IS NULL GROUP BY 1, 2";
    let rows = client.query(query, &[&table.sql]).await;
    let index = |row: &Row| {
        let columns = row.get::<_, Vec<String>>(2).into_iter().map(Text::from);
        IndexDefinition::new(row.get::<_, String>(0), columns.collect(), row.get(1))
    };
    Ok(rows.map_err(connector_error)?.iter().map(index).collect())
}

fn parse_column(row: &Row) -> Result<sink::table::SqlTableColumn, tokio_postgres::Error> {
    let kind = column_type::column_kind(row.try_get("kind")?, row.try_get("category")?);
    let mut definition = Column::new(row.try_get::<_, String>("name")?, kind);
    definition.list = row.try_get("is_list")?;
    definition.nullable = !row.try_get::<_, bool>("is_required")?;
    definition.native = row.try_get::<_, String>("native")?.into();
    (definition.size, definition.scale) =
        column_type::size_and_scale(kind, row.try_get("kind")?, &definition.native);
    let domain = column_type::domain(&definition);
    let mut column =
        sink::table::SqlTableColumn::new(definition, domain, row.try_get("type_name")?);
    column.is_nested = column.spec.list || row.try_get("is_composite")?;
    column.ignores_case = row.try_get("ignores_case")?;
    column.has_default = row.try_get("has_default")?;
    if row.try_get("is_generated")? {
        column.writability = ColumnWritability::Never;
    } else if row.try_get::<_, &str>("identity")? == "a" {
        column.writability = ColumnWritability::Once;
    }
    Ok(column)
}
