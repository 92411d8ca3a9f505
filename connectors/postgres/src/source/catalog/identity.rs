//! I11: finds the tables on which PostgreSQL rejects UPDATE and DELETE once they are in a
//! publication.
//!
//! The server checks the replica identity of each table that holds rows, that is, of each partition
//! rather than its parent. The catalogs are read without functions that lock tables.
//!
//! Source: PostgreSQL, `CheckCmdReplicaIdentity`, `pub_contains_invalid_column` and
//! `pub_rf_contains_invalid_column`.

mod rules;

use hermod_sdk::{ConnectorError, ErrorKind, FindingSeverity, PreflightFinding};

use super::PgCatalog;
use crate::quote::literal;
use rules::LeafTable;

/// Maximum number of tables described in one message.
const DESCRIBED_MAX: usize = 10;

/// A table whose UPDATE and DELETE statements fail while it is published.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct IdentityProblem {
    /// The table through which it is published: itself or a partitioned ancestor.
    pub(crate) member: u32,
    /// That table's quoted name.
    pub(crate) member_name: String,
    /// Whether the publication lists that table explicitly, as opposed to covering its schema or
    /// all tables.
    pub(crate) is_named: bool,
    /// The quoted name of the table itself.
    pub(crate) table_name: String,
    pub(crate) text: String,
    /// SQL that fixes it.
    pub(crate) fix: String,
}

impl IdentityProblem {
    pub(crate) fn finding(&self, severity: FindingSeverity) -> PreflightFinding {
        PreflightFinding::new(severity, self.text.clone()).with_remedy(self.fix.clone())
    }
}

/// The result of checking tables before they are published.
pub(crate) struct IdentityAssessment {
    pub(crate) problems: Vec<IdentityProblem>,
}

/// Checks tables that are about to be added to a publication, which need not exist yet.
pub(crate) async fn assess(
    catalog: &mut PgCatalog,
    publication: &str,
    tables: &[u32],
) -> Result<IdentityAssessment, ConnectorError> {
    let mut leaves = Vec::new();
    if !tables.is_empty() {
        let ids: Vec<_> = tables.iter().map(u32::to_string).collect();
        let members = format!("SELECT unnest('{{{}}}'::oid[])", ids.join(","));
        leaves = load(catalog, publication, &members).await?;
    }
    let problems = leaves
        .iter()
        .filter_map(|leaf| leaf.problem(publication, false));
    Ok(IdentityAssessment {
        problems: problems.collect(),
    })
}

/// Checks all tables currently in a publication.
pub(crate) async fn audit(
    catalog: &mut PgCatalog,
    publication: &str,
) -> Result<Vec<IdentityProblem>, ConnectorError> {
    let members = members_query(catalog).await?;
    let leaves = load(catalog, publication, &members).await?;
    let problems = leaves
        .iter()
        .filter_map(|leaf| leaf.problem(publication, true));
    Ok(problems.collect())
}

/// Returns a query for the tables of the publication whose row is `p`.
pub(crate) async fn members_query(catalog: &mut PgCatalog) -> Result<String, ConnectorError> {
    let in_schema = match catalog.version().await? {
        ..15 => "false",
        _ => {
            "c.relnamespace IN (SELECT pnnspid FROM pg_publication_namespace WHERE pnpubid = p.oid)"
        }
    };
    // OIDs below 16384 belong to system tables.
    Ok(format!(
        "SELECT r.prrelid FROM pg_publication_rel r JOIN p ON p.oid = r.prpubid UNION \
         SELECT c.oid FROM pg_class c, p WHERE c.relkind IN ('r', 'p') AND c.oid >= 16384 AND (p.puballtables OR {in_schema})"
    ))
}

/// Creates the error that prevents the source from starting.
pub(crate) fn startup_error(problems: &[IdentityProblem]) -> ConnectorError {
    let message = format!("cannot start CDC: {}", texts(problems));
    ConnectorError::new(ErrorKind::ACTION_REQUIRED, message)
        .with_remedy(fixes(problems, usize::MAX))
}

/// Describes problems with their fixes, for a warning.
pub(crate) fn describe(problems: &[IdentityProblem]) -> String {
    let fixes = fixes(problems, DESCRIBED_MAX);
    format!("{}. To fix it, run: {fixes}", texts(problems))
}

fn texts(problems: &[IdentityProblem]) -> String {
    let shown = problems.iter().take(DESCRIBED_MAX);
    let mut texts: Vec<_> = shown.map(|problem| problem.text.clone()).collect();
    if problems.len() > DESCRIBED_MAX {
        texts.push(format!("and {} more", problems.len() - DESCRIBED_MAX));
    }
    texts.join("; ")
}

