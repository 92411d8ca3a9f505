//! Hermod's sources and sinks.
//!
//! Two sorted slices, [`SOURCES`] and [`SINKS`], are the only connector registries. Validation,
//! forms, the reference documentation and the examples are all derived from them.
//!
//! The connectors live in one crate per family, in the directories next to this crate's `src/`.
//! This crate re-exports them, and holds the few that belong to no family or need several.
//!
//! # Adding a connector
//! 1. In the family's crate, create a module named after the system: `kafka.rs` with a `kafka/`
//!    directory next to it. A system's source and sink share the module. Families do not depend on
//!    each other; code that several need belongs in `hermod-connectors-kit`.
//! 2. Re-export its public types here, and add its entry to [`SOURCES`] or [`SINKS`].
//!
//! If the connector needs a heavy client library, make that an optional dependency behind a Cargo
//! feature named after the system, and forward the feature from this crate. Put
//! `#[cfg(feature = "kafka")]` on the `mod`, the re-export and the entry, and add an entry with
//! `#[cfg(not(feature = "kafka"))]` to `UNBUILT_SOURCES` or `UNBUILT_SINKS`. A workflow that uses
//! the type then gets an error saying that this binary was built without it.
//! "Writing a connector" in the manual describes what the module should contain.
//!
//! This crate does not depend on the engine or on workflows. The engine handles batching, retries
//! and dead letters, and a connector only reports the outcome of each message.
//!
//! ```
//! let entry = hermod_connectors::sink("file").expect("`file` is registered");
//! assert!(entry.configure(&entry.example()).is_ok());
//! ```

mod compat;
mod cron;
mod generator;
mod group;
mod registry;
mod resources;
mod sql_query;

use std::sync::LazyLock;

use hermod_sdk::{SinkEntry, SourceEntry};

