use std::sync::{Arc, Mutex};

use hermod_sdk::{
    BatchToken, Message, RecordOutcome, SinkFactory, SinkRecord,
    testkit::{SinkDriver, TargetEffect, check_sink},
};

use super::*;

#[derive(Clone, Default)]
struct RecordingWriter(Arc<Mutex<Vec<Vec<u8>>>>);

impl Write for RecordingWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if !bytes.is_empty() {
            self.0.lock().unwrap().push(bytes.to_vec());
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

struct BrokenPipeWriter;

impl Write for BrokenPipeWriter {
    fn write(&mut self, _: &[u8]) -> io::Result<usize> {
        Err(io::ErrorKind::BrokenPipe.into())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn batch(payloads: &[&'static str]) -> Batch {
    let records = payloads
        .iter()
        .enumerate()
        .map(|(index, payload)| SinkRecord {
            seq: index as u64,
            message: Message::new(index.to_string(), *payload),
        });
    Batch {
        records: records.collect(),
        token: BatchToken {
            stream: "s".into(),
            epoch: 1,
            first: 0,
            last: payloads.len() as u64,
            position: None,
        },
    }
}

#[tokio::test]
async fn batch_is_one_write_and_rejection_affects_only_that_message() {
    let output = RecordingWriter::default();
    let mut sink = StdoutSink::with_writer(OutputFormat::Payload, Box::new(output.clone()));
    let written = sink.write(&batch(&["one", "two\nlines", "{\n}"])).await;
    let SinkWriteResult::Each(outcomes) = written.unwrap() else {
        panic!("the second message cannot be written");
    };
    assert_eq!(outcomes[0], RecordOutcome::Written);
    assert!(matches!(outcomes[1], RecordOutcome::Rejected { .. }));
    assert_eq!(outcomes[2], RecordOutcome::Written);
    assert_eq!(*output.0.lock().unwrap(), [b"one\n{}\n".to_vec()]);
}

#[tokio::test]
async fn closed_pipe_is_unavailable() {
    let mut sink = StdoutSink::with_writer(OutputFormat::Payload, Box::new(BrokenPipeWriter));
    let error = sink.write(&batch(&["one"])).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Unavailable);
}

/// Captures standard output so that the contract suite can read it back.
#[derive(Clone, Default)]
struct StdoutSinkDriver(RecordingWriter);

type OpenFuture<'a, T> =
    std::pin::Pin<Box<dyn Future<Output = Result<T, ConnectorError>> + Send + 'a>>;

impl SinkFactory for StdoutSinkDriver {
    fn spec(&self) -> ConnectorSpec {
        StdoutSink::SPEC
    }

    fn repeats(&self) -> DeliveryGuarantee {
        StdoutSink::SPEC.repeats
    }

    fn open(&self, _cx: SinkContext) -> OpenFuture<'_, Box<dyn Sink>> {
        Box::pin(async {
            let sink: Box<dyn Sink> = Box::new(StdoutSink::with_writer(
                OutputFormat::Payload,
                Box::new(self.0.clone()),
            ));
            Ok(sink)
        })
    }

    fn probe(&self) -> OpenFuture<'_, ()> {
        Box::pin(async { StdoutSink::probe(&StdoutSinkConfig::default()).await })
    }
}

#[async_trait]
impl SinkDriver for StdoutSinkDriver {
    async fn reset(&mut self) -> Arc<dyn SinkFactory> {
        *self = Self::default();
        Arc::new(self.clone())
    }

    async fn effects(&mut self) -> Vec<TargetEffect> {
        let text = self.0.0.lock().unwrap().concat();
        let lines = text.split_inclusive(|&byte| byte == b'\n');
        let effect = |line: &[u8]| TargetEffect {
            id: hermod_sdk::Text::new(),
            payload: line.strip_suffix(b"\n").unwrap().to_vec(),
        };
        lines.map(effect).collect()
    }

    fn form(&self, payload: &[u8]) -> Option<Vec<u8>> {
        let message = Message::new("", payload.to_vec());
        let line = OutputFormat::Payload.line(&message).ok()?;
        Some(line.to_vec())
    }
}

#[tokio::test]
async fn contract() {
    check_sink(&mut StdoutSinkDriver::default()).await;
}
