//! Prevents a change to a source or sink from breaking its dependents: workflows and audit log
//! export.

use std::collections::BTreeSet;

use hermod_engine::internal::Edition;
use hermod_model::document::{BundleRef, ConnectorRef};
use hermod_storage::{
    ObjectKey, ObjectKind,
    internal::{attach_connections, object_name},
    registry::{AUDIT_SINK, AccessRole, members_of},
};
use serde_json::{Map, Value};

use super::{
    connector_kind::CONNECTION_LISTS,
    context::ApiContext,
    deferred_versions,
    error::{error_at, errors_only, forbidden, reject_if_any},
    request::ApiRequest,
};
use crate::{diagnostic::DocumentDiagnostic, http::problem::HttpProblem};

/// A source or sink that is about to be saved.
pub(super) type ChangedConnection<'a> = (&'a ObjectKey, &'a Map<String, Value>);

/// Returns whether the audit log is exported to this sink, directly or through a group.
pub(super) async fn is_audit_sink(
    context: &ApiContext,
    key: &ObjectKey,
) -> Result<bool, HttpProblem> {
    let setting = context
        .registry
        .find(ObjectKind::Setting, AUDIT_SINK)
        .await?;
    let id = setting.as_ref().and_then(|setting| setting.text("value"));
    let Some(id) = id.filter(|_| key.kind == ObjectKind::Sink) else {
        return Ok(false);
    };
    let sink = context.registry.find(ObjectKind::Sink, id).await?;
    Ok(id == &*key.id || sink.is_some_and(|sink| members_of(&sink.document).contains(key)))
}

/// Rejects changes that would make a valid workflow invalid, or that require an administrator.
///
/// `except` is a workflow that is saved along with the changes and has already been validated.
pub(super) async fn check_change(
    context: &ApiContext,
    request: &ApiRequest,
    changes: &[ChangedConnection<'_>],
    except: Option<&str>,
) -> Result<(), HttpProblem> {
    let mut workflows = BTreeSet::new();
    for (key, _) in changes {
        // I10: anyone who can redirect this sink can read or suppress the audit log.
        if request.caller()?.role < AccessRole::Administrator && is_audit_sink(context, key).await?
        {
            return Err(forbidden(format!(
                "sink `{}` receives the audit log, so only an administrator can change it",
                key.id
            )));
        }
        workflows.extend(context.registry.users_of(key).await?);
    }
    for id in deferred_versions::validated(request) {
        workflows.remove(id);
    }
    for id in workflows.iter().filter(|id| Some(id.as_str()) != except) {
        reject_if_any(new_errors(context, id, changes).await?)?;
        // Validation does not yield, and a sink may be used by thousands of workflows.
        tokio::task::yield_now().await;
    }
    Ok(())
}

/// Lists the errors that the changed sources and sinks would introduce into a workflow.
async fn new_errors(
    context: &ApiContext,
    workflow: &str,
    changes: &[ChangedConnection<'_>],
) -> Result<Vec<DocumentDiagnostic>, HttpProblem> {
    let Some(entity) = context
        .registry
        .find(ObjectKind::Workflow, workflow)
        .await?
    else {
        return Ok(Vec::new());
    };
    let before = context.registry.bundle_of(&entity.document).await?;
    let mut after = before.clone();
    if BundleRef::connections_mut(&mut after).is_none() {
        BundleRef::set_connections(&mut after, Vec::new());
    }
    for (key, document) in changes {
        let is_named_connection = key.kind == ObjectKind::Setting;
        replace(&mut after, key, document, is_named_connection);
    }
    add_referenced(context, &mut after, changes).await?;
    let mut errors = errors_only(context.platform.workflows.validate(&after));
    if !errors.is_empty() {
        let existing = errors_only(context.platform.workflows.validate(&before));
        errors.retain(|error| {
            existing
                .iter()
                .all(|existing| existing.message != error.message)
        });
    }
    let describe = |error: DocumentDiagnostic| {
        let message = format!("this would break workflow `{workflow}`: {}", error.message);
        error_at("", message)
    };
    Ok(errors.into_iter().map(describe).collect())
}

/// Returns a workflow's bundle as it will be once some of its sources and sinks are saved.
pub(super) async fn bundle_with(
    context: &ApiContext,
    workflow: &Map<String, Value>,
    changes: &[ChangedConnection<'_>],
) -> Result<Value, HttpProblem> {
    let mut bundle = context.registry.bundle_of(workflow).await?;
    for (key, document) in changes {
        if key.kind == ObjectKind::Setting && BundleRef::connections_mut(&mut bundle).is_none() {
            BundleRef::set_connections(&mut bundle, Vec::new());
        }
        replace(&mut bundle, key, document, true);
    }
    add_referenced(context, &mut bundle, changes).await?;
    Ok(bundle)
}

/// Adds the saved sources and sinks that a bundle's workflow refers to. Before edition 3, a bundle
/// defines them all.
pub(super) async fn add_saved_parts(
    context: &ApiContext,
    bundle: &mut Value,
) -> Result<(), HttpProblem> {
    let workflow = BundleRef::from(&*bundle).workflow().members();
    let Some(workflow) = workflow.filter(|it| Edition::of_workflow(it).owns_inline_parts()) else {
        return Ok(());
    };

    let saved = context.registry.bundle_of(workflow).await?;
    for (list, _) in CONNECTION_LISTS {
        let mut parts = bundle[list].as_array().cloned().unwrap_or_default();
        for part in saved[list].as_array().into_iter().flatten() {
            let id = ConnectorRef::from(part).id().unwrap_or_default();
            if ConnectorRef::find(&parts, id).is_none() {
                parts.push(part.clone());
            }
        }
        bundle[list] = parts.into();
    }
    Ok(())
}

/// Adds the group members and named connections that a bundle's sources and sinks refer to.
async fn add_referenced(
    context: &ApiContext,
    bundle: &mut Value,
    changes: &[ChangedConnection<'_>],
) -> Result<(), HttpProblem> {
    // A group may reference members that the workflow did not use before.
    let members: BTreeSet<ObjectKey> = BundleRef::from(&*bundle)
        .sinks()
        .filter_map(ConnectorRef::members)
        .flat_map(members_of)
        .collect();
    for member in members {
        if let Some((_, document)) = changes.iter().find(|(key, _)| **key == member) {
            replace(bundle, &member, document, true);
        } else if let Some(stored) = context.registry.find(ObjectKind::Sink, &member.id).await? {
            replace(bundle, &member, &stored.document, true);
        }
    }
    attach_connections(&context.registry, bundle).await?;
    Ok(())
}

fn replace(bundle: &mut Value, key: &ObjectKey, document: &Map<String, Value>, may_add: bool) {
    let (kind, id) = object_name(key);
    let Some(connections) = bundle[format!("{kind}s")].as_array_mut() else {
        return;
    };
    match connections
        .iter_mut()
        .find(|connection| ConnectorRef::from(&**connection).id() == Some(id))
    {
        Some(connection) => *connection = document.clone().into(),
        None if may_add => connections.push(document.clone().into()),
        None => {}
    }
}
