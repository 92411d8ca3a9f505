//! Generates inserts, updates and deletes. None of them can violate a key.

use super::Generator;
use crate::differential::table::{ColumnModel, KeyKind, TableModel};

impl Generator {
    /// Returns a transaction that writes to several tables, and is sometimes rolled back.
    pub(super) fn transaction(&mut self, tables: &mut [TableModel]) -> String {
        let writes = (0..=self.roll(5)).map(|_| {
            let index = self.index(tables.len());
            let write = self.write(&mut tables[index]);
            match self.roll(15) {
                0 => format!("SAVEPOINT s; {write}; ROLLBACK TO SAVEPOINT s"),
                _ => write,
            }
        });
        let writes = writes.collect::<Vec<_>>().join("; ");
        let end = if self.roll(12) == 0 {
            "ROLLBACK"
        } else {
            "COMMIT"
        };
        format!("BEGIN; {writes}; {end}")
    }

    pub(super) fn write(&mut self, table: &mut TableModel) -> String {
        let row = self.existing_row(table);
        let name = table.name.clone();
        match self.roll(10) {
            0..=2 => self.insert(table),
            3 => format!("DELETE FROM {name} WHERE n BETWEEN {row} AND {row} + 1"),
            // Two rows trade their keys, so that both briefly have the same one.
            4 if matches!(table.key_kind, KeyKind::Deferrable | KeyKind::Keyless) => {
                let number = format!("{} - n", 2 * row + 1);
                table.next_row = table.next_row.max(row + 2);
                renumber(table, &number, &format!("n IN ({row}, {row} + 1)"))
            }
            4 | 5 => {
                let number = take_row_number(table).to_string();
                renumber(table, &number, &format!("n = {row}"))
            }
            _ => {
                let columns: Vec<_> = table.writable_columns().cloned().collect();
                if columns.is_empty() {
                    return self.insert(table);
                }
                let column = self.pick(&columns);
                let value = self.value(table, column);
                let column = self.dialect.quote(&column.name);
                format!("UPDATE {name} SET {column} = {value} WHERE n BETWEEN {row} AND {row} + 3")
            }
        }
    }

    /// Returns the number of a row that may exist, mostly among the first or the latest.
    fn existing_row(&mut self, table: &TableModel) -> u64 {
        let offset = self.roll((table.next_row - 1).min(12));
        match self.roll(2) {
            0 => offset,
            _ => table.next_row - 1 - offset,
        }
    }

    pub(super) fn insert(&mut self, table: &mut TableModel) -> String {
        let columns: Vec<_> = table.writable_columns().cloned().collect();
        let mut rows = Vec::new();
        for _ in 0..=self.roll(4) {
            let number = take_row_number(table);
            // Only `n` tells the rows of a widened key apart.
            let key_number = if table.key_kind == KeyKind::Widened {
                1
            } else {
                number
            };
            let mut values = vec![number.to_string()];
            values.extend(table.key_values(&key_number.to_string()));
            for column in &columns {
                values.push(self.value(table, column).to_owned());
            }
            let is_duplicated = table.key_kind == KeyKind::Keyless && self.roll(3) == 0;
            let row = format!("({})", values.join(", "));
            rows.extend(std::iter::repeat_n(row, 1 + usize::from(is_duplicated)));
        }
        let names = table.quoted(table.key.iter().chain(&columns)).join(", ");
        format!(
            "INSERT INTO {} (n, {names}) VALUES {}",
            table.name,
            rows.join(", ")
        )
    }

    fn value(&mut self, table: &mut TableModel, column: &ColumnModel) -> &'static str {
        let kind = column.kind;
        match self.roll(6) {
            0 if !column.is_required => "NULL",
            1 if self.writes_unportable_values && !kind.unportable.is_empty() => {
                table.has_unportable_value |= !self.is_same_dialect;
                kind.unportable[self.index(kind.unportable.len())]
            }
            _ => kind.values[self.index(kind.values.len())],
        }
    }
}

/// Gives rows another number, and the key that follows from it.
fn renumber(table: &TableModel, number: &str, condition: &str) -> String {
    let names = table.quoted(&table.key).into_iter();
    let key = names.zip(table.key_values(number));
    let key: Vec<_> = key
        .map(|(name, value)| format!("{name} = {value}"))
        .collect();
    let (name, key) = (&table.name, key.join(", "));
    format!("UPDATE {name} SET {key}, n = {number} WHERE {condition}")
}

fn take_row_number(table: &mut TableModel) -> u64 {
    table.next_row += 1;
    table.next_row - 1
}

/// Inserts enough rows for a kill to interrupt the table's snapshot.
pub(super) fn insert_thousand(table: &mut TableModel) -> String {
    let digits: Vec<_> = (0..10)
        .map(|digit| format!("SELECT {digit} AS d"))
        .collect();
    let digits = digits.join(" UNION ALL ");
    let number = format!("{} + a.d * 100 + b.d * 10 + c.d", table.next_row);
    table.next_row += 1_000;
    format!(
        "INSERT INTO {} (n, {}) SELECT {number}, {} FROM ({digits}) a, ({digits}) b, ({digits}) c",
        table.name,
        table.quoted(&table.key).join(", "),
        table.key_values(&number).join(", "),
    )
}
