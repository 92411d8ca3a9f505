//! Reads table definitions from the catalog.

use std::collections::HashMap;

use hermod_connectors_sql::{
    name::SqlTableName,
    sink::{
        self,
        table::{ColumnWritability, SqlTargetTable},
    },
};
use hermod_sdk::{Column, ConnectorError, ErrorKind, IndexDefinition, Text, nearest};
use tokio_postgres::{Client, Row, types::Type};

use super::{
    column_type,
    definitions::{DEFINITION, definition_hash},
    replica::{SIDE_EFFECTS, add_side_effects},
    row_security::{POLICIES, add_policies},
};
use crate::{client::pipeline::pipeline, error::connector_error, name::quoted};

/// Provides `wanted`, the OIDs of the tables whose quoted names are in `$1`, with their places there.
const WANTED: &str = "\
    WITH wanted AS (SELECT at, to_regclass(name)::oid AS oid FROM unnest($1) WITH ORDINALITY AS u (name, at) OFFSET 0)";

/// Queries the tables' columns in order. Domains resolve to their base type. Catalog columns that
/// older servers lack are read through JSON. A column's sequence is the one that its default uses, or
/// else the one that it owns.
const COLUMNS: &str = "\
    SELECT a.attrelid AS oid, a.attname::text AS name, format_type(base.oid, base.modifier) AS native, \
    quote_ident(n.nspname) || '.' || quote_ident(t.typname) AS type_name, \
    COALESCE(e.typname, t.typname)::text AS kind, COALESCE(e.typcategory, t.typcategory)::text AS category, \
    t.typcategory = 'A' AS is_list, t.typtype = 'c' OR t.typdelim <> ',' AS is_composite, a.attnotnull AS is_required, \
    COALESCE(j.attribute->>'attidentity', '') AS identity, \
    COALESCE(j.attribute->>'attgenerated', '') <> '' AS is_generated, \
    t.typname = 'citext' OR EXISTS (SELECT FROM pg_collation l WHERE l.oid = a.attcollation \
        AND to_jsonb(l)->>'collisdeterministic' = 'false' OFFSET 0) AS ignores_case, \
    a.atthasdef OR COALESCE(j.attribute->>'attidentity', '') <> '' OR d.typdefault IS NOT NULL AS has_default, \
    COALESCE((SELECT s.oid FROM pg_attrdef f \
        JOIN pg_depend p ON p.classid = 'pg_attrdef'::regclass AND p.objid = f.oid AND p.refclassid = 'pg_class'::regclass \
        JOIN pg_class s ON s.oid = p.refobjid AND s.relkind = 'S' \
        WHERE f.adrelid = a.attrelid AND f.adnum = a.attnum LIMIT 1), \
        (SELECT s.oid FROM pg_depend p JOIN pg_class s ON s.oid = p.objid AND s.relkind = 'S' \
        WHERE p.refclassid = 'pg_class'::regclass AND p.refobjid = a.attrelid AND p.refobjsubid = a.attnum \
        AND p.classid = 'pg_class'::regclass AND p.deptype IN ('a', 'i') LIMIT 1))::regclass::text AS sequence \
    FROM pg_attribute a JOIN pg_type d ON d.oid = a.atttypid \
    CROSS JOIN LATERAL (SELECT to_jsonb(a) AS attribute OFFSET 0) j \
    CROSS JOIN LATERAL ( \
        WITH RECURSIVE below (depth, oid, modifier) AS ( \
            SELECT 0, a.atttypid, a.atttypmod \
            UNION ALL SELECT b.depth + 1, u.typbasetype, u.typtypmod \
            FROM below b JOIN pg_type u ON u.oid = b.oid WHERE u.typtype = 'd' \
        ) SELECT oid, modifier FROM below ORDER BY depth DESC LIMIT 1 \
    ) base \
    JOIN pg_type t ON t.oid = base.oid JOIN pg_namespace n ON n.oid = t.typnamespace \
    LEFT JOIN pg_type e ON e.oid = t.typelem AND t.typcategory = 'A' \
    WHERE a.attrelid = ANY (ARRAY(SELECT oid FROM wanted)) AND a.attnum > 0 AND NOT a.attisdropped \
    ORDER BY a.attnum";

