//! Reads the schema of a SQLite file from its pragmas, and the rest from its `CREATE` statements.

mod statement;

use super::parse_default;
use crate::{
    schema::{
        ColumnCounter, DatabaseEngine, DatabaseSchema, ForeignKey, IndexPart, IndexRole,
        SchemaColumn, SchemaIndex, SchemaObject, SchemaTable, TableName,
    },
    session::{MigrationError, SchemaSession, text},
};

/// Virtual tables keep their contents in shadow tables, which are of no use elsewhere.
const ENTRIES: &str = "SELECT iif(sql LIKE 'CREATE VIRTUAL%', 'virtual table', type), name, tbl_name, sql FROM sqlite_schema \
    WHERE type <> 'index' AND name NOT LIKE 'sqlite\\_%' ESCAPE '\\' \
    AND name NOT IN (SELECT name FROM pragma_table_list WHERE type = 'shadow') ORDER BY 1, 2";

pub(super) async fn read(
    session: &mut dyn SchemaSession,
) -> Result<DatabaseSchema, MigrationError> {
    let mut schema = DatabaseSchema::default();
    for row in session.run(ENTRIES).await? {
        let name = TableName::bare(text(&row, 1));
        if text(&row, 0) != "table" {
            schema.objects.push(SchemaObject {
                kind: text(&row, 0).to_owned(),
                table: (text(&row, 0) == "trigger").then(|| TableName::bare(text(&row, 2))),
                name,
                reads: Vec::new(),
            });
            continue;
        }

        let mut table = SchemaTable {
            name,
            ..SchemaTable::default()
        };
        let key = read_columns(session, &mut table).await?;
        read_foreign_keys(session, &mut table).await?;
        statement::add_table_clauses(&mut table, text(&row, 3));
        read_indexes(session, &mut table, &key).await?;
        schema.tables.push(table);
    }

    read_counters(session, &mut schema.tables).await?;
    resolve_parents(&mut schema.tables);
    Ok(schema)
}

fn literal(name: &str) -> String {
    format!("'{}'", name.replace('\'', "''"))
}

/// Returns the columns of the primary key.
async fn read_columns(
    session: &mut dyn SchemaSession,
    table: &mut SchemaTable,
) -> Result<Vec<String>, MigrationError> {
    let query = format!(
        "SELECT name, type, \"notnull\", dflt_value, pk FROM pragma_table_xinfo({}) ORDER BY cid",
        literal(&table.name.name)
    );

    let mut key = Vec::new();
    for row in session.run(&query).await? {
        if let Ok(position @ 1..) = text(&row, 4).parse::<u32>() {
            key.push((position, text(&row, 0).to_owned()));
        }
        table.columns.push(SchemaColumn {
            name: text(&row, 0).to_owned(),
            data_type: text(&row, 1).to_owned(),
            is_not_null: text(&row, 2) == "1",
            default: row[3]
                .as_deref()
                .and_then(|sql| parse_default(sql, DatabaseEngine::Sqlite)),
            ..SchemaColumn::default()
        });
    }
    key.sort();
    Ok(key.into_iter().map(|(_, name)| name).collect())
}

/// Lists the keys in the order of their declaration.
async fn read_foreign_keys(
    session: &mut dyn SchemaSession,
    table: &mut SchemaTable,
) -> Result<(), MigrationError> {
    let query = format!(
        "SELECT seq, \"table\", \"from\", \"to\", on_delete, on_update FROM pragma_foreign_key_list({}) ORDER BY id DESC, seq",
        literal(&table.name.name)
    );

    for row in session.run(&query).await? {
        if text(&row, 0) == "0" {
            table.foreign_keys.push(ForeignKey {
                parent: TableName::bare(text(&row, 1)),
                on_delete: text(&row, 4).to_owned(),
                on_update: text(&row, 5).to_owned(),
                ..ForeignKey::default()
            });
        }
        if let Some(key) = table.foreign_keys.last_mut() {
            key.columns.push(text(&row, 2).to_owned());
            key.parent_columns.extend(row[3].clone());
        }
    }

    for key in &mut table.foreign_keys {
        key.name = format!("{}_{}_fkey", table.name, key.columns.join("_"));
    }
    Ok(())
}

