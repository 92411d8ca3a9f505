//! Hermod's sources and sinks.
//!
//! Two ordered slices, [`SOURCES`] and [`SINKS`], are the only lists of connectors. Validation, forms, the
//! reference and the examples are read from them.
//!
//! # Adding a connector
//! 1. Its folder, named after the system: `kafka.rs` with `kafka/` beside it, and `mod kafka;` here. A source and a sink
//!    of one system share a folder; what several systems need stands in `connection` and `text`.
//! 2. Its line in [`SOURCES`] or [`SINKS`].
//!
//! Where it brings a heavy client library along, the library is an optional dependency behind a cargo feature with the
//! system's name. `mod` and line then have `#[cfg(feature = "kafka")]`, and a line in `UNBUILT_SOURCES` or
//! `UNBUILT_SINKS` has `#[cfg(not(feature = "kafka"))]`: a document that names the kind is told that this binary was
//! built without it. The book's page "Writing a connector" says what belongs into the folder.
//!
//! What this crate is not: it knows no engine and no workflow. Batching, retries and dead letters are the
//! engine's; a connector only says what became of each message.
//!
//! ```
//! let entry = hermod_connectors::sink("file").expect("`file` is registered");
//! assert!(entry.configure(&entry.example()).is_ok());
//! ```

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

pub use connection::{
    access::{AuthSettings, TlsSettings},
    proxy::ProxySettings,
    service::WebAccess,
};
pub use cron::{CronConfig, CronMissed, CronPosition, CronSource};
pub use elasticsearch::{ElasticsearchDocuments, ElasticsearchOperation, ElasticsearchOptions};
pub use file::{
    Compression, FileAppender, FileFormat, FilePlaces, FilePosition, FileSink, FileSinkConfig,
    FileSinkSettings, FileSource, FileSourceConfig, JsonLayout, LineEnd, LocalFiles,
    LocalFilesConfig, Manner, Oversized, Quote, ReadMode, RecordFormat,
};
pub use generator::{GeneratorConfig, GeneratorPosition, GeneratorSource};
pub use group::{FailoverConfig, FailoverStrategy, RoundRobinConfig};
pub use http::source::{
    HttpAsking, HttpChanges, HttpFormat, HttpPages, HttpPolling, HttpPosition, HttpSourceConfig,
    HttpSpelling, HttpTimeUnit,
};
pub use http::{HttpMethod, HttpMode, HttpOptions, HttpRequests, HttpSink, HttpSinkConfig};
pub use idempotency::IdempotencyKeys;
#[cfg(feature = "kafka")]
pub use kafka::{
    KafkaAuth, KafkaCompression, KafkaLoss, KafkaMechanism, KafkaOffset, KafkaSink,
    KafkaSinkConfig, KafkaSource, KafkaSourceConfig, KafkaStart,
};
#[cfg(feature = "mongodb")]
pub use mongodb::{
    MongodbChanges, MongodbDocument, MongodbDocuments, MongodbIdType, MongodbImages,
    MongodbOperation, MongodbPlace, MongodbServer, MongodbSinkConfig, MongodbSnapshot,
    MongodbSourceConfig,
};
pub use mqtt::{
    MqttAccess, MqttPlace, MqttSinkConfig, MqttSource, MqttSourceConfig, MqttTopics, MqttVersion,
};
pub use mysql::capture::{
    MysqlAgain, MysqlAhead, MysqlCapture, MysqlCaptureConfig, MysqlCopied, MysqlPlace,
    MysqlSnapshot,
};
pub use mysql::{MysqlOptions, MysqlTables, MysqlTlsMode};
#[cfg(feature = "nats")]
pub use nats::{
    NatsAccess, NatsConfig, NatsCoreConfig, NatsCoreOptions, NatsCorePlace, NatsCoreSource,
    NatsCoreSubjects, NatsLoss, NatsOptions, NatsPlace, NatsStart, NatsStream, NatsSubjects,
};
#[cfg(feature = "objects")]
pub use objects::{
    AzureBlob, Gcs, ObjectCompression, ObjectFormat, ObjectOrder, ObjectPlace, ObjectRecords,
    ObjectService, ObjectSink, ObjectSinkConfig, ObjectSource, ObjectSourceConfig, ObjectTrouble,
    S3,
};
pub use postgres::capture::{
    Lsn, NotAnLsn, PostgresAgain, PostgresCapture, PostgresCaptureConfig, PostgresCopied,
    PostgresPlace, PostgresSlot, PostgresSnapshot,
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
    RabbitmqAccess, RabbitmqLoss, RabbitmqQueueConfig, RabbitmqQueueOptions, RabbitmqQueuePlace,
    RabbitmqQueueSink, RabbitmqQueueSource, RabbitmqQueueType, RabbitmqStart, RabbitmqStreamConfig,
    RabbitmqStreamOptions, RabbitmqStreamPlace, RabbitmqStreamSink, RabbitmqStreamSource,
};
#[cfg(feature = "redis")]
pub use redis::{
    RedisFields, RedisLoss, RedisPlace, RedisServer, RedisSinkConfig, RedisSourceConfig,
    RedisStart, RedisStreamSink, RedisStreamSource,
};
pub use resources::{sink_resources, source_resources};
pub use sql::{SqlDelete, SqlHistory, SqlMapping, SqlNewColumn};
pub use sql_query::{SqlDriver, SqlQuery, SqlQueryConfig, SqlQueryPosition};
pub use sqlite::{SqliteOptions, SqliteTables};
pub use sse::{SsePosition, SseSinkConfig, SseSource, SseSourceConfig, SseStream};
pub use stdout::{StdoutSink, StdoutSinkConfig};
pub use websocket::{
    WebSocketAccess, WebSocketConfig, WebSocketOptions, WebSocketPosition, WebSocketSink,
    WebSocketSource,
};