#[doc(hidden)]
pub use compat::*;
pub use cron::{CronCatchUp, CronConfig, CronPosition, CronSource};
pub use generator::{GeneratorConfig, GeneratorPosition, GeneratorSource};
pub use group::{FailoverConfig, FailoverStrategy, RoundRobinConfig};
#[cfg(feature = "kafka")]
pub use hermod_connectors_brokers::kafka::{
    KafkaAuth, KafkaCompression, KafkaLossPolicy, KafkaMechanism, KafkaOffset, KafkaSink,
    KafkaSinkConfig, KafkaSource, KafkaSourceConfig, KafkaStart,
};
pub use hermod_connectors_brokers::mqtt::{
    MqttAccess, MqttPosition, MqttSink, MqttSinkConfig, MqttSource, MqttSourceConfig, MqttVersion,
};
#[cfg(feature = "nats")]
pub use hermod_connectors_brokers::nats::{
    NatsConfig, NatsConnectionConfig, NatsCoreConfig, NatsCoreOptions, NatsCoreSequence,
    NatsCoreSink, NatsCoreSource, NatsJetStreamSink, NatsJetStreamSource, NatsLossPolicy,
    NatsOptions, NatsStart, NatsStreamPosition,
};
#[cfg(feature = "rabbitmq")]
pub use hermod_connectors_brokers::rabbitmq::{
    RabbitmqAccess, RabbitmqLossPolicy, RabbitmqQueueConfig, RabbitmqQueueOptions,
    RabbitmqQueuePosition, RabbitmqQueueSink, RabbitmqQueueSource, RabbitmqQueueType,
    RabbitmqStartFrom, RabbitmqStreamConfig, RabbitmqStreamOptions, RabbitmqStreamPosition,
    RabbitmqStreamSink, RabbitmqStreamSource,
};
#[cfg(feature = "redis")]
pub use hermod_connectors_brokers::redis::{
    RedisFields, RedisKeySink, RedisKeySinkConfig, RedisLossPolicy, RedisServer, RedisSinkConfig,
    RedisSourceConfig, RedisStartFrom, RedisStreamPosition, RedisStreamSink, RedisStreamSource,
};
pub use hermod_connectors_documents::elasticsearch::{
    ElasticsearchOperation, ElasticsearchOptions, ElasticsearchSink,
};
#[cfg(feature = "mongodb")]
pub use hermod_connectors_documents::mongodb::{
    MongodbAuthMechanism, MongodbDocumentLayout, MongodbIdType, MongodbImages, MongodbOperation,
    MongodbPosition, MongodbReadPreference, MongodbServer, MongodbSink, MongodbSinkConfig,
    MongodbSnapshot, MongodbSource, MongodbSourceConfig,
};
pub use hermod_connectors_files::file::{
    Compression, DateOrder, DetectedFormat, FileAppender, FileCheckpoints, FileColumnType,
    FileFormat, FilePosition, FileSinkSettings, JsonLayout, LineEnd, LocalFilesConfig,
    LocalFilesSource, OversizedRecordPolicy, Quote, ReadMode, RecordFormat,
};
#[cfg(feature = "objects")]
pub use hermod_connectors_files::objects::{
    AzureBlob, FolderSink, FolderSinkConfig, Gcs, ObjectCompression, ObjectErrorPolicy,
    ObjectFormat, ObjectInputFormat, ObjectOrder, ObjectService, ObjectSink, ObjectSinkConfig,
    ObjectSource, ObjectSourceConfig, ObjectSourceProgress, S3,
};
pub use hermod_connectors_files::stdin::{StdinPosition, StdinSource, StdinSourceConfig};
pub use hermod_connectors_files::stdout::{StdoutSink, StdoutSinkConfig};
pub use hermod_connectors_kit::connection::{
    access::{AuthSettings, TlsSettings},
    compression::RequestCompression,
    identity::{
        AwsIdentity, AzureIdentity, GoogleIdentity, IdentitySettings, OAuth2ClientAuth,
        OAuth2Identity,
    },
    proxy::ProxySettings,
    service::WebAccess,
};
pub use hermod_connectors_kit::idempotency::IdempotencyKeys;
pub use hermod_connectors_mysql::source::{
    MysqlCdcConfig, MysqlCdcPosition, MysqlCdcSource, MysqlSnapshot, MysqlSnapshotProgress,
    MysqlSnapshotRequest, MysqlSnapshotWatermark,
};
pub use hermod_connectors_mysql::{MysqlOptions, MysqlSink, MysqlTlsMode};
pub use hermod_connectors_postgres::source::{
    Lsn, ParseLsnError, PostgresCdcConfig, PostgresCdcPosition, PostgresCdcSource,
    PostgresResnapshotState, PostgresSlot, PostgresSnapshot, PostgresSnapshotState,
};
pub use hermod_connectors_postgres::{
    PostgresApplyMode, PostgresColumn, PostgresDataType, PostgresMissing, PostgresOperationMode,
    PostgresOptions, PostgresTable, YugabyteOptions, YugabyteTables,
};
pub use hermod_connectors_sql::filter::CopiedDefinition;
pub use hermod_connectors_sql::sink::{
    SqlApplyMode, SqlDelete, SqlHistory, SqlMapping, SqlNewColumn, SqlUnsupportedValue,
};
pub use hermod_connectors_sql::sqlite::{
    SqlitePosition, SqliteSink, SqliteSinkOptions, SqliteSource, SqliteSourceConfig,
};
pub use hermod_connectors_sql::tls_mode::PostgresTlsMode;
pub use hermod_connectors_warehouses::clickhouse::{
    ClickHouseSink, ClickHouseSinkConfig, ClickHouseTableSettings, ClickHouseUnsupportedValue,
};
pub use hermod_connectors_web::compat::WebhookSource;
pub use hermod_connectors_web::http::source::{
    HttpChangeTracking, HttpFormat, HttpPagination, HttpPollingSource, HttpPosition,
    HttpSourceConfig, HttpSourceMethod, HttpSyncToken, HttpTimeFormat, HttpTimeUnit,
};
pub use hermod_connectors_web::http::{
    HttpMethod, HttpMode, HttpOptions, HttpRoute, HttpSink, HttpSinkConfig, HttpSinkConnector,
};
pub use hermod_connectors_web::push::{
    GraphqlConfig, GraphqlSource, GrpcConfig, GrpcSource, WebhookAuthentication, WebhookConfig,
    WebhookEndpoint, WebhookOptions, WebhookProvider,
};
use hermod_connectors_web::queue::QueueSink;
pub use hermod_connectors_web::sse::{
    SsePosition, SseSink, SseSinkConfig, SseSource, SseSourceConfig,
};
pub use hermod_connectors_web::websocket::{
    WebSocketAccess, WebSocketConfig, WebSocketOptions, WebSocketPosition, WebSocketSink,
    WebSocketSource,
};
pub use resources::{sink_resources, source_resources};
pub use sql_query::{SqlDriver, SqlQueryConfig, SqlQueryPosition, SqlQuerySource};

