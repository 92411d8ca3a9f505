//! Reads the schema of a MySQL or MariaDB database from `information_schema`.

use std::collections::BTreeMap;

use super::parse_default;
use crate::{
    schema::{
        CheckConstraint, ColumnCounter, ColumnDefault, DatabaseEngine, DatabaseProperties,
        DatabaseSchema, ForeignKey, IndexMethod, IndexPart, IndexRole, SchemaColumn, SchemaIndex,
        SchemaObject, SchemaTable, TableName,
    },
    session::{MigrationError, SchemaSession, first_text, text},
    token::{backquote, tokenize},
};

const TABLES: &str = "SELECT TABLE_NAME, TABLE_TYPE, TABLE_COMMENT, AUTO_INCREMENT, CREATE_OPTIONS \
    FROM information_schema.TABLES WHERE TABLE_SCHEMA = database()";

const COLUMNS: &str = "SELECT TABLE_NAME, COLUMN_NAME, COLUMN_TYPE, IS_NULLABLE, COLUMN_DEFAULT, EXTRA, \
    GENERATION_EXPRESSION, COLLATION_NAME, COLUMN_COMMENT \
    FROM information_schema.COLUMNS WHERE TABLE_SCHEMA = database() ORDER BY ORDINAL_POSITION";

/// MariaDB shows the rules only to a user who has a privilege other than `SELECT`.
const FOREIGN_KEYS: &str = "SELECT k.TABLE_NAME, k.CONSTRAINT_NAME, COLUMN_NAME, \
    nullif(REFERENCED_TABLE_SCHEMA, database()), k.REFERENCED_TABLE_NAME, REFERENCED_COLUMN_NAME, DELETE_RULE, UPDATE_RULE \
    FROM information_schema.KEY_COLUMN_USAGE k LEFT JOIN (SELECT DISTINCT CONSTRAINT_NAME, TABLE_NAME, DELETE_RULE, UPDATE_RULE \
        FROM information_schema.REFERENTIAL_CONSTRAINTS WHERE CONSTRAINT_SCHEMA = database()) r \
    ON r.CONSTRAINT_NAME = k.CONSTRAINT_NAME AND r.TABLE_NAME = k.TABLE_NAME \
    WHERE k.TABLE_SCHEMA = database() AND REFERENCED_COLUMN_NAME IS NOT NULL \
    ORDER BY k.CONSTRAINT_NAME, ORDINAL_POSITION";

const MARIADB_CHECKS: &str = "SELECT TABLE_NAME, CONSTRAINT_NAME, CHECK_CLAUSE \
    FROM information_schema.CHECK_CONSTRAINTS WHERE CONSTRAINT_SCHEMA = database() ORDER BY 2";

const MYSQL_CHECKS: &str = "SELECT TABLE_NAME, CONSTRAINT_NAME, CHECK_CLAUSE, ENFORCED \
    FROM information_schema.CHECK_CONSTRAINTS JOIN information_schema.TABLE_CONSTRAINTS USING (CONSTRAINT_SCHEMA, CONSTRAINT_NAME) \
    WHERE CONSTRAINT_SCHEMA = database() AND CONSTRAINT_TYPE = 'CHECK' ORDER BY 2";

/// Triggers are listed in the order in which they fire.
const OBJECTS: [&str; 3] = [
    "SELECT lower(ROUTINE_TYPE), ROUTINE_NAME FROM information_schema.ROUTINES WHERE ROUTINE_SCHEMA = database() ORDER BY 1, 2",
    "SELECT 'trigger', TRIGGER_NAME, EVENT_OBJECT_TABLE FROM information_schema.TRIGGERS WHERE TRIGGER_SCHEMA = database() ORDER BY 3, ACTION_ORDER, 2",
    "SELECT 'event', EVENT_NAME FROM information_schema.EVENTS WHERE EVENT_SCHEMA = database() ORDER BY 2",
];

type Tables = BTreeMap<String, SchemaTable>;

