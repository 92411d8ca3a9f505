//! Handlers for request bodies that are a workflow in the short form. Such a body also defines
//! sources and sinks, so it is saved as a bundle.

use std::sync::Arc;

use hermod_engine::internal::{PointerMap, expand_despite_errors};
use hermod_model::document::BundleRef;

use super::{
    bundle::{self, BundleOperation},
    connection::ensure_same_id,
    context::ApiContext,
    error::{error_at, reject_if_any},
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
    context.workflow(request.id()).await?;
    let bundle = BundleRef::from(&request.body);
    for document in bundle
        .members()
        .into_iter()
        .chain(bundle.workflow().members())
    {
        ensure_same_id(document, request.id())?;
    }
    save(context, request, BundleOperation::Update).await
}

pub(crate) async fn validate(
    context: Arc<ApiContext>,
    mut request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let expansion = expand(&context, &mut request);
    let mut diagnostics = expansion.errors;
    if expansion.is_bundle {
        let remaining = workflow::diagnose(&context, request).await?;
        diagnostics.extend(relocate(remaining, &expansion.origins));
    }
    Ok(workflow::validation_response(diagnostics))
}

pub(crate) async fn plan(
    context: Arc<ApiContext>,
    mut request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let Expansion {
        origins, errors, ..
    } = expand(&context, &mut request);
    workflow::checks::reject_errors(errors)?;
    workflow::edit::preview(context, request)
        .await
        .map_err(|problem| problem.map_errors(|errors| relocate(errors, &origins)))
}

async fn save(
    context: Arc<ApiContext>,
    mut request: ApiRequest,
    operation: BundleOperation,
) -> Result<ApiResponse, HttpProblem> {
    let Expansion {
        origins, errors, ..
    } = expand(&context, &mut request);
    reject_if_any(errors)?;

    bundle::save(context, request, operation)
        .await
        .map_err(|problem| problem.map_errors(|errors| relocate(errors, &origins)))
}

/// The result of expanding a request's body.
struct Expansion {
    origins: PointerMap,
    /// The errors in the body's structure.
    errors: Vec<DocumentDiagnostic>,
    /// Whether the body now has the shape of a bundle, in which further errors can be found.
    is_bundle: bool,
}

/// Replaces the request's body with its long form, as far as it has one.
fn expand(context: &ApiContext, request: &mut ApiRequest) -> Expansion {
    let default_id = match request.id() {
        "" => uuid::Uuid::now_v7().to_string(),
        id => id.to_owned(),
    };
    let (expanded, problems) = expand_despite_errors(&request.body, Some(&default_id));
    let mut errors: Vec<_> = problems
        .iter()
        .map(|problem| error_at(problem.pointer.clone(), problem.message.clone()))
        .collect();

    let mismatches = context
        .validators
        .check(BUNDLE_OPERATION_ID, &expanded.bundle);
    let is_bundle = mismatches.is_empty();
    errors.extend(relocate(mismatches, &expanded.origins));

    request.body = expanded.bundle;
    Expansion {
        origins: expanded.origins,
        errors,
        is_bundle,
    }
}

fn relocate(
    mut diagnostics: Vec<DocumentDiagnostic>,
    origins: &PointerMap,
) -> Vec<DocumentDiagnostic> {
    diagnostics.retain(|diagnostic| !origins.is_stand_in(&diagnostic.pointer));
    for diagnostic in &mut diagnostics {
        diagnostic.pointer = origins.original(&diagnostic.pointer);
    }
    diagnostics
}
