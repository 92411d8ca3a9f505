//! The API's interface to the node for everything outside the store: connectors, engine, cluster,
//! encryption and logs.
//!
//! [`PlatformServices`] holds one trait per area. The other types are their requests and responses.

mod compat;
mod error;
mod history;
pub(crate) mod secret_pointers;
mod service;
pub mod source_order;
pub mod verification;

pub use compat::Platform;
#[doc(hidden)]
pub use compat::aliases::*;
pub use error::{PlatformError, PlatformErrorKind};
pub use hermod_model::diagnostic::DocumentDiagnostic;
pub use hermod_model::operations::{
    BufferGroupState, BufferGroupStatus, BufferReplicaStatus, BufferScanPosition,
    BufferedMessagePage, BufferedMessageView, ClusterMemberInfo, ClusterOverview, ClusterStatus,
    ConnectionTestResult, ConnectorDescriptor, ConnectorDirection, ConnectorFindingView,
    ConnectorOutageStatus, CopyProgress, DatabaseChange, DatabaseEffect, DatasetSampleRequest,
    DeadLetterActionResult, DeadLetterBlockingRequest, DeadLetterGroup, DeadLetterGroups,
    DeadLetterJob, DeadLetterJobOptions, DeadLetterJobRequest, DeadLetterKeyRequest,
    DeadLetterOriginView, DeadLetterPage, DeadLetterQuery, DeadLetterReplayRequest,
    DeadLetterSelection, DeadLetterView, DiscoveredDataset, DiscoveryResponse, DiskSpace,
    EdgeMessageCount, EncodedPayload, JobAction, JobNodeProgress, JobSinkCount, JobState,
    MessageQuery, MessageView, NodeInfo, NodeResponseStatus, PAUSED_SINKS_KEY_PREFIX,
    PayloadTextEncoding, ReplayedDeadLetter, ReplicaConflict, ResendMessagesRequest,
    ResendMessagesResponse, SampleMessageInput, SecretMismatch, SinkControlCommand, SinkState,
    SkipBacklogRequest, SourceState, StepLastError, StepMessageCounts, StoreConnectionSettings,
    StreamBacklog, TablePage, TableQuery, TapCount, TapEnd, TapPollResponse, TapQuery,
    TappedMessage, TraceError, TraceOutcome, TraceOutput, TraceStep, WaitProgress, WaitState,
    WorkflowState, WorkflowStatus, WorkflowTraceView, extended,
};
pub(crate) use hermod_model::operations::{file_preview, outcome};
pub use history::{EventHistoryResponse, EventQuery, MetricsHistoryQuery, MetricsHistoryResponse};
pub use service::{
    ClusterService, ConnectorService, DeadLetterService, EndpointClaim, PlatformServices,
    SecretService, WorkflowService,
};
