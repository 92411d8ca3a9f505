//! I11: decides which tables may be in a publication that Hermod manages.

use std::collections::BTreeMap;

use hermod_sdk::{ConnectorError, Text};

use super::{
    GROUP_TABLES, PgCatalogTable, PublicationSpec, comment, comment_statement, compare_and_alter,
    coverage::Coverage, find_tables, metadata::PublicationMetadata, wait_for_vacuum,
};
use crate::{
    quote::{name, table},
    source::catalog::{
        PgCatalog,
        identity::{self, IdentityProblem},
    },
};

/// Removes the tables from a managed publication whose updates it would break. Returns whether
/// there were any, in which case further groups may remain.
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
    problems.truncate(GROUP_TABLES);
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
    let is_explicit = |text: &&String| !text.contains('*');
    let explicit_names: Vec<_> = spec.tables.iter().filter(is_explicit).cloned().collect();
    let (named, _) = find_tables(catalog, &explicit_names).await?;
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

/// Removes the tables for which `exclude_columns` names a column that they lack, so that the column
/// that was meant is never sent. Returns the reason for the first one.
pub(crate) async fn skip_misspelled(
    catalog: &mut PgCatalog,
    tables: &mut Vec<PgCatalogTable>,
) -> Result<Option<String>, ConnectorError> {
    let coverage = Coverage::of_columns(catalog, tables).await?;
    tables.retain(|table| !coverage.is_misspelled(table.id));
    Ok(coverage
        .misspelled
        .into_iter()
        .next()
        .map(|(_, reason)| reason))
}

/// I13: removes the tables from `missing` that only their owner could publish, unless this is the
/// first start. Returns their names.
pub(crate) async fn skip_not_owned(
    catalog: &mut PgCatalog,
    spec: &PublicationSpec<'_>,
    missing: &mut Vec<PgCatalogTable>,
) -> Result<Vec<String>, ConnectorError> {
    if spec.resume_lsn.is_none() || missing.is_empty() {
        return Ok(Vec::new());
    }
    let ids: Vec<_> = missing.iter().map(|it| it.id.to_string()).collect();
    let sql = format!(
        "SELECT oid FROM pg_class WHERE oid = ANY ('{{{}}}'::oid[]) AND NOT pg_has_role(relowner, 'USAGE')",
        ids.join(",")
    );
    let rows = catalog.query(&sql).await?.into_iter().flatten().flatten();
    let ids: Vec<u32> = rows.filter_map(|id| id.parse().ok()).collect();
    let skipped = missing.iter().filter(|it| ids.contains(&it.id));
    let names = skipped.map(|it| table(&it.schema, &it.name)).collect();
    missing.retain(|it| !ids.contains(&it.id));
    Ok(names)
}

/// I12: records the tables under whose names the targets may hold stale rows: those of a
/// predecessor, or their own from before they were removed from the publication.
pub(crate) fn exclude_replacements(
    metadata: &mut PublicationMetadata,
    retained: &[PgCatalogTable],
    missing: &[PgCatalogTable],
) {
    for entry in retained {
        if metadata.is_successor(&table(&entry.schema, &entry.name), entry.id) {
            metadata.exclude_table(entry.id);
        }
    }
    for entry in missing {
        if metadata.has_name(&table(&entry.schema, &entry.name)) {
            metadata.exclude_table(entry.id);
        }
    }
}

/// Returns the name of each table that was not admitted, with the reason and the remedy.
pub(crate) fn reasons(
    tables: &[PgCatalogTable],
    problems: &[IdentityProblem],
) -> Vec<(Text, String)> {
    let describe = |entry: &PgCatalogTable| {
        let fixes: Vec<_> = problems
            .iter()
            .filter(|problem| problem.member == entry.id)
            .map(|problem| &*problem.fix)
            .collect();
        let reason = if fixes.is_empty() {
            "its changes are not captured, because only its owner can publish it. Grant the \
             owner's role to the source's user and restart the workflow"
                .to_owned()
        } else {
            format!(
                "its changes are not captured until it has a usable replica identity. Run `{}` in \
                 the source database, or add the table to `exclude_tables`",
                fixes.join("; ")
            )
        };
        (format!("{}.{}", entry.schema, entry.name).into(), reason)
    };
    tables.iter().map(describe).collect()
}

/// Records which published tables need a backfill: the added ones, and those that were not captured
/// for a while.
pub(crate) fn record_backfills(
    metadata: &mut PublicationMetadata,
    retained: &[PgCatalogTable],
    added: &[PgCatalogTable],
) {
    let incomplete = retained
        .iter()
        .filter(|it| metadata.excluded.contains(&it.id));
    let ids: Vec<_> = incomplete.chain(added).map(|it| it.id).collect();
    for id in ids {
        metadata.add_table(id);
    }
}

/// Describes the configured tables that are not captured.
pub(crate) fn warning(problems: &[IdentityProblem], not_owned: &[String]) -> Option<String> {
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
    if !not_owned.is_empty() {
        parts.push(format!(
            "not captured: {}. Only a table's owner can publish it. Grant the owner's role to the user and restart the workflow",
            not_owned.join(", ")
        ));
    }
    (!parts.is_empty()).then(|| parts.join("; "))
}
