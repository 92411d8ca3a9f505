//! Server fixtures for tests: real servers where a package provides one, and scripted mocks where a
//! test must control how the peer misbehaves.
//!
//! Each fixture listens on a free port on 127.0.0.1, owns its files, and is cleaned up on drop. A
//! missing server causes a panic that names the package, never a skipped test.
//!
//! Tests share one server per system (`shared()`), each with its own database. A test that kills
//! its server or changes its settings starts its own. To add a server, add a file here and a line
//! in `scripts/servers`.
//!
//! Tests wait with [`wait_for`] or [`wait_for_async`], and reserve ports with [`free_port`].
//!
//! Users never compile this package. It is a dependency of tests and benchmarks, and of the
//! `testkit` feature of `hermod-sdk`, which re-exports the released fixtures at their released
//! paths.

mod allocation;
mod canary;
mod clickhouse;
mod compat;
mod conda;
mod daemon;
mod database;
mod delaying_proxy;
mod http;
mod jvm;
mod kafka;
mod mariadb;
mod mongodb;
mod mosquitto;
mod mysql;
mod nats;
mod opensearch;
mod pgbouncer;
mod port;
mod postgres;
mod process;
mod proxy;
mod pypi;
mod rabbitmq;
mod redis;
mod registry;
mod request;
mod s3;
mod smtp;
mod sweep;
mod tcp_proxy;
mod template;
mod wait;

pub use allocation::{AllocationMeter, CountingAllocator};
pub use canary::SourceCanary;
pub use clickhouse::ClickHouseTestServer;
#[doc(hidden)]
pub use compat::*;
pub use database::{DatabaseServer, ScopedTestDatabase};
pub use delaying_proxy::DelayingProxy;
pub use http::{MockHttpAction, MockHttpServer, RecordedHttpRequest};
pub use kafka::{KafkaTestBroker, KafkaTestRecord};
pub use mariadb::MariaDbTestServer;
pub use mongodb::{FakeMongodb, MongodbTestServer, RawMongodbCommand};
pub use mosquitto::MosquittoTestBroker;
pub use mysql::MySqlTestServer;
pub use nats::NatsTestServer;
pub use opensearch::OpenSearchTestServer;
pub use pgbouncer::PgBouncerTestServer;
pub use port::free_port;
pub use postgres::{FrozenPostgresClient, PostgresTestServer};
pub use proxy::ForwardTestProxy;
pub use rabbitmq::RabbitMqTestBroker;
pub use redis::{RedisTestDeployment, RedisTestServer};
pub use registry::SchemaRegistryTestServer;
pub use s3::S3TestServer;
pub use smtp::SmtpTestServer;
pub use sweep::{SweepRng, is_long_run, sweep_seeds};
pub use tcp_proxy::SeverableTcpProxy;
pub use wait::{ProbeResult, WAIT_TIMEOUT, wait_for, wait_for_async, wait_until};
