//! Contracts between Hermod's engine and its connectors.
//!
//! A connector reads messages from an external system ([`Source`], [`PushSource`]) or writes them
//! to one ([`Sink`]). It describes itself with a [`ConnectorSpec`] and a config struct whose JSON
//! Schema drives validation, forms and reference pages. Registering it takes one line: a
//! [`SourceEntry`] or a [`SinkEntry`].
//!
//! This crate contains no engine, log or runtime. It is kept small and stable so that connectors
//! can live outside this workspace.
//!
//! ```
//! use hermod_sdk::{Message, Operation};
//!
//! let message = Message::new("order-1", r#"{"total": 12.50}"#).with_operation(Operation::Create);
//! assert_eq!(message.payload.bytes().as_ref(), br#"{"total": 12.50}"#);
//! ```

pub mod access;
mod block;
mod broadcast;
mod capabilities;
mod cause;
mod claim_store;
mod compat;
mod config;
mod date;
mod decimal;
mod detail;
mod discovery;
mod duration;
mod empty_strings;
mod entry;
mod error;
mod error_cause;
mod exponents;
mod feedback;
mod flat_object;
mod footprint;
mod format;
mod gap;
mod group;
mod host;
mod intent_log;
mod journal;
mod json_text;
mod lookup;
mod lossless;
mod media_type;
mod memory;
mod message;
mod new_defaults;
mod notices;
mod offset_watch;
mod opaque;
mod open_wait;
mod option_role;
mod option_schema;
mod origin;
mod path;
mod payload;
mod placeholder;
mod position;
mod push;
mod queue;
mod read_back;
mod reference;
mod release;
mod row_schema;
pub mod scan;
mod schema;
mod schema_change;
mod secret;
mod sequence;
mod sink;
mod size;
mod size_limit;
mod snapshot_ends;
mod source;
mod source_status;
mod spec;
mod stored_header;
mod suggest;
mod table_status;
pub mod temporal;
mod text_file;
mod trace_context;
mod transform;
mod unscaled;
mod validator;
mod view;

#[cfg(feature = "testkit")]
pub mod testkit;

/// Items for Hermod's own crates, which no release promises.
#[doc(hidden)]
pub mod internal {
    pub use crate::block::{BlockPreload, PreloadedBlocks};
    pub use crate::claim_store::{BrokenForeignKey, ClaimStore, ExtensionTable, TableSample};
    pub use crate::empty_strings::EmptyStringFields;
    pub use crate::feedback::{
        DatasetName, FeedbackGuard, InputLocator, InputPattern, Located, Locator, LoopPolicy,
        OutputLocator, OutputRole, OwnOutput, SinkOutput,
    };
    pub use crate::gap::GapDetails;
    pub use crate::host::{
        TargetObserver, intent_log, target_observer, with_intent_log, with_target_observer,
    };
    pub use crate::intent_log::IntentLog;
    pub use crate::json_text::{for_each_field, json_string_end, json_tokens};
    pub use crate::memory::MemoryBudget;
    pub use crate::notices::TableNotices;
    pub use crate::offset_watch::{OffsetLoss, OffsetWatch};
    pub use crate::opaque::Opaque;
    pub use crate::open_wait::{OpenWait, OpenWaitGuard};
    pub use crate::option_schema::{EditionRule, OptionSchema};
    pub use crate::placeholder::{Placeholder, TemplatePiece, names_in_braces, split_template};
    pub use crate::queue::QueueSettings;
    pub use crate::release::{Release, StringSyntax};
    pub use crate::secret::SECRET_URL_SYNTAX;
    pub use crate::size_limit::{MessageSizeLimit, mark_oversized, oversized_bytes};
    pub use crate::snapshot_ends::SnapshotEnds;
    pub use crate::view::{ViewField, ViewList};

    pub mod stored_header {
        pub use crate::stored_header::{
            MASKED_KEY, SEPARATOR, decode_text, entry_of, first_values, has_entry, is_credential,
        };
    }
}

