//! Everything that exists only for programs written against released versions: former names of
//! public items and superseded configuration types, hidden from the documentation. New code does
//! not use this module.

#[doc(hidden)]
pub use crate::{
    CronCatchUp as CronMissed, DetectedFormat as Manner,
    ElasticsearchSink as ElasticsearchDocuments, FileCheckpoints as FilePlaces,
    HttpChangeTracking as HttpChanges, HttpPagination as HttpPages,
    HttpPollingSource as HttpPolling, HttpSinkConnector as HttpRequests,
    HttpSourceMethod as HttpAsking, HttpTimeFormat as HttpSpelling, LocalFilesSource as LocalFiles,
    MqttPosition as MqttPlace, MqttSink as MqttTopics, MysqlCdcConfig as MysqlCaptureConfig,
    MysqlCdcPosition as MysqlPlace, MysqlCdcSource as MysqlCapture, MysqlSink as MysqlTables,
    MysqlSnapshotProgress as MysqlCopied, MysqlSnapshotRequest as MysqlAgain,
    MysqlSnapshotWatermark as MysqlAhead, OversizedRecordPolicy as Oversized,
    ParseLsnError as NotAnLsn, PostgresCdcConfig as PostgresCaptureConfig,
    PostgresCdcPosition as PostgresPlace, PostgresCdcSource as PostgresCapture,
    PostgresResnapshotState as PostgresAgain, PostgresSnapshotState as PostgresCopied,
    SqlQuerySource as SqlQuery, SqliteSink as SqliteTables, SqliteSinkOptions as SqliteOptions,
    SseSink as SseStream,
};

#[doc(hidden)]
pub use hermod_connectors_files::compat::*;
#[doc(hidden)]
pub use hermod_connectors_postgres::compat::*;

#[cfg(feature = "kafka")]
#[doc(hidden)]
pub use crate::KafkaLossPolicy as KafkaLoss;

#[cfg(feature = "mongodb")]
#[doc(hidden)]
pub use crate::{
    MongodbDocumentLayout as MongodbDocument, MongodbPosition as MongodbPlace,
    MongodbSink as MongodbDocuments, MongodbSource as MongodbChanges,
};

#[cfg(feature = "nats")]
#[doc(hidden)]
pub use crate::{
    NatsConnectionConfig as NatsAccess, NatsCoreSequence as NatsCorePlace,
    NatsCoreSink as NatsCoreSubjects, NatsJetStreamSink as NatsSubjects,
    NatsJetStreamSource as NatsStream, NatsLossPolicy as NatsLoss, NatsStreamPosition as NatsPlace,
};

#[cfg(feature = "objects")]
#[doc(hidden)]
pub use crate::{
    ObjectErrorPolicy as ObjectTrouble, ObjectInputFormat as ObjectRecords,
    ObjectSourceProgress as ObjectPlace,
};

#[cfg(feature = "rabbitmq")]
#[doc(hidden)]
pub use crate::{
    RabbitmqLossPolicy as RabbitmqLoss, RabbitmqQueuePosition as RabbitmqQueuePlace,
    RabbitmqStartFrom as RabbitmqStart, RabbitmqStreamPosition as RabbitmqStreamPlace,
};

#[cfg(feature = "redis")]
#[doc(hidden)]
pub use crate::{
    RedisLossPolicy as RedisLoss, RedisStartFrom as RedisStart, RedisStreamPosition as RedisPlace,
};
