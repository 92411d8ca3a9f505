//! Compares the engine's own dumps of both sides, for the objects that [`compare`](crate::compare) does not know.
//!
//! A server rewrites a view when it stores it, and each version does so in its own way. Two texts
//! therefore also count as equal if the migration has created the one from the other, or if they differ
//! only in [spelling](crate::spelling).

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::{
    compare::SchemaComparison,
    plan::{MigrationPlan, ObjectName, ObjectRemark},
    session::SchemaSession,
    spelling::{Equivalence, PrintedDefinition, compare_spellings},
};

const NOT_COMPARED: &str = "the target already had it, and it could not be compared";

/// The kinds of object that the catalogs' comparison covers, and those that define nothing.
const OTHER_KINDS: [&str; 19] = [
    "table",
    "default",
    "sequence",
    "domain",
    "primary key",
    "unique key",
    "unique index",
    "exclusion constraint",
    "index",
    "index attach",
    "foreign key",
    "check",
    "constraint",
    "statistics",
    "materialized view data",
    "schema",
    "privileges",
    "database setting",
    "database collation",
];

/// What a migration has created, by the object's name. It is stored between runs.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct CreatedDefinitions(BTreeMap<String, DefinitionChecksums>);

#[derive(Clone, Debug, Serialize, Deserialize)]
struct DefinitionChecksums {
    source: u32,
    /// That of the target's text, when it was first compared.
    target: Option<u32>,
}

impl CreatedDefinitions {
    /// Records that some of a plan's objects were created.
    pub fn record(&mut self, plan: &MigrationPlan, objects: &[ObjectName]) {
        let objects: BTreeSet<_> = objects.iter().collect();
        for (object, text) in definitions_of(plan) {
            if objects.contains(object) {
                self.0.insert(
                    object.to_string(),
                    DefinitionChecksums {
                        source: checksum(&text),
                        target: None,
                    },
                );
            }
        }
    }

    /// Adds each object that the target lacks or defines otherwise to `comparison`, or else to `left_out`.
    /// `target` is the plan that would recreate the target, if that could be dumped, and `session` is with it.
    pub async fn compare(
        &mut self,
        session: &mut dyn SchemaSession,
        plan: &MigrationPlan,
        target: Option<&MigrationPlan>,
        comparison: &mut SchemaComparison,
        left_out: &mut Vec<ObjectRemark>,
    ) {
        let mut dumped = target.map(|target| (&target.expected, definitions_of(target)));

        for (object, expected) in definitions_of(plan) {
            if left_out.iter().any(|remark| remark.object.covers(object)) {
                continue;
            }

            let created = self.0.get_mut(&object.to_string());
            let is_own = created.is_some();
            let current = created.filter(|created| created.source == checksum(&expected));
            let Some((server, dumped)) = &mut dumped else {
                if !is_own {
                    left_out.push(object.clone().remark(NOT_COMPARED));
                } else if current.is_none() {
                    comparison.add(
                        object.clone(),
                        Some(expected),
                        Some("an earlier version".to_owned()),
                    );
                }
                continue;
            };

            comparison.definitions += 1;
            let found = dumped.remove(object);
            let is_unchanged = found.as_ref().is_some_and(|found| {
                current.is_some_and(|created| {
                    *created.target.get_or_insert(checksum(found)) == checksum(found)
                }) || *found == expected
            });
            let equivalence = match &found {
                Some(text) if !is_unchanged && !is_own => {
                    let source = PrintedDefinition {
                        server: &plan.expected,
                        text: &expected,
                    };
                    let target = PrintedDefinition { server, text };
                    compare_spellings(session, object.kind(), source, target).await
                }
                _ => is_unchanged.into(),
            };

            let reason = match equivalence {
                Equivalence::Equal => continue,
                Equivalence::Unknown => Some(NOT_COMPARED),
                Equivalence::Different => tolerance(plan, object, is_own),
            };
            match reason {
                Some(reason) => left_out.push(object.clone().remark(reason)),
                None => comparison.add(object.clone(), Some(expected), found),
            }
        }
    }
}

/// Returns why an object that differs is only listed, if it does not fail the migration.
fn tolerance(plan: &MigrationPlan, object: &ObjectName, is_own: bool) -> Option<&'static str> {
    match object.kind() {
        // The server only warns a user who may not revoke a privilege.
        "revocation" => Some("it has had no effect. Run it as the object's owner"),
        "comment" | "extension" => Some("the target has another"),
        _ if plan.is_partial() && !is_own => Some("the target keeps its own definition"),
        _ => None,
    }
}

fn definitions_of(plan: &MigrationPlan) -> BTreeMap<&ObjectName, String> {
    let mut definitions: BTreeMap<_, String> = BTreeMap::new();
    for step in plan
        .steps
        .iter()
        .filter(|step| !plan.is_translated && !OTHER_KINDS.contains(&step.object.kind()))
    {
        let text = definitions.entry(&step.object).or_default();
        for mode in step
            .settings
            .iter()
            .filter(|setting| setting.starts_with("sql_mode"))
        {
            *text += &format!("SET {mode}; ");
        }
        *text += step.sql.trim();
    }
    definitions
}

fn checksum(text: &str) -> u32 {
    crc32fast::hash(text.as_bytes())
}
