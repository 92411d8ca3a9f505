//! Checks the files, variables and servers that a document names against its author's privileges (I10).

use hermod_sdk::access::{
    FileAccess, Resource, ResourceUse, check_path, check_variable, embedded_resources,
};
use hermod_storage::{Key, Kind, registry::AccessRole};
use serde_json::{Map, Value};

use super::{
    Shared,
    call::Call,
    connection::{kind_of, schema_of},
    failure::invalid,
    transfer::SIDES,
};
use crate::{
    AccessPolicy,
    platform::{Direction, ProblemAt},
    problem::Problem,
    secret::{self, Destination},
};

/// A resource of a document, and whether the stored version already uses it in the same way.
type CheckedUse = (ResourceUse, bool);

/// Refuses a source or sink that names what the caller may not use. `stored` is the version that it replaces.
pub(super) async fn authorize_connection(
    shared: &Shared,
    call: &Call,
    side: Direction,
    document: &Map<String, Value>,
    stored: Option<&Map<String, Value>>,
) -> Result<(), Problem> {
    let uses = connection_uses(shared, side, document, stored);
    refuse(violations(shared, call, uses).await?)
}

/// Refuses a workflow whose steps name what the caller may not use. `prefix` is its location in the request.
pub(super) async fn authorize_workflow(
    shared: &Shared,
    call: &Call,
    workflow: &Map<String, Value>,
    prefix: &str,
) -> Result<(), Problem> {
    refuse(workflow_violations(shared, call, workflow, prefix).await?)
}

/// Lists what a bundle names and the caller may not use.
pub(super) async fn bundle_violations(
    shared: &Shared,
    call: &Call,
    bundle: &Value,
) -> Result<Vec<ProblemAt>, Problem> {
    let mut problems = Vec::new();
    if let Some(workflow) = bundle["workflow"].as_object() {
        problems = workflow_violations(shared, call, workflow, "/workflow").await?;
    }
    for (list, side) in SIDES {
        for (index, part) in bundle[list].as_array().into_iter().flatten().enumerate() {
            let (Some(document), Some(id)) = (part.as_object(), part["id"].as_str()) else {
                continue;
            };
            let stored = shared.registry.find(kind_of(side), id).await?;
            let stored = stored.as_ref().map(|entity| &entity.document);
            let uses = connection_uses(shared, side, document, stored);
            for mut problem in violations(shared, call, uses).await? {
                problem.pointer.insert_str(0, &format!("/{list}/{index}"));
                problems.push(problem);
            }
        }
    }
    Ok(problems)
}

async fn workflow_violations(
    shared: &Shared,
    call: &Call,
    workflow: &Map<String, Value>,
    prefix: &str,
) -> Result<Vec<ProblemAt>, Problem> {
    let steps = workflow.get("nodes").unwrap_or(&Value::Null);
    let found = embedded_resources(steps, "");
    if found.is_empty() {
        return Ok(Vec::new());
    }
    let id = workflow.get("id").and_then(Value::as_str);
    let stored = shared.registry.find(Kind::Workflow, id.unwrap_or_default());
    let stored = stored.await?.map(|entity| Value::Object(entity.document));
    let stored_steps = stored.as_ref().map_or(&Value::Null, |doc| &doc["nodes"]);
    let known = embedded_resources(stored_steps, "");
    let uses = found.into_iter().map(|mut used| {
        let is_unchanged = known.iter().any(|known| {
            known.resource == used.resource
                && sibling_url(stored_steps, &known.pointer) == sibling_url(steps, &used.pointer)
        });
        used.pointer.insert_str(0, &format!("{prefix}/nodes"));
        (used, is_unchanged)
    });
    violations(shared, call, uses.collect()).await
}

fn connection_uses(
    shared: &Shared,
    side: Direction,
    document: &Map<String, Value>,
    stored: Option<&Map<String, Value>>,
) -> Vec<CheckedUse> {
    let id = document.get("id").and_then(Value::as_str);
    let owner = Key::new(kind_of(side), id.unwrap_or_default());
    let decrypt = |document: &Map<String, Value>| {
        let sealed = Value::Object(document.clone());
        secret::unsealed(&*shared.platform, &owner, &sealed).unwrap_or(sealed)
    };
    let stored = stored.filter(|stored| stored.get("type") == document.get("type"));
    let schema = schema_of(shared, side, document);
    let (document, stored) = (decrypt(document), stored.map_or(Value::Null, decrypt));
    let known = shared.platform.resources(side, &stored);
    let destination = Destination::of(&document["config"], schema);
    let stored_destination = Destination::of(&stored["config"], schema);
    let uses = shared.platform.resources(side, &document).into_iter();
    uses.map(|used| {
        let has_same_destination = match used.pointer.strip_prefix("/config") {
            Some(pointer) => destination
                .changed_key(&stored_destination, pointer)
                .is_none(),
            None => sibling_url(&document, &used.pointer) == sibling_url(&stored, &used.pointer),
        };
        let is_unchanged = has_same_destination && known.contains(&used);
        (used, is_unchanged)
    })
    .collect()
}

/// Returns the `url` next to a value: where a schema registry's password is sent.
fn sibling_url<'a>(root: &'a Value, pointer: &str) -> Option<&'a Value> {
    let (parent, _) = pointer.rsplit_once('/')?;
    root.pointer(parent)?.get("url")
}

async fn violations(
    shared: &Shared,
    call: &Call,
    uses: Vec<CheckedUse>,
) -> Result<Vec<ProblemAt>, Problem> {
    let policy = match call.caller()?.role {
        AccessRole::Administrator => None,
        _ => AccessPolicy::load(&shared.registry).await?,
    };
    let mut problems = Vec::new();
    for (used, is_unchanged) in uses {
        let mut refusal = protected(&used.resource);
        // An Editor may keep what an administrator has chosen, but not redirect it.
        if let (None, false, Some(policy)) = (&refusal, is_unchanged, &policy) {
            let data_dir = shared.platform.data_dir();
            refusal = policy.refusal(&used.resource, data_dir).await;
        }
        problems.extend(refusal.map(|message| ProblemAt {
            pointer: used.pointer,
            message,
            warning: false,
        }));
    }
    Ok(problems)
}

/// Says why nobody may use a resource. Connectors check again when they open it, on whichever node that is.
fn protected(resource: &Resource) -> Option<String> {
    let (name, checked) = match resource {
        Resource::Path(path, access) => (path.to_string_lossy(), check_path(path, *access)),
        Resource::TlsFile(path) | Resource::SecretFile(path) => {
            (path.to_string_lossy(), check_path(path, FileAccess::Read))
        }
        Resource::Variable(name) => (name.into(), check_variable(name)),
        _ => return None,
    };
    let error = checked.err()?;
    Some(format!("`{name}` cannot be used: {error}"))
}

fn refuse(problems: Vec<ProblemAt>) -> Result<(), Problem> {
    if problems.is_empty() {
        Ok(())
    } else {
        Err(invalid(problems))
    }
}