/// Items that are public only for Hermod's other crates. They may change in any release.
#[doc(hidden)]
pub mod internal {
    pub use crate::registry::install;
    pub use hermod_connectors_files::exchange;
    pub use hermod_connectors_kit::{
        block::expand as expand_block,
        offset::OFFSET_TABLE,
        session::{SqlSession, SqlSessionError},
    };
    pub use hermod_connectors_mysql::session as mysql_session;
    pub use hermod_connectors_postgres::session as postgres_session;
    pub use hermod_connectors_sql::sqlite::session as sqlite_session;
    pub use hermod_connectors_sql::{filter::TablePattern, sink::origins::COPY_SINK_ID};
}

/// All source types, sorted by name.
pub static SOURCES: &[SourceEntry] = &[
    #[cfg(feature = "objects")]
    SourceEntry::of::<ObjectSource<AzureBlob>>(),
    SourceEntry::of::<CronSource>(),
    SourceEntry::of::<LocalFilesSource>(),
    #[cfg(feature = "objects")]
    SourceEntry::of::<ObjectSource<Gcs>>(),
    SourceEntry::of::<GeneratorSource>(),
    SourceEntry::push::<GraphqlSource>(),
    SourceEntry::push::<GrpcSource>(),
    SourceEntry::of::<HttpPollingSource>(),
    #[cfg(feature = "kafka")]
    SourceEntry::of::<KafkaSource>(),
    #[cfg(feature = "mongodb")]
    SourceEntry::verifiable::<MongodbSource>(),
    SourceEntry::of::<MqttSource>(),
    SourceEntry::verifiable::<MysqlCdcSource>(),
    #[cfg(feature = "nats")]
    SourceEntry::of::<NatsJetStreamSource>(),
    #[cfg(feature = "nats")]
    SourceEntry::of::<NatsCoreSource>(),
    SourceEntry::verifiable::<PostgresCdcSource>(),
    #[cfg(feature = "rabbitmq")]
    SourceEntry::of::<RabbitmqStreamSource>(),
    #[cfg(feature = "rabbitmq")]
    SourceEntry::of::<RabbitmqQueueSource>(),
    #[cfg(feature = "redis")]
    SourceEntry::of::<RedisStreamSource>(),
    #[cfg(feature = "objects")]
    SourceEntry::of::<ObjectSource<S3>>(),
    SourceEntry::verifiable::<SqlQuerySource>(),
    SourceEntry::verifiable::<SqliteSource>(),
    SourceEntry::of::<SseSource>(),
    SourceEntry::of::<StdinSource>(),
    SourceEntry::push::<WebhookEndpoint>(),
    SourceEntry::of::<WebSocketSource>(),
];

/// All sink types, sorted by name.
pub static SINKS: &[SinkEntry] = &[
    #[cfg(feature = "objects")]
    SinkEntry::of::<ObjectSink<AzureBlob>>(),
    SinkEntry::verifiable::<ClickHouseSink>(),
    SinkEntry::of::<ElasticsearchSink>(),
    SinkEntry::group::<FailoverConfig>(),
    SinkEntry::of::<FileAppender>(),
    #[cfg(feature = "objects")]
    SinkEntry::of::<FolderSink>(),
    #[cfg(feature = "objects")]
    SinkEntry::of::<ObjectSink<Gcs>>(),
    SinkEntry::of::<HttpSinkConnector>(),
    #[cfg(feature = "kafka")]
    SinkEntry::of::<KafkaSink>(),
    #[cfg(feature = "mongodb")]
    SinkEntry::verifiable::<MongodbSink>(),
    SinkEntry::of::<MqttSink>(),
    SinkEntry::verifiable::<MysqlSink>(),
    #[cfg(feature = "nats")]
    SinkEntry::of::<NatsJetStreamSink>(),
    #[cfg(feature = "nats")]
    SinkEntry::of::<NatsCoreSink>(),
    SinkEntry::verifiable::<PostgresTable>(),
    SinkEntry::of::<QueueSink>(),
    #[cfg(feature = "rabbitmq")]
    SinkEntry::of::<RabbitmqStreamSink>(),
    #[cfg(feature = "rabbitmq")]
    SinkEntry::of::<RabbitmqQueueSink>(),
    #[cfg(feature = "redis")]
    SinkEntry::of::<RedisStreamSink>(),
    #[cfg(feature = "redis")]
    SinkEntry::of::<RedisKeySink>(),
    SinkEntry::group::<RoundRobinConfig>(),
    #[cfg(feature = "objects")]
    SinkEntry::of::<ObjectSink<S3>>(),
    SinkEntry::verifiable::<SqliteSink>(),
    SinkEntry::of::<SseSink>(),
    SinkEntry::of::<StdoutSink>(),
    SinkEntry::of::<WebSocketSink>(),
    SinkEntry::of::<YugabyteTables>(),
];

