//! Embeds Hermod in your own process: a source, sinks and a buffer, with the same guarantees as the
//! binary.
//!
//! Build an [`Engine`], start it, and stop it gracefully: it stops reading, delivers and flushes
//! everything it has read, and then closes the sinks. With [`Buffer::file`], undelivered messages
//! survive a crash. With [`Buffer::ring`], they are held only in memory, and the source gets an
//! acknowledgment only after every sink has confirmed a message.
//!
//! Logs are emitted as `tracing` events to whichever subscriber the process installs.
//!
//! ```
//! use hermod::{
//!     Buffer, Config, Engine, WorkflowOutcome,
//!     connectors::{GeneratorConfig, GeneratorSource, StdoutSink, StdoutSinkConfig},
//! };
//!
//! # #[tokio::main(flavor = "current_thread")]
//! # async fn main() -> Result<(), hermod::Error> {
//! let numbers: GeneratorConfig = serde_json::from_str(r#"{"count": 3}"#).expect("a valid configuration");
//! let running = Engine::new("numbers")
//!     .source_of::<GeneratorSource>(numbers)
//!     .sink_of::<StdoutSink>("screen", StdoutSinkConfig::default())
//!     .buffer(Buffer::ring(1024))
//!     .config(Config { max_retries: 5, ..Config::default() })
//!     .start()
//!     .await?;
//! assert_eq!(running.ended().await, WorkflowOutcome::Completed);
//! # Ok(())
//! # }
//! ```
//!
//! This crate does not parse command lines, read configuration files or serve HTTP. Those features
//! belong to the binary, whose modules are not part of the library.

mod compat;
mod embed;

pub use async_trait::async_trait;
#[doc(hidden)]
pub use compat::*;
pub use embed::{Buffer, Config, Connectors, Engine, Error, PushError, RunningEngine};
pub use hermod_connectors as connectors;
pub use hermod_engine::{
    AcknowledgmentLevel, DeadLetter, DeadLetterError, DeadLetterQueue, DrainOutcome, EngineMetrics,
    OnOutage, OnSlowSink, StartError, WorkflowOutcome, WorkflowRunState, WorkflowRunStatus,
};
pub use hermod_sdk as sdk;
pub use hermod_sdk::{
    Batch, ConnectorError, ErrorKind, Message, Position, ReadLimit, ReadOutcome, RecordOutcome,
    Sink, SinkWriteResult, Source, SourceBatch, TypedPosition,
};
