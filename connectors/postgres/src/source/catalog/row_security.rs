//! Finds tables whose rows row-level security could hide from a snapshot.

use hermod_sdk::{ConnectorError, ErrorKind, FindingSeverity, PreflightFinding};

use super::PgCatalog;
use crate::quote::{literal, name, table};

/// I9: maximum number of tables that a finding names.
const TABLES_MAX: usize = 20;

/// I12: returns a finding if row-level security applies to the user on any of `tables` or, if there
/// are none, on any table of the publication.
pub(crate) async fn check(
    catalog: &mut PgCatalog,
    publication: &str,
    tables: &[u32],
    severity: FindingSeverity,
) -> Result<Option<PreflightFinding>, ConnectorError> {
    // Listing a publication's tables can wait for their locks, and is rarely needed.
    let any_secured =
        "SELECT 1 FROM pg_class WHERE relrowsecurity AND row_security_active(oid) LIMIT 1";
    if catalog.query(any_secured).await?.is_empty() {
        return Ok(None);
    }
    let roots = if tables.is_empty() {
        format!(
            "SELECT c.oid FROM pg_publication_tables p JOIN pg_namespace n ON n.nspname = p.schemaname \
             JOIN pg_class c ON c.relnamespace = n.oid AND c.relname = p.tablename WHERE p.pubname = {}",
            literal(publication)
        )
    } else {
        let ids: Vec<_> = tables.iter().map(u32::to_string).collect();
        format!("SELECT unnest('{{{}}}'::oid[])", ids.join(","))
    };
    // A snapshot reads partitions directly, so the policies of their parent do not apply.
    let rows = catalog
        .query(&format!(
            "WITH RECURSIVE tree (id) AS ({roots} UNION SELECT h.inhrelid FROM tree \
             JOIN pg_inherits h ON h.inhparent = tree.id JOIN pg_class p ON p.oid = tree.id AND p.relkind = 'p') \
             SELECT n.nspname, c.relname, current_user FROM tree JOIN pg_class c ON c.oid = tree.id \
             JOIN pg_namespace n ON n.oid = c.relnamespace \
             WHERE c.relkind <> 'p' AND row_security_active(c.oid) ORDER BY 1, 2 LIMIT {TABLES_MAX}"
        ))
        .await?;
    let (mut secured, mut user) = (Vec::new(), String::new());
    for row in rows {
        if let Ok([Some(schema), Some(relation), Some(current_user)]) = <[_; 3]>::try_from(row) {
            secured.push(table(&schema, &relation));
            user = current_user;
        }
    }
    if secured.is_empty() {
        return Ok(None);
    }
    let message = format!(
        "cannot take a snapshot of {}, because row-level security could hide rows from the user `{user}`",
        secured.join(", ")
    );
    let fix = format!("ALTER ROLE {} BYPASSRLS", name(&user));
    Ok(Some(
        PreflightFinding::new(severity, message).with_remedy(fix),
    ))
}

/// Fails if row-level security prevents a snapshot of the publication's tables.
pub(crate) async fn require_bypass(
    catalog: &mut PgCatalog,
    publication: &str,
) -> Result<(), ConnectorError> {
    let Some(finding) = check(catalog, publication, &[], FindingSeverity::Fault).await? else {
        return Ok(());
    };
    let error = ConnectorError::new(ErrorKind::ACTION_REQUIRED, finding.text);
    Err(error.with_remedy(finding.mend.unwrap_or_default()))
}
