//! Contracts between Hermod's engine and its connectors.
//!
//! A connector turns an outside system into messages ([`Source`], [`PushSource`]) or messages into effects
//! ([`Sink`]). It describes itself by a [`Spec`] and a config struct whose JSON Schema drives validation,
//! forms and reference pages, and it is registered by one line, a [`SourceEntry`] or a [`SinkEntry`].
//!
//! What this crate is not: it holds no engine, no log and no runtime. It is small and stable, so that
//! connectors can live outside of this workspace.
//!
//! ```
//! use hermod_sdk::{Message, Operation};
//!
//! let message = Message::new("order-1", r#"{"total": 12.50}"#).with_operation(Operation::Create);
//! assert_eq!(message.payload.bytes().as_ref(), br#"{"total": 12.50}"#);
//! ```

pub mod access;
mod broadcast;
mod cause;
mod config;
mod date;
mod decimal;
mod detail;
mod discovery;
mod duration;
mod entry;
mod error;
mod exponents;
mod footprint;
mod format;
mod fresh;
mod group;
mod host;
mod journal;
mod lookup;
mod lossless;
mod media_type;
mod message;
mod path;
mod payload;
mod position;
mod push;
mod read_back;
mod reference;
mod running;
mod schema;
mod secret;
mod shape;
mod sink;
mod size;
mod source;
mod spec;
mod spelling;
mod terms;
mod text_file;
mod trace_context;
mod transform;

#[cfg(feature = "testkit")]
pub mod testkit;

pub use broadcast::{
    Admits, Broadcast, Broadcasts, Event, EventId, NotAnEventId, Offer, Received, Reception,
};
pub use bytestring::ByteString as Text;
pub use cause::cause_of_request;
pub use config::{ConnectorConfig, Problem, Problems, coerce, schema_of, validate};
pub use date::date_of;
pub use decimal::{Decimal, exact_double, exact_float};
pub use detail::{Outlet, Row, TableEvent, TableEventKind};
pub use discovery::{Dataset, Finding, Weight};
pub use duration::parse_duration;
pub use entry::{
    SinkEntry, SinkFactory, SourceEntry, SourceFactory, SourceOpener, sink_factory, source_factory,
};
pub use error::{ConnectorError, ErrorKind, Policy};
pub use format::{Format, FormatError};
pub use fresh::{complete_new, give_nothing_new, spell_out};
pub use group::{Member, MemberId, SinkGroup};
pub use host::Host;
pub use journal::{Journal, JournalName, JournalPromise, JournalReader};
pub use lookup::{Fact, Lookup, Question};
pub use lossless::{NESTING_MAX, nests_too_deep, parse_json, parse_number, parse_stored_json};
pub use media_type::is_json_type;
pub use message::{Message, Metadata, Operation};
pub use path::{FieldPath, PathError, get_path, path_prefix, set_path};
pub use payload::{NotChangeable, NotJson, Payload};
pub use position::{Position, PositionError, TypedPosition};
pub use push::{PushConnector, PushProtocol, PushSource, Refusal, RefusalKind, Request};
pub use read_back::{Kept, ReadBack, Scan};
pub use reference::{ReferenceKey, reference_keys};
pub use running::{Gauge, SnapshotProgress, SourceCommand, SourceReport};
pub use schema::words;
pub use secret::{Secret, SecretError};
pub use shape::{Column, ColumnKind, Shape, fingerprint};
pub use sink::{
    Batch, BatchSize, Committed, Outcome, Record, Sink, SinkConnector, SinkContext, Tenure, Token,
    Written,
};
pub use size::parse_size;
pub use source::{Read, ReadLimit, Source, SourceBatch, SourceConnector, SourceContext};
pub use spec::{Confirms, Locality, Repeats, Spec, Stability};
pub use spelling::nearest;
pub use terms::{Order, Resumes, SinkTerms, SourceTerms, TRANSACTION_BYTES_MAX, Uncommitted};
pub use text_file::{decode_text, read_text};
pub use trace_context::TraceContext;
pub use transform::{Outputs, Transform, TransformError};
