//! `hermod wal dump`: prints the records of one stream without a running node.

use std::{ops::ControlFlow, path::Path};

use clap::Args;
use hermod_api::platform::{EncodedPayload, MessageView};
use hermod_engine::{MessagePreview, WireError};
use hermod_host::{
    console::output::{self, CliOutputFormat, truncate},
    error::ErrorDetail,
};
use hermod_wal::{LogOpenError, LogStreamRecord, Seq, StreamDumpItem};
use serde_json::{Value, json};

use crate::cli::OutputArgs;

/// Name prefix of the streams whose records are messages.
const BUFFER_PREFIX: &str = "buf/";

/// Maximum length of a record shown in the table.
const SHOWN_CHARS: usize = 100;

#[derive(Args)]
pub(super) struct WalDumpArgs {
    /// Stream name, as listed by `hermod wal inspect`
    stream: String,
    /// Sequence number of the first record
    #[arg(long, value_name = "SEQ", default_value_t = 0)]
    from: u64,
    /// Maximum number of records to show
    #[arg(long, value_name = "N", default_value_t = 100, value_parser = clap::value_parser!(u64).range(1..=10_000))]
    limit: u64,
    #[command(flatten)]
    output: OutputArgs,
}

/// Prints records and returns the lost ranges among them.
pub(super) fn run(
    directory: &Path,
    arguments: &WalDumpArgs,
) -> Result<Vec<ErrorDetail>, LogOpenError> {
    let WalDumpArgs {
        stream,
        from,
        limit,
        output,
    } = arguments;
    let (mut records, mut lost) = (Vec::new(), Vec::new());
    hermod_wal::dump(directory, stream, Seq(*from), |item| {
        match item {
            StreamDumpItem::Record(record) => records.push(record),
            StreamDumpItem::Lost { from, to } => lost.push((from.0, to.0)),
        }
        if records.len() as u64 >= *limit {
            ControlFlow::Break(())
        } else {
            ControlFlow::Continue(())
        }
    })?;
    match output.output {
        CliOutputFormat::Json => {
            let gaps = lost.iter();
            output::json(&json!({
                "stream": stream,
                "records": records.iter().map(|record| record_json(stream, record)).collect::<Vec<_>>(),
                "lost": gaps.map(|(from, until)| json!({"from": from, "until": until})).collect::<Vec<_>>(),
            }));
        }
        CliOutputFormat::Table => {
            let rows = records.iter().map(|record| row(stream, record));
            output::table(["SEQ", "BYTES", "KEY", "RECORD"], rows);
        }
    }
    let details = lost.iter().map(|(from, until)| ErrorDetail {
        text: format!("stream `{stream}` records {from} to {}", until - 1),
        value: json!({"stream": stream, "from": from, "until": until}),
    });
    Ok(details.collect())
}

/// Decodes the message in a buffer record. Returns `None` for other streams.
fn decode_message(
    stream: &str,
    record: &LogStreamRecord,
) -> Option<Result<MessageView, WireError>> {
    let message = stream
        .starts_with(BUFFER_PREFIX)
        .then(|| hermod_engine::decode_buffered_message(&record.payload))?;
    let length = record.payload.len();
    Some(message.map(|message| MessageView::of(&MessagePreview::of(&message, length))))
}

fn record_json(stream: &str, record: &LogStreamRecord) -> Value {
    let mut value = match decode_message(stream, record) {
        Some(Ok(message)) => json!({"message": message}),
        Some(Err(error)) => {
            let mut raw = json!(EncodedPayload::of(&record.payload));
            raw["error"] = error.to_string().into();
            raw
        }
        None => json!(EncodedPayload::of(&record.payload)),
    };
    value["seq"] = record.seq.0.into();
    value["bytes"] = record.payload.len().into();
    value
}

fn row(stream: &str, record: &LogStreamRecord) -> [String; 4] {
    let (key, text) = match decode_message(stream, record) {
        Some(Ok(message)) => (message.key, message.payload),
        Some(Err(error)) => (None, format!("cannot decode: {error}")),
        None => (None, String::from_utf8_lossy(&record.payload).into_owned()),
    };
    [
        record.seq.to_string(),
        record.payload.len().to_string(),
        key.map_or_else(|| "–".to_owned(), |key| truncate(&key, 40)),
        truncate(&text, SHOWN_CHARS),
    ]
}
