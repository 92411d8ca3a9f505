//! Starters of servers for tests: the real one where a package has it, a scripted one where the other side is
//! to misbehave on command.
//!
//! Each listens on 127.0.0.1 on a free port, owns its files, and is gone when its value is dropped. A missing
//! server is a panic that names the package, never a skipped test.
//!
//! Tests share one server for each system, `shared()`, and have a database each on it; one that kills its server
//! or changes its settings starts its own. A new server is a file here, and a line in `scripts/servers`.
//!
//! No user compiles this package: it is a dependency of tests and benches, and of the feature `testkit` of
//! `hermod-sdk`, which shows the released starters at their released path.

mod canary;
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
mod wire;

pub use canary::Canary;
pub use database::{Database, Databases};
pub use http::{Answer, Http, Seen};
pub use kafka::{Kafka, KafkaRecord};
pub use mariadb::MariaDb;
pub use mongodb::{FakeMongodb, FerretDb, MongodbCommand};
pub use mosquitto::Mosquitto;
pub use mysql::MySql;
pub use nats::Nats;
pub use opensearch::OpenSearch;
pub use postgres::{Frozen, Postgres};
pub use proxy::Proxy;
pub use rabbitmq::RabbitMq;
pub use redis::Redis;
pub use registry::Registry;
pub use s3::S3;
pub use smtp::Smtp;
pub use sweep::{Dice, sweep_seeds};
pub use wire::Wire;

use std::{
    net::TcpListener,
    sync::atomic::{AtomicU32, Ordering},
    time::{Duration, Instant},
};

/// Returns a port that is free, and that this process is given once.
///
/// It lies below those that Linux gives out by itself, so that no connection takes it before a server does.
///
/// # Panics
/// If no port of 127.0.0.1 is free.
pub fn free_port() -> u16 {
    const FIRST: u16 = 12_000;
    const COUNT: u32 = 16_000;
    static GIVEN: AtomicU32 = AtomicU32::new(0);
    // Other processes begin elsewhere.
    let begin = std::process::id().wrapping_mul(37);
    let mut ports = (0..COUNT).map(|_| {
        let next = begin.wrapping_add(GIVEN.fetch_add(1, Ordering::Relaxed));
        FIRST + (next % COUNT) as u16
    });
    let free = ports.find(|port| TcpListener::bind(("127.0.0.1", *port)).is_ok());
    free.expect("a loopback port is free")
}

/// Calls `ready` until it returns true.
///
/// # Panics
/// If it has not by the deadline; the message is `failure`'s.
pub fn wait_until(within: Duration, mut ready: impl FnMut() -> bool, failure: impl Fn() -> String) {
    let deadline = Instant::now() + within;
    while !ready() {
        assert!(Instant::now() < deadline, "{}", failure());
        std::thread::sleep(Duration::from_millis(20));
    }
}
