//! The API's interface to the node for everything outside the store: connectors, engine, cluster,
//! encryption and logs.
//!
//! [`PlatformServices`] holds one trait per area. The other types are their requests and responses.

mod buffer_group;
mod buffered;
mod cluster;
mod cluster_status;
mod compat;
mod connector;
mod database;
mod dead_letter;
mod discovery;
mod error;
pub mod extended;
pub(crate) mod file_preview;
mod history;
mod job;
mod message;
pub(crate) mod outcome;
mod payload;
mod replica_conflict;
mod secret_mismatch;
pub(crate) mod secret_pointers;
mod service;
mod sink_control;
mod status;
mod table;
mod tap;
mod trace;
pub mod verification;

pub use crate::diagnostic::DocumentDiagnostic;
pub use buffer_group::{BufferGroupState, BufferGroupStatus, BufferReplicaStatus};
pub use buffered::{
    BufferScanPosition, BufferedMessagePage, BufferedMessageView, MessageQuery,
    ResendMessagesRequest, ResendMessagesResponse,
};
pub use cluster::{ClusterMemberInfo, ClusterOverview, DiskSpace, NodeInfo, StreamBacklog};
pub use cluster_status::ClusterStatus;
pub use compat::Platform;
#[doc(hidden)]
pub use compat::aliases::*;
pub use connector::{ConnectionTestResult, ConnectorDescriptor, ConnectorDirection};
pub use database::{DatabaseChange, DatabaseEffect, StoreConnectionSettings};
pub use dead_letter::{
    DeadLetterActionResult, DeadLetterGroup, DeadLetterGroups, DeadLetterOriginView,
    DeadLetterPage, DeadLetterQuery, DeadLetterReplayRequest, DeadLetterSelection, DeadLetterView,
    NodeResponseStatus, ReplayedDeadLetter,
};
pub use discovery::{
    ConnectorFindingView, DatasetSampleRequest, DiscoveredDataset, DiscoveryResponse,
};
pub use error::{PlatformError, PlatformErrorKind};
pub use history::{EventHistoryResponse, EventQuery, MetricsHistoryQuery, MetricsHistoryResponse};
pub use job::{
    DeadLetterJob, DeadLetterJobOptions, DeadLetterJobRequest, JobAction, JobNodeProgress,
    JobSinkCount, JobState,
};
pub use message::{MessageView, SampleMessageInput};
pub use payload::{EncodedPayload, PayloadTextEncoding};
pub use replica_conflict::ReplicaConflict;
pub use secret_mismatch::SecretMismatch;
pub use service::{
    ClusterService, ConnectorService, DeadLetterService, EndpointClaim, PlatformServices,
    SecretService, WorkflowService,
};
pub use sink_control::{
    DeadLetterBlockingRequest, PAUSED_SINKS_KEY_PREFIX, SinkControlCommand, SkipBacklogRequest,
};
pub use status::{
    ConnectorOutageStatus, EdgeMessageCount, SinkState, SourceState, StepLastError,
    StepMessageCounts, WorkflowState, WorkflowStatus,
};
pub use table::{CopyProgress, TablePage, TableQuery, WaitProgress, WaitState};
pub use tap::{TapCount, TapEnd, TapPollResponse, TapQuery, TappedMessage};
pub use trace::{TraceError, TraceOutcome, TraceOutput, TraceStep, WorkflowTraceView};
