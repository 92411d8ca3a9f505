//! Workflow drafts, stored on the server so that they survive the browser session.

use std::sync::Arc;

use hermod_model::resources::{DraftBody, DraftSummary, DraftView};
use hermod_storage::{
    ObjectKey, ReadConsistency,
    registry::{RegistryEntity, draft_key},
};
use serde_json::{Map, Value, json};

use super::{
    connector_kind::LISTS_WITH_SECRETS,
    context::ApiContext,
    dto::UnpagedList,
    error::{not_found, reject_if_any},
    request::{ApiRequest, ApiResponse},
    secret::{DraftSecrets, mask_sealed},
};
use crate::{http::problem::HttpProblem, platform::ConnectorDirection};

fn base_version(entity: &RegistryEntity) -> Option<u64> {
    entity.document.get("base_version").and_then(Value::as_u64)
}

fn content(entity: &RegistryEntity) -> Map<String, Value> {
    let document = entity.document.get("document").and_then(Value::as_object);
    document.cloned().unwrap_or_default()
}

/// A draft as it is stored, with its secrets encrypted.
pub(super) struct StoredDraft {
    key: ObjectKey,
    document: Map<String, Value>,
}

impl StoredDraft {
    /// Loads the caller's draft of a workflow. It is empty if there is none.
    pub(super) async fn load(
        context: &ApiContext,
        request: &ApiRequest,
        workflow: &str,
    ) -> Result<Self, HttpProblem> {
        let caller = request.caller()?;
        let key = draft_key(&caller.user, workflow);
        caller.scopes.authorize_object("use", &key)?;

        let entity = context.registry.draft(&caller.user, workflow).await?;
        Ok(Self {
            key,
            document: entity.as_ref().map_or_default(content),
        })
    }

    /// Returns the secrets in one of the draft's lists, such as `sinks`.
    pub(super) fn secrets<'a>(
        &'a self,
        context: &'a ApiContext,
        list: &str,
        direction: ConnectorDirection,
    ) -> DraftSecrets<'a> {
        let items = self.document.get(list).and_then(Value::as_array);
        DraftSecrets {
            platform: &context.platform,
            owner: &self.key,
            direction,
            stored: items.map_or(&[][..], Vec::as_slice),
        }
    }

    /// Completes the draft's next version with the secrets that it omits.
    fn keep_omitted(&self, context: &ApiContext, next: &mut Map<String, Value>) {
        for (list, direction) in LISTS_WITH_SECRETS {
            let items = next.get_mut(list).and_then(Value::as_array_mut);
            for connector in items.into_iter().flatten().filter_map(Value::as_object_mut) {
                self.secrets(context, list, direction)
                    .keep_omitted(connector);
            }
        }
    }

    /// Encrypts the secrets in the draft's next version (I10).
    fn seal(&self, context: &ApiContext, next: &mut Map<String, Value>) -> Result<(), HttpProblem> {
        let mut errors = Vec::new();
        for (list, direction) in LISTS_WITH_SECRETS {
            let items = next.get_mut(list).and_then(Value::as_array_mut);
            for (index, item) in items.into_iter().flatten().enumerate() {
                if let Value::Object(connector) = item
                    && let Err(error) = self.secrets(context, list, direction).seal(connector)
                {
                    let pointer = format!("/document/{list}/{index}");
                    errors.extend(HttpProblem::from(error).into_prefixed_errors(&pointer)?);
                }
            }
        }
        reject_if_any(errors)
    }

    /// Returns the document with its secrets masked (I10).
    fn masked(&self, context: &ApiContext) -> Map<String, Value> {
        let mut document = self.document.clone();
        for (list, direction) in LISTS_WITH_SECRETS {
            let items = document.get_mut(list).and_then(Value::as_array_mut);
            for item in items.into_iter().flatten() {
                if let Value::Object(connector) = item {
                    *item = self.secrets(context, list, direction).mask(connector);
                }
            }
        }
        document.values_mut().for_each(mask_sealed);
        document
    }
}

pub(crate) async fn read(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let user = &request.caller()?.user;
    let Some(entity) = context.registry.draft(user, request.id()).await? else {
        return Err(not_found("you have no draft of this workflow"));
    };
    let draft = StoredDraft {
        key: draft_key(user, request.id()),
        document: content(&entity),
    };
    Ok(ApiResponse::json(&DraftView {
        base_version: base_version(&entity),
        document: draft.masked(&context),
        changed_ms: entity.changed_ms,
    }))
}

pub(crate) async fn save(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let DraftBody {
        base_version,
        mut document,
    } = request.body()?;
    let user = &request.caller()?.user;
    let previous = StoredDraft::load(&context, &request, request.id()).await?;
    if !request.query_flag("exact") {
        previous.keep_omitted(&context, &mut document);
    }
    previous.seal(&context, &mut document)?;

    let stored = json!({"base_version": base_version, "document": document});
    if let Value::Object(stored) = &stored {
        context
            .registry
            .save_draft(user, request.id(), stored)
            .await?;
    }
    read(context, request).await
}

pub(crate) async fn delete(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let user = &request.caller()?.user;
    context.registry.delete_draft(user, request.id()).await?;
    Ok(ApiResponse::no_content())
}

/// Lists other users' drafts of a workflow.
pub(crate) async fn others(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let user = &request.caller()?.user;
    let drafts = context.registry.drafts_for(request.id()).await?.into_iter();
    let others = drafts.filter(|(author, _)| author != user);
    let data = others
        .map(|(author, entity)| DraftSummary {
            workflow: request.id().to_owned(),
            user: author,
            base_version: base_version(&entity),
            changed_ms: entity.changed_ms,
        })
        .collect();
    Ok(ApiResponse::json(&UnpagedList { data }))
}

/// Lists the caller's drafts.
pub(crate) async fn list(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let user = &request.caller()?.user;
    let mut data = Vec::new();
    for object in context
        .registry
        .drafts_of(user, ReadConsistency::Local)
        .await?
    {
        let entity = RegistryEntity::read(&object)?;
        let workflow = entity.id.split('/').next_back().unwrap_or_default();
        data.push(DraftSummary {
            workflow: workflow.to_owned(),
            user: user.clone(),
            base_version: base_version(&entity),
            changed_ms: entity.changed_ms,
        });
    }
    data.sort_by_key(|summary| std::cmp::Reverse(summary.changed_ms));
    Ok(ApiResponse::json(&UnpagedList { data }))
}
