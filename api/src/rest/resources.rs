//! Checks the files, variables and servers that a document references against its author's
//! privileges (I10).

use hermod_model::document::{BundleRef, ConnectorRef, WorkflowRef};
use hermod_sdk::access::{
    ExternalResource, FileAccess, ResourceUse, check_path, check_variable, embedded_resources,
};
use hermod_storage::{ObjectKey, ObjectKind, internal::connection_of, registry::AccessRole};
use serde_json::{Map, Value};

use super::{
    connector_kind::{CONNECTION_LISTS, config_schema, object_kind},
    context::ApiContext,
    error::{error_at, reject_if_any},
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
    context: &ApiContext,
    request: &ApiRequest,
    direction: ConnectorDirection,
    document: &Map<String, Value>,
    stored: Option<&Map<String, Value>>,
) -> Result<(), HttpProblem> {
    let uses = connection_uses(context, direction, document, stored);
    reject_if_any(violations(context, request, uses).await?)
}

/// Rejects a workflow whose steps reference resources the caller may not use. `prefix` is its
/// location in the request.
pub(super) async fn authorize_workflow(
    context: &ApiContext,
    request: &ApiRequest,
    workflow: &Map<String, Value>,
    prefix: &str,
) -> Result<(), HttpProblem> {
    reject_if_any(workflow_violations(context, request, workflow, prefix).await?)
}

/// Lists the resources in a bundle that the caller may not use.
pub(super) async fn bundle_violations(
    context: &ApiContext,
    request: &ApiRequest,
    bundle: &Value,
) -> Result<Vec<DocumentDiagnostic>, HttpProblem> {
    let mut diagnostics = Vec::new();
    if let Some(workflow) = BundleRef::from(bundle).workflow().members() {
        diagnostics = workflow_violations(context, request, workflow, "/workflow").await?;
    }
    for (list, direction) in CONNECTION_LISTS {
        for (index, connection) in bundle[list].as_array().into_iter().flatten().enumerate() {
            let (Some(document), Some(id)) =
                (connection.as_object(), ConnectorRef::from(connection).id())
            else {
                continue;
            };
            let stored = context.registry.find(object_kind(direction), id).await?;
            let stored = stored.as_ref().map(|entity| &entity.document);
            let uses = connection_uses(context, direction, document, stored);
            for mut diagnostic in violations(context, request, uses).await? {
                diagnostic
                    .pointer
                    .insert_str(0, &format!("/{list}/{index}"));
                diagnostics.push(diagnostic);
            }
        }
    }
    Ok(diagnostics)
}

async fn workflow_violations(
    context: &ApiContext,
    request: &ApiRequest,
    workflow: &Map<String, Value>,
    prefix: &str,
) -> Result<Vec<DocumentDiagnostic>, HttpProblem> {
    let workflow = WorkflowRef::from(workflow);
    let steps = workflow.steps_section().unwrap_or(&Value::Null);
    let resources = embedded_resources(steps, "");
    if resources.is_empty() {
        return Ok(Vec::new());
    }
    let id = workflow.id();
    let stored = context
        .registry
        .find(ObjectKind::Workflow, id.unwrap_or_default());
    let stored = stored.await?.map(|entity| Value::Object(entity.document));
    let stored_steps = stored
        .as_ref()
        .and_then(|stored| WorkflowRef::from(stored).steps_section())
        .unwrap_or(&Value::Null);
    let existing = embedded_resources(stored_steps, "");
    let uses = resources.into_iter().map(|mut usage| {
        let is_unchanged = existing.iter().any(|existing| {
            existing.resource == usage.resource
                && enclosing_destination(stored_steps, &existing.pointer)
                    == enclosing_destination(steps, &usage.pointer)
        });
        usage.pointer.insert_str(0, &format!("{prefix}/nodes"));
        (usage, is_unchanged)
    });
    violations(context, request, uses.collect()).await
}

