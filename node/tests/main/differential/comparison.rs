//! Compares a table with its copy through the servers' own clients, using none of Hermod's code.

use serde_json::Value;

use super::{
    column_types::ValueClass,
    server::{Dialect, TestDatabaseServer},
    table::TableModel,
    target::TargetServer,
};

/// A row, with each value in a notation that both databases share.
type Row = Vec<Option<String>>;

/// Describes how a copy differs from its table. Columns that only the copy has are ignored.
pub(super) fn compare(
    source: &TestDatabaseServer,
    target: &TargetServer,
    database: &str,
    table: &TableModel,
) -> Result<(), String> {
    let source_row = row_expression(table, |name, class| {
        hex_expression(source.dialect(), name, class)
    });
    let target_row = row_expression(table, |name, class| match target {
        TargetServer::Sql(server) => hex_expression(server.dialect(), name, class),
        TargetServer::ClickHouse(_) => format!("coalesce('x' || hex(toString(`{name}`)), '-')"),
    });

    let query = format!("SELECT {source_row} FROM {}", table.name);
    let expected = parse_rows(&source.run(database, &query).unwrap(), table);
    let actual = match target.select(database, &table.name, &target_row) {
        Ok(output) => parse_rows(&output, table),
        // A sink need not create a table for which it has no rows.
        Err(error) if expected.is_empty() && is_missing_table(&error) => Vec::new(),
        Err(error) => return Err(format!("its copy cannot be read: {error}")),
    };
    if expected == actual {
        return Ok(());
    }
    let first = expected
        .iter()
        .zip(&actual)
        .take_while(|(a, b)| a == b)
        .count();
    Err(format!(
        "its copy has {} rows for {}, and they first differ in\n columns  {:?}\n source   {:?}\n copy     {:?}",
        actual.len(),
        expected.len(),
        table.compared_columns(),
        expected.get(first),
        actual.get(first),
    ))
}

pub(super) fn is_missing_table(error: &str) -> bool {
    error.contains("ERROR:  relation")
        || error.contains("ERROR 1146")
        || error.contains("(UNKNOWN_TABLE)")
}

/// Returns SQL for a whole row as one line.
fn row_expression(table: &TableModel, cell: impl Fn(&str, ValueClass) -> String) -> String {
    let cells: Vec<_> = table
        .compared_columns()
        .into_iter()
        .map(|(name, class)| cell(name, class))
        .collect();
    format!("concat_ws(' ', {})", cells.join(", "))
}

/// Returns the rows in sorted order, including duplicates.
fn parse_rows(output: &str, table: &TableModel) -> Vec<Row> {
    let columns = table.compared_columns();
    let parse_row = |line: &str| -> Row {
        let cells = line.split(' ').zip(&columns);
        cells
            .map(|(cell, (_, class))| Some(normalize(cell.strip_prefix('x')?, *class)))
            .collect()
    };
    let mut rows: Vec<Row> = output.lines().map(parse_row).collect();
    rows.sort();
    rows
}

/// Returns SQL for `x` and a value in hexadecimal, or `-` for NULL, which no client escapes.
fn hex_expression(dialect: Dialect, name: &str, class: ValueClass) -> String {
    let column: &str = &dialect.quote(name);
    if dialect == Dialect::Postgres {
        let bytes = match class {
            ValueClass::Bytes => column.to_owned(),
            ValueClass::Array => format!("convert_to(to_json({column})::text, 'UTF8')"),
            _ => format!("convert_to({column}::text, 'UTF8')"),
        };
        return format!("coalesce('x' || encode({bytes}, 'hex'), '-')");
    }
    let text = |value: &str| format!("CAST({value} AS CHAR CHARACTER SET utf8mb4)");
    let bytes = match class {
        ValueClass::Bytes => column.to_owned(),
        ValueClass::Number => text(&format!("{column} + 0")),
        // MySQL prints only six digits of a `float`.
        ValueClass::Real => text(&format!("{column} + 0e0")),
        _ => text(column),
    };
    format!("coalesce(concat('x', hex({bytes})), '-')")
}

/// Removes the differences in notation between the databases.
fn normalize(hex: &str, class: ValueClass) -> String {
    // MySQL does not pad the digits of a number, which a column may still hold before its type changes.
    if hex.len() % 2 == 1 {
        return format!("the number 0x{hex}");
    }
    let digits = (0..hex.len()).step_by(2);
    let bytes = digits.map(|at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap());
    let text = String::from_utf8(bytes.collect());
    let (Ok(text), false) = (text, class == ValueClass::Bytes) else {
        return hex.to_ascii_lowercase();
    };
    let without_trailing_zeros = |text: &str| {
        if text.contains('.') {
            text.trim_end_matches('0').trim_end_matches('.').to_owned()
        } else {
            text.to_owned()
        }
    };
    let normalized = match (class, text.as_str()) {
        (ValueClass::Number, "true") => Some("1".to_owned()),
        (ValueClass::Number, "false") => Some("0".to_owned()),
        (ValueClass::Number | ValueClass::Temporal, text) => {
            Some(without_trailing_zeros(text.trim_end_matches("+00")))
        }
        (ValueClass::Real, text) => text.parse::<f32>().ok().map(|value| format!("{value:e}")),
        (ValueClass::Double, text) => text.parse::<f64>().ok().map(|value| format!("{value:e}")),
        (ValueClass::Padded, text) => Some(text.trim_end_matches(' ').to_owned()),
        (ValueClass::Json | ValueClass::Array, text) => {
            serde_json::from_str::<Value>(text).ok().map(|mut value| {
                value.sort_all_objects();
                value.to_string()
            })
        }
        _ => None,
    };
    normalized.unwrap_or(text)
}

#[test]
fn normalizing_removes_only_differences_in_notation() {
    use ValueClass::{Double, Json, Number, Real, Temporal, Text};
    let normalized = |text: &str, class| {
        let hex: Vec<_> = text.bytes().map(|byte| format!("{byte:02X}")).collect();
        normalize(&hex.concat(), class)
    };
    for (class, a, b, are_equal) in [
        (Number, "10.500", "10.5", true),
        (Number, "100", "1", false),
        (Real, "0.10000000149011612", "0.1", true),
        (Double, "0.10000000149011612", "0.1", false),
        (
            Temporal,
            "2020-01-01 00:00:10.000000",
            "2020-01-01 00:00:10+00",
            true,
        ),
        (
            Temporal,
            "2020-01-01 00:00:10.000001",
            "2020-01-01 00:00:10",
            false,
        ),
        (Json, r#"{"b": 1, "a": 2}"#, r#"{"a":2,"b":1}"#, true),
        (Json, "9007199254740993", "9007199254740992", false),
        (Text, "a ", "a", false),
    ] {
        assert_eq!(
            normalized(a, class) == normalized(b, class),
            are_equal,
            "{a} {b}"
        );
    }
}
