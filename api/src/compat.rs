//! Everything that exists only for programs written against released versions: former names of
//! public items, hidden from the documentation. New code does not use this module.

#[doc(hidden)]
pub use crate::{
    CallDirection as Calls, EngineCounts as Engines, ErrorCode as Code,
    FirstAdministratorError as FirstError, ForwardOutcome as Forward,
    ForwardedRequest as Forwarded, ForwardedResponse as ForwardedAnswer, HstsOptions as Hsts,
    InvalidNetworkError as NoNetwork, ListenerOptions as Entrances, PushIngress as Intake,
    PushSourceLocation as Whereabouts, RestApi as Api, SchemaRegistration as Registered,
    ServerLimits as Limits, SseEventBatch as News, SsePollRequest as Listen,
    SsePollResponse as Heard, TrustedProxies as Proxies, WorkerCounts as Workers,
    WorkerGateway as WorkerDock, create_first_administrator as make_first_administrator,
    handle_forwarded as answer_forwarded, handle_or_forward as answer_anywhere,
    import_schemas as bring_schemas, poll_local_stream as answer_listener,
    request_token_file as ask_token_file,
};

pub(crate) mod platform {
    #[doc(hidden)]
    pub use crate::platform::{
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
        DocumentDiagnostic as ProblemAt, EdgeMessageCount as EdgeCount, EncodedPayload as Payload,
        EventHistoryResponse as Timeline, JobNodeProgress as JobPart, JobSinkCount as JobShare,
        MetricsHistoryQuery as CourseQuery, MetricsHistoryResponse as History,
        NodeResponseStatus as NodeAnswer, PAUSED_SINKS_KEY_PREFIX as PAUSED,
        PayloadTextEncoding as Encoding, PlatformError as Error, PlatformErrorKind as ErrorKind,
        ReplayedDeadLetter as ReplayOf, ResendMessagesRequest as SendAgain,
        ResendMessagesResponse as SentAgain, SampleMessageInput as Sample,
        SinkControlCommand as SinkOrder, SkipBacklogRequest as Skip, StepLastError as LastError,
        StepMessageCounts as NodeCount, StoreConnectionSettings as Database,
        StreamBacklog as Backlog, TapPollResponse as Tapped, WorkflowTraceView as Trace,
    };
}

pub(crate) mod platform_extended {
    #[doc(hidden)]
    pub use crate::platform::extended::{
        ConnectionTestExtension as ProbeMore, DeadLetterGroupExtension as GroupMore,
        ExtendedConnectionTestResult as Probe, ExtendedDeadLetter as DeadLetter,
        ExtendedDeadLetterGroup as LetterGroup, ExtendedDeadLetterGroups as LetterGroups,
        ExtendedDeadLetterJob as Job, ExtendedDeadLetterPage as DeadLetterPage,
        ExtendedJobNodeProgress as JobPart, ExtendedReplayedDeadLetter as ReplayOf,
        ExtendedSinkState as SinkState, ExtendedSourceState as SourceState,
        ExtendedWorkflowStatus as WorkflowStatus, JobNodeProgressExtension as PartMore,
        ReplayedDeadLetterExtension as ReplayMore, SinkStateExtension as SinkMore,
        SourceStateExtension as SourceMore, WithExtension as Extended,
    };
}