/// Every kind of source, ordered by kind.
pub static SOURCES: &[SourceEntry] = &[
    #[cfg(feature = "objects")]
    SourceEntry::of::<objects::ObjectSource<objects::AzureBlob>>(),
    SourceEntry::of::<cron::CronSource>(),
    SourceEntry::of::<file::LocalFiles>(),
    #[cfg(feature = "objects")]
    SourceEntry::of::<objects::ObjectSource<objects::Gcs>>(),
    SourceEntry::of::<generator::GeneratorSource>(),
    SourceEntry::push::<push::GraphqlSource>(),
    SourceEntry::push::<push::GrpcSource>(),
    SourceEntry::of::<http::source::HttpPolling>(),
    #[cfg(feature = "kafka")]
    SourceEntry::of::<kafka::KafkaSource>(),
    #[cfg(feature = "mongodb")]
    SourceEntry::of::<mongodb::MongodbChanges>(),
    SourceEntry::of::<mqtt::MqttSource>(),
    SourceEntry::of::<mysql::capture::MysqlCapture>(),
    #[cfg(feature = "nats")]
    SourceEntry::of::<nats::NatsStream>(),
    #[cfg(feature = "nats")]
    SourceEntry::of::<nats::NatsCoreSource>(),
    SourceEntry::of::<postgres::capture::PostgresCapture>(),
    #[cfg(feature = "rabbitmq")]
    SourceEntry::of::<rabbitmq::RabbitmqStreamSource>(),
    #[cfg(feature = "rabbitmq")]
    SourceEntry::of::<rabbitmq::RabbitmqQueueSource>(),
    #[cfg(feature = "redis")]
    SourceEntry::of::<redis::RedisStreamSource>(),
    #[cfg(feature = "objects")]
    SourceEntry::of::<objects::ObjectSource<objects::S3>>(),
    SourceEntry::of::<sql_query::SqlQuery>(),
    SourceEntry::of::<sse::SseSource>(),
    SourceEntry::push::<push::WebhookSource>(),
    SourceEntry::of::<websocket::WebSocketSource>(),
];

/// Every kind of sink, ordered by kind.
pub static SINKS: &[SinkEntry] = &[
    #[cfg(feature = "objects")]
    SinkEntry::of::<objects::ObjectSink<objects::AzureBlob>>(),
    SinkEntry::of::<elasticsearch::ElasticsearchDocuments>(),
    SinkEntry::group::<group::FailoverConfig>(),
    SinkEntry::of::<file::FileAppender>(),
    #[cfg(feature = "objects")]
    SinkEntry::of::<objects::ObjectSink<objects::Gcs>>(),
    SinkEntry::of::<http::HttpRequests>(),
    #[cfg(feature = "kafka")]
    SinkEntry::of::<kafka::KafkaSink>(),
    #[cfg(feature = "mongodb")]
    SinkEntry::of::<mongodb::MongodbDocuments>(),
    SinkEntry::of::<mqtt::MqttTopics>(),
    SinkEntry::of::<mysql::MysqlTables>(),
    #[cfg(feature = "nats")]
    SinkEntry::of::<nats::NatsSubjects>(),
    #[cfg(feature = "nats")]
    SinkEntry::of::<nats::NatsCoreSubjects>(),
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
    SinkEntry::of::<sqlite::SqliteTables>(),
    SinkEntry::of::<sse::SseStream>(),
    SinkEntry::of::<stdout::StdoutSink>(),
    SinkEntry::of::<websocket::WebSocketSink>(),
    SinkEntry::of::<postgres::YugabyteTables>(),
];

/// Kinds of sources whose cargo feature is off.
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

/// Kinds of sinks whose cargo feature is off.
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

/// Returns every kind of source that a document may be told about: [`SOURCES`], and those that are known but not built
/// into this binary.
pub fn known_sources() -> &'static [SourceEntry] {
    static KNOWN: LazyLock<Vec<SourceEntry>> =
        LazyLock::new(|| [SOURCES, UNBUILT_SOURCES].concat());
    &KNOWN
}

/// Returns every kind of sink that a document may be told about: [`SINKS`], and those that are known but not built into
/// this binary.
pub fn known_sinks() -> &'static [SinkEntry] {
    static KNOWN: LazyLock<Vec<SinkEntry>> = LazyLock::new(|| [SINKS, UNBUILT_SINKS].concat());
    &KNOWN
}

/// Returns the source of a kind.
pub fn source(kind: &str) -> Option<&'static SourceEntry> {
    SOURCES.iter().find(|entry| entry.spec.kind == kind)
}

/// Returns the sink of a kind.
pub fn sink(kind: &str) -> Option<&'static SinkEntry> {
    SINKS.iter().find(|entry| entry.spec.kind == kind)
}
