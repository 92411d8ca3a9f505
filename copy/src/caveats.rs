//! Tells the user what a copy leaves out or alters.

use hermod_engine::WorkflowPlan;
use hermod_host::error::CommandError;
use hermod_migration::{ObjectRemark, copy_omissions};
use hermod_sdk::Message;

use super::{
    catalog::{self, engine_of},
    document::source_of,
    endpoint::{CopySide, FileLayout},
    error::ConnectorResult,
    observer::CopyEvent,
    request::CopyRequest,
    url::ServerKind,
};

/// Reports the caveats that follow from the arguments.
pub(crate) fn report(request: &CopyRequest) {
    let CopyRequest {
        from,
        to,
        arguments,
        ..
    } = request;

    if to.server_kind() == Some(ServerKind::ClickHouse) && from.is_database() {
        request.report(CopyEvent::QueriesNeedFinal);
    }

    let guards_formulas = match to {
        super::endpoint::CopyEndpoint::Export(target) => target.guards_formulas(),
        _ => {
            to.layout() == Some(FileLayout::Cells)
                && !is_set(&arguments.to_option, "guard_formulas=")
        }
    };
    if guards_formulas {
        request.report(CopyEvent::FormulasGuarded);
    }
}

/// Names each object of the source's schema that a copy between SQL databases leaves out, and
/// returns them. The rows can be copied even if the catalog cannot be read.
pub(crate) async fn list_omissions(request: &CopyRequest, tables: &[Message]) -> Vec<ObjectRemark> {
    let (Some(_), Some(engine)) = (engine_of(&request.from), engine_of(&request.to)) else {
        return Vec::new();
    };
    let read_target = async {
        if !request.to.may_have_tables() {
            return None;
        }
        catalog::read(request, CopySide::To).await.ok()
    };
    let (source, target) = tokio::join!(catalog::read(request, CopySide::From), read_target);

    let mut source = match source {
        Ok(source) => source,
        Err(error) => {
            tracing::warn!(
                "constraints, views and triggers are not copied, and cannot be listed: {}",
                error.message
            );
            return Vec::new();
        }
    };
    let selected = catalog::names_of(tables);
    source.select(|table| selected.contains(table));

    let omissions = copy_omissions(&source, engine, target.as_ref());
    if !omissions.is_empty() {
        request.report(CopyEvent::SchemaOmitted(&omissions));
    }
    omissions
}

/// Warns if the header of a source file was detected below its first line.
pub(crate) async fn warn_of_skipped_lines(
    request: &CopyRequest,
    plan: &WorkflowPlan,
) -> Result<(), CommandError> {
    if request.from.layout() != Some(FileLayout::Cells)
        || is_set(&request.arguments.from_option, "header_line=")
    {
        return Ok(());
    }

    for line in source_of(plan).0.header_lines().await.at_source()? {
        if line > 1 {
            tracing::warn!(
                "line {line} is taken as the header, and the lines above it are skipped; if that \
                 is wrong, add `--from-option header_line=1`"
            );
        }
    }
    Ok(())
}

fn is_set(options: &[String], prefix: &str) -> bool {
    options.iter().any(|option| option.starts_with(prefix))
}
