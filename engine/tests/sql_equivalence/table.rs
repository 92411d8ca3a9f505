//! Random input tables, with the columns `id`, `k` (a key), `v` (a number) and `at`.

use hermod_sdk::Message;
use jiff::{Timestamp, tz::Offset};
use rand::{RngExt as _, rngs::StdRng, seq::IndexedRandom as _};
use serde_json::{Value, json};

/// Unix times shortly before the clocks changed in New York, in March and November 2025.
const SPRING: i64 = 1_741_392_000;
const FALL: i64 = 1_761_955_200;

/// Cells, as JSON. An empty one is a missing field.
const KEYS: [&str; 10] = [
    "",
    "null",
    "7",
    "7.0",
    r#""7""#,
    r#""007""#,
    r#""7.0""#,
    "-1.5",
    r#""-1.5""#,
    r#""a""#,
];
const NUMBERS: [&str; 11] = [
    "",
    "null",
    "9",
    "10",
    r#""9""#,
    r#""100""#,
    r#""1.234""#,
    "-0.25",
    "1e30",
    "1e-20",
    "9007199254740993",
];

#[derive(Clone, Copy, PartialEq, Eq)]
enum TableFormat {
    Json,
    Csv,
    CsvWithDecimalComma,
}

pub(super) struct RandomTable {
    format: TableFormat,
    /// The rows in source order. The thousands of an `id` are the number of the table.
    pub(super) rows: Vec<Value>,
}

impl RandomTable {
    /// Generates rows that are out of order by up to `disorder_hours`, and a few that are weeks late.
    pub(super) fn generate(side: usize, disorder_hours: i64, rng: &mut StdRng) -> Self {
        let formats = [
            TableFormat::Json,
            TableFormat::Json,
            TableFormat::Csv,
            TableFormat::CsvWithDecimalComma,
        ];
        let format = *formats.choose(rng).unwrap();

        let mut rows = Vec::new();
        for start in [SPRING, FALL] {
            let mut hour = 0;
            for _ in 0..rng.random_range(0..40) {
                hour += rng.random_range(0..4);
                let second = if !rows.is_empty() && rng.random_bool(0.05) {
                    SPRING - 1000 * 3600
                } else {
                    start + (hour - rng.random_range(0..=disorder_hours)) * 3600
                };

                let mut row =
                    json!({"id": side * 1000 + rows.len(), "at": spell_time(second, rng)});
                for (column, cells) in [("k", &KEYS[..]), ("v", &NUMBERS[..])] {
                    match serde_json::from_str(cells.choose(rng).unwrap()) {
                        Ok(Value::Number(number)) if format != TableFormat::Json => {
                            row[column] = number.to_string().into();
                        }
                        Ok(value) => row[column] = value,
                        Err(_) => {}
                    }
                }
                rows.push(row);
            }
        }
        Self { format, rows }
    }

    /// Returns the source's `decode` setting.
    pub(super) fn decoding(&self) -> Option<Value> {
        (self.format != TableFormat::Json).then(|| {
            json!({
                "format": "csv", "delimiter": ";", "header_line": 1,
                "null_if_empty": self.rows.len().is_multiple_of(2),
                "decimal_comma": self.format == TableFormat::CsvWithDecimalComma
            })
        })
    }

    pub(super) fn messages(&self) -> impl Iterator<Item = Message> {
        self.rows
            .iter()
            .map(|row| Message::new(row["id"].to_string(), self.encode(row)))
    }

    fn encode(&self, row: &Value) -> String {
        let [id, key, mut number, at] = ["id", "k", "v", "at"].map(|column| match &row[column] {
            Value::Null => String::new(),
            Value::String(text) => text.clone(),
            other => other.to_string(),
        });
        match self.format {
            TableFormat::Json => return row.to_string(),
            TableFormat::Csv => {}
            TableFormat::CsvWithDecimalComma => number = number.replace('.', ","),
        }
        format!("id;k;v;at\n{id};{key};{number};{at}\n")
    }
}

fn spell_time(second: i64, rng: &mut StdRng) -> Value {
    let time = Timestamp::from_second(second).unwrap();
    match rng.random_range(0..4) {
        0 => second.into(),
        1 => time
            .display_with_offset(Offset::constant(-7))
            .to_string()
            .into(),
        2 => time.strftime("%F %T UTC").to_string().into(),
        _ => time.strftime("%a, %d %b %Y %T GMT").to_string().into(),
    }
}
