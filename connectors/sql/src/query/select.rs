//! Builds SELECT statements.

use hermod_sdk::Column;

use super::{
    cursor::SqlCursorValue,
    reader::{SqlQueryOrigin, SqlQueryReader},
    size_limit::RowSizeLimit,
};

/// A statement and its bound values, in order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BoundSelect {
    /// The statement text.
    pub sql: String,
    /// The values of its placeholders.
    pub values: Vec<SqlCursorValue>,
}

impl BoundSelect {
    pub(crate) fn plain(sql: String) -> Self {
        let values = Vec::new();
        Self { sql, values }
    }
}

/// Builds statements over a table or query with a given sort order.
pub struct OrderedSelectBuilder<'a> {
    /// The database whose dialect the statement is written in.
    pub reader: &'a dyn SqlQueryReader,
    /// The table or query to select from.
    pub origin: &'a SqlQueryOrigin,
    /// The columns of the origin.
    pub columns: &'a [Column],
    /// Indexes of the sort columns, most significant first.
    pub order: &'a [usize],
}

impl OrderedSelectBuilder<'_> {
    fn table_expression(&self) -> String {
        match self.origin {
            SqlQueryOrigin::Table(name) => name.quoted(|part| self.reader.quote_identifier(part)),
            // The newline ends any trailing line comment.
            SqlQueryOrigin::Query(query) => format!("({query}\n) AS hermod_rows"),
        }
    }

    fn name(&self, index: usize) -> String {
        self.reader.quote_identifier(&self.columns[index].name)
    }

    /// Selects up to `limit` rows after a position, with an optional upper bound on the first sort
    /// column.
    pub fn page(
        &self,
        after: &[SqlCursorValue],
        upper_bound: Option<&SqlCursorValue>,
        limit: usize,
        size_limit: &RowSizeLimit,
    ) -> BoundSelect {
        let mut values = Vec::new();
        let mut bind = |index: usize, value: &SqlCursorValue| {
            values.push(value.clone());
            self.reader.placeholder(values.len(), &self.columns[index])
        };
        let mut conditions = Vec::new();
        if let Some(upper_bound) = upper_bound {
            let index = self.order[0];
            conditions.push(format!(
                "{} <= {}",
                self.name(index),
                bind(index, upper_bound)
            ));
        }
        // Expand to `a >= 1 AND (a > 1 OR b >= 2 AND (b > 2 …))`. Servers use an index for this
        // form, but not for `(a, b) > (1, 2)`.
        let pairs = self.order.iter().copied().zip(after);
        let (mut keyset, mut open_parens) = (String::new(), 0);
        for (position, (index, value)) in pairs.enumerate() {
            let name = self.name(index);
            if position + 1 == after.len() {
                keyset.push_str(&format!("{name} > {}", bind(index, value)));
            } else {
                let (first, second) = (bind(index, value), bind(index, value));
                keyset.push_str(&format!("{name} >= {first} AND ({name} > {second} OR "));
                open_parens += 1;
            }
        }
        if !keyset.is_empty() {
            conditions.push(keyset + &")".repeat(open_parens));
        }
        let select_list = self.reader.select_list(self.columns, size_limit);
        let order = self.order.iter().map(|index| self.name(*index));
        let order = order.collect::<Vec<_>>().join(", ");
        let condition = if conditions.is_empty() {
            String::new()
        } else {
            format!(" WHERE {}", conditions.join(" AND "))
        };
        let sql = format!(
            "SELECT {select_list} FROM {}{condition} ORDER BY {order} LIMIT {limit}",
            self.table_expression()
        );
        BoundSelect { sql, values }
    }

    /// Selects the highest value of the first sort column.
    pub fn max_value(&self) -> BoundSelect {
        let name = self.name(self.order[0]);
        BoundSelect::plain(format!(
            "SELECT {name} FROM {} WHERE {name} IS NOT NULL ORDER BY {name} DESC LIMIT 1",
            self.table_expression()
        ))
    }

    /// Selects a row that has NULL in the given column.
    pub fn null_probe(&self, index: usize) -> BoundSelect {
        let name = self.name(index);
        BoundSelect::plain(format!(
            "SELECT 1 FROM {} WHERE {name} IS NULL LIMIT 1",
            self.table_expression()
        ))
    }

    /// Selects a few arbitrary rows.
    pub fn sample(&self, limit: usize) -> BoundSelect {
        let select_list = self
            .reader
            .select_list(self.columns, &RowSizeLimit::default());
        BoundSelect::plain(format!(
            "SELECT {select_list} FROM {} LIMIT {limit}",
            self.table_expression()
        ))
    }
}