pub(super) async fn read(
    session: &mut dyn SchemaSession,
) -> Result<DatabaseSchema, MigrationError> {
    let server = session
        .run("SELECT version(), database(), @@collation_database")
        .await?;
    let is_mariadb = first_text(&server, 0).contains("MariaDB");
    if !is_mariadb {
        // Otherwise a table's counter may be a day old.
        session
            .run("SET information_schema_stats_expiry = 0")
            .await?;
    }

    let mut schema = DatabaseSchema {
        default_schema: Some(first_text(&server, 1).to_owned()),
        database: DatabaseProperties {
            name: first_text(&server, 1).to_owned(),
            collation: first_text(&server, 2).to_owned(),
            ..DatabaseProperties::default()
        },
        is_mariadb,
        ..DatabaseSchema::default()
    };
    let mut tables = Tables::new();
    let mut counters = BTreeMap::new();
    for row in session.run(TABLES).await? {
        let name = text(&row, 0);
        if let kind @ ("VIEW" | "SEQUENCE") = text(&row, 1) {
            schema.objects.push(object(&kind.to_lowercase(), name, ""));
        } else {
            counters.insert(name.to_owned(), text(&row, 3).parse().ok());
            tables.insert(name.to_owned(), parse_table(&row));
        }
    }
    schema.objects.sort_by(|a, b| a.name.cmp(&b.name));

    for row in session.run(COLUMNS).await? {
        if let Some(table) = tables.get_mut(text(&row, 0)) {
            let next = counters[text(&row, 0)];
            table.columns.push(parse_column(&row, next, is_mariadb));
        }
    }
    read_indexes(session, &mut tables, is_mariadb).await?;
    read_constraints(session, &mut tables, is_mariadb).await?;
    schema.tables = tables.into_values().collect();

    for query in OBJECTS {
        for row in session.run(query).await? {
            schema
                .objects
                .push(object(text(&row, 0), text(&row, 1), text(&row, 2)));
        }
    }
    schema.hidden = hidden_kinds(session, first_text(&server, 1)).await?;
    Ok(schema)
}

/// Returns the kinds of object that the user has no privilege for in a database.
async fn hidden_kinds(
    session: &mut dyn SchemaSession,
    database: &str,
) -> Result<Vec<(&'static str, &'static str)>, MigrationError> {
    let grants = session.run("SHOW GRANTS").await?;
    let has = |privilege: &str| {
        grants.iter().any(|row| {
            let (granted, scope) = text(row, 0).split_once(" ON ").unwrap_or_default();
            covers(scope, database)
                && (granted.contains(privilege) || granted.contains("ALL PRIVILEGES"))
        })
    };

    let mut kinds = vec![
        ("triggers", "TRIGGER"),
        ("events", "EVENT"),
        ("routines", "EXECUTE"),
    ];
    kinds.retain(|(_, privilege)| !has(privilege));
    Ok(kinds)
}

/// Returns whether the scope of a grant, such as `` `shop`.* ``, is a whole database. Of patterns,
/// only those that end in `%` are understood.
fn covers(scope: &str, database: &str) -> bool {
    let Some((name, _)) = scope.split_once(".* ") else {
        return false;
    };
    let name = name.trim_matches(['`', '"']).replace("\\_", "_");
    name == "*"
        || name == database
        || name
            .strip_suffix('%')
            .is_some_and(|prefix| database.starts_with(prefix))
}

fn object(kind: &str, name: &str, table: &str) -> SchemaObject {
    SchemaObject {
        kind: kind.to_owned(),
        name: TableName::bare(name),
        table: non_empty(table).map(|table| TableName::bare(&table)),
        reads: Vec::new(),
    }
}

fn non_empty(text: &str) -> Option<String> {
    (!text.is_empty()).then(|| text.to_owned())
}

/// MySQL's catalog escapes an expression as if it were in a string.
fn unescape(expression: &str, is_mariadb: bool) -> String {
    if is_mariadb {
        return expression.to_owned();
    }

    let mut plain = String::new();
    let mut chars = expression.chars().peekable();
    while let Some(c) = chars.next() {
        let escaped = chars.next_if(|next| c == '\\' && matches!(next, '\\' | '\''));
        plain.push(escaped.unwrap_or(c));
    }
    plain
}

fn parse_table(row: &[Option<String>]) -> SchemaTable {
    let mut traits = Vec::new();
    if text(row, 1) == "SYSTEM VERSIONED" {
        traits.push("system versioning".to_owned());
    }
    if text(row, 4).contains("partitioned") {
        traits.push("partitioning".to_owned());
    }
    SchemaTable {
        name: TableName::bare(text(row, 0)),
        comment: non_empty(text(row, 2)),
        traits,
        ..SchemaTable::default()
    }
}

fn parse_column(row: &[Option<String>], next: Option<i128>, is_mariadb: bool) -> SchemaColumn {
    let data_type = text(row, 2);
    let extra = text(row, 5).to_lowercase();

    // MariaDB prints every default as SQL. MySQL prints the text of a constant as it is.
    let default = row[4].as_deref().and_then(|default| {
        let is_sql = is_mariadb
            || extra.contains("default_generated")
            || data_type.starts_with("bit")
            || (data_type.contains("binary") && default.starts_with("0x"));
        if is_sql {
            parse_default(&unescape(default, is_mariadb), DatabaseEngine::Mysql)
        } else {
            Some(ColumnDefault::Constant(default.to_owned()))
        }
    });

    SchemaColumn {
        name: text(row, 1).to_owned(),
        data_type: data_type.to_owned(),
        is_not_null: text(row, 3) == "NO",
        default,
        counter: extra.contains("auto_increment").then_some(ColumnCounter {
            is_always: false,
            next,
        }),
        generated: non_empty(&unescape(text(row, 6), is_mariadb)),
        tracks_updates: extra.contains("on update"),
        collation: non_empty(text(row, 7)),
        comment: non_empty(text(row, 8)),
    }
}

