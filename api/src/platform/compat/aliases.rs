//! Former names of public items, hidden from the documentation.

#[doc(hidden)]
pub use crate::{
    diagnostic::DocumentDiagnostic as ProblemAt,
    platform::{
        BufferScanPosition as KeptPart, BufferedMessagePage as KeptPage,
        BufferedMessageView as KeptMessage, ClusterMemberInfo as Member,
        ClusterOverview as Cluster, ConnectionTestResult as Probe,
        ConnectorDescriptor as Connector, ConnectorDirection as Direction,
        ConnectorFindingView as Finding, ConnectorOutageStatus as Trouble,
        DatasetSampleRequest as SampleOf, DeadLetterActionResult as Changed,
        DeadLetterGroup as LetterGroup, DeadLetterGroups as LetterGroups, DeadLetterJob as Job,
        DeadLetterJobOptions as JobMore, DeadLetterJobRequest as JobDraft,
        DeadLetterOriginView as LetterOrigin, DeadLetterReplayRequest as Replay,
        DeadLetterSelection as Selection, DeadLetterView as DeadLetter,
        DiscoveredDataset as Dataset, DiscoveryResponse as Discovery,
        EdgeMessageCount as EdgeCount, EncodedPayload as Payload, EventHistoryResponse as Timeline,
        JobNodeProgress as JobPart, JobSinkCount as JobShare, MetricsHistoryQuery as CourseQuery,
        MetricsHistoryResponse as History, NodeResponseStatus as NodeAnswer,
        PAUSED_SINKS_KEY_PREFIX as PAUSED, PayloadTextEncoding as Encoding,
        ReplayedDeadLetter as ReplayOf, ResendMessagesRequest as SendAgain,
        ResendMessagesResponse as SentAgain, SampleMessageInput as Sample,
        SinkControlCommand as SinkOrder, SkipBacklogRequest as Skip, StepLastError as LastError,
        StepMessageCounts as NodeCount, StoreConnectionSettings as Database,
        StreamBacklog as Backlog, TapPollResponse as Tapped, WorkflowTraceView as Trace,
        {PlatformError as Error, PlatformErrorKind as ErrorKind},
    },
};
