//! The requests and responses that observe and control workflows and the cluster.

mod buffer_group;
mod buffered;
mod cluster;
mod cluster_status;
mod connector;
mod database;
mod dead_letter;
mod discovery;
pub mod extended;
pub mod file_preview;
mod flow;
mod job;
mod log;
mod message;
mod node;
pub mod outcome;
mod payload;
mod preview;
mod push;
mod remedy;
mod replica_conflict;
mod resend_job;
mod secret_mismatch;
mod sink_control;
mod status;
mod table;
mod table_status;
mod tap;
mod target_loss;
mod trace;

pub use buffer_group::{
    BufferGroupState, BufferGroupStatus, BufferReplicaStatus, MigrateRequest, MigrationTarget,
};
pub use buffered::{
    BufferScanPosition, BufferedMessagePage, BufferedMessageView, MessageQuery,
    ResendMessagesRequest, ResendMessagesResponse,
};
pub use cluster::{
    ClusterMemberInfo, ClusterOverview, DiskSpace, NodeInfo, StreamBacklog, VersionResponse,
};
pub use cluster_status::ClusterStatus;
pub use connector::{ConnectionTestResult, ConnectorDescriptor, ConnectorDirection};
pub use database::{
    DatabaseChange, DatabaseDraft, DatabaseEffect, PendingDatabase, StoreConnectionSettings,
};
pub use dead_letter::{
    DeadLetterActionResult, DeadLetterGroup, DeadLetterGroups, DeadLetterOriginView,
    DeadLetterPage, DeadLetterQuery, DeadLetterReplayRequest, DeadLetterSelection, DeadLetterView,
    NodeResponseStatus, ReplayedDeadLetter,
};
pub use discovery::{
    ConnectorFindingView, DatasetSampleRequest, DiscoveredDataset, DiscoveryResponse,
};
pub use flow::{Bottleneck, BottleneckKind, OperatorStatus, QueueDepth, WorkflowLag};
pub use job::{
    DeadLetterJob, DeadLetterJobOptions, DeadLetterJobRequest, JobAction, JobNodeProgress,
    JobRequest, JobSinkCount, JobState,
};
pub use log::{LogLevel, LogLine};
pub use message::{MessageView, SampleMessageInput};
pub use node::{NodeRemoval, NodeState, NodeStatus, StalledWorkflow, UnreplicatedData};
pub use payload::{EncodedPayload, PayloadTextEncoding};
pub use preview::MessagePreview;
pub use push::{PublishedMessage, SourceAddress, TestMessage};
pub use remedy::{Remedy, SourceOrder};
pub use replica_conflict::ReplicaConflict;
pub use resend_job::{ResendJob, ResendJobRequest, ResendJobState};
pub use secret_mismatch::SecretMismatch;
pub use sink_control::{
    DeadLetterBlockingRequest, DeadLetterKeyRequest, PAUSED_SINKS_KEY_PREFIX, SinkControlCommand,
    SkipBacklogRequest,
};
pub use status::StateName;
pub use status::{
    ConnectorOutageStatus, EdgeMessageCount, SinkState, SourceState, StepLastError,
    StepMessageCounts, WorkflowState, WorkflowStatus,
};
pub use table::{
    CopyProgress, MarkRepairedRequest, SnapshotRequest, TablePage, TableQuery, WaitProgress,
    WaitRequest, WaitState,
};
pub use table_status::{
    DivergenceCause, DivergenceRemedy, TableDivergence, TableSchemaChange, TableStatus,
    TableSummary, TableVerification, VerificationVerdict,
};
pub use tap::{TapCount, TapEnd, TapPollResponse, TapQuery, TappedMessage};
pub use target_loss::{
    HealingObstacle, TargetLoss, TargetLossDecision, TargetLossRequest, TargetLossState,
};
pub use trace::{
    TraceError, TraceOutcome, TraceOutput, TraceRequest, TraceStep, WorkflowTraceView,
};
