//! Requests about dead-letter jobs.

use hermod_api::platform::{DeadLetterJobOptions, DeadLetterSelection, JobAction};
use hermod_host::admin::dead_letters::SliceBounds;
use serde::{Deserialize, Serialize};

/// A request to process one slice of a job.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct JobSliceRequest {
    pub job: String,
    /// Position of the slice in the job, starting at 1.
    pub number: u64,
    pub workflow: String,
    /// The action to apply. Without one, dead letters are only counted.
    pub action: Option<JobAction>,
    #[serde(rename = "which")]
    pub selection: DeadLetterSelection,
    #[serde(rename = "span")]
    pub bounds: SliceBounds,
}

/// A job request to a node.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum NodeJobRequest {
    /// Processes a slice, or returns its outcome.
    Step(Box<JobSliceRequest>),
    /// Like `JobSliceRequest`, with extended job options. A separate variant, so that older nodes
    /// reject the slice instead of ignoring the options.
    StepWith {
        #[serde(rename = "step")]
        slice: Box<JobSliceRequest>,
        #[serde(rename = "more")]
        options: DeadLetterJobOptions,
    },
    /// Cancels a job that this node coordinates.
    Cancel { job: String },
}
