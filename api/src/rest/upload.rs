//! Handlers for uploading, previewing and deleting files.
//!
//! A file stays on the node that received it, so only that node's worker can read it.

use std::{io, sync::Arc, time::Duration};

use axum::body::Body;
use hermod_model::{
    document::ConnectorRef,
    resources::{UploadList, UploadedFile},
};
use hermod_sdk::access::{ExternalResource, FileAccess};
use hermod_storage::internal::AuditKind;
use hermod_storage::{ObjectKind, registry::AccessRole};
use http_body_util::BodyExt;
use hyper::{
    HeaderMap, StatusCode,
    header::{CONTENT_ENCODING, CONTENT_TYPE},
};
use serde_json::Value;
use tokio::time::{Instant, timeout, timeout_at};

use super::{
    connection::prepare_for_test,
    context::ApiContext,
    error::{conflict, forbidden, invalid_at, malformed, not_found},
    request::{ApiRequest, ApiResponse},
    upload_store::{PartialUpload, UPLOAD_TIMEOUT, UploadStore},
};
use crate::{AccessPolicy, ErrorCode, http::problem::HttpProblem, platform::ConnectorDirection};

/// Further requests wait for their turn (I9).
pub(super) const MAX_CONCURRENT_UPLOADS: usize = 4;
pub(super) const MAX_CONCURRENT_PREVIEWS: usize = 2;

/// The size of the largest workbook that the `file` source reads.
const FILE_BYTES_MAX: u64 = 128 << 20;

/// No upload starts once the stored ones reach either limit (I9).
const STORED_BYTES_MAX: u64 = 1 << 30;
const STORED_FILES_MAX: usize = 200;

/// How long a client may pause in the middle of a file.
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);

/// Time limit for a preview, which reads the whole file twice.
const PREVIEW_TIMEOUT: Duration = Duration::from_mins(2);

pub(crate) async fn list(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let store = store(&context)?;
    let mut data = Vec::new();
    let mut refusal = policy_denial(&context, &request, &store).await?;
    if refusal.is_none() {
        data = store.list().await.map_err(disk_problem)?;
        refusal = ensure_accepting(&context, &data)
            .err()
            .map(|problem| problem.detail().to_owned());
    }

    Ok(ApiResponse::json(&UploadList {
        data,
        worker_id: context
            .platform
            .cluster
            .local_worker_id()
            .map(str::to_owned),
        file_bytes_max: FILE_BYTES_MAX,
        refusal,
    }))
}

pub(crate) async fn create(
    context: Arc<ApiContext>,
    mut request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let store = authorized_store(&context, &request).await?;
    ensure_plain_body(&request.headers)?;
    let body = request.file.take().unwrap_or_default().into_inner();
    ensure_within_limit(http_body::Body::size_hint(&body).lower())?;

    let _permit = context.upload_permits.acquire().await;
    ensure_accepting(&context, &store.list().await.map_err(disk_problem)?)?;
    let name = request.query_param("name").unwrap_or_default();
    let mut upload = store.begin(name).await.map_err(disk_problem)?;
    let bytes = receive(body, &mut upload).await?;
    if bytes == 0 {
        return Err(invalid_at("", "the file is empty"));
    }

    let audit = request
        .audit(AuditKind::UploadCreate)
        .with("name", name)
        .with("bytes", bytes);
    context
        .registry
        .record(audit.draft_of("upload", &upload.id.to_string()))
        .await?;
    let file = store.commit(upload).await.map_err(disk_problem)?;
    Ok(ApiResponse::created(&file))
}

pub(crate) async fn delete(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let store = authorized_store(&context, &request).await?;
    let Some(file) = store.find(request.id()).await.map_err(disk_problem)? else {
        return Err(not_found("this node has no such upload"));
    };
    if !request.query_flag("force") {
        ensure_unused(&context, &file).await?;
    }

    let audit = request
        .audit(AuditKind::UploadDelete)
        .with("name", file.name.as_str());
    context
        .registry
        .record(audit.draft_of("upload", &file.id))
        .await?;
    store.delete(&file).await.map_err(disk_problem)?;
    Ok(ApiResponse::no_content())
}

pub(crate) async fn preview(
    context: Arc<ApiContext>,
    mut request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let stated = ConnectorRef::from(&request.body);
    if stated.kind() != "file" {
        return Err(invalid_at("/type", "must be `file`"));
    }
    let local = local_worker(&context)?;
    if let Some(worker) = stated.worker_id()
        && !worker.is_empty()
        && worker != local
    {
        return Err(conflict(format!(
            "the file is on worker `{worker}`, but the request reached `{local}`. Connect to that \
             node directly, or enable session affinity in the load balancer"
        )));
    }

    request.caller()?.scopes.authorize_route("sources")?;
    // I10: this applies the access policy to the path.
    let audit = request.audit(AuditKind::SourceDiscover);
    let mut source =
        prepare_for_test(&context, &mut request, ConnectorDirection::Source, audit).await?;

    let _permit = context.preview_permits.acquire().await;
    let reading = context
        .platform
        .connectors
        .preview_file(source["config"].take());
    let preview = timeout(PREVIEW_TIMEOUT, reading).await.map_err(|_| {
        conflict("the file takes too long to preview. Load it with `hermod copy` instead")
    })??;
    Ok(ApiResponse::json(&preview))
}

