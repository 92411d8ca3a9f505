//! Computes the generated columns that the server does not publish.
//!
//! Before version 18 the stream omits all generated columns, and since then the virtual ones. Their
//! expressions are immutable, so evaluating one on the streamed values yields the value that the
//! row had at the time of the change.

use hermod_sdk::ConnectorError;

use super::PgCatalog;
use crate::{
    quote::literal,
    source::{
        client::{connection::PgTextRow, error::PgWireError, lookup::PgQuery},
        codec::{
            pgoutput::TupleValue,
            relation::{PgStreamColumn, PgTableSchema},
        },
    },
};

/// The SQL condition for a generated column `a` whose values can be computed.
///
/// Only built-in functions and types qualify, whose OIDs have at most four digits: anything else
/// could run a table owner's code with the privileges of the replication user. A column of a replica
/// identity index does not qualify, because a delete lacks its inputs.
pub(crate) const IS_COMPUTABLE: &str = "(a.attgenerated <> '' AND a.atttypid < 10000 AND EXISTS \
    (SELECT FROM pg_attrdef gd WHERE gd.adrelid = a.attrelid AND gd.adnum = a.attnum \
    AND gd.adbin::text !~ ':(varattno -|[a-z_]*(funcid|type[a-z]*) [0-9]{5})') AND NOT EXISTS \
    (SELECT FROM pg_index gi JOIN pg_class gc ON gc.oid = gi.indrelid WHERE gi.indrelid = a.attrelid \
    AND a.attnum = ANY ((gi.indkey::int2[])[0:gi.indnkeyatts - 1]) \
    AND (gc.relreplident = 'd' AND gi.indisprimary OR gc.relreplident = 'i' AND gi.indisreplident)))";

/// Why a generated column is not captured.
pub(crate) const OMISSION_CAUSE: &str = "PostgreSQL does not publish them, and Hermod computes only \
    those that use built-in functions and types and are not part of the replica identity index";

/// Classes of the errors that say nothing about a row: lost connections, rollbacks, exhausted
/// resources, lock timeouts, cancellations and I/O errors.
const TRANSIENT_CLASSES: [&str; 6] = ["08", "40", "53", "55", "57", "58"];

/// Returns the SQL condition for the columns `a` that are computed unless they are published. A
/// publication's column list leaves them out.
pub(crate) fn is_computed(publication: &str, version: u32) -> String {
    if version < 15 {
        return IS_COMPUTABLE.to_owned();
    }
    format!(
        "({IS_COMPUTABLE} AND NOT EXISTS (SELECT FROM pg_publication_rel gr JOIN pg_publication gp \
         ON gp.oid = gr.prpubid WHERE gp.pubname = {} AND gr.prrelid = a.attrelid AND gr.prattrs IS NOT NULL))",
        literal(publication)
    )
}

/// A generated column that the stream omits.
#[derive(Debug)]
pub(crate) struct ComputedColumn {
    /// Its index in the completed row.
    pub(crate) index: usize,
    /// The indexes of the streamed columns that it depends on.
    pub(crate) inputs: Vec<usize>,
    pub(crate) column: PgStreamColumn,
    expression: String,
}

/// A streamed column that an expression refers to.
#[derive(Debug)]
struct InputColumn {
    number: u16,
    /// Its index in the streamed row.
    index: usize,
    /// The select list item that gives its text the column's type, collation and current name.
    item: String,
}

/// The computed columns of one version of a table.
#[derive(Debug, Default)]
pub(crate) struct ComputedColumns {
    /// In ascending order of their indexes.
    pub(crate) columns: Vec<ComputedColumn>,
    inputs: Vec<InputColumn>,
}

/// The values of one row's computed columns, or the server's reason for rejecting the row.
pub(crate) type ComputedValues = Result<PgTextRow, String>;

impl ComputedColumns {
    /// Finds the captured generated columns that the streamed rows of a table lack.
    ///
    /// The catalog may be newer than the stream. A column is left out if the rows do not have its
    /// inputs yet; the change that adds it is followed by a snapshot.
    pub(crate) async fn load(
        catalog: &mut PgCatalog,
        publication: &str,
        streamed: &PgTableSchema,
    ) -> Result<Self, ConnectorError> {
        let is_computed = is_computed(publication, catalog.version().await?);
        let numbers = streamed.columns.iter().filter_map(|it| it.number);
        let numbers: Vec<_> = numbers.map(|number| number.to_string()).collect();
        let (id, numbers) = (streamed.id, numbers.join(","));
        let rows = catalog
            .query(&format!(
                "SELECT a.attnum, a.attname, a.atttypid, a.atttypmod, 'CAST(' || pg_get_expr(d.adbin, d.adrelid) \
                 || ' AS ' || format_type(a.atttypid, a.atttypmod) || ')', \
                 to_json(ARRAY(SELECT json_build_array(i.attnum, i.atttypid::bigint, format('CAST(v%s AS %s)%s AS %I', \
                 i.attnum, format_type(i.atttypid, i.atttypmod), ' COLLATE ' || nullif(i.attcollation, 0)::regcollation, \
                 i.attname)) FROM pg_attribute i WHERE i.attrelid = a.attrelid \
                 AND strpos(d.adbin::text, ':varattno ' || i.attnum || ' ') > 0)) \
                 FROM pg_attribute a JOIN pg_attrdef d ON d.adrelid = a.attrelid AND d.adnum = a.attnum \
                 WHERE a.attrelid = {id} AND a.attnum <> ALL ('{{{numbers}}}'::int2[]) AND {is_computed} ORDER BY a.attnum"
            ))
            .await?;
        let mut computed = Self::default();
        for (number, column, expression, inputs) in rows.into_iter().filter_map(parse_column) {
            let filter = &catalog.scope.columns;
            if filter.matches(&streamed.schema, &streamed.name, &column.name)
                && streamed.columns.iter().all(|it| it.name != column.name)
                && let Some(inputs) = computed.add_inputs(streamed, inputs)
            {
                let mut later = streamed.columns.iter();
                let index = later.position(|it| it.number > Some(number));
                computed.columns.push(ComputedColumn {
                    index: index.unwrap_or(streamed.columns.len()) + computed.columns.len(),
                    inputs,
                    column,
                    expression,
                });
            }
        }
        Ok(computed)
    }