/// Source types whose Cargo feature is disabled.
static UNBUILT_SOURCES: &[SourceEntry] = &[
    #[cfg(not(feature = "objects"))]
    SourceEntry::unbuilt("azure_blob"),
    #[cfg(not(feature = "objects"))]
    SourceEntry::unbuilt("gcs"),
    #[cfg(not(feature = "kafka"))]
    SourceEntry::unbuilt("kafka"),
    #[cfg(not(feature = "mongodb"))]
    SourceEntry::unbuilt("mongodb"),
    #[cfg(not(feature = "nats"))]
    SourceEntry::unbuilt("nats"),
    #[cfg(not(feature = "nats"))]
    SourceEntry::unbuilt("nats_core"),
    #[cfg(not(feature = "rabbitmq"))]
    SourceEntry::unbuilt("rabbitmq"),
    #[cfg(not(feature = "rabbitmq"))]
    SourceEntry::unbuilt("rabbitmq_queue"),
    #[cfg(not(feature = "redis"))]
    SourceEntry::unbuilt("redis"),
    #[cfg(not(feature = "objects"))]
    SourceEntry::unbuilt("s3"),
];

/// Sink types whose Cargo feature is disabled.
static UNBUILT_SINKS: &[SinkEntry] = &[
    #[cfg(not(feature = "objects"))]
    SinkEntry::unbuilt("azure_blob"),
    #[cfg(not(feature = "objects"))]
    SinkEntry::unbuilt("folder"),
    #[cfg(not(feature = "objects"))]
    SinkEntry::unbuilt("gcs"),
    #[cfg(not(feature = "kafka"))]
    SinkEntry::unbuilt("kafka"),
    #[cfg(not(feature = "mongodb"))]
    SinkEntry::unbuilt("mongodb"),
    #[cfg(not(feature = "nats"))]
    SinkEntry::unbuilt("nats"),
    #[cfg(not(feature = "nats"))]
    SinkEntry::unbuilt("nats_core"),
    #[cfg(not(feature = "rabbitmq"))]
    SinkEntry::unbuilt("rabbitmq"),
    #[cfg(not(feature = "rabbitmq"))]
    SinkEntry::unbuilt("rabbitmq_queue"),
    #[cfg(not(feature = "redis"))]
    SinkEntry::unbuilt("redis"),
    #[cfg(not(feature = "redis"))]
    SinkEntry::unbuilt("redis_keys"),
    #[cfg(not(feature = "objects"))]
    SinkEntry::unbuilt("s3"),
];

/// Returns all source types that validation recognizes: [`SOURCES`] plus those not compiled into
/// this binary.
pub fn known_sources() -> &'static [SourceEntry] {
    static KNOWN: LazyLock<Vec<SourceEntry>> =
        LazyLock::new(|| [SOURCES, UNBUILT_SOURCES].concat());
    &KNOWN
}

/// Returns all sink types that validation recognizes: [`SINKS`] plus those not compiled into this
/// binary.
pub fn known_sinks() -> &'static [SinkEntry] {
    static KNOWN: LazyLock<Vec<SinkEntry>> = LazyLock::new(|| [SINKS, UNBUILT_SINKS].concat());
    &KNOWN
}

/// Looks up a source by type name.
pub fn source(kind: &str) -> Option<&'static SourceEntry> {
    SOURCES.iter().find(|entry| entry.spec.kind == kind)
}

/// Looks up a sink by type name.
pub fn sink(kind: &str) -> Option<&'static SinkEntry> {
    SINKS.iter().find(|entry| entry.spec.kind == kind)
}
