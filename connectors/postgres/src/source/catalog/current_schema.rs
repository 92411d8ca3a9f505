//! A table's current names, for querying rows that the stream describes under the names they had at
//! the time.

use hermod_sdk::ConnectorError;

use super::PgCatalog;
use crate::{
    quote::{literal, name},
    source::{
        client::{connection::PgTextRow, lookup::TABLE_OID},
        codec::relation::PgColumnEncoding,
    },
};

/// A table's current name and columns, quoted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct CurrentTableNames {
    pub(crate) qualified_name: String,
    is_partitioned: bool,
    columns: Vec<CurrentColumnName>,
}

/// A column's current name, quoted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct CurrentColumnName {
    number: u16,
    pub(crate) type_id: u32,
    pub(crate) name: String,
    /// Schema of the type's ordering operators, unless it is `pg_catalog`. Sessions search no other
    /// schema, to prevent operator hijacking.
    operator_schema: Option<String>,
}

impl CurrentTableNames {
    /// Looks up a table. Returns `None` if it has been dropped.
    pub(crate) async fn load(
        catalog: &mut PgCatalog,
        table: u32,
    ) -> Result<Option<Self>, ConnectorError> {
        let sql = format!(
            "SELECT quote_ident(n.nspname) || '.' || quote_ident(c.relname), a.attnum, a.atttypid, quote_ident(a.attname), \
             (WITH RECURSIVE below (id, base) AS (SELECT oid, typbasetype FROM pg_type WHERE oid = a.atttypid UNION ALL \
             SELECT base, (SELECT typbasetype FROM pg_type WHERE oid = base) FROM below WHERE base <> 0) \
             SELECT quote_ident(s.nspname) FROM below JOIN pg_opclass o ON o.opcintype = below.id AND o.opcdefault \
             JOIN pg_am m ON m.oid = o.opcmethod AND m.amname = 'btree' \
             JOIN pg_amop p ON p.amopfamily = o.opcfamily AND p.amopstrategy = 5 AND p.amoplefttype = below.id \
             AND p.amoprighttype = below.id JOIN pg_operator x ON x.oid = p.amopopr \
             JOIN pg_namespace s ON s.oid = x.oprnamespace AND s.nspname <> 'pg_catalog' WHERE below.base = 0), c.relkind = 'p' \
             FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace JOIN pg_attribute a ON a.attrelid = c.oid \
             WHERE c.oid = {TABLE_OID} AND a.attnum > 0 AND NOT a.attisdropped"
        );
        let rows = catalog.query_table(table, &sql).await?;
        let mut current = None;
        for row in rows {
            let Some((qualified_name, is_partitioned, column)) = parse_column(row) else {
                continue;
            };
            let columns = Vec::new();
            let current = current.get_or_insert(Self {
                qualified_name,
                is_partitioned,
                columns,
            });
            current.columns.push(column);
        }
        Ok(current)
    }

    /// Returns the table for a FROM clause. Inheritance children are left out, because their rows are
    /// published under their own names.
    pub(crate) fn own_rows(&self) -> String {
        let only = if self.is_partitioned { "" } else { "ONLY " };
        format!("{only}{}", self.qualified_name)
    }

    /// Returns whether a column may have been renamed: its attribute number is unknown, and the
    /// table has column names that the stream has not seen.
    pub(crate) fn may_be_renamed(
        &self,
        encoding: &PgColumnEncoding,
        stream_columns: &[PgColumnEncoding],
    ) -> bool {
        let is_known = |column: &CurrentColumnName| {
            let mut stream_columns = stream_columns.iter();
            stream_columns.any(|encoding| matches_name(&column.name, encoding))
        };
        encoding.number.is_none() && !self.columns.iter().all(is_known)
    }

    /// Finds a column. Returns `None` if it has been dropped.
    pub(crate) fn column(&self, encoding: &PgColumnEncoding) -> Option<&CurrentColumnName> {
        self.columns.iter().find(|column| match encoding.number {
            Some(number) => column.number == number,
            None => matches_name(&column.name, encoding),
        })
    }
}

/// Compares a quoted name with a column's name. The server quotes names only where necessary.
fn matches_name(quoted: &str, encoding: &PgColumnEncoding) -> bool {
    quoted == encoding.name || quoted == name(&encoding.name)
}

fn parse_column(row: PgTextRow) -> Option<(String, bool, CurrentColumnName)> {
    let [
        qualified_name,
        number,
        type_id,
        name,
        operator_schema,
        is_partitioned,
    ] = row.try_into().ok()?;
    let column = CurrentColumnName {
        number: number?.parse().ok()?,
        type_id: type_id?.parse().ok()?,
        name: name?,
        operator_schema,
    };
    Some((qualified_name?, is_partitioned? == "t", column))
}

impl CurrentColumnName {
    /// Returns a SQL comparison of the column with a value.
    pub(crate) fn compare(&self, symbol: &str, value: &str) -> String {
        let (name, symbol, value) = (&self.name, self.operator(symbol), literal(value));
        format!("{name} {symbol} {value}")
    }

    fn operator(&self, symbol: &str) -> String {
        match &self.operator_schema {
            Some(schema) => format!("OPERATOR({schema}.{symbol})"),
            None => symbol.to_owned(),
        }
    }
}

/// Returns the condition for rows that sort after a key.
pub(crate) fn after_key(key: &[&CurrentColumnName], values: &[&str]) -> String {
    let Some((first, rest)) = key.split_first() else {
        return "true".to_owned();
    };
    if rest
        .iter()
        .all(|column| column.operator_schema == first.operator_schema)
    {
        // A row comparison needs only a single index scan.
        let names: Vec<_> = key.iter().map(|column| &*column.name).collect();
        let values: Vec<_> = values.iter().map(|value| literal(value)).collect();
        let (names, values) = (names.join(", "), values.join(", "));
        return format!("({names}) {} ({values})", first.operator(">"));
    }
    let parts = key
        .iter()
        .zip(values)
        .enumerate()
        .map(|(index, (column, value))| {
            let leading = key.iter().zip(values).take(index);
            let mut conditions: Vec<_> = leading
                .map(|(column, value)| column.compare("=", value))
                .collect();
            conditions.push(column.compare(">", value));
            format!("({})", conditions.join(" AND "))
        });
    format!("({})", parts.collect::<Vec<_>>().join(" OR "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn compares_keys_with_their_types_operators() {
        let column = |name: &str, operator_schema: Option<&str>| CurrentColumnName {
            number: 1,
            type_id: 25,
            name: name.to_owned(),
            operator_schema: operator_schema.map(str::to_owned),
        };
        let (a, b, c) = (
            column("a", None),
            column("b", None),
            column("c", Some("ext")),
        );
        assert_eq!(after_key(&[&a, &b], &["1", "2"]), "(a, b) > ('1', '2')");
        assert_eq!(after_key(&[&c], &["x"]), "(c) OPERATOR(ext.>) ('x')");
        assert_eq!(
            after_key(&[&c, &a], &["x", "1"]),
            "((c OPERATOR(ext.>) 'x') OR (c OPERATOR(ext.=) 'x' AND a > '1'))"
        );
    }
}