/// Queries the unique indexes, primary key first. A deferrable one is the key only if it is the
/// primary key and no other can be.
const KEYS: &str = "\
    SELECT i.indrelid AS oid, c.relname::text AS name, \
    bool_and(a.attnotnull) AND (i.indimmediate OR i.indisprimary) AS is_key, \
    NOT i.indimmediate AS is_deferrable, \
    array_agg(a.attname::text ORDER BY k.at) AS columns \
    FROM pg_index i JOIN pg_class c ON c.oid = i.indexrelid \
    CROSS JOIN LATERAL unnest(i.indkey::int2[]) WITH ORDINALITY AS k (number, at) \
    JOIN pg_attribute a ON a.attrelid = i.indrelid AND a.attnum = k.number \
    WHERE i.indrelid = ANY (ARRAY(SELECT oid FROM wanted)) \
    AND i.indisunique AND i.indisvalid AND i.indpred IS NULL AND i.indexprs IS NULL \
    AND k.at <= COALESCE((to_jsonb(i)->>'indnkeyatts')::int, i.indnatts) \
    GROUP BY i.indrelid, i.indexrelid, c.relname, i.indisprimary, i.indimmediate \
    ORDER BY i.indimmediate DESC, i.indisprimary DESC, i.indexrelid";

/// The extension that the table `c` belongs to.
const EXTENSION: &str = "\
    (SELECT e.extname::text FROM pg_depend d JOIN pg_extension e ON e.oid = d.refobjid \
    WHERE d.classid = 'pg_class'::regclass AND d.objid = c.oid AND d.deptype = 'e') AS extension";

/// The scale of `money` under the session's `lc_monetary`. There is none if a point separates
/// thousands there, so that `1.50` would be read as 150.
const MONEY_SCALE: &str = "CASE WHEN 1000000::money::text NOT LIKE '%.000.%' THEN scale(1::money::numeric) END AS money_scale";

const PARENTS: &str = "\
    SELECT f.conrelid AS oid, n.nspname::text AS schema, c.relname::text AS name FROM pg_constraint f \
    JOIN pg_class c ON c.oid = f.confrelid JOIN pg_namespace n ON n.oid = c.relnamespace \
    WHERE f.contype = 'f' AND f.conrelid = ANY (ARRAY(SELECT oid FROM wanted))";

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

/// Describes a table. Returns `None` if it does not exist.
pub(crate) async fn describe(
    client: &Client,
    name: &SqlTableName,
) -> Result<Option<SqlTargetTable>, ConnectorError> {
    let mut tables = describe_all(client, std::slice::from_ref(name), false).await?;
    Ok(tables.pop().flatten())
}

/// Describes tables in one round trip.
pub(super) async fn describe_all(
    client: &Client,
    names: &[SqlTableName],
    accepts_unlogged: bool,
) -> Result<Vec<Option<SqlTargetTable>>, ConnectorError> {
    // I12: the definition comes first, so that a change between these queries is noticed later.
    let relations = format!(
        "SELECT c.oid, n.nspname::text AS schema, c.relkind::text AS kind, c.relpersistence = 'u' AS is_unlogged, \
         row_security_active(c.oid) OR NOT has_any_column_privilege(c.oid, 'INSERT') AS forbids_copy, \
         {EXTENSION}, {MONEY_SCALE}, {DEFINITION} FROM wanted LEFT JOIN pg_class c USING (oid) \
         LEFT JOIN pg_namespace n ON n.oid = c.relnamespace ORDER BY at"
    );
    let ids = "SELECT oid FROM wanted ORDER BY at";
    let queries = [
        &*relations,
        COLUMNS,
        KEYS,
        PARENTS,
        SIDE_EFFECTS,
        POLICIES,
        ids,
    ]
    .map(|query| format!("{WANTED} {query}"));

    let quoted_names: Vec<_> = names.iter().map(|name| name.quoted(quoted)).collect();
    let values = [(&quoted_names as _, Type::TEXT_ARRAY)];
    let requests: Vec<_> = queries
        .iter()
        .map(|query| client.query_typed(query, &values))
        .collect();
    let results: Result<Vec<_>, _> = pipeline(requests).await.into_iter().collect();
    let results = results.map_err(connector_error)?;
    let [relations, columns, keys, parents, effects, policies, ids] = &results[..] else {
        unreachable!("each query has a result")
    };

    let catalog = CatalogRows {
        columns: by_table(columns),
        keys: by_table(keys),
        parents: by_table(parents),
        effects: by_table(effects),
        policies: by_table(policies),
    };
    let mut tables = Vec::with_capacity(names.len());
    for ((name, relation), last) in names.iter().zip(relations).zip(ids) {
        let Some(id) = relation.get::<_, Option<u32>>("oid") else {
            tables.push(None);
            continue;
        };
        if last.get::<_, Option<u32>>("oid") != Some(id) {
            let message = format!("table `{name}` was dropped or replaced while it was being read");
            return Err(ConnectorError::new(ErrorKind::Unavailable, message));
        }

        ensure_durable_table(name, relation, accepts_unlogged)?;
        let table = catalog.table(id, name, relation);
        tables.push(Some(table.map_err(connector_error)?));
    }
    Ok(tables)
}

