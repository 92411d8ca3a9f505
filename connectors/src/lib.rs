//! Hermod's sources and sinks.
//!
//! Two sorted slices, [`SOURCES`] and [`SINKS`], are the only connector registries. Validation,
//! forms, the reference documentation and the examples are all derived from them.
//!
//! # Adding a connector
//! 1. Create a module named after the system: `kafka.rs` with a `kafka/` directory next to it, and
//!    `mod kafka;` here. A system's source and sink share the module. Code that several systems
//!    need belongs in `connection` and `text`.
//! 2. Add its entry to [`SOURCES`] or [`SINKS`].
//!
//! If the connector needs a heavy client library, make that an optional dependency behind a Cargo
//! feature named after the system. Put `#[cfg(feature = "kafka")]` on the `mod` and the entry, and
//! add an entry with `#[cfg(not(feature = "kafka"))]` to `UNBUILT_SOURCES` or `UNBUILT_SINKS`. A
//! workflow that uses the type then gets an error saying that this binary was built without it.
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
mod connection;
mod cron;
mod elasticsearch;
mod file;
mod generator;
mod group;
mod http;
mod idempotency;
#[cfg(feature = "kafka")]
mod kafka;
#[cfg(feature = "mongodb")]
mod mongodb;
mod mqtt;
mod mysql;
#[cfg(feature = "nats")]
mod nats;
#[cfg(feature = "objects")]
mod objects;
mod postgres;
mod push;
#[cfg(feature = "rabbitmq")]
mod rabbitmq;
#[cfg(feature = "redis")]
mod redis;
mod resources;
mod sql;
mod sql_query;
mod sqlite;
mod sse;
mod stdout;
mod text;
mod unreadable;
mod websocket;

use std::sync::LazyLock;

use hermod_sdk::{SinkEntry, SourceEntry};

#[doc(hidden)]
pub use compat::*;
pub use connection::{
    access::{AuthSettings, TlsSettings},
    proxy::ProxySettings,
    service::WebAccess,
};
pub use cron::{CronCatchUp, CronConfig, CronPosition, CronSource};
pub use elasticsearch::{ElasticsearchOperation, ElasticsearchOptions, ElasticsearchSink};
pub use file::{
    Compression, DetectedFormat, FileAppender, FileCheckpoints, FileFormat, FilePosition, FileSink,
    FileSinkConfig, FileSinkSettings, FileSource, FileSourceConfig, JsonLayout, LineEnd,
    LocalFilesConfig, LocalFilesSource, OversizedRecordPolicy, Quote, ReadMode, RecordFormat,
};
pub use generator::{GeneratorConfig, GeneratorPosition, GeneratorSource};
pub use group::{FailoverConfig, FailoverStrategy, RoundRobinConfig};
pub use http::source::{
    HttpChangeTracking, HttpFormat, HttpPagination, HttpPollingSource, HttpPosition,
    HttpSourceConfig, HttpSourceMethod, HttpTimeFormat, HttpTimeUnit,
};
pub use http::{HttpMethod, HttpMode, HttpOptions, HttpSink, HttpSinkConfig, HttpSinkConnector};
pub use idempotency::IdempotencyKeys;
#[cfg(feature = "kafka")]
pub use kafka::{
    KafkaAuth, KafkaCompression, KafkaLossPolicy, KafkaMechanism, KafkaOffset, KafkaSink,
    KafkaSinkConfig, KafkaSource, KafkaSourceConfig, KafkaStart,
};
#[cfg(feature = "mongodb")]
pub use mongodb::{
    MongodbDocumentLayout, MongodbIdType, MongodbImages, MongodbOperation, MongodbPosition,
    MongodbServer, MongodbSink, MongodbSinkConfig, MongodbSnapshot, MongodbSource,
    MongodbSourceConfig,
};
pub use mqtt::{
    MqttAccess, MqttPosition, MqttSink, MqttSinkConfig, MqttSource, MqttSourceConfig, MqttVersion,
};
pub use mysql::cdc::{
    MysqlCdcConfig, MysqlCdcPosition, MysqlCdcSource, MysqlSnapshot, MysqlSnapshotProgress,
    MysqlSnapshotRequest, MysqlSnapshotWatermark,
};
pub use mysql::{MysqlOptions, MysqlSink, MysqlTlsMode};
#[cfg(feature = "nats")]
pub use nats::{
    NatsConfig, NatsConnectionConfig, NatsCoreConfig, NatsCoreOptions, NatsCoreSequence,
    NatsCoreSink, NatsCoreSource, NatsJetStreamSink, NatsJetStreamSource, NatsLossPolicy,
    NatsOptions, NatsStart, NatsStreamPosition,
};
#[cfg(feature = "objects")]
pub use objects::{
    AzureBlob, Gcs, ObjectCompression, ObjectErrorPolicy, ObjectFormat, ObjectInputFormat,
    ObjectOrder, ObjectService, ObjectSink, ObjectSinkConfig, ObjectSource, ObjectSourceConfig,
    ObjectSourceProgress, S3,
};
pub use postgres::cdc::{
    Lsn, ParseLsnError, PostgresCdcConfig, PostgresCdcPosition, PostgresCdcSource,
    PostgresResnapshotState, PostgresSlot, PostgresSnapshot, PostgresSnapshotState,
};
pub use postgres::{
    PostgresColumn, PostgresDataType, PostgresMissing, PostgresOperationMode, PostgresOptions,
    PostgresSink, PostgresSinkConfig, PostgresSslMode, PostgresTable, PostgresTlsMode,
    YugabyteOptions, YugabyteTables,
};
pub use push::{
    GraphqlConfig, GraphqlSource, GrpcConfig, GrpcSource, WebhookConfig, WebhookSource,
};
#[cfg(feature = "rabbitmq")]
pub use rabbitmq::{
    RabbitmqAccess, RabbitmqLossPolicy, RabbitmqQueueConfig, RabbitmqQueueOptions,
    RabbitmqQueuePosition, RabbitmqQueueSink, RabbitmqQueueSource, RabbitmqQueueType,
    RabbitmqStartFrom, RabbitmqStreamConfig, RabbitmqStreamOptions, RabbitmqStreamPosition,
    RabbitmqStreamSink, RabbitmqStreamSource,
};
#[cfg(feature = "redis")]
pub use redis::{
    RedisFields, RedisLossPolicy, RedisServer, RedisSinkConfig, RedisSourceConfig, RedisStartFrom,
    RedisStreamPosition, RedisStreamSink, RedisStreamSource,
};
pub use resources::{sink_resources, source_resources};
pub use sql::{SqlDelete, SqlHistory, SqlMapping, SqlNewColumn};
pub use sql_query::{SqlDriver, SqlQueryConfig, SqlQueryPosition, SqlQuerySource};
pub use sqlite::{SqliteSink, SqliteSinkOptions};
pub use sse::{SsePosition, SseSink, SseSinkConfig, SseSource, SseSourceConfig};
pub use stdout::{StdoutSink, StdoutSinkConfig};
pub use websocket::{
    WebSocketAccess, WebSocketConfig, WebSocketOptions, WebSocketPosition, WebSocketSink,
    WebSocketSource,
};

