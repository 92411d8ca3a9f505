//! Checks the files, variables and servers that a document references against its author's
//! privileges (I10).

use hermod_sdk::access::{
    ExternalResource, FileAccess, ResourceUse, check_path, check_variable, embedded_resources,
};
use hermod_storage::{ObjectKey, ObjectKind, registry::AccessRole};
use serde_json::{Map, Value};

use super::{
    ApiContext,
    bundle::CONNECTION_LISTS,
    connection::{config_schema, object_kind},
    error::invalid,
    request::ApiRequest,
    secret::{self, SecretDestination},
};
use crate::{
    AccessPolicy, diagnostic::DocumentDiagnostic, http::problem::HttpProblem,
    platform::ConnectorDirection,
};

/// A resource used by a document, and whether the stored version already uses it in the same way.
type CheckedUse = (ResourceUse, bool);

/// Rejects a source or sink that references resources the caller may not use. `stored` is the
/// version that it replaces.
pub(super) async fn authorize_connection(
    shared: &ApiContext,
    call: &ApiRequest,
    direction: ConnectorDirection,
    document: &Map<String, Value>,
    stored: Option<&Map<String, Value>>,
) -> Result<(), HttpProblem> {
    let uses = connection_uses(shared, direction, document, stored);
    reject_if_any(violations(shared, call, uses).await?)
}

/// Rejects a workflow whose steps reference resources the caller may not use. `prefix` is its
/// location in the request.
pub(super) async fn authorize_workflow(
    shared: &ApiContext,
    call: &ApiRequest,
    workflow: &Map<String, Value>,
    prefix: &str,
) -> Result<(), HttpProblem> {
    reject_if_any(workflow_violations(shared, call, workflow, prefix).await?)
}

/// Lists the resources in a bundle that the caller may not use.
pub(super) async fn bundle_violations(
    shared: &ApiContext,
    call: &ApiRequest,
    bundle: &Value,
) -> Result<Vec<DocumentDiagnostic>, HttpProblem> {
    let mut problems = Vec::new();
    if let Some(workflow) = bundle["workflow"].as_object() {
        problems = workflow_violations(shared, call, workflow, "/workflow").await?;
    }
    for (list, direction) in CONNECTION_LISTS {
        for (index, part) in bundle[list].as_array().into_iter().flatten().enumerate() {
            let (Some(document), Some(id)) = (part.as_object(), part["id"].as_str()) else {
                continue;
            };
            let stored = shared.registry.find(object_kind(direction), id).await?;
            let stored = stored.as_ref().map(|entity| &entity.document);
            let uses = connection_uses(shared, direction, document, stored);
            for mut problem in violations(shared, call, uses).await? {
                problem.pointer.insert_str(0, &format!("/{list}/{index}"));
                problems.push(problem);
            }
        }
    }
    Ok(problems)
}

async fn workflow_violations(
    shared: &ApiContext,
    call: &ApiRequest,
    workflow: &Map<String, Value>,
    prefix: &str,
) -> Result<Vec<DocumentDiagnostic>, HttpProblem> {
    let steps = workflow.get("nodes").unwrap_or(&Value::Null);
    let found = embedded_resources(steps, "");
    if found.is_empty() {
        return Ok(Vec::new());
    }
    let id = workflow.get("id").and_then(Value::as_str);
    let stored = shared
        .registry
        .find(ObjectKind::Workflow, id.unwrap_or_default());
    let stored = stored.await?.map(|entity| Value::Object(entity.document));
    let stored_steps = stored.as_ref().map_or(&Value::Null, |doc| &doc["nodes"]);
    let existing = embedded_resources(stored_steps, "");
    let uses = found.into_iter().map(|mut used| {
        let is_unchanged = existing.iter().any(|existing| {
            existing.resource == used.resource
                && sibling_url(stored_steps, &existing.pointer) == sibling_url(steps, &used.pointer)
        });
        used.pointer.insert_str(0, &format!("{prefix}/nodes"));
        (used, is_unchanged)
    });
    violations(shared, call, uses.collect()).await
}

fn connection_uses(
    shared: &ApiContext,
    direction: ConnectorDirection,
    document: &Map<String, Value>,
    stored: Option<&Map<String, Value>>,
) -> Vec<CheckedUse> {
    let id = document.get("id").and_then(Value::as_str);
    let owner = ObjectKey::new(object_kind(direction), id.unwrap_or_default());
    let decrypt = |document: &Map<String, Value>| {
        let sealed = Value::Object(document.clone());
        secret::decrypt_all(&*shared.platform.secrets, &owner, &sealed).unwrap_or(sealed)
    };
    let stored = stored.filter(|stored| stored.get("type") == document.get("type"));
    let schema = config_schema(shared, direction, document);
    let (document, stored) = (decrypt(document), stored.map_or(Value::Null, decrypt));
    let existing = shared.platform.connectors.resources(direction, &stored);
    let destination = SecretDestination::from_config(&document["config"], schema);
    let stored_destination = SecretDestination::from_config(&stored["config"], schema);
    let uses = shared
        .platform
        .connectors
        .resources(direction, &document)
        .into_iter();
    uses.map(|used| {
        let has_same_destination = match used.pointer.strip_prefix("/config") {
            Some(pointer) => destination
                .changed_key(&stored_destination, pointer)
                .is_none(),
            None => sibling_url(&document, &used.pointer) == sibling_url(&stored, &used.pointer),
        };
        let is_unchanged = has_same_destination && existing.contains(&used);
        (used, is_unchanged)
    })
    .collect()
}

/// Returns the `url` field next to a value, which is where a schema registry's password is sent.
fn sibling_url<'a>(root: &'a Value, pointer: &str) -> Option<&'a Value> {
    let (parent, _) = pointer.rsplit_once('/')?;
    root.pointer(parent)?.get("url")
}

async fn violations(
    shared: &ApiContext,
    call: &ApiRequest,
    uses: Vec<CheckedUse>,
) -> Result<Vec<DocumentDiagnostic>, HttpProblem> {
    let policy = match call.caller()?.role {
        AccessRole::Administrator => None,
        _ => AccessPolicy::load(&shared.registry).await?,
    };
    let mut problems = Vec::new();
    for (used, is_unchanged) in uses {
        let mut denial = protection_reason(&used.resource);
        // An Editor may keep a resource that an administrator configured, but may not redirect it.
        if let (None, false, Some(policy)) = (&denial, is_unchanged, &policy) {
            let data_dir = shared.platform.cluster.data_dir();
            denial = policy.denial_reason(&used.resource, data_dir).await;
        }
        problems.extend(denial.map(|message| DocumentDiagnostic {
            pointer: used.pointer,
            message,
            warning: false,
        }));
    }
    Ok(problems)
}

/// Returns why a resource is forbidden to all users. Connectors check again when they open it, on
/// whichever node they run.
fn protection_reason(resource: &ExternalResource) -> Option<String> {
    let (name, checked) = match resource {
        ExternalResource::Path(path, access) => (path.to_string_lossy(), check_path(path, *access)),
        ExternalResource::TlsFile(path) | ExternalResource::SecretFile(path) => {
            (path.to_string_lossy(), check_path(path, FileAccess::Read))
        }
        ExternalResource::Variable(name) => (name.into(), check_variable(name)),
        _ => return None,
    };
    let error = checked.err()?;
    Some(format!("`{name}` cannot be used: {error}"))
}

fn reject_if_any(problems: Vec<DocumentDiagnostic>) -> Result<(), HttpProblem> {
    if problems.is_empty() {
        Ok(())
    } else {
        Err(invalid(problems))
    }
}
