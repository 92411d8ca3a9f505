//! Detects a publication that does not publish every operation.

use hermod_sdk::{ConnectorError, FindingSeverity, PreflightFinding};

use crate::{
    quote::{literal, name},
    source::catalog::PgCatalog,
};

/// I12: returns a warning if the publication exists and omits an operation. It is not an error,
/// because an archive may leave out deletes on purpose.
pub(crate) async fn check(
    catalog: &mut PgCatalog,
    publication: &str,
) -> Result<Option<PreflightFinding>, ConnectorError> {
    let rows = catalog
        .query(&format!(
            "SELECT pubinsert, pubupdate, pubdelete, pubtruncate FROM pg_publication WHERE pubname = {}",
            literal(publication)
        ))
        .await?;
    let flags = rows.into_iter().flatten();
    let omitted: Vec<_> = flags
        .zip(["INSERT", "UPDATE", "DELETE", "TRUNCATE"])
        .filter(|(is_published, _)| is_published.as_deref() == Some("f"))
        .map(|(_, operation)| operation)
        .collect();
    let operations = match omitted.split_last() {
        None => return Ok(None),
        Some((last, [])) => (*last).to_owned(),
        Some((last, others)) => format!("{} or {last}", others.join(", ")),
    };
    // I11: publishing UPDATE or DELETE makes them fail on a table without a replica identity.
    let message = format!(
        "the publication `{publication}` does not publish {operations}, so the targets will differ \
         from the source (before changing it, make sure that each of its tables has a primary key \
         or another replica identity)"
    );
    let fix = format!(
        "ALTER PUBLICATION {} SET (publish = 'insert, update, delete, truncate')",
        name(publication)
    );
    Ok(Some(
        PreflightFinding::new(FindingSeverity::Warning, message).with_remedy(fix),
    ))
}

/// Returns the result of [`check`] as text for the log and the workflow status.
pub(crate) async fn warning(
    catalog: &mut PgCatalog,
    publication: &str,
) -> Result<Option<String>, ConnectorError> {
    let finding = check(catalog, publication).await?;
    Ok(finding.map(|finding| {
        let fix = finding.mend.unwrap_or_default();
        format!("{}. To fix it: {fix}", finding.text)
    }))
}
