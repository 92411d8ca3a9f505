//! Handlers for request bodies that are a workflow in the short form. Such a body also defines
//! sources and sinks, so it is saved as a bundle.

use std::sync::Arc;

use hermod_engine::internal::{PointerMap, expand_short_form};
use hermod_storage::ObjectKind;

use super::{
    bundle::{self, BundleOperation},
    connection::ensure_same_id,
    context::ApiContext,
    error::invalid,
    request::{ApiRequest, ApiResponse},
    workflow,
};
use crate::{diagnostic::DocumentDiagnostic, http::problem::HttpProblem};

/// The operation whose request schema an expanded body must match.
const BUNDLE_OPERATION_ID: &str = "importBundle";

pub(crate) async fn create(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    save(context, request, BundleOperation::Create).await
}

pub(crate) async fn import(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    save(context, request, BundleOperation::Import).await
}

pub(crate) async fn update(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    context
        .registry
        .get(ObjectKind::Workflow, request.id())
        .await?;
    for part in [&request.body, &request.body["workflow"]] {
        if let Some(document) = part.as_object() {
            ensure_same_id(document, request.id())?;
        }
    }
    save(context, request, BundleOperation::Update).await
}

pub(crate) async fn validate(
    context: Arc<ApiContext>,
    mut request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let diagnostics = match expand(&context, &mut request) {
        Ok(origins) => relocate(workflow::diagnose(&context, request).await?, &origins),
        Err(errors) => errors,
    };
    Ok(workflow::validation_response(diagnostics))
}

async fn save(
    context: Arc<ApiContext>,
    mut request: ApiRequest,
    operation: BundleOperation,
) -> Result<ApiResponse, HttpProblem> {
    let origins = expand(&context, &mut request).map_err(invalid)?;
    bundle::save(context, request, operation)
        .await
        .map_err(|problem| problem.map_errors(|errors| relocate(errors, &origins)))
}

/// Replaces the request's body with its long form.
fn expand(
    context: &ApiContext,
    request: &mut ApiRequest,
) -> Result<PointerMap, Vec<DocumentDiagnostic>> {
    let default_id = match request.id() {
        "" => uuid::Uuid::now_v7().to_string(),
        id => id.to_owned(),
    };
    let expanded = expand_short_form(&request.body, Some(&default_id)).map_err(|problems| {
        let errors = problems.iter().map(|problem| DocumentDiagnostic {
            pointer: problem.pointer.clone(),
            message: problem.message.clone(),
            warning: false,
        });
        errors.collect::<Vec<_>>()
    })?;

    let errors = context
        .validators
        .check(BUNDLE_OPERATION_ID, &expanded.bundle);
    if !errors.is_empty() {
        return Err(relocate(errors, &expanded.origins));
    }
    request.body = expanded.bundle;
    Ok(expanded.origins)
}

fn relocate(
    mut diagnostics: Vec<DocumentDiagnostic>,
    origins: &PointerMap,
) -> Vec<DocumentDiagnostic> {
    for diagnostic in &mut diagnostics {
        diagnostic.pointer = origins.original(&diagnostic.pointer);
    }
    diagnostics
}
