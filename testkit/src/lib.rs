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
//! Users never compile this package. It is a dependency of tests and benchmarks, and of the
//! `testkit` feature of `hermod-sdk`, which re-exports the released fixtures at their released
//! paths.

mod canary;
mod compat;
mod conda;
mod daemon;
mod database;
mod http;
mod kafka;
mod mariadb;
mod mongodb;
mod mosquitto;
mod mysql;
mod nats;
mod opensearch;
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

pub use canary::SourceCanary;
#[doc(hidden)]
pub use compat::*;
pub use database::{DatabaseServer, ScopedTestDatabase};
pub use http::{MockHttpAction, MockHttpServer, RecordedHttpRequest};
pub use kafka::{KafkaTestBroker, KafkaTestRecord};
pub use mariadb::MariaDbTestServer;
pub use mongodb::{FakeMongodb, MongodbTestServer, RawMongodbCommand};
pub use mosquitto::MosquittoTestBroker;
pub use mysql::MySqlTestServer;
pub use nats::NatsTestServer;
pub use opensearch::OpenSearchTestServer;
pub use postgres::{FrozenPostgresClient, PostgresTestServer};
pub use proxy::ForwardTestProxy;
pub use rabbitmq::RabbitMqTestBroker;
pub use redis::{RedisTestDeployment, RedisTestServer};
pub use registry::SchemaRegistryTestServer;
pub use s3::S3TestServer;
pub use smtp::SmtpTestServer;
pub use sweep::{SweepRng, sweep_seeds};
pub use tcp_proxy::SeverableTcpProxy;

use std::{
    net::TcpListener,
    sync::atomic::{AtomicU32, Ordering},
    time::{Duration, Instant},
};

/// Returns a free port that this process has not handed out before.
///
/// The port is below Linux's ephemeral range, so no outgoing connection can take it before the
/// server binds it.
///
/// # Panics
/// If no port on 127.0.0.1 is free.
pub fn free_port() -> u16 {
    const FIRST: u16 = 12_000;
    const COUNT: u32 = 16_000;
    static ALLOCATED: AtomicU32 = AtomicU32::new(0);
    // Each process starts at a different offset.
    let start = std::process::id().wrapping_mul(37);
    let mut ports = (0..COUNT).map(|_| {
        let next = start.wrapping_add(ALLOCATED.fetch_add(1, Ordering::Relaxed));
        FIRST + (next % COUNT) as u16
    });
    let free = ports.find(|port| TcpListener::bind(("127.0.0.1", *port)).is_ok());
    free.expect("a loopback port is free")
}

/// Polls `ready` until it returns true.
///
/// # Panics
/// With the message from `failure`, if the deadline passes first.
pub fn wait_until(within: Duration, mut ready: impl FnMut() -> bool, failure: impl Fn() -> String) {
    let deadline = Instant::now() + within;
    while !ready() {
        assert!(Instant::now() < deadline, "{}", failure());
        std::thread::sleep(Duration::from_millis(20));
    }
}
