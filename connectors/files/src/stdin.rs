//! The `stdin` source, which reads records from the process's standard input.

use std::{
    io::{self, Read},
    time::{Duration, SystemTime},
};

use async_trait::async_trait;
use hermod_formats::{
    internal::{
        annotate_streamed, detect_early, keep_leading_zeros, leading_zeros_edition,
        streamed_container_row, streamed_header_fields,
    },
    records::{
        ParsedRecord, RecordFormat,
        options::{self, FormatNames, RecordOptions},
        pieces::StreamingRecordReader,
    },
};
use hermod_sdk::{
    ConfigProblems, ConnectorConfig, ConnectorError, ConnectorLocality, ConnectorSpec,
    ConnectorStability, DeliveryGuarantee, ErrorKind, Message, Position, ReadLimit, ReadOutcome,
    SinkDurability, Source, SourceBatch, SourceBoundedness, SourceCapabilities, SourceConnector,
    SourceContext, TypedPosition,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tokio::{
    sync::{MappedMutexGuard, Mutex, MutexGuard, mpsc},
    time::{Instant, timeout_at},
};

use crate::uneven_row;

/// The default capacity of a pipe.
const CHUNK_BYTES: usize = 64 << 10;

/// The most that the `file` source allows (I9).
const RECORD_BYTES_MAX: usize = 16 << 20;

/// How long format detection waits for more of a slow input, once it has a line.
const DETECTION_WAIT: Duration = Duration::from_millis(250);

/// Outlives a source, so that reopening it loses nothing that has left the pipe.
static INPUT: Mutex<Option<StandardInput>> = Mutex::const_new(None);

/// Configuration for the `stdin` source.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct StdinSourceConfig {
    /// The record format.
    #[serde(default)]
    pub format: RecordFormat,
    /// CSV: the field delimiter, a single character (`\t` for a tab). Detected if unset.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 2))]
    pub delimiter: Option<String>,
    /// CSV: the column names, for input without a header row.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(inner(length(min = 1)))]
    #[schemars(extend("x-role" = ["column_selection"]))]
    pub columns: Vec<String>,
    /// The text encoding, as a WHATWG label. Detected if unset.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1), extend("x-advanced" = true))]
    pub encoding: Option<String>,
    /// Workbooks: whether a number that is shown with leading zeros, such as a postal code, is read as
    /// shown. If unset, it keeps them from edition 3, and otherwise loses them with a warning.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-advanced" = true, "x-edition" = leading_zeros_edition()))]
    pub keep_leading_zeros: Option<bool>,
}

impl ConnectorConfig for StdinSourceConfig {
    fn check(&self, problems: &mut ConfigProblems) {
        if let Some(delimiter) = &self.delimiter {
            options::check_separator(delimiter, problems);
        }
        if let Some(name) = &self.encoding {
            options::check_encoding(name, problems);
        }
        options::check_columns(&self.columns, problems);
    }

    fn example() -> Value {
        json!({"format": "ndjson"})
    }
}

/// The number of records that one process has read from its standard input.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StdinPosition {
    /// Tells the inputs of different processes apart.
    started_us: u64,
    records: u64,
}

impl TypedPosition for StdinPosition {
    const VERSION: u16 = 1;

    fn covers(&self, other: &Self) -> bool {
        self.started_us == other.started_us && self.records >= other.records
    }
}

/// Reads records from standard input until it is closed. Only one can be open at a time.
pub struct StdinSource {
    input: MappedMutexGuard<'static, StandardInput>,
    generation: u64,
}

#[async_trait]
impl Source for StdinSource {
    async fn read(&mut self, limit: ReadLimit) -> Result<ReadOutcome, ConnectorError> {
        loop {
            let mut messages = self.input.take_messages(limit)?;
            if let Some(last) = messages.last_mut() {
                let position = Position::encode(self.generation, &self.input.position);
                last.position = Some(position.clone());
                return Ok(ReadOutcome::Batch(SourceBatch { messages, position }));
            }
            if self.input.has_ended {
                return Ok(ReadOutcome::End);
            }
            self.input.fill().await;
        }
    }

    async fn acknowledge(&mut self, _position: &Position) -> Result<(), ConnectorError> {
        Ok(())
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        Ok(())
    }
}

#[async_trait]
impl SourceConnector for StdinSource {
    const SPEC: ConnectorSpec = ConnectorSpec {
        kind: "stdin",
        title: "Standard input",
        summary: "Reads JSON, CSV or plain lines from the process's standard input until it is closed.",
        stability: ConnectorStability::Stable,
        locality: ConnectorLocality::Node,
        confirms: SinkDurability::Accepted,
        repeats: DeliveryGuarantee::AtLeastOnce,
        rereadable: false,
        partial: false,
    };
    type Config = StdinSourceConfig;
    type At = StdinPosition;

    async fn open(
        config: Self::Config,
        position: Option<Position>,
        cx: SourceContext,
    ) -> Result<Self, ConnectorError> {
        let guard = INPUT.try_lock().map_err(|_| {
            let message = "another source is already reading standard input";
            ConnectorError::new(ErrorKind::ACTION_REQUIRED, message)
        })?;
        let input = MutexGuard::map(guard, |input| {
            input.get_or_insert_with(|| StandardInput::start(&config))
        });

        let stored = position.and_then(|position| position.decode::<StdinPosition>().ok());
        let is_stored = stored.is_some_and(|stored| stored.covers(&input.position));
        if input.position.records > 0 && !is_stored {
            // I6: a pipe cannot be read again.
            let message =
                "records were read from standard input, but not stored. Send the input again";
            return Err(ConnectorError::new(ErrorKind::Corrupt, message));
        }
        Ok(Self {
            input,
            generation: cx.generation,
        })
    }