async fn read_indexes(
    session: &mut dyn SchemaSession,
    table: &mut SchemaTable,
    key: &[String],
) -> Result<(), MigrationError> {
    let query = format!(
        "SELECT l.name, l.\"unique\", l.origin, x.name, x.desc, x.coll, s.sql \
         FROM pragma_index_list({}) l JOIN pragma_index_xinfo(l.name) x ON x.key \
         LEFT JOIN sqlite_schema s ON s.type = 'index' AND s.name = l.name ORDER BY l.name, x.seqno",
        literal(&table.name.name)
    );
    let rows = session.run(&query).await?;

    for rows in rows.chunk_by(|a, b| a[0] == b[0]) {
        let first = &rows[0];
        let mut index = SchemaIndex::default();
        for row in rows {
            let mut part = IndexPart::column(text(row, 3));
            part.is_expression = row[3].is_none();
            part.is_descending = text(row, 4) == "1";

            let inherited = table
                .column(&part.text)
                .and_then(|it| it.collation.as_deref());
            if !text(row, 5).eq_ignore_ascii_case(inherited.unwrap_or("BINARY")) {
                index.clauses.push(format!("COLLATE {}", text(row, 5)));
            }
            index.parts.push(part);
        }

        let columns: Vec<_> = index.parts.iter().map(|part| &*part.text).collect();
        (index.role, index.name) = match (text(first, 2), text(first, 1)) {
            ("pk", _) => (IndexRole::PrimaryKey, format!("{}_pkey", table.name)),
            ("u", _) => {
                let name = format!("{}_{}_key", table.name, columns.join("_"));
                (IndexRole::UniqueConstraint, name)
            }
            (_, "1") => (IndexRole::UniqueIndex, text(first, 0).to_owned()),
            _ => (IndexRole::Plain, text(first, 0).to_owned()),
        };
        statement::add_index_clauses(&mut index, text(first, 6));
        table.indexes.push(index);
    }

    // The only key without an index is another name for the `rowid`, which SQLite assigns.
    if let ([name], None) = (key, table.primary_key()) {
        table.indexes.push(SchemaIndex {
            name: format!("{}_pkey", table.name),
            role: IndexRole::PrimaryKey,
            parts: vec![IndexPart::column(name)],
            ..SchemaIndex::default()
        });
        for column in table
            .columns
            .iter_mut()
            .filter(|column| column.name == *name)
        {
            column.counter = Some(ColumnCounter::default());
        }
    }
    Ok(())
}

/// Reads how far the `AUTOINCREMENT` columns have counted, which may be beyond their highest value.
async fn read_counters(
    session: &mut dyn SchemaSession,
    tables: &mut [SchemaTable],
) -> Result<(), MigrationError> {
    let exists = "SELECT 1 FROM sqlite_schema WHERE name = 'sqlite_sequence'";
    if session.run(exists).await?.is_empty() {
        return Ok(());
    }

    for row in session.run("SELECT name, seq FROM sqlite_sequence").await? {
        let counters = tables
            .iter_mut()
            .filter(|table| table.name.name == text(&row, 0))
            .flat_map(|table| &mut table.columns)
            .filter_map(|column| column.counter.as_mut());
        for counter in counters {
            counter.next = text(&row, 1).parse::<i128>().ok().map(|last| last + 1);
        }
    }
    Ok(())
}

/// A foreign key may spell its parent in another case, and may omit the columns of a primary key.
fn resolve_parents(tables: &mut [SchemaTable]) {
    let parents = tables.to_vec();
    for key in tables.iter_mut().flat_map(|table| &mut table.foreign_keys) {
        let Some(parent) = parents
            .iter()
            .find(|table| table.name.name.eq_ignore_ascii_case(&key.parent.name))
        else {
            continue;
        };

        key.parent = parent.name.clone();
        if let Some(primary) = parent
            .primary_key()
            .filter(|_| key.parent_columns.is_empty())
        {
            key.parent_columns = primary.parts.iter().map(|part| part.text.clone()).collect();
        }
    }
}