fn connection_uses(
    context: &ApiContext,
    direction: ConnectorDirection,
    document: &Map<String, Value>,
    stored: Option<&Map<String, Value>>,
) -> Vec<CheckedUse> {
    let stated = ConnectorRef::from(document);
    let owner = ObjectKey::new(object_kind(direction), stated.id().unwrap_or_default());
    let decrypt = |document: &Map<String, Value>| {
        let encrypted = Value::Object(document.clone());
        secret::decrypt_all(&*context.platform.secrets, &owner, &encrypted).unwrap_or(encrypted)
    };
    let stored = stored.filter(|stored| ConnectorRef::from(*stored).kind() == stated.kind());
    let schema = config_schema(context, direction, document);
    let (document, stored) = (decrypt(document), stored.map_or(Value::Null, decrypt));
    let existing = context.platform.connectors.resources(direction, &stored);
    let destination =
        SecretDestination::from_config(ConnectorRef::from(&document).config(), schema);
    let stored_destination =
        SecretDestination::from_config(ConnectorRef::from(&stored).config(), schema);
    let uses = context
        .platform
        .connectors
        .resources(direction, &document)
        .into_iter();
    // The address is the connection's, which an administrator chose, and not the connector's default.
    let has_connection = document.as_object().and_then(connection_of).is_some();
    uses.filter(|usage| {
        !(has_connection
            && usage.pointer.starts_with("/config")
            && matches!(usage.resource, ExternalResource::Address { .. }))
    })
    .map(|usage| {
        let has_same_destination = match usage.pointer.strip_prefix("/config") {
            Some(pointer) => destination
                .changed_key(&stored_destination, pointer)
                .is_none(),
            None => {
                enclosing_destination(&document, &usage.pointer)
                    == enclosing_destination(&stored, &usage.pointer)
            }
        };
        let is_unchanged = has_same_destination && existing.contains(&usage);
        (usage, is_unchanged)
    })
    .collect()
}

/// Returns where the resource at `pointer` is sent: the destination of the closest enclosing object
/// that has a `url`, such as a schema registry's settings.
fn enclosing_destination(root: &Value, pointer: &str) -> Option<SecretDestination> {
    let ancestors = pointer
        .rmatch_indices('/')
        .filter_map(|(end, _)| root.pointer(&pointer[..end]));
    let mut endpoints = ancestors.filter(|object| object.get("url").is_some());
    Some(SecretDestination::from_config(endpoints.next()?, None))
}

async fn violations(
    context: &ApiContext,
    request: &ApiRequest,
    uses: Vec<CheckedUse>,
) -> Result<Vec<DocumentDiagnostic>, HttpProblem> {
    let policy = match request.caller()?.role {
        AccessRole::Administrator => None,
        _ => AccessPolicy::load(&context.registry).await?,
    };
    let mut diagnostics = Vec::new();
    for (usage, is_unchanged) in uses {
        let mut denial = protection_reason(&usage.resource);
        // An Editor may keep a resource that an administrator configured, but may not redirect it.
        if let (None, false, Some(policy)) = (&denial, is_unchanged, &policy) {
            let data_dir = context.platform.cluster.data_dir();
            denial = policy.denial_reason(&usage.resource, data_dir).await;
        }
        diagnostics.extend(denial.map(|message| error_at(usage.pointer, message)));
    }
    Ok(diagnostics)
}

/// Returns why a resource is forbidden to all users. Connectors check again when they open it, on
/// whichever node they run.
fn protection_reason(resource: &ExternalResource) -> Option<String> {
    let (name, result) = match resource {
        ExternalResource::Path(path, access) => (path.to_string_lossy(), check_path(path, *access)),
        ExternalResource::TlsFile(path) | ExternalResource::SecretFile(path) => {
            (path.to_string_lossy(), check_path(path, FileAccess::Read))
        }
        ExternalResource::Variable(name) => (name.into(), check_variable(name)),
        _ => return None,
    };
    let error = result.err()?;
    Some(format!("`{name}` cannot be used: {error}"))
}
