//! Removes rows of a table without a key by their values.

use hermod_connectors_sql::sink::{step::SqlWriteStep, value::SqlRowCell};
use hermod_sdk::ColumnKind;

use super::statement::own_rows;
use crate::name::quoted;

/// Returns a statement that deletes or marks one matching row for each row of `from`, in one scan.
///
/// Rows are compared as text, because some types have no equality operator and others treat
/// different values as equal.
pub(super) fn delete_matching_sql(
    step: &SqlWriteStep<'_>,
    from: &str,
    soft_delete_column: Option<usize>,
    marks: bool,
) -> String {
    let table = own_rows(step);
    let columns = &step.table.columns;
    let (mut stored, mut wanted, mut filters) = (Vec::new(), Vec::new(), String::new());
    for (position, index) in step.columns.iter().copied().enumerate() {
        let (column, name) = (&columns[index], quoted(&columns[index].spec.name));
        let has_cell = |cell: SqlRowCell<'_>| step.rows.iter().any(|row| row[index] == cell);
        stored.push(format!("t.{name}::text"));
        wanted.push(format!("s.c{index}::{}::text", column.spec.native));
        // This lets the server use an index, or at least skip the conversion of most rows.
        let is_simple = matches!(column.spec.kind, ColumnKind::Integer | ColumnKind::Uuid);
        if is_simple && !column.is_nested && !has_cell(SqlRowCell::Null) {
            let parameter = format!("${}::{}[]", position + 1, column.type_name);
            filters.push_str(&format!(" AND t.{name} = ANY({parameter})"));
        }
    }
    let flag = soft_delete_column.map(|index| quoted(&columns[index].spec.name));
    if let Some(flag) = &flag {
        filters.push_str(&format!(" AND t.{flag} IS NOT TRUE"));
    }
    let image = |values: &[String]| format!("ROW({})::text COLLATE \"C\"", values.join(", "));
    let matches = format!(
        "(SELECT t.tableoid AS rel, t.ctid AS tid, w.n, row_number() OVER (PARTITION BY w.image) AS k \
         FROM {table} t JOIN (SELECT {} AS image, count(*) AS n FROM {from} GROUP BY 1) w \
         ON {} = w.image{filters}) m WHERE m.k <= m.n AND d.tableoid = m.rel AND d.ctid = m.tid",
        image(&wanted),
        image(&stored)
    );
    match flag.filter(|_| marks) {
        Some(flag) => format!("UPDATE {table} d SET {flag} = 'true' FROM {matches}"),
        None => format!("DELETE FROM {table} d USING {matches}"),
    }
}