/// All source types, sorted by name.
pub static SOURCES: &[SourceEntry] = &[
    #[cfg(feature = "objects")]
    SourceEntry::of::<objects::ObjectSource<objects::AzureBlob>>(),
    SourceEntry::of::<cron::CronSource>(),
    SourceEntry::of::<file::LocalFilesSource>(),
    #[cfg(feature = "objects")]
    SourceEntry::of::<objects::ObjectSource<objects::Gcs>>(),
    SourceEntry::of::<generator::GeneratorSource>(),
    SourceEntry::push::<push::GraphqlSource>(),
    SourceEntry::push::<push::GrpcSource>(),
    SourceEntry::of::<http::source::HttpPollingSource>(),
    #[cfg(feature = "kafka")]
    SourceEntry::of::<kafka::KafkaSource>(),
    #[cfg(feature = "mongodb")]
    SourceEntry::of::<mongodb::MongodbSource>(),
    SourceEntry::of::<mqtt::MqttSource>(),
    SourceEntry::of::<mysql::cdc::MysqlCdcSource>(),
    #[cfg(feature = "nats")]
    SourceEntry::of::<nats::NatsJetStreamSource>(),
    #[cfg(feature = "nats")]
    SourceEntry::of::<nats::NatsCoreSource>(),
    SourceEntry::of::<postgres::cdc::PostgresCdcSource>(),
    #[cfg(feature = "rabbitmq")]
    SourceEntry::of::<rabbitmq::RabbitmqStreamSource>(),
    #[cfg(feature = "rabbitmq")]
    SourceEntry::of::<rabbitmq::RabbitmqQueueSource>(),
    #[cfg(feature = "redis")]
    SourceEntry::of::<redis::RedisStreamSource>(),
    #[cfg(feature = "objects")]
    SourceEntry::of::<objects::ObjectSource<objects::S3>>(),
    SourceEntry::of::<sql_query::SqlQuerySource>(),
    SourceEntry::of::<sse::SseSource>(),
    SourceEntry::push::<push::WebhookSource>(),
    SourceEntry::of::<websocket::WebSocketSource>(),
];

/// All sink types, sorted by name.
pub static SINKS: &[SinkEntry] = &[
    #[cfg(feature = "objects")]
    SinkEntry::of::<objects::ObjectSink<objects::AzureBlob>>(),
    SinkEntry::of::<elasticsearch::ElasticsearchSink>(),
    SinkEntry::group::<group::FailoverConfig>(),
    SinkEntry::of::<file::FileAppender>(),
    #[cfg(feature = "objects")]
    SinkEntry::of::<objects::ObjectSink<objects::Gcs>>(),
    SinkEntry::of::<http::HttpSinkConnector>(),
    #[cfg(feature = "kafka")]
    SinkEntry::of::<kafka::KafkaSink>(),
    #[cfg(feature = "mongodb")]
    SinkEntry::of::<mongodb::MongodbSink>(),
    SinkEntry::of::<mqtt::MqttSink>(),
    SinkEntry::of::<mysql::MysqlSink>(),
    #[cfg(feature = "nats")]
    SinkEntry::of::<nats::NatsJetStreamSink>(),
    #[cfg(feature = "nats")]
    SinkEntry::of::<nats::NatsCoreSink>(),
    SinkEntry::of::<postgres::PostgresTable>(),
    #[cfg(feature = "rabbitmq")]
    SinkEntry::of::<rabbitmq::RabbitmqStreamSink>(),
    #[cfg(feature = "rabbitmq")]
    SinkEntry::of::<rabbitmq::RabbitmqQueueSink>(),
    #[cfg(feature = "redis")]
    SinkEntry::of::<redis::RedisStreamSink>(),
    SinkEntry::group::<group::RoundRobinConfig>(),
    #[cfg(feature = "objects")]
    SinkEntry::of::<objects::ObjectSink<objects::S3>>(),
    SinkEntry::of::<sqlite::SqliteSink>(),
    SinkEntry::of::<sse::SseSink>(),
    SinkEntry::of::<stdout::StdoutSink>(),
    SinkEntry::of::<websocket::WebSocketSink>(),
    SinkEntry::of::<postgres::YugabyteTables>(),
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