fn fixes(problems: &[IdentityProblem], limit: usize) -> String {
    let shown = problems.iter().take(limit);
    let mut fixes: Vec<_> = shown.map(|problem| &*problem.fix).collect();
    fixes.dedup();
    fixes.join("; ")
}

/// Loads the leaf tables of `members`, a query that may refer to the publication's row as `p`.
async fn load(
    catalog: &mut PgCatalog,
    publication: &str,
    members: &str,
) -> Result<Vec<LeafTable>, ConnectorError> {
    let names = |table: &str, condition: &str| {
        format!(
            "ARRAY(SELECT quote_ident(a.attname) FROM pg_attribute a WHERE a.attrelid = {table} AND a.attnum > 0 \
             AND NOT a.attisdropped AND {condition} ORDER BY a.attnum)"
        )
    };
    let version = catalog.version().await?;
    // Column lists and row filters require version 15. Generated columns are checked only from
    // version 18.
    let (column_list, filter_columns) = if version < 15 {
        ("'{}'::text[]".to_owned(), "'{}'::text[]".to_owned())
    } else {
        let filtered = "a.attnum::text IN (SELECT (regexp_matches(r.prqual::text, ':varattno ([0-9]+)', 'g'))[1])";
        let listed = "a.attnum = ANY (r.prattrs)";
        (names("r.prrelid", listed), names("r.prrelid", filtered))
    };
    let generated = |kind| format!("a.attgenerated = '{kind}'");
    let checks_generated = version >= 18;
    let (stored_columns, virtual_columns) = (
        names("c.oid", &generated('s')),
        names("c.oid", &generated('v')),
    );
    let is_key = "a.attnum = ANY ((i.indkey::int2[])[0:i.indnkeyatts - 1])";
    let key = names("c.oid", is_key);
    let nullable = names("c.oid", &format!("{is_key} AND NOT a.attnotnull"));
    // With `publish_via_partition_root`, the column list and row filter are those of the topmost published ancestor.
    let sql = format!(
        "WITH RECURSIVE p AS (SELECT * FROM pg_publication WHERE pubname = {publication}), \
         tree (member, id, depth) AS (SELECT id, id, 0 FROM ({members}) members (id) UNION ALL \
         SELECT t.member, c.oid, t.depth + 1 FROM tree t JOIN pg_inherits h ON h.inhparent = t.id \
         JOIN pg_class c ON c.oid = h.inhrelid AND c.relispartition) \
         SELECT DISTINCT ON (c.oid) json_build_object('member', m.oid::bigint, 'member_schema', mn.nspname, \
         'member_name', m.relname, 'is_named', r.oid IS NOT NULL, 'schema', n.nspname, 'name', c.relname, \
         'identity', c.relreplident::text, 'is_planned', p.oid IS NULL, \
         'publishes_generated', coalesce(to_jsonb(p) ->> 'pubgencols' = 's', false), 'column_list', {column_list}, \
         'checks_generated', {checks_generated}, \
         'filter_columns', {filter_columns}, 'stored_columns', {stored_columns}, 'virtual_columns', {virtual_columns}, \
         'indexes', ARRAY(SELECT json_build_object('name', quote_ident(x.relname), 'is_primary', i.indisprimary, \
         'is_identity', i.indisreplident, 'columns', {key}, 'is_usable', i.indisvalid AND i.indislive AND i.indimmediate \
         AND i.indpred IS NULL AND i.indexprs IS NULL AND cardinality({nullable}) = 0) \
         FROM pg_index i JOIN pg_class x ON x.oid = i.indexrelid WHERE i.indrelid = c.oid AND i.indisunique ORDER BY x.oid)) \
         FROM tree t JOIN pg_class c ON c.oid = t.id AND c.relkind = 'r' AND c.relpersistence = 'p' \
         JOIN pg_namespace n ON n.oid = c.relnamespace JOIN pg_class m ON m.oid = t.member \
         JOIN pg_namespace mn ON mn.oid = m.relnamespace LEFT JOIN p ON true \
         LEFT JOIN pg_publication_rel r ON r.prpubid = p.oid AND r.prrelid = t.member \
         WHERE coalesce(p.pubupdate OR p.pubdelete, true) \
         ORDER BY c.oid, CASE WHEN coalesce(p.pubviaroot, true) THEN -t.depth ELSE t.depth END",
        publication = literal(publication)
    );
    let rows = catalog.query(&sql).await?;
    let parse = |text: String| {
        serde_json::from_str(&text).map_err(|error| {
            let message = "cannot read a table's replica identity from PostgreSQL's catalog";
            ConnectorError::new(ErrorKind::Internal, message).with_source(error)
        })
    };
    rows.into_iter().flatten().flatten().map(parse).collect()
}
