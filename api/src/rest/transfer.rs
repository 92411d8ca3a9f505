//! Bundles out and in: the Go Hermod's `{workflow, sources, sinks}`.

use std::sync::Arc;

use hermod_storage::{
    Expect, Key, Kind,
    registry::{Draft, Part},
};
use serde_json::{Map, Value, json};

use super::{
    Shared,
    call::{Call, Reply},
    connection::{errors, kind_of, new_id, schema_of, taken},
    failure::{conflict, invalid, invalid_at},
    schema::is_read_by_all,
    workflow::{self, stripped},
};
use crate::{
    platform::{Direction, ProblemAt},
    problem::Problem,
    schemas::bring_schemas,
    secret,
};

/// The lists of a bundle beside the workflow.
pub(crate) const SIDES: [(&str, Direction); 2] =
    [("sources", Direction::Source), ("sinks", Direction::Sink)];

pub(crate) async fn export(shared: Arc<Shared>, call: Call) -> Result<Reply, Problem> {
    let mut bundle = shared.registry.bundle(call.id()).await?;
    admit_export(&call, &bundle)?;
    for (name, side) in SIDES {
        let all = bundle.get_mut(name).and_then(Value::as_array_mut);
        for one in all.into_iter().flatten() {
            if let Value::Object(document) = one {
                // Elsewhere it is new, and is to do there what it does here.
                if let Some(schema) = schema_of(&shared, side, document) {
                    hermod_sdk::spell_out(document, schema);
                }
                // I10: secrets do not leave, not even for who set them.
                *one = secret::masked(&*shared.platform, side, document).into();
            }
        }
    }
    if let Some(workflow) = bundle.get_mut("workflow") {
        secret::mask_sealed(workflow);
    }
    Ok(Reply::json(&bundle))
}

/// I10: a token exports only objects within its scopes. A bundle with parts left out would look complete, so it is rejected.
fn admit_export(call: &Call, bundle: &Value) -> Result<(), Problem> {
    let scopes = &call.caller()?.scopes;
    for (list, kind, id) in [
        ("sources", Kind::Source, "id"),
        ("sinks", Kind::Sink, "id"),
        ("schemas", Kind::Schema, "name"),
    ] {
        for part in bundle[list].as_array().into_iter().flatten() {
            let id = part[id].as_str().unwrap_or_default();
            scopes.admit_object("export", &Key::new(kind, id))?;
        }
    }
    Ok(())
}

pub(crate) async fn import(shared: Arc<Shared>, mut call: Call) -> Result<Reply, Problem> {
    let mut bundle = call.members();
    let workflow = match bundle.remove("workflow") {
        Some(Value::Object(workflow)) => workflow,
        _ => Map::new(),
    };
    let mut workflow = stripped(workflow);
    let id = new_id(&workflow)?;
    workflow.insert("id".to_owned(), id.as_str().into());
    let present = shared.registry.latest(Kind::Workflow, &id).await?;
    if present.is_some() && !call.flag("replace") {
        return Err(conflict(format!(
            "workflow `{id}` exists already; `replace=true` replaces it"
        )));
    }
    let expect = present.map_or(Expect::Absent, |entity| Expect::Version(entity.version));
    let schemas = match bundle.remove("schemas") {
        Some(Value::Array(schemas)) => schemas,
        _ => Vec::new(),
    };
    super::resources::authorize_workflow(&shared, &call, &workflow, "/workflow").await?;
    let mut parts = parts(&shared, &call, bundle).await?;
    let whole = json!({
        "workflow": workflow,
        "sources": documents(&parts, Direction::Source),
        "sinks": documents(&parts, Direction::Sink),
        "schemas": if schemas.is_empty() {
            shared.registry.schemas_of(&workflow).await?
        } else {
            schemas.clone()
        },
    });
    let problems = errors(shared.platform.validate(&whole));
    if !problems.is_empty() {
        return Err(invalid(problems));
    }
    check_replaced(&shared, &call, &parts, &id).await?;
    let _claim = super::endpoints::claim(&shared, &whole, str::to_owned).await?;
    if !schemas.is_empty() {
        is_read_by_all(&shared)?;
        let audit = call.audit("schema.import");
        bring_schemas(&shared.registry, &mut workflow, &schemas, &audit).await?;
    }
    // What is imported does not run before somebody starts it.
    workflow.insert("active".to_owned(), false.into());
    let draft = Draft {
        document: workflow,
        expect,
        message: "imported".to_owned(),
        ends_draft: false,
        audit: call.audit("workflow.import"),
    };
    // Parts outside of the token's scopes are unchanged, and were needed only for validation.
    let scopes = &call.caller()?.scopes;
    parts.retain(|part| scopes.admit_object("change", &part.key).is_ok());
    // All or none: a bundle that is half there is worse than none.
    shared.registry.save_bundle(&id, draft, parts).await?;
    call.names.insert("id".to_owned(), id);
    let reply = workflow::read(shared, call).await?;
    Ok(reply.made_now())
}

