//! Verifies a workflow document in this process.

use std::path::Path;

use hermod_copy::verify_locally;
use hermod_host::{
    bundle,
    config::NodeConfig,
    error::{CommandError, ProcessExit},
    node,
};
use hermod_verify::{Verification, VerificationOptions};

use super::display_progress;

pub(super) fn run(
    config: &NodeConfig,
    file: &Path,
    options: VerificationOptions,
    finish: impl FnOnce(&Verification) -> Result<ProcessExit, CommandError>,
) -> Result<ProcessExit, CommandError> {
    let Some((_, document)) = bundle::load_validated(&[file.to_owned()])?.pop() else {
        return Err(bundle::invalid(&[]));
    };
    let plan = document.checked.plan;
    node::block_on(async {
        finish(&verify_locally(&config.data_dir, plan, options, display_progress()).await)
    })
}
