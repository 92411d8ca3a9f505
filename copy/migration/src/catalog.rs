//! Reads a database's schema from its catalog.

mod garbled_text;
mod linked_table;
mod mysql;
mod sqlite;

use std::time::Duration;

use crate::{
    schema::{ClockPart, ColumnDefault, DatabaseEngine, DatabaseSchema},
    session::{MigrationError, SchemaSession, first_text, text},
    token::{SqlToken, TokenKind, split_group, tokenize},
};

/// The table in which Hermod's sinks keep their offsets.
pub(crate) const OFFSET_TABLE: &str = "hermod_tokens";

/// How often PostgreSQL's catalog is tried while an application has locked a table.
const LOCK_ATTEMPTS_MAX: u32 = 8;
const LOCK_PAUSE: Duration = Duration::from_millis(300);

/// Reads the schema of the session's database.
pub async fn read_schema(
    session: &mut dyn SchemaSession,
    engine: DatabaseEngine,
) -> Result<DatabaseSchema, MigrationError> {
    let mut schema = match engine {
        DatabaseEngine::Postgres => read_postgres(session).await?,
        DatabaseEngine::Mysql => {
            let mut schema = mysql::read(session).await?;
            linked_table::mark(session, &mut schema.tables).await?;
            for table in schema.tables.iter_mut().filter(|table| !table.is_foreign) {
                garbled_text::restore(session, table).await?;
            }
            schema
        }
        DatabaseEngine::Sqlite => sqlite::read(session).await?,
    };
    schema.engine = engine;
    schema
        .tables
        .retain(|table| table.name.name != OFFSET_TABLE);
    Ok(schema)
}

async fn read_postgres(session: &mut dyn SchemaSession) -> Result<DatabaseSchema, MigrationError> {
    let mut attempts = 1;
    loop {
        match session.run(include_str!("catalog/postgres.sql")).await {
            Err(error)
                if error.code.as_deref() == Some("55P03") && attempts < LOCK_ATTEMPTS_MAX =>
            {
                attempts += 1;
                tokio::time::sleep(LOCK_PAUSE).await;
            }
            result => {
                let rows = result?;
                let document = rows.last().map_or("", |row| text(row, 0));
                let mut schema: DatabaseSchema = serde_json::from_str(document)?;
                schema.default_schema =
                    Some(first_text(&rows, 0).to_owned()).filter(|it| !it.is_empty());
                first_text(&rows, 1).clone_into(&mut schema.search_path);
                return Ok(schema);
            }
        }
    }
}

/// Recognizes the defaults of MySQL and SQLite that mean the same in any database.
fn parse_default(sql: &str, engine: DatabaseEngine) -> Option<ColumnDefault> {
    let all = tokenize(sql, engine);
    let mut tokens = &all[..];
    while let Some((inner, [])) = split_group(tokens) {
        tokens = inner;
    }

    if let Some(clock) = parse_clock(tokens, engine) {
        return Some(clock);
    }

    let is_number =
        |token: &SqlToken| token.kind == TokenKind::Number && token.value.parse::<f64>().is_ok();
    let is_string = |token: &SqlToken| token.kind == TokenKind::String;
    Some(match tokens {
        [word] if word.is("NULL") => return None,
        [word] if word.is("TRUE") => ColumnDefault::Constant("1".to_owned()),
        [word] if word.is("FALSE") => ColumnDefault::Constant("0".to_owned()),
        [name, _, close] if name.is("uuid") && close.is(")") => ColumnDefault::RandomUuid,
        [value] if is_string(value) || is_number(value) => {
            ColumnDefault::Constant(value.value.clone())
        }
        // SQLite takes a name for a string here.
        [value] if value.is_name() && engine == DatabaseEngine::Sqlite => {
            ColumnDefault::Constant(value.value.clone())
        }
        [value] if value.kind == TokenKind::Number && value.value.starts_with("0x") => {
            ColumnDefault::Hex(value.value[2..].to_owned())
        }
        [sign, value] if sign.is_any(&["-", "+"]) && is_number(value) => {
            ColumnDefault::Constant(format!("{}{}", sign.value, value.value))
        }
        [mark, value] if mark.is("x") && is_string(value) => {
            ColumnDefault::Hex(value.value.clone())
        }
        [mark, value] if mark.is("b") && is_string(value) => {
            ColumnDefault::Constant(u64::from_str_radix(&value.value, 2).ok()?.to_string())
        }
        [charset, value] if charset.value.starts_with('_') && is_string(value) => {
            ColumnDefault::Constant(value.value.clone())
        }
        _ => ColumnDefault::Expression(sql.to_owned()),
    })
}

fn parse_clock(tokens: &[SqlToken], engine: DatabaseEngine) -> Option<ColumnDefault> {
    let (name, rest) = tokens
        .split_first()
        .filter(|(name, _)| name.kind == TokenKind::Word)?;
    let arguments = match split_group(rest) {
        Some((arguments, [])) => arguments,
        None if rest.is_empty() => rest,
        _ => return None,
    };
    let name = name.value.to_lowercase();
    let is_now = |token: &SqlToken| token.value.eq_ignore_ascii_case("now");

    let part = match (&*name, arguments) {
        (
            "current_timestamp" | "now" | "localtime" | "localtimestamp" | "utc_timestamp",
            [] | [_],
        ) => ClockPart::Timestamp,
        ("current_date" | "curdate" | "utc_date", []) => ClockPart::Date,
        ("current_time" | "curtime" | "utc_time", [] | [_]) => ClockPart::Time,
        ("datetime", [when]) if is_now(when) => ClockPart::Timestamp,
        ("date", [when]) if is_now(when) => ClockPart::Date,
        ("time", [when]) if is_now(when) => ClockPart::Time,
        // How Django writes SQLite's clock with milliseconds.
        ("strftime", [format, _, when]) if format.value == "%Y-%m-%d %H:%M:%f" && is_now(when) => {
            ClockPart::Timestamp
        }
        _ => return None,
    };
    Some(ColumnDefault::Now {
        part,
        is_utc: engine == DatabaseEngine::Sqlite || name.starts_with("utc_"),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_constants_and_clocks_are_recognized() {
        let constant = |text: &str| Some(ColumnDefault::Constant(text.to_owned()));
        let expression = |text: &str| Some(ColumnDefault::Expression(text.to_owned()));
        let clock = |part| Some(ColumnDefault::Now { part, is_utc: true });
        for (sql, expected) in [
            ("('it''s')", constant("it's")),
            ("-1.5", constant("-1.5")),
            ("b'101'", constant("5")),
            ("NULL", None),
            ("'NULL'", constant("NULL")),
            ("current_timestamp(6)", clock(ClockPart::Timestamp)),
            ("date('now')", clock(ClockPart::Date)),
            ("now() + 1", expression("now() + 1")),
            ("('a') || ('b')", expression("('a') || ('b')")),
        ] {
            assert_eq!(
                parse_default(sql, DatabaseEngine::Sqlite),
                expected,
                "{sql}"
            );
        }
    }
}