type RowsByTable<'a> = HashMap<u32, Vec<&'a Row>>;

fn by_table(rows: &[Row]) -> RowsByTable<'_> {
    let mut by_table = RowsByTable::new();
    for row in rows {
        by_table.entry(row.get("oid")).or_default().push(row);
    }
    by_table
}

/// The results of the queries about some tables.
struct CatalogRows<'a> {
    columns: RowsByTable<'a>,
    keys: RowsByTable<'a>,
    parents: RowsByTable<'a>,
    effects: RowsByTable<'a>,
    policies: RowsByTable<'a>,
}

impl CatalogRows<'_> {
    fn table(
        &self,
        id: u32,
        name: &SqlTableName,
        relation: &Row,
    ) -> Result<SqlTargetTable, tokio_postgres::Error> {
        let name = SqlTableName {
            schema: Some(relation.try_get("schema")?),
            table: name.table.clone(),
        };
        let money_scale = relation.try_get("money_scale")?;
        let columns = self.columns.get(&id).into_iter().flatten();
        let columns = columns
            .map(|row| parse_column(row, money_scale))
            .collect::<Result<_, _>>()?;

        let sql = name.quoted(quoted);
        let mut table = SqlTargetTable::new(name, sql, columns);
        table.definition_hash = definition_hash(relation);
        // A COPY that fails to start breaks the connection, and with it the writes to other tables.
        table.extension = relation.try_get("extension")?;
        table.allows_bulk_load = !relation.try_get::<_, bool>("forbids_copy")?;

        for row in self.keys.get(&id).into_iter().flatten() {
            if row.get("is_key") && table.key_index.is_none() {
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
        for row in self.parents.get(&id).into_iter().flatten() {
            let parent = format!("{}.{}", quoted(row.get("schema")), quoted(row.get("name")));
            table.parents.push(parent);
        }
        for row in self.effects.get(&id).into_iter().flatten() {
            add_side_effects(row, &mut table)?;
        }
        for row in self.policies.get(&id).into_iter().flatten() {
            add_policies(row, &mut table)?;
        }
        Ok(table)
    }
}

fn ensure_durable_table(
    name: &SqlTableName,
    relation: &Row,
    accepts_unlogged: bool,
) -> Result<(), ConnectorError> {
    let (message, remedy) = if !matches!(relation.get("kind"), "r" | "p") {
        (
            format!("`{name}` is not a table"),
            "set `table` to the name of a table".to_owned(),
        )
    } else if relation.get("is_unlogged") && !accepts_unlogged {
        // I3: a confirmed row must survive a crash of the server.
        let schema = quoted(relation.get("schema"));
        (
            format!("the table `{name}` is UNLOGGED, so a server crash would empty it"),
            format!("ALTER TABLE {schema}.{} SET LOGGED", quoted(&name.table)),
        )
    } else {
        return Ok(());
    };
    Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message).with_remedy(remedy))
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
        .query_typed(query, &[(&table.sql, Type::TEXT)])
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
    let rows = client.query_typed(query, &[(&table.sql, Type::TEXT)]).await;
    let index = |row: &Row| {
        let columns = row.get::<_, Vec<String>>(2).into_iter().map(Text::from);
        IndexDefinition::new(row.get::<_, String>(0), columns.collect(), row.get(1))
    };
    Ok(rows.map_err(connector_error)?.iter().map(index).collect())
}

fn parse_column(
    row: &Row,
    money_scale: Option<i32>,
) -> Result<sink::table::SqlTableColumn, tokio_postgres::Error> {
    let kind = column_type::column_kind(row.try_get("kind")?, row.try_get("category")?);
    let mut definition = Column::new(row.try_get::<_, String>("name")?, kind);
    definition.list = row.try_get("is_list")?;
    definition.nullable = !row.try_get::<_, bool>("is_required")?;
    definition.native = row.try_get::<_, String>("native")?.into();
    (definition.size, definition.scale) =
        column_type::size_and_scale(kind, row.try_get("kind")?, &definition.native);
    if definition.native.trim_end_matches("[]") == "money" {
        definition.scale = money_scale;
    }

    let domain = column_type::domain(&definition);
    let mut column =
        sink::table::SqlTableColumn::new(definition, domain, row.try_get("type_name")?);
    column.is_nested = column.spec.list || row.try_get("is_composite")?;
    column.ignores_case = row.try_get("ignores_case")?;
    column.sequence = row.try_get("sequence")?;
    column.has_default = row.try_get("has_default")?;
    if row.try_get("is_generated")? {
        column.writability = ColumnWritability::Never;
    } else if row.try_get::<_, &str>("identity")? == "a" {
        column.writability = ColumnWritability::Once;
    }
    Ok(column)
}
