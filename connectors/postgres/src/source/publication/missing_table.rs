//! Explains why a configured name matches no table that can be captured.

use hermod_sdk::{ConnectorError, nearest};

use crate::source::scope::DEFAULT_SCHEMA;
use crate::{
    quote::{self, PgTableName, literal, table},
    source::catalog::PgCatalog,
};

/// I9: maximum number of relations that are searched for a similar name.
const CANDIDATES_MAX: usize = 10_000;

/// A table or view.
struct Relation {
    schema: String,
    name: String,
    /// `pg_class.relkind`.
    kind: String,
}

/// Describes what is wrong with `name`, which the configuration spells as `text`.
pub(super) async fn describe(
    catalog: &mut PgCatalog,
    text: &str,
    name: &PgTableName,
) -> Result<String, ConnectorError> {
    let schema = name.schema.as_deref().unwrap_or(DEFAULT_SCHEMA);
    if name.table == "*" {
        return Ok(format!(
            "`{text}` matches no table: the schema `{schema}` does not exist or has no logged tables"
        ));
    }
    if text.contains('*') {
        return Ok(format!("`{text}` matches no logged table"));
    }
    let relations = candidates(catalog, schema, &name.table).await?;
    let is_named = |relation: &&Relation| relation.schema == schema && relation.name == name.table;
    Ok(match relations.iter().find(is_named).map(|it| &*it.kind) {
        Some("r" | "p") => format!(
            "table `{text}` is UNLOGGED, so its changes are not in the WAL. Run ALTER TABLE {} SET LOGGED",
            table(schema, &name.table)
        ),
        Some("f") => {
            format!("`{text}` is a foreign table. Capture it on the server that stores it")
        }
        Some(_) => format!("`{text}` is a view. List the tables that it reads in `tables`"),
        None => match suggest(&relations, &name.table) {
            Some(similar) => format!("table `{text}` does not exist (did you mean `{similar}`?)"),
            None => format!("table `{text}` does not exist. Create it, or correct `tables`"),
        },
    })
}

/// Lists the relations called `name` in any schema, followed by the others in `schema`.
async fn candidates(
    catalog: &mut PgCatalog,
    schema: &str,
    name: &str,
) -> Result<Vec<Relation>, ConnectorError> {
    let (schema, name) = (literal(schema), literal(name));
    let rows = catalog
        .query(&format!(
            "SELECT n.nspname, c.relname, c.relkind FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace \
             WHERE c.relkind IN ('r', 'p', 'v', 'm', 'f') AND c.relpersistence <> 't' \
             AND (n.nspname = {schema} OR c.relname = {name}) \
             ORDER BY c.relname <> {name}, n.nspname, c.relname LIMIT {CANDIDATES_MAX}"
        ))
        .await?;
    let relations = rows.into_iter().filter_map(|row| {
        let [schema, name, kind] = row.try_into().ok()?;
        Some(Relation {
            schema: schema?,
            name: name?,
            kind: kind?,
        })
    });
    Ok(relations.collect())
}

/// Returns the table that `name` most likely means, spelled as `tables` accepts it.
fn suggest(relations: &[Relation], name: &str) -> Option<String> {
    let mut tables = relations.iter().filter(|it| matches!(&*it.kind, "r" | "p"));
    let names = tables.clone().map(|relation| &*relation.name);
    let other_case = names.clone().find(|other| other.eq_ignore_ascii_case(name));
    let similar = other_case.or_else(|| nearest(name, names))?;
    let relation = tables.find(|relation| relation.name == similar)?;
    let spell = |part: &str| {
        if part.contains(['.', '"']) {
            quote::name(part)
        } else {
            part.to_owned()
        }
    };
    Some(match &*relation.schema {
        DEFAULT_SCHEMA => spell(similar),
        schema => format!("{}.{}", spell(schema), spell(similar)),
    })
}
