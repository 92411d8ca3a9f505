//! Has the server leave out the values that take a row beyond the size limit (I9).

use hermod_connectors_sql::query::rows::SqlRowEncoder;
use hermod_sdk::{Column, ColumnKind};

/// The stored size up to which a value is not converted to text in order to measure it.
const SMALL_VALUE_BYTES: usize = 8192;

/// Wraps a statement, so that a last column has the size of an oversized row, whose large values are
/// NULL. Returns `None` if there is no limit, or no value can be large.
pub(super) fn wrap(sql: &str, columns: &[&Column], rows: &SqlRowEncoder) -> Option<String> {
    let size_limit = rows.size_limit();
    let limit = size_limit.limit.bytes()?;

    let names: Vec<_> = (0..columns.len())
        .map(|index| format!("c{index}"))
        .collect();
    let mut items = names.clone();
    let mut sizes = Vec::new();
    for (index, (name, column)) in names.iter().zip(columns).enumerate() {
        if size_limit.applies_to(index, column) {
            items[index] = format!("CASE WHEN size <= {limit} THEN {name} END");
            sizes.push(json_bytes_min(name, column));
        }
    }
    if sizes.is_empty() {
        return None;
    }

    // `OFFSET 0` keeps the planner from repeating the sum in each column. Without the inner `ORDER BY`, it
    // would sort the page again.
    let order: Vec<_> = rows.order().iter().map(|index| &*names[*index]).collect();
    let order = order.join(", ");
    Some(format!(
        "SELECT {}, CASE WHEN size > {limit} THEN size END \
         FROM (SELECT *, {} AS size FROM ({sql}) AS page ({}) ORDER BY {order} OFFSET 0) AS measured \
         ORDER BY {order}",
        items.join(", "),
        sizes.join(" + "),
        names.join(", "),
    ))
}

/// Returns an expression for the least that a value takes in a message.
fn json_bytes_min(name: &str, column: &Column) -> String {
    if matches!(&*column.native, "text" | "bytea") {
        // This does not fetch or decompress the value.
        return format!("coalesce(octet_length({name}), 0)::bigint");
    }

    // Hex digits become base64, and JSON may lose the space after each comma. Unlike a cast, `format`
    // runs no code of the table's owner.
    let is_verbatim = column.kind == ColumnKind::Text && !column.list;
    let divisor = if is_verbatim { 1 } else { 2 };
    format!(
        "CASE WHEN pg_column_size({name}) > {SMALL_VALUE_BYTES} \
         THEN octet_length(format('%s', {name}))::bigint / {divisor} ELSE 0 END"
    )
}
