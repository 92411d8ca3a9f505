//! The table that the files of a copy make, which `--dry-run` shows.

use hermod_connectors::internal::exchange::ExportFormat;
use hermod_engine::WorkflowPlan;
use hermod_host::{config::NodeConfig, error::CommandError};
use hermod_sdk::{Column, Dataset};
use serde::Serialize;

use super::{
    caveats,
    document::{self, source_of},
    endpoint::{CopyEndpoint, FileLayout},
    error::{ConnectorResult, failed, refused},
    folder::matching_files,
    input,
    request::CopyRequest,
};

#[derive(Serialize)]
pub struct FilePlan {
    pub files: usize,
    /// This includes the records that will be rejected.
    pub records: u64,
    pub target: String,
    /// Absent unless the target is a database.
    pub table: Option<String>,
    pub columns: Vec<Column>,
    pub warnings: Vec<String>,
}

/// Reads all files of the source. The target is not opened.
pub async fn plan_files(
    config: &NodeConfig,
    mut request: CopyRequest,
) -> Result<FilePlan, CommandError> {
    let _saved_input = Box::pin(input::fetch(&mut request, &config.data_dir)).await?;
    let CopyEndpoint::File(path, _) = &request.from else {
        return Err(refused(
            "`--dry-run` needs files as the source",
            "for a database, use `--print`, or `hermod migrate --dry-run`",
        ));
    };

    let plan = document::plan(&request, "copy", false)?;
    let table = describe(&plan).await?;
    caveats::warn_of_skipped_lines(&request, &plan).await?;

    Ok(FilePlan {
        files: matching_files(path).len(),
        records: table.rows.unwrap_or(0),
        target: request.to.to_string(),
        table: request
            .to
            .is_database()
            .then(|| request.target_template().replace("{table}", &table.name)),
        columns: table.shape.unwrap_or_default().columns().to_vec(),
        warnings: table
            .findings
            .into_iter()
            .map(|finding| finding.text)
            .collect(),
    })
}

/// Returns the header for a CSV target that got no rows from the source's files, unless the user's
/// options may ask for another.
pub(crate) async fn csv_header(
    request: &CopyRequest,
    plan: &WorkflowPlan,
) -> Result<Vec<u8>, CommandError> {
    let (CopyEndpoint::File(..), CopyEndpoint::File(path, FileLayout::Cells)) =
        (&request.from, &request.to)
    else {
        return Ok(Vec::new());
    };
    let has_other_options = request
        .arguments
        .to_option
        .iter()
        .any(|option| !option.starts_with("delimiter="));
    let (&[delimiter], false) = (
        document::target_delimiter(request, path).as_bytes(),
        has_other_options,
    ) else {
        return Ok(Vec::new());
    };

    let shape = describe(plan).await?.shape.unwrap_or_default();
    Ok(ExportFormat::Csv {
        delimiter,
        guard_formulas: true,
    }
    .header(shape.columns()))
}

async fn describe(plan: &WorkflowPlan) -> Result<Dataset, CommandError> {
    source_of(plan)
        .0
        .discover()
        .await
        .at_source()?
        .pop()
        .ok_or_else(|| failed("the source has no table"))
}
