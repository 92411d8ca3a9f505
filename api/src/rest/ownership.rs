//! From edition 3 on, a source or sink that a file defines belongs to that file's workflow (I16).
//!
//! Sources and sinks have one namespace, so a second definition would redirect the first workflow. To share
//! one, a file refers to it, or marks its definition as shared. What two workflows already share stays so.

use std::time::Duration;

use hermod_engine::internal::Edition;
use hermod_model::document::{BundleRef, ConnectorRef, WorkflowRef};
use hermod_storage::{ObjectKey, ObjectKind, internal::object_name};
use serde_json::{Map, Value};

use super::{
    connector_kind::{CONNECTION_LISTS, object_kind},
    context::ApiContext,
    error::invalid,
};
use crate::{diagnostic::DocumentDiagnostic, http::problem::HttpProblem};

/// The key that marks a definition as shared. It is not stored.
pub(super) const SHARED: &str = "shared_definition";

/// How long after its creation a source or sink may still be waiting for its workflow.
const ADOPTION_TIME: Duration = Duration::from_secs(2);

/// Fails if a bundle defines a source or sink of another workflow.
pub(super) async fn ensure_own_parts(
    context: &ApiContext,
    id: &str,
    workflow: &Map<String, Value>,
    bundle: BundleRef<'_>,
) -> Result<(), HttpProblem> {
    let mut errors = Vec::new();
    for ((list, direction), parts) in CONNECTION_LISTS
        .into_iter()
        .zip([bundle.sources(), bundle.sinks()])
    {
        for (index, part) in parts.enumerate().filter(|(_, part)| !part.is_shared()) {
            let key = ObjectKey::new(object_kind(direction), part.id().unwrap_or_default());
            let Some(stored) = context.registry.latest(key.kind, &key.id).await? else {
                continue;
            };
            let mut users = users_once_settled(context, &key, stored.created_ms, workflow).await?;
            let is_user = users.extract_if(.., |user| user == id).count() > 0;
            if is_user && !only_refers(context, id, &key).await? {
                continue;
            }

            if let Some(owner) = exclusive_user(context, workflow, &users).await? {
                let (kind, name) = object_name(&key);
                errors.push(DocumentDiagnostic {
                    pointer: format!("/{list}/{index}"),
                    message: format!(
                        "{kind} `{name}` belongs to workflow `{owner}`; give this one another ID, or \
                         share that one by writing `{{ref: {name}}}` in its place"
                    ),
                    warning: false,
                });
            }
        }
    }
    if errors.is_empty() {
        Ok(())
    } else {
        Err(invalid(errors))
    }
}

/// Returns a part's workflows. `apply` saves a part before its workflow, so a new one is given time to get it.
async fn users_once_settled(
    context: &ApiContext,
    key: &ObjectKey,
    created_ms: u64,
    workflow: &Map<String, Value>,
) -> Result<Vec<String>, HttpProblem> {
    let users = context.registry.users_of(key).await?;
    let age = Duration::from_millis(context.registry.store().now_ms().saturating_sub(created_ms));
    if !users.is_empty()
        || age >= ADOPTION_TIME
        || !Edition::of_workflow(workflow).owns_inline_parts()
    {
        return Ok(users);
    }

    tokio::time::sleep(ADOPTION_TIME.saturating_sub(age)).await;
    Ok(context.registry.users_of(key).await?)
}

/// Returns whether a saved workflow has a source or sink by an explicit reference.
async fn only_refers(context: &ApiContext, id: &str, key: &ObjectKey) -> Result<bool, HttpProblem> {
    let stored = context.registry.get(ObjectKind::Workflow, id).await?;
    let mut steps = WorkflowRef::from(&stored.document).steps_of(key.kind.as_str());
    Ok(steps.any(|step| step.is_reference() && step.ref_id() == Some(&*key.id)))
}

/// Marks the parts of an export that another workflow uses, if importing both would otherwise fail.
pub(super) async fn mark_shared_parts(
    context: &ApiContext,
    id: &str,
    bundle: &mut Value,
) -> Result<(), HttpProblem> {
    let workflow = BundleRef::from(&*bundle)
        .workflow()
        .members()
        .cloned()
        .unwrap_or_default();
    for (list, direction) in CONNECTION_LISTS {
        for part in bundle[list].as_array_mut().into_iter().flatten() {
            let key = ObjectKey::new(
                object_kind(direction),
                ConnectorRef::from(&*part).id().unwrap_or_default(),
            );
            let mut others = context.registry.users_of(&key).await?;
            others.retain(|user| user != id);
            if exclusive_user(context, &workflow, &others).await?.is_some() {
                part[SHARED] = true.into();
            }
        }
    }
    Ok(())
}

/// Returns one of a part's users with which a workflow can share it only explicitly.
async fn exclusive_user<'a>(
    context: &ApiContext,
    workflow: &Map<String, Value>,
    users: &'a [String],
) -> Result<Option<&'a str>, HttpProblem> {
    let owns = |document: &Map<String, Value>| Edition::of_workflow(document).owns_inline_parts();
    for user in users {
        let stored = context.registry.find(ObjectKind::Workflow, user).await?;
        if stored.is_some_and(|stored| owns(workflow) || owns(&stored.document)) {
            return Ok(Some(user));
        }
    }
    Ok(None)
}