async fn read_indexes(
    session: &mut dyn SchemaSession,
    tables: &mut Tables,
    is_mariadb: bool,
) -> Result<(), MigrationError> {
    let expression = if is_mariadb { "NULL" } else { "EXPRESSION" };
    let query = format!(
        "SELECT TABLE_NAME, INDEX_NAME, NON_UNIQUE, INDEX_TYPE, COLUMN_NAME, SUB_PART, COLLATION, {expression} \
         FROM information_schema.STATISTICS WHERE TABLE_SCHEMA = database() ORDER BY INDEX_NAME, SEQ_IN_INDEX"
    );

    for row in session.run(&query).await? {
        let Some(table) = tables.get_mut(text(&row, 0)) else {
            continue;
        };
        let mut part = match &row[4] {
            Some(column) => IndexPart::column(column),
            None => IndexPart::expression(unescape(text(&row, 7), is_mariadb)),
        };
        part.prefix = text(&row, 5).parse().ok();
        part.is_descending = text(&row, 6) == "D";

        let name = text(&row, 1);
        match table.indexes.last_mut() {
            Some(index) if index.name == name => index.parts.push(part),
            _ => table.indexes.push(SchemaIndex {
                name: name.to_owned(),
                role: match (name, text(&row, 2)) {
                    ("PRIMARY", _) => IndexRole::PrimaryKey,
                    (_, "0") => IndexRole::UniqueConstraint,
                    _ => IndexRole::Plain,
                },
                method: match text(&row, 3) {
                    "BTREE" | "HASH" => IndexMethod::Btree,
                    "FULLTEXT" => IndexMethod::FullText,
                    other => IndexMethod::Other(other.to_lowercase()),
                },
                parts: vec![part],
                ..SchemaIndex::default()
            }),
        }
    }
    Ok(())
}

async fn read_constraints(
    session: &mut dyn SchemaSession,
    tables: &mut Tables,
    is_mariadb: bool,
) -> Result<(), MigrationError> {
    for row in session.run(FOREIGN_KEYS).await? {
        let Some(table) = tables.get_mut(text(&row, 0)) else {
            continue;
        };
        let keys = &mut table.foreign_keys;
        if keys.last().is_none_or(|key| key.name != text(&row, 1)) {
            // InnoDB makes no difference between the two, and the servers' defaults differ.
            let action = |index| text(&row, index).replace("RESTRICT", "NO ACTION");
            keys.push(ForeignKey {
                name: text(&row, 1).to_owned(),
                parent: (text(&row, 3).to_owned(), text(&row, 4).to_owned()).into(),
                on_delete: action(6),
                on_update: action(7),
                ..ForeignKey::default()
            });
        }
        if let Some(key) = keys.last_mut() {
            key.columns.push(text(&row, 2).to_owned());
            key.parent_columns.push(text(&row, 5).to_owned());
        }
    }

    for table in tables.values_mut() {
        if table
            .foreign_keys
            .iter()
            .any(|key| key.on_delete.is_empty())
        {
            read_actions(session, table).await?;
        }
    }

    let query = if is_mariadb {
        MARIADB_CHECKS
    } else {
        MYSQL_CHECKS
    };
    for row in session.run(query).await? {
        if let Some(table) = tables.get_mut(text(&row, 0)) {
            table.checks.push(CheckConstraint {
                name: text(&row, 1).to_owned(),
                expression: unescape(text(&row, 2), is_mariadb),
                is_not_valid: text(&row, 3) == "NO",
            });
        }
    }
    Ok(())
}

/// Reads the actions of a table's foreign keys from its definition.
async fn read_actions(
    session: &mut dyn SchemaSession,
    table: &mut SchemaTable,
) -> Result<(), MigrationError> {
    let rows = session
        .run(&format!(
            "SHOW CREATE TABLE {}",
            backquote(&table.name.name)
        ))
        .await?;
    let tokens = tokenize(first_text(&rows, 1), DatabaseEngine::Mysql);

    for key in &mut table.foreign_keys {
        let clause = tokens
            .split(|token| token.is("CONSTRAINT"))
            .find(|clause| matches!(clause, [name, kind, ..] if name.value == key.name && kind.is("FOREIGN")))
            .unwrap_or_default();
        let action = |event: &str| {
            let words = clause
                .windows(4)
                .find(|words| words[0].is("ON") && words[1].is(event));
            match words {
                Some([.., action, _]) if action.is("CASCADE") => "CASCADE".to_owned(),
                Some([.., action, value]) if action.is("SET") => format!("SET {}", value.value),
                _ => "NO ACTION".to_owned(),
            }
        };
        key.on_delete = action("DELETE");
        key.on_update = action("UPDATE");
    }
    Ok(())
}
