//! What a sink skips after a kill, which leaves its intents behind and its cursor unsaved.

use std::{
    fs::OpenOptions,
    io::Write,
    sync::{Arc, Mutex},
    time::{Duration, UNIX_EPOCH},
};

use hermod_sdk::internal::with_intent_log;

use super::*;
use crate::file::sink::intent::AppendIntent;

#[derive(Debug, Default)]
struct MemoryIntents(Mutex<Vec<Vec<u8>>>);

impl IntentLog for MemoryIntents {
    fn read(&self) -> Vec<Vec<u8>> {
        self.0.lock().unwrap().clone()
    }

    fn append(&self, _last_seq: u64, intent: &[u8]) {
        self.0.lock().unwrap().push(intent.to_vec());
    }

    fn clear(&self) {
        self.0.lock().unwrap().clear();
    }
}

/// A sink whose runs share their intents.
struct Runs {
    _directory: TempDir,
    path: PathBuf,
    config: FileSinkConfig,
    host: SinkHost,
    intents: Arc<MemoryIntents>,
}

impl Runs {
    fn new() -> Self {
        let (directory, path) = temp_output();
        let intents = Arc::new(MemoryIntents::default());
        Self {
            _directory: directory,
            config: config(&path),
            path,
            host: with_intent_log(&SinkHost::default(), intents.clone()),
            intents,
        }
    }

    /// Opens the sink, writes batches of sequence numbers and payloads, and drops it.
    async fn run(&self, batches: &[&[(u64, &str)]]) {
        let mut sink = FileSink::open_in(self.config.clone(), context(), &self.host)
            .await
            .unwrap();
        for records in batches {
            let mut batch = batch::<&str>(&[]);
            for (seq, payload) in *records {
                let mut message = Message::new(Text::from(seq.to_string()), payload.to_string());
                message.ingest_time_ms = 1;
                batch.records.push(SinkRecord { seq: *seq, message });
            }
            sink.write(&batch).await.unwrap();
        }
    }

    fn append(&self, text: &str) {
        let mut file = OpenOptions::new().append(true).open(&self.path).unwrap();
        file.write_all(text.as_bytes()).unwrap();
    }

    /// Leaves the last write unconfirmed, and the file with a text from some time after its intent.
    fn kill_during_write(&self, text: &str, delay: Duration) {
        let mut intents = self.intents.0.lock().unwrap();
        intents.pop();
        let intent = AppendIntent::decode(intents.last().unwrap()).unwrap();

        fs::write(&self.path, text).unwrap();
        let modified = UNIX_EPOCH + Duration::from_nanos(intent.target.time_ns) + delay;
        let file = OpenOptions::new().append(true).open(&self.path).unwrap();
        file.set_modified(modified).unwrap();
    }

    fn text(&self) -> String {
        text(&self.path)
    }
}

#[tokio::test]
async fn identical_messages_are_each_written_once_in_any_batches() {
    let runs = Runs::new();
    runs.run(&[&[(0, "a")], &[(1, "a")]]).await;
    runs.run(&[&[(0, "a"), (1, "a"), (2, "a")]]).await;
    runs.run(&[&[(0, "a")], &[(1, "a")], &[(2, "a"), (3, "a")]])
        .await;
    assert_eq!(runs.text(), "a\na\na\na\n");
}

#[tokio::test]
async fn a_message_whose_text_has_changed_is_skipped() {
    let runs = Runs::new();
    runs.run(&[&[(0, "at noon")]]).await;
    runs.run(&[&[(0, "at one"), (1, "b")]]).await;
    assert_eq!(runs.text(), "at noon\nb\n");
}

#[tokio::test]
async fn i3_a_changed_message_that_was_written_in_part_is_written_again() {
    let runs = Runs::new();
    runs.run(&[&[(0, "a"), (0, "b")]]).await;
    fs::write(&runs.path, "a\n").unwrap();
    runs.run(&[&[(0, "b"), (0, "a")]]).await;
    assert_eq!(runs.text(), "a\nb\na\n");
}

#[tokio::test]
async fn i3_one_line_stands_for_one_delivery() {
    let runs = Runs::new();
    runs.run(&[&[(0, "a")]]).await;
    runs.run(&[&[(0, "a")], &[(0, "b")]]).await;
    assert_eq!(runs.text(), "a\nb\n");
}