pub use block::{BlockColumn, BlockEncoding, BlockStream, BlockWriteResult, RowBlock};
pub use broadcast::{
    BroadcastEvent, BroadcastOptions, BroadcastPublisher, BroadcastRegistry, BroadcastSubscription,
    EventId, ParseEventIdError, ReceivedEvents, SubscriberAuthorizer,
};
pub use bytestring::ByteString as Text;
pub use capabilities::{
    RequestUnit, ResumeMode, SinkCapabilities, SinkOrdering, SourceBoundedness, SourceCapabilities,
    TRANSACTION_BYTES_MAX, UnflushedLimits,
};
pub use cause::cause_of_request;
#[doc(hidden)]
pub use compat::*;
pub use config::{ConfigProblem, ConfigProblems, ConnectorConfig, coerce, schema_of, validate};
pub use date::civil_from_days;
pub use decimal::{Decimal, exact_double, exact_float};
pub use detail::{RowMetadata, StepOutput, TableEvent, TableEventKind};
pub use discovery::{Dataset, FindingSeverity, PreflightFinding};
pub use duration::parse_duration;
pub use entry::{
    SinkEntry, SinkFactory, SourceEntry, SourceFactory, SourceOpener, sink_factory, source_factory,
};
pub use error::{ConnectorError, ErrorKind, ErrorPolicy, RequestFailure};
pub use error_cause::{ErrorCause, error_chain};
pub use format::{OutputFormat, OutputFormatError};
pub use gap::GapRemedy;
pub use group::{SinkGroup, SinkGroupMember, SinkMemberRef};
pub use host::SinkHost;
pub use journal::{RemoteLog, RemoteLogDurability, RemoteLogName, RemoteLogReader};
pub use lookup::{Lookup, LookupQuery, LookupResult};
pub use lossless::{NESTING_MAX, nests_too_deep, parse_json, parse_number, parse_stored_json};
pub use media_type::is_json_type;
pub use message::{Message, MessageMetadata, Operation};
pub use new_defaults::{apply_new_defaults, pin_original_defaults, remove_new_defaults};
pub use option_role::{OptionRole, OptionRoles};
pub use origin::{CaptureMethod, RowOrigin, SourceSystem};
pub use path::{FieldPath, PathError, get_path, path_prefix, set_path};
pub use payload::{Payload, PayloadModifyError, PayloadParseError};
pub use position::{Position, PositionError, TypedPosition};
pub use push::{
    PushConnector, PushProtocol, PushRejection, PushRejectionKind, PushReply, PushRequest,
    PushSource,
};
pub use read_back::{ReadBack, ReadBackMessage, TargetScan};
pub use reference::{ReferenceKey, reference_keys};
pub use row_schema::{Column, ColumnKind, RowSchema, fingerprint};
pub use schema::enum_values;
pub use schema_change::{
    ColumnChange, ColumnDefault, IndexDefinition, SchemaChangePolicy, TableDefinition,
};
pub use secret::{Secret, SecretError};
pub use sequence::{SequenceColumn, SourceSequence};
pub use sink::{
    Batch, BatchSize, BatchToken, CommittedOffset, RecordOutcome, Sink, SinkConnector, SinkContext,
    SinkOwnership, SinkRecord, SinkWriteResult, TargetRowId,
};
pub use size::parse_size;
pub use source::{ReadLimit, ReadOutcome, Source, SourceBatch, SourceConnector, SourceContext};
pub use source_status::{SnapshotProgress, SourceCommand, SourceGauge, SourceReport};
pub use spec::{
    ConnectorLocality, ConnectorSpec, ConnectorStability, DeliveryGuarantee, SinkDurability,
};
pub use suggest::nearest;
pub use table_status::{TableNotice, TableNoticeKind, TablePhase, TableReport};
pub use text_file::{decode_text, read_text};
pub use trace_context::TraceContext;
pub use transform::{Transform, TransformError, TransformOutputs};
pub use unscaled::{decimal_from_unscaled, decimal_to_unscaled};
#[doc(hidden)]
pub use validator::build_json_validator;
