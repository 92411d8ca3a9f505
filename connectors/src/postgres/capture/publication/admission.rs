//! I11: which tables may be in a publication that Hermod manages.

use std::collections::BTreeMap;

use hermod_sdk::ConnectorError;

use super::{Found, Need, change, comment, find, remark, wait_for_vacuum};
use crate::postgres::capture::{
    catalog::Catalog,
    identity::{self, IdentityProblem},
    note::Note,
    quote::{TableName, name},
    units,
};

/// Takes the tables out of a managed publication that it keeps the application from updating. Returns whether there were any.
pub(in crate::postgres::capture) async fn evict(
    catalog: &mut Catalog,
    publication: &str,
) -> Result<bool, ConnectorError> {
    let Some(comment) = comment(catalog, publication).await? else {
        return Ok(false);
    };
    let Some(mut note) = Note::read(&comment) else {
        return Ok(false);
    };
    let mut problems = identity::audit(catalog, publication).await?;
    problems.retain(|problem| problem.is_named);
    if problems.is_empty() {
        return Ok(false);
    }
    let members = problems.iter().map(|p| (p.member, &*p.member_name));
    let members: BTreeMap<_, _> = members.collect();
    for id in members.keys() {
        note.leave_out(*id);
    }
    let tables: Vec<_> = members.values().map(|it| format!("ONLY {it}")).collect();
    let (quoted, tables) = (name(publication), tables.join(", "));
    let statements = [
        format!("ALTER PUBLICATION {quoted} DROP TABLE {tables}"),
        remark(publication, &note),
    ];
    wait_for_vacuum(catalog, members.keys().copied().collect()).await?;
    let texts = (Some(&*comment), Some(note.text()));
    if change(catalog, publication, texts, &statements).await? {
        tracing::error!(
            publication,
            "tables were removed from the publication and are no longer captured: {}",
            identity::describe(&problems)
        );
    }
    Ok(true)
}

/// Removes the tables from `missing` that must not enter the publication, and returns their problems.
///
/// A source that has not begun refuses to start, as does one that was just told to capture such a table. Otherwise the other
/// tables go on (I13): a stopped source would make the server retain WAL.
pub(super) async fn admit(
    catalog: &mut Catalog,
    need: &Need<'_>,
    note: &Note,
    missing: &mut Vec<Found>,
) -> Result<Vec<IdentityProblem>, ConnectorError> {
    let mut ids: Vec<_> = missing.iter().map(|found| found.id).collect();
    if need.tables.is_empty() {
        ids.clone_from(&note.left);
    }
    let assessment = identity::assess(catalog, need.publication, &ids).await?;
    let problems = assessment.problems;
    if problems.is_empty() {
        return Ok(problems);
    }
    let is_single = |text: &&String| text.parse().is_ok_and(|it: TableName| it.table != "*");
    let single: Vec<_> = need.tables.iter().filter(is_single).cloned().collect();
    let named = find(catalog, &single).await?;
    let is_newly_named = |problem: &IdentityProblem| {
        !note.left.contains(&problem.member) && named.iter().any(|it| it.id == problem.member)
    };
    let begins = need.since.is_none() && !need.tables.is_empty();
    if begins || problems.iter().any(is_newly_named) {
        return Err(identity::refusal(&problems));
    }
    missing.retain(|found| !problems.iter().any(|problem| problem.member == found.id));
    Ok(problems)
}

/// Notes which of the published tables need a backfill. That takes a key, so a table without one stays marked as left out
/// although it is published, until it gets a key or all tables are snapshotted anew.
pub(super) async fn note_backfills(
    catalog: &mut Catalog,
    need: &Need<'_>,
    note: &mut Note,
    (kept, added): (&[Found], &[Found]),
) -> Result<(), ConnectorError> {
    let incomplete = kept.iter().filter(|found| note.left.contains(&found.id));
    let ids: Vec<_> = incomplete.chain(added).map(|found| found.id).collect();
    let keyless = units::without_key(catalog, &ids).await?;
    for id in ids {
        if need.since.is_some() && keyless.contains(&id) {
            note.leave_out(id);
        } else {
            note.take_in(id);
        }
    }
    Ok(())
}

/// Says which wanted tables are not captured, or not completely.
pub(super) fn warning(problems: &[IdentityProblem], incomplete: &[String]) -> Option<String> {
    let mut parts = Vec::new();
    if !problems.is_empty() {
        let mut tables: Vec<_> = problems.iter().map(|it| &*it.member_name).collect();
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