#[tokio::test]
async fn i3_an_equal_line_of_another_writer_is_kept_and_proves_nothing() {
    let runs = Runs::new();
    runs.run(&[&[(0, "a")]]).await;
    runs.append("b\n");
    runs.run(&[&[(0, "a"), (1, "b")]]).await;
    assert_eq!(runs.text(), "a\nb\nb\n");
}

#[tokio::test]
async fn i3_an_equal_line_in_the_place_of_an_unconfirmed_write_proves_nothing() {
    let runs = Runs::new();
    runs.run(&[&[(0, "a")]]).await;
    runs.kill_during_write("a\n", Duration::from_millis(50));
    runs.run(&[&[(0, "a")]]).await;
    assert_eq!(runs.text(), "a\na\n");
}

#[tokio::test]
async fn a_kill_during_a_write_repeats_nothing_after_any_restart() {
    let runs = Runs::new();
    let records = [(0, r#"{"n":0}"#), (1, r#"{"n":1}"#)];
    runs.run(&[&records]).await;
    runs.kill_during_write("{\"n\":0}\n{\"n", Duration::ZERO);
    // Each restart must be later than the clock's tick.
    tokio::time::sleep(Duration::from_millis(30)).await;

    for _ in 0..2 {
        runs.run(&[&records]).await;
        assert_eq!(runs.text(), "{\"n\":0}\n{\"n\":1}\n");
    }
}

#[tokio::test]
async fn i3_lines_that_a_truncation_removed_are_written_again() {
    for (left, expected) in [
        ("", "a\nb\n"),
        ("a\n", "a\nb\n"),
        ("x\nb\n", "x\nb\na\nb\n"),
    ] {
        let runs = Runs::new();
        runs.run(&[&[(0, "a"), (1, "b")]]).await;
        fs::write(&runs.path, left).unwrap();
        runs.run(&[&[(0, "a"), (1, "b")]]).await;
        assert_eq!(runs.text(), expected, "{left:?}");
    }
}

#[tokio::test]
async fn i3_a_copy_of_the_file_proves_nothing() {
    let runs = Runs::new();
    runs.run(&[&[(0, "a")]]).await;
    let copy = runs.path.with_extension("copy");
    fs::copy(&runs.path, &copy).unwrap();
    fs::rename(&copy, &runs.path).unwrap();
    runs.run(&[&[(0, "a")]]).await;
    assert_eq!(runs.text(), "a\na\n");
}

#[tokio::test]
async fn a_torn_line_is_set_aside_and_written_again() {
    let runs = Runs::new();
    let records = [(0, r#"{"n":0}"#), (1, r#"{"n":1}"#)];
    runs.run(&[&records]).await;
    fs::write(&runs.path, "{\"n\":0}\n{\"n").unwrap();
    runs.run(&[&records]).await;
    assert_eq!(runs.text(), "{\"n\":0}\n{\"n\":1}\n");
    assert_eq!(sibling_files(&runs.path, "torn").len(), 1);
}

#[tokio::test]
async fn lines_in_rotated_files_are_not_repeated() {
    let mut runs = Runs::new();
    runs.config.rotate_bytes = 2;
    runs.run(&[&[(0, "a")], &[(1, "b")]]).await;
    let renamed = runs.path.with_extension("old");
    fs::rename(&runs.path, &renamed).unwrap();
    runs.run(&[&[(0, "a"), (1, "b"), (2, "c")]]).await;

    let rotated = sibling_files(&runs.path, "");
    assert_eq!(rotated.len(), 1);
    assert_eq!(
        [text(&rotated[0]), text(&renamed), runs.text()],
        ["a\n", "b\n", "c\n"]
    );
}

#[tokio::test]
async fn csv_rows_are_skipped_beside_a_header_and_a_rejected_message() {
    let mut runs = Runs::new();
    runs.config = csv(&runs.path);
    let records = [
        (0, r#"{"n":0}"#),
        (1, "no object"),
        (2, r#"{"n":2}"#),
        (3, r#"{"n":3}"#),
    ];
    runs.run(&[&records[..3]]).await;
    runs.run(&[&records]).await;
    assert_eq!(
        runs.text().lines().collect::<Vec<_>>(),
        ["n", "0", "2", "3"]
    );
}