    fn terms(_config: &Self::Config) -> SourceCapabilities {
        let is_file = std::fs::metadata("/dev/stdin").is_ok_and(|input| input.is_file());
        let mut capabilities = SourceCapabilities::of(&Self::SPEC);
        capabilities.boundedness = if is_file {
            SourceBoundedness::Bounded
        } else {
            SourceBoundedness::Unknown
        };
        capabilities
    }

    async fn probe(_config: &Self::Config) -> Result<(), ConnectorError> {
        Ok(())
    }
}

/// The process's standard input, split into records.
struct StandardInput {
    chunks: mpsc::Receiver<io::Result<Vec<u8>>>,
    records: StreamingRecordReader,
    position: StdinPosition,
    /// When to detect the format from whatever has arrived.
    detect_at: Option<Instant>,
    has_ended: bool,
    /// Why nothing more can be read. It is reported after the records before it.
    failure: Option<String>,
}

impl StandardInput {
    fn start(config: &StdinSourceConfig) -> Self {
        let mut options = RecordOptions::unset(config.format);
        options.separator = config.delimiter.as_deref().and_then(options::separator);
        options.encoding = config.encoding.as_deref().and_then(options::encoding);
        options.has_header = config.columns.is_empty();
        options.columns.clone_from(&config.columns);
        options.names = FormatNames {
            json: "ndjson",
            raw: "raw",
        };

        let mut records = StreamingRecordReader::new(options, None);
        keep_leading_zeros(&mut records, config.keep_leading_zeros);

        // A read cannot be canceled, so on the runtime's blocking pool it would delay shutdown.
        let (sender, chunks) = mpsc::channel(1);
        let thread = std::thread::Builder::new()
            .name("stdin".to_owned())
            .spawn(move || forward_chunks(&sender));
        let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
        Self {
            chunks,
            records,
            position: StdinPosition {
                started_us: now.as_micros() as u64,
                records: 0,
            },
            detect_at: None,
            has_ended: false,
            failure: thread.err().map(|error| error.to_string()),
        }
    }

    /// Waits for more input.
    ///
    /// # Cancel safety
    /// No input is lost.
    async fn fill(&mut self) {
        let received = match self.detect_at {
            Some(deadline) => timeout_at(deadline, self.chunks.recv()).await.ok(),
            None => Some(self.chunks.recv().await),
        };

        match received {
            Some(Some(Ok(chunk))) => {
                if self.position.records == 0 && chunk.contains(&b'\n') {
                    self.detect_at
                        .get_or_insert(Instant::now() + DETECTION_WAIT);
                }
                self.records.push(&chunk);
            }
            Some(Some(Err(error))) => self.failure = Some(error.to_string()),
            Some(None) => {
                self.records.end();
                self.has_ended = true;
            }
            None => {
                detect_early(&mut self.records);
                self.detect_at = None;
            }
        }
    }

    fn take_messages(&mut self, limit: ReadLimit) -> Result<Vec<Message>, ConnectorError> {
        let mut messages = Vec::new();
        let mut bytes = 0;
        while self.failure.is_none() && messages.len() < limit.messages && bytes <= limit.bytes {
            match self.records.next(RECORD_BYTES_MAX) {
                Ok(Some(record)) => {
                    let message = self.message(record);
                    bytes += message.size();
                    messages.push(message);
                }
                Ok(None) => break,
                Err(error) => self.failure = Some(error.brief()),
            }
        }

        match &self.failure {
            Some(failure) if messages.is_empty() => {
                let message = format!("cannot read standard input: {failure}");
                Err(ConnectorError::new(ErrorKind::Corrupt, message))
            }
            _ => Ok(messages),
        }
    }

    fn message(&mut self, record: ParsedRecord) -> Message {
        self.position.records += 1;
        let id = format!(
            "stdin-{:x}-{}",
            self.position.started_us, self.position.records
        );
        let mut message = Message::new(id, record.made.payload).with_table("stdin");
        if let Some(row) = streamed_container_row(&self.records) {
            message = message.with_row(row);
        }
        annotate_streamed(&self.records, &mut message.metadata);

        let header_fields = streamed_header_fields(&self.records);
        let is_uneven =
            uneven_row::flag(&mut message, record.made.mismatch, header_fields, None).is_some();
        let defect = if record.is_open {
            "a quote or JSON value is not closed"
        } else if is_uneven {
            "the row has more fields than there are columns"
        } else {
            return message;
        };
        message.with_unreadable(format!("line {}: {defect}", record.line))
    }
}

/// Sends standard input to a channel, until it ends or fails.
fn forward_chunks(sender: &mpsc::Sender<io::Result<Vec<u8>>>) {
    let mut buffer = vec![0; CHUNK_BYTES];
    loop {
        let chunk = match io::stdin().read(&mut buffer) {
            Ok(0) => return,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
            result => result.map(|length| buffer[..length].to_vec()),
        };
        let has_failed = chunk.is_err();
        if sender.blocking_send(chunk).is_err() || has_failed {
            return;
        }
    }
}