/// Checks what else depends on the sources and sinks that an import changes.
async fn check_replaced(
    shared: &Shared,
    call: &Call,
    parts: &[Part],
    workflow: &str,
) -> Result<(), Problem> {
    let mut changed = Vec::new();
    for part in parts {
        let stored = shared.registry.find(part.key.kind, &part.key.id).await?;
        if stored.is_some_and(|stored| stored.document != part.document) {
            changed.push((&part.key, &part.document));
        }
    }
    super::dependents::check_change(shared, call, &changed, Some(workflow)).await
}

fn documents(parts: &[Part], side: Direction) -> Vec<&Map<String, Value>> {
    let ours = parts.iter().filter(|part| part.key.kind == kind_of(side));
    ours.map(|part| &part.document).collect()
}

/// Returns whether an imported source or sink equals the stored one, once defaults are spelled out as an export does.
fn is_unchanged(
    shared: &Shared,
    side: Direction,
    imported: Option<&Map<String, Value>>,
    stored: Option<&Map<String, Value>>,
) -> bool {
    let spelled_out = |document: &Map<String, Value>| {
        let mut document = document.clone();
        if let Some(schema) = schema_of(shared, side, &document) {
            hermod_sdk::spell_out(&mut document, schema);
        }
        document
    };
    imported.is_some() && imported.map(spelled_out) == stored.map(spelled_out)
}

/// Reads and checks sources and sinks; everything that is wrong is said at once.
async fn parts(
    shared: &Shared,
    call: &Call,
    mut bundle: Map<String, Value>,
) -> Result<Vec<Part>, Problem> {
    let mut parts = Vec::new();
    let mut problems: Vec<ProblemAt> = Vec::new();
    for (name, side) in SIDES {
        let Some(Value::Array(all)) = bundle.remove(name) else {
            continue;
        };
        for (at, one) in all.into_iter().enumerate() {
            let Value::Object(document) = one else {
                continue;
            };
            let Some(id) = document
                .get("id")
                .and_then(Value::as_str)
                .map(str::to_owned)
            else {
                return Err(invalid_at(
                    &format!("/{name}/{at}"),
                    "in a bundle everything has an id",
                ));
            };
            let before = shared.registry.latest(kind_of(side), &id).await?;
            if before.is_some() && !call.flag("replace") {
                let singular = name.trim_end_matches('s');
                let detail =
                    format!("{singular} `{id}` exists already; `replace=true` replaces it");
                return Err(conflict(detail));
            }
            let expect = before
                .as_ref()
                .map_or(Expect::Absent, |entity| Expect::Version(entity.version));
            let kept = before.as_ref().map(|entity| &entity.document);
            let key = Key::new(kind_of(side), id.as_str());
            let taken = taken(shared, call, side, &id, document, kept).await;
            // Checked here as well as at the commit, because the bundle's schemas are registered before that.
            if !is_unchanged(shared, side, taken.as_ref().ok(), kept) {
                call.caller()?.scopes.admit_object("change", &key)?;
            }
            match taken {
                Ok(document) => {
                    let audit = match side {
                        Direction::Source => call.audit("source.import"),
                        Direction::Sink => call.audit("sink.import"),
                    };
                    let shown = secret::masked(&*shared.platform, side, &document);
                    parts.push(Part {
                        key,
                        document,
                        expect,
                        audit: audit.with("after", shown),
                    });
                }
                Err(problem) => {
                    let at = format!("/{name}/{at}");
                    problems.extend(problem.errors_below(&at)?);
                }
            }
        }
    }
    if problems.is_empty() {
        Ok(parts)
    } else {
        Err(invalid(problems))
    }
}