    /// Returns the inputs' indexes in the streamed row, or `None` if it lacks one of them.
    fn add_inputs(&mut self, streamed: &PgTableSchema, inputs: Inputs) -> Option<Vec<usize>> {
        let mut indexes = Vec::new();
        for (number, type_id, item) in inputs {
            let mut columns = streamed.columns.iter();
            let index =
                columns.position(|it| it.number == Some(number) && it.type_id == type_id)?;
            if self.inputs.iter().all(|input| input.number != number) {
                self.inputs.push(InputColumn {
                    number,
                    index,
                    item,
                });
            }
            indexes.push(index);
        }
        Some(indexes)
    }

    /// Computes the columns of streamed rows, in one query unless the server rejects one of them.
    pub(crate) async fn evaluate(
        &self,
        catalog: &mut PgCatalog,
        rows: &[Vec<TupleValue<'_>>],
    ) -> Result<Vec<ComputedValues>, ConnectorError> {
        if let Ok(values) = self.try_evaluate(catalog, rows).await? {
            return Ok(values.into_iter().map(Ok).collect());
        }
        // I13: the expression of a virtual column may fail, since no write evaluates it.
        let mut results = Vec::new();
        for row in rows.chunks(1) {
            let values = self.try_evaluate(catalog, row).await?;
            results.push(values.map(|values| values.concat()));
        }
        Ok(results)
    }

    async fn try_evaluate(
        &self,
        catalog: &mut PgCatalog,
        rows: &[Vec<TupleValue<'_>>],
    ) -> Result<Result<Vec<PgTextRow>, String>, ConnectorError> {
        match catalog
            .try_query(PgQuery::Once(&self.statement(rows)))
            .await?
        {
            // The message may quote a value, so only the code is reported.
            Err(PgWireError::Server(error))
                if !TRANSIENT_CLASSES
                    .iter()
                    .any(|it| error.code.starts_with(it)) =>
            {
                Ok(Err(format!("SQLSTATE {}", error.code)))
            }
            result => Ok(Ok(result?)),
        }
    }

    fn statement(&self, rows: &[Vec<TupleValue<'_>>]) -> String {
        // No column of a table can be named `ctid`.
        let (mut names, mut items) = (vec!["ctid".to_owned()], vec!["ctid"]);
        let mut sources = vec![format!("generate_series(1, {})", rows.len())];
        for input in &self.inputs {
            let value = |row: &Vec<TupleValue<'_>>| match row.get(input.index) {
                Some(TupleValue::Text(text)) => literal(&String::from_utf8_lossy(text)),
                _ => "NULL".to_owned(),
            };
            let values: Vec<_> = rows.iter().map(value).collect();
            sources.push(format!("unnest(ARRAY[{}]::text[])", values.join(",")));
            names.push(format!("v{}", input.number));
            items.push(&input.item);
        }
        let expressions: Vec<_> = self.columns.iter().map(|it| &*it.expression).collect();
        format!(
            "SELECT {} FROM (SELECT {} FROM ROWS FROM ({}) v ({})) t ORDER BY t.ctid",
            expressions.join(", "),
            items.join(", "),
            sources.join(", "),
            names.join(", ")
        )
    }
}

/// The attribute number, type OID and select list item of each input of an expression.
type Inputs = Vec<(u16, u32, String)>;

fn parse_column(row: PgTextRow) -> Option<(u16, PgStreamColumn, String, Inputs)> {
    let [number, name, type_id, modifier, expression, inputs] = row.try_into().ok()?;
    let column = PgStreamColumn {
        name: name?,
        type_id: type_id?.parse().ok()?,
        modifier: modifier?.parse().ok()?,
        is_identity: false,
    };
    let inputs = serde_json::from_str(&inputs?).ok()?;
    Some((number?.parse().ok()?, column, expression?, inputs))
}
