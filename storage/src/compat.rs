//! Everything that exists only for programs written against released versions: former names of
//! public items, hidden from the documentation. New code does not use this module.

mod methods;

#[doc(hidden)]
pub use crate::{
    AuditEntry as Entry, AuditEntryDraft as EntryDraft, AuditQuery as EntryQuery,
    ConnectionStringError as AddressError, EncryptionError as SealError, LeaseEpochGuard as Guard,
    LeaseGrant as Grant, LeaseOwner as Owner, MemoryStore as Memory, MetadataState as State,
    ObjectChange as Change, ObjectKey as Key, ObjectKind as Kind, ObjectPrecondition as Expect,
    ObjectRange as Range, OperationOutcome as Answer, OperationRejection as Refusal,
    RaftMemberStatus as Member, RaftRepairReport as RaftRepaired, RaftStore as Raft,
    RaftTimings as Timings, ReadConsistency as Read, RemoteStore as Remote,
    RemoteStoreServer as StoreDesk, SqlOpenError as SqlError, SqlStore as Sql,
    SqlStoreDialect as Dialect, SqliteOpenError as SqliteError, SqliteStore as Sqlite,
    SqliteStoreOptions as SqliteOptions, StoreArchive as Archive, StoreChangeFeed as Feed,
    StoreEvent as Event, StoreHealth as Health, StoreObject as Object, StoreOperation as Operation,
    StoreRole as Role, StoreTransaction as Transaction, StoreWatch as Watch,
    mask_connection_string as masked_address,
};

pub(crate) mod channel {
    #[doc(hidden)]
    pub use crate::channel::{
        BoxedIo as Io, ConnectionSide as Side, DuplexIo as Duplex, NodeTlsIdentity as Identity,
        PeerDialer as Dial, RpcAuthorizer as Gate, RpcChannel as Channel,
        RpcConnectionPool as Connections, RpcError as CallError, RpcHandler as Handler,
        RpcListener as Listener, RpcListenerCounters as Counters, RpcRelay as Relay,
        RpcRequest as Call, RpcRouter as Router, RpcTopic as Topic, RpcTunnelClient as Line,
        RpcTunnelServer as Answering,
    };
}

pub(crate) mod registry {
    #[doc(hidden)]
    pub use crate::registry::{
        ApiTokenRecord as Token, AuditAction as Audit, AuditExportCursor as Copied,
        ConnectorReferences as References, ConnectorWrite as Part, ExternalIdentity as Identity,
        MANAGED_FIELDS as CHANGE, MetadataRegistry as Registry, RegistryEntity as Entity,
        RegistryError as Error, SavedWorkflow as Saved, UserSession as Session,
        WorkerRecord as Worker, WorkflowVersionRecord as Version, WorkflowWrite as Draft,
        auxiliary_sinks as sinks_beside, lookup_sources as sources_asked,
        referenced_schema as schema_named, second_factor_key as factor_key,
        workflow_id_from_lease as workflow_of, workflow_lease_name as lease_of,
    };
}
