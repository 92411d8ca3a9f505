//! I11: decides which tables may be in a publication that Hermod manages.

use std::collections::BTreeMap;

use hermod_sdk::ConnectorError;

use super::{
    PgCatalogTable, PublicationSpec, comment, comment_statement, compare_and_alter,
    metadata::PublicationMetadata, resolve_tables, wait_for_vacuum,
};
use crate::{
    quote::{PgTableName, name},
    source::catalog::{
        PgCatalog,
        identity::{self, IdentityProblem},
        tables,
    },
};

/// Removes the tables from a managed publication whose updates it would break. Returns whether
/// there were any.
pub(crate) async fn evict(
    catalog: &mut PgCatalog,
    publication: &str,
) -> Result<bool, ConnectorError> {
    let Some(comment) = comment(catalog, publication).await? else {
        return Ok(false);
    };
    let Some(mut metadata) = PublicationMetadata::parse(&comment) else {
        return Ok(false);
    };
    let mut problems = identity::audit(catalog, publication).await?;
    problems.retain(|problem| problem.is_named);
    if problems.is_empty() {
        return Ok(false);
    }
    let members = problems
        .iter()
        .map(|entry| (entry.member, &*entry.member_name));
    let members: BTreeMap<_, _> = members.collect();
    for id in members.keys() {
        metadata.exclude_table(*id);
    }
    let tables: Vec<_> = members
        .values()
        .map(|member_name| format!("ONLY {member_name}"))
        .collect();
    let (quoted, tables) = (name(publication), tables.join(", "));
    let statements = [
        format!("ALTER PUBLICATION {quoted} DROP TABLE {tables}"),
        comment_statement(publication, &metadata),
    ];
    wait_for_vacuum(catalog, members.keys().copied().collect()).await?;
    let comments = (Some(&*comment), Some(metadata.to_comment()));
    if compare_and_alter(catalog, publication, comments, &statements).await? {
        tracing::error!(
            publication,
            "tables were removed from the publication and are no longer captured: {}",
            identity::describe(&problems)
        );
    }
    Ok(true)
}

/// Removes the tables from `missing` that must not be published, and returns their problems.
///
/// Fails on the first start, or if such a table was just added to the configuration. Otherwise the
/// other tables are still captured (I13), because a stopped source would make the server retain
/// WAL.
pub(crate) async fn admit(
    catalog: &mut PgCatalog,
    spec: &PublicationSpec<'_>,
    metadata: &PublicationMetadata,
    missing: &mut Vec<PgCatalogTable>,
) -> Result<Vec<IdentityProblem>, ConnectorError> {
    let mut ids: Vec<_> = missing.iter().map(|table| table.id).collect();
    if spec.tables.is_empty() {
        ids.clone_from(&metadata.excluded);
    }
    let assessment = identity::assess(catalog, spec.publication, &ids).await?;
    let problems = assessment.problems;
    if problems.is_empty() {
        return Ok(problems);
    }
    let is_explicit = |text: &&String| text.parse().is_ok_and(|it: PgTableName| it.table != "*");
    let explicit_names: Vec<_> = spec.tables.iter().filter(is_explicit).cloned().collect();
    let named = resolve_tables(catalog, &explicit_names).await?;
    let is_newly_named = |problem: &IdentityProblem| {
        !metadata.excluded.contains(&problem.member)
            && named.iter().any(|it| it.id == problem.member)
    };
    let is_first_start = spec.resume_lsn.is_none() && !spec.tables.is_empty();
    if is_first_start || problems.iter().any(is_newly_named) {
        return Err(identity::startup_error(&problems));
    }
    missing.retain(|table| !problems.iter().any(|problem| problem.member == table.id));
    Ok(problems)
}

/// Records which published tables need a backfill. A backfill requires a key, so a keyless table
/// stays marked as excluded, although it is published, until it gets a key or all tables are
/// re-snapshotted.
pub(crate) async fn record_backfills(
    catalog: &mut PgCatalog,
    spec: &PublicationSpec<'_>,
    metadata: &mut PublicationMetadata,
    (retained, added): (&[PgCatalogTable], &[PgCatalogTable]),
) -> Result<(), ConnectorError> {
    let incomplete = retained
        .iter()
        .filter(|table| metadata.excluded.contains(&table.id));
    let ids: Vec<_> = incomplete.chain(added).map(|table| table.id).collect();
    let keyless = tables::without_key(catalog, &ids).await?;
    for id in ids {
        if spec.resume_lsn.is_some() && keyless.contains(&id) {
            metadata.exclude_table(id);
        } else {
            metadata.add_table(id);
        }
    }
    Ok(())
}

/// Describes the configured tables that are not captured, or only partially.
pub(crate) fn warning(problems: &[IdentityProblem], incomplete: &[String]) -> Option<String> {
    let mut parts = Vec::new();
    if !problems.is_empty() {
        let mut tables: Vec<_> = problems
            .iter()
            .map(|problem| &*problem.member_name)
            .collect();
        tables.sort_unstable();
        tables.dedup();
        let (tables, problems) = (tables.join(", "), identity::describe(problems));
        parts.push(format!("not captured: {tables}. {problems}"));
    }
    if !incomplete.is_empty() {
        parts.push(format!(
            "the copy of {} may differ from the source: changes are captured, but earlier rows cannot be backfilled without a \
             key. Add a primary key and restart the workflow, or drop the slot and restart it with `snapshot: when_needed`",
            incomplete.join(", ")
        ));
    }
    (!parts.is_empty()).then(|| parts.join("; "))
}
