//! From edition 3 on, a source or sink that a file defines belongs to that file's workflow (I16).
//!
//! Sources and sinks have one namespace, so a second definition would redirect the first workflow. To share
//! one, a file refers to it, or marks its definition as shared. What two workflows already share stays so.

use hermod_engine::internal::Edition;
use hermod_model::document::{BundleRef, ConnectorRef, WorkflowRef};
use hermod_storage::{
    ObjectKey, ObjectKind, Revision,
    internal::{PartAdoption, definer_of, object_name},
    registry::ConnectorWrite,
};
use serde_json::{Map, Value};

use super::{
    connector_kind::{CONNECTION_LISTS, object_kind},
    context::ApiContext,
    error::{error_at, malformed, reject_if_any},
    request::ApiRequest,
};
use crate::http::problem::HttpProblem;

/// The key that marks a definition as shared. It is not stored.
pub(super) const SHARED: &str = "shared_definition";

/// Lists the parts that a client has saved separately for a workflow, as in `source/in=12,sink/out=13`.
const DEFINED_HEADER: &str = "x-defined-parts";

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
            if context.registry.latest(key.kind, &key.id).await?.is_none() {
                continue;
            }
            let mut users = context.registry.users_of(&key).await?;
            let is_user = users.extract_if(.., |user| user == id).count() > 0;
            let definer = definer_of(&context.registry, &key).await?;
            match definer.filter(|definer| users.contains(definer)) {
                Some(definer) => users = vec![definer],
                None if is_user && !only_refers(context, id, &key).await? => continue,
                None => {}
            }

            if let Some(owner) = exclusive_user(context, workflow, &users).await? {
                let (kind, name) = object_name(&key);
                let message = format!(
                    "{kind} `{name}` belongs to workflow `{owner}`. Give this one another ID, or \
                     share that one by writing `{{ref: {name}}}` in its place"
                );
                errors.push(error_at(format!("/{list}/{index}"), message));
            }
        }
    }
    reject_if_any(errors)
}

/// Returns the parts of which a workflow becomes the definer when it is saved with `connectors`.
pub(super) async fn adoptions(
    context: &ApiContext,
    request: &ApiRequest,
    id: &str,
    workflow: &Map<String, Value>,
    connectors: &[ConnectorWrite],
) -> Result<Vec<PartAdoption>, HttpProblem> {
    if !Edition::of_workflow(workflow).owns_inline_parts() {
        return Ok(Vec::new());
    }
    let mut parts: Vec<PartAdoption> = connectors
        .iter()
        .filter(|write| write.key.kind != ObjectKind::Setting)
        .map(|write| PartAdoption {
            part: write.key.clone(),
            revision: None,
        })
        .collect();
    if parts.is_empty() {
        parts = separately_saved(request)?;
        let scopes = &request.caller()?.scopes;
        parts.retain(|it| scopes.authorize_object("change", &it.part).is_ok());
    }

    let mut adoptions = Vec::new();
    for adoption in parts {
        let mut others = context.registry.users_of(&adoption.part).await?;
        let is_user = others.extract_if(.., |user| user == id).count() > 0;
        let definer = definer_of(&context.registry, &adoption.part).await?;
        let is_adopted = if is_user {
            others.is_empty() && definer.as_deref() != Some(id)
        } else {
            // One `apply` may save a workflow that refers to the part before the one that defines it.
            others.is_empty() || adoption.revision.is_some()
        };
        if is_adopted {
            adoptions.push(adoption);
        }
    }
    Ok(adoptions)
}

fn separately_saved(request: &ApiRequest) -> Result<Vec<PartAdoption>, HttpProblem> {
    let Some(header) = request.headers.get(DEFINED_HEADER) else {
        return Ok(Vec::new());
    };
    let parse = |item: &str| {
        let (part, revision) = item.trim().rsplit_once('=')?;
        let (name, id) = part.split_once('/')?;
        let mut kinds = [ObjectKind::Source, ObjectKind::Sink].into_iter();
        Some(PartAdoption {
            part: ObjectKey::new(kinds.find(|kind| kind.as_str() == name)?, id),
            revision: Some(Revision(revision.parse().ok()?)),
        })
    };
    header
        .to_str()
        .ok()
        .and_then(|list| list.split(',').map(parse).collect())
        .ok_or_else(|| {
            malformed("the header `X-Defined-Parts` must list parts such as `sink/out=13`")
        })
}

/// Returns whether a saved workflow has a source or sink by an explicit reference.
async fn only_refers(context: &ApiContext, id: &str, key: &ObjectKey) -> Result<bool, HttpProblem> {
    let stored = context.workflow(id).await?;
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