/// Writes a body to a file, and returns its size.
async fn receive(mut body: Body, upload: &mut PartialUpload) -> Result<u64, HttpProblem> {
    let deadline = Instant::now() + UPLOAD_TIMEOUT;
    let mut bytes = 0;
    loop {
        let next = timeout_at(deadline.min(Instant::now() + IDLE_TIMEOUT), body.frame());
        let Ok(next) = next.await else {
            let detail = "the file was not received in time";
            return Err(HttpProblem::new(
                ErrorCode::BodyTimeout,
                StatusCode::REQUEST_TIMEOUT,
                detail,
            ));
        };
        let Some(frame) = next
            .transpose()
            .map_err(|_| malformed("the file is truncated"))?
        else {
            return Ok(bytes);
        };

        if let Some(chunk) = frame.data_ref() {
            bytes += chunk.len() as u64;
            ensure_within_limit(bytes)?;
            upload.write(chunk).await.map_err(disk_problem)?;
        }
    }
}

fn store(context: &ApiContext) -> Result<UploadStore, HttpProblem> {
    let Some(data_dir) = context.platform.cluster.data_dir() else {
        return Err(conflict("this node has no data directory"));
    };
    UploadStore::new(data_dir).map_err(disk_problem)
}

async fn authorized_store(
    context: &ApiContext,
    request: &ApiRequest,
) -> Result<UploadStore, HttpProblem> {
    let store = store(context)?;
    match policy_denial(context, request, &store).await? {
        Some(reason) => Err(forbidden(reason)),
        None => Ok(store),
    }
}

/// Returns why the access policy keeps the caller out of the upload directory (I10).
async fn policy_denial(
    context: &ApiContext,
    request: &ApiRequest,
    store: &UploadStore,
) -> Result<Option<String>, HttpProblem> {
    if request.caller()?.role == AccessRole::Administrator {
        return Ok(None);
    }
    let Some(policy) = AccessPolicy::load(&context.registry).await? else {
        return Ok(None);
    };

    let directory = ExternalResource::Path(store.directory.clone(), FileAccess::Write);
    Ok(policy
        .denial_reason(&directory, context.platform.cluster.data_dir())
        .await)
}

fn local_worker(context: &ApiContext) -> Result<&str, HttpProblem> {
    context.platform.cluster.local_worker_id().ok_or_else(|| {
        conflict(
            "this node runs no workflows, and other nodes cannot read its files. Use a node that \
             runs with `--mode standalone`, or load the file with `hermod copy`",
        )
    })
}

fn ensure_accepting(context: &ApiContext, stored: &[UploadedFile]) -> Result<(), HttpProblem> {
    local_worker(context)?;
    let bytes: u64 = stored.iter().map(|file| file.bytes).sum();
    if bytes >= STORED_BYTES_MAX || stored.len() >= STORED_FILES_MAX {
        return Err(conflict(format!(
            "this node keeps at most {STORED_FILES_MAX} uploads and {} GiB. Delete some first",
            STORED_BYTES_MAX >> 30
        )));
    }
    Ok(())
}

/// Rejects a form or an encoded body, whose framing would end up in the file.
fn ensure_plain_body(headers: &HeaderMap) -> Result<(), HttpProblem> {
    let is_multipart = headers.get(CONTENT_TYPE).is_some_and(|kind| {
        kind.as_bytes()
            .to_ascii_lowercase()
            .starts_with(b"multipart/")
    });
    if is_multipart || headers.contains_key(CONTENT_ENCODING) {
        let detail = "the body must be the file itself, not a form, and have no `Content-Encoding`";
        return Err(HttpProblem::new(
            ErrorCode::UnsupportedType,
            StatusCode::UNSUPPORTED_MEDIA_TYPE,
            detail,
        ));
    }
    Ok(())
}

fn ensure_within_limit(bytes: u64) -> Result<(), HttpProblem> {
    if bytes > FILE_BYTES_MAX {
        let detail = format!(
            "the file exceeds the limit of {} MiB. Compress it, or load it with `hermod copy`",
            FILE_BYTES_MAX >> 20
        );
        return Err(HttpProblem::new(
            ErrorCode::BodyTooLarge,
            StatusCode::PAYLOAD_TOO_LARGE,
            detail,
        ));
    }
    Ok(())
}

async fn ensure_unused(context: &ApiContext, file: &UploadedFile) -> Result<(), HttpProblem> {
    for source in context.registry.all(ObjectKind::Source).await? {
        let document: Value = serde_json::from_slice(&source.document).unwrap_or_default();
        let path = ConnectorRef::from(&document).config()["local_path"].as_str();
        if path.is_some_and(|path| path.contains(&file.id)) {
            return Err(conflict(format!(
                "source `{}` reads this file",
                source.key.id
            )));
        }
    }
    Ok(())
}

#[expect(clippy::needless_pass_by_value, reason = "it is passed to `map_err`")]
fn disk_problem(error: io::Error) -> HttpProblem {
    let code = match error.kind() {
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => ErrorCode::Full,
        _ => ErrorCode::NodeUnavailable,
    };
    let detail = format!("cannot use the upload directory: {error}");
    HttpProblem::new(code, StatusCode::SERVICE_UNAVAILABLE, detail)
}
