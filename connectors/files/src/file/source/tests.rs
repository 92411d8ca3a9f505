use std::{
    fs::{self, OpenOptions},
    io::Write,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};

use hermod_formats::records::RecordFormat;
use hermod_sdk::{
    ConfigProblems, ConnectorConfig, ConnectorError, ErrorKind, Message, Position, ReadLimit,
    SourceConnector, SourceContext, SourceEntry, validate,
};
use serde_json::{Value, json};
use tempfile::TempDir;

use super::{
    reader::{BlockingFileReader, PollOutcome, PollUnit},
    *,
};
use crate::compat::{FileSource, FileSourceConfig};

mod blocks;
mod cases;
mod containers;
mod findings;
mod format_detection;
mod lifecycle;
mod loss_warnings;
mod model;
mod multi_file_model;
mod partial_records;
mod records;
mod workbooks;

const LIMIT: ReadLimit = ReadLimit {
    messages: 1000,
    bytes: 1 << 30,
};

/// A directory with a file `app.log`, and a reader for it that is polled without blocking.
struct FileReaderFixture {
    directory: TempDir,
    config: LocalFilesConfig,
    reader: BlockingFileReader,
    position: Option<FileCheckpoints>,
}

impl FileReaderFixture {
    fn new(configure: impl FnOnce(&mut FileSourceConfig)) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let mut config = FileSourceConfig::new(directory.path().join("app.log").to_str().unwrap());
        config.format = RecordFormat::Raw;
        config.rotate_wait_ms = 0;
        configure(&mut config);
        if config.pattern.is_some() {
            config.local_path = directory.path().to_str().unwrap().to_owned();
        }
        let config = LocalFilesConfig::from(config);
        Self {
            reader: BlockingFileReader::new(config.clone(), None, 1),
            directory,
            config,
            position: None,
        }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    fn append(&self, name: &str, text: impl AsRef<[u8]>) {
        append(&self.path(name), text.as_ref());
    }

    /// Truncates and rewrites a file in place, keeping its inode.
    fn rewrite(&self, name: &str, text: &str) {
        fs::write(self.path(name), text).unwrap();
    }

    fn rename(&self, from: &str, to: &str) {
        fs::rename(self.path(from), self.path(to)).unwrap();
    }

    fn copy_and_truncate(&self, from: &str, to: &str) {
        fs::copy(self.path(from), self.path(to)).unwrap();
        self.rewrite(from, "");
    }

    /// Resumes from the position after the last message read, as after a crash.
    fn restart(&mut self) {
        self.reader = BlockingFileReader::new(self.config.clone(), self.position.clone(), 1);
    }

    /// Enables format detection, as workflows do.
    fn with_detection(mut self) -> Self {
        (self.config.skips_detection, self.config.delimiter) = (false, None);
        self.restart();
        self
    }

    fn step(&mut self, limit: ReadLimit) -> Vec<Message> {
        self.step_with_positions(limit, true)
    }

    /// Reads one batch, with a position on every message or only on the last one.
    fn step_with_positions(
        &mut self,
        limit: ReadLimit,
        position_per_message: bool,
    ) -> Vec<Message> {
        let unit = if position_per_message {
            PollUnit::PositionedRecords
        } else {
            PollUnit::Records
        };
        match self.reader.poll(limit, unit).unwrap() {
            PollOutcome::Batch(batch) => {
                let last = batch.messages.last().unwrap();
                assert_eq!(last.position.as_ref(), Some(&batch.position));
                self.position = Some(batch.position.decode().unwrap());
                batch.messages
            }
            PollOutcome::Wait | PollOutcome::End => Vec::new(),
        }
    }

    /// Reads all available messages.
    fn messages(&mut self) -> Vec<Message> {
        let mut messages = Vec::new();
        loop {
            let batch = self.step(LIMIT);
            if batch.is_empty() {
                return messages;
            }
            messages.extend(batch);
        }
    }

    fn texts(&mut self) -> Vec<String> {
        self.messages().iter().map(text).collect()
    }

    /// Reads at most `count` messages.
    fn read_up_to(&mut self, count: usize) -> Vec<String> {
        let limit = ReadLimit {
            messages: count,
            ..LIMIT
        };
        self.step(limit).iter().map(text).collect()
    }
}

fn append(path: &Path, text: &[u8]) {
    let mut options = OpenOptions::new();
    let mut file = options.append(true).create(true).open(path).unwrap();
    file.write_all(text).unwrap();
}

fn text(message: &Message) -> String {
    String::from_utf8(message.payload.bytes().to_vec()).unwrap()
}

fn context() -> SourceContext {
    SourceContext {
        workflow: "w".into(),
        source: "s".into(),
        generation: 1,
    }
}

#[test]
fn rename_rotation_finishes_old_file_before_new_one() {
    let mut fixture = FileReaderFixture::new(|_| {});
    fixture.append("app.log", "1\n2\n");
    assert_eq!(fixture.texts(), ["1", "2"]);
    fixture.append("app.log", "3\n");
    fixture.rename("app.log", "app.log.1");
    assert_eq!(fixture.texts(), ["3"]);
    fixture.append("app.log.1", "4\n5");
    assert_eq!(fixture.texts(), ["4"], "its writer may still have it open");
    fixture.append("app.log", "6\n");
    assert_eq!(
        fixture.texts(),
        ["5", "6"],
        "the old file's last line will never be completed"
    );
    fixture.append("app.log", "7\n");
    assert_eq!(fixture.texts(), ["7"]);
}

#[test]
fn rotated_file_is_abandoned_only_after_rotate_wait() {
    let mut fixture = FileReaderFixture::new(|config| config.rotate_wait_ms = 3_600_000);
    fixture.append("app.log", "1\n");
    assert_eq!(fixture.texts(), ["1"]);
    fixture.rename("app.log", "app.log.1");
    fixture.append("app.log", "3\n");
    assert!(fixture.texts().is_empty());
    fixture.append("app.log.1", "2\n");
    assert_eq!(fixture.texts(), ["2"]);
    fixture.reader = BlockingFileReader::new(
        LocalFilesConfig {
            rotate_wait_ms: 0,
            ..fixture.config.clone()
        },
        fixture.position.clone(),
        1,
    );
    assert_eq!(fixture.texts(), ["3"]);
}

#[test]
fn multiple_rotations_between_reads_are_read_in_order() {
    for restart in [false, true] {
        let mut fixture = FileReaderFixture::new(|_| {});
        fixture.append("app.log", "1\n2\n");
        assert_eq!(fixture.read_up_to(1), ["1"]);
        for line in ["3\n", "4\n", "5\n"] {
            for number in (1..3).rev() {
                if fixture.path(&format!("app.log.{number}")).exists() {
                    fixture.rename(
                        &format!("app.log.{number}"),
                        &format!("app.log.{}", number + 1),
                    );
                }
            }
            fixture.rename("app.log", "app.log.1");
            fixture.append("app.log", line);
        }
        fixture.append("app.log.bak", "never\n");
        if restart {
            fixture.restart();
        }
        assert_eq!(fixture.texts(), ["2", "3", "4", "5"], "restart: {restart}");
    }
}

#[test]
fn deleted_file_is_skipped_and_newer_files_are_read() {
    let mut fixture = FileReaderFixture::new(|_| {});
    fixture.append("app.log", "1\n2\n");
    assert_eq!(fixture.read_up_to(1), ["1"]);
    fixture.rename("app.log", "app.log.1");
    fixture.append("app.log", "3\n");
    fixture.rename("app.log", "app.log-20260102");
    fixture.append("app.log", "4\n");
    fs::remove_file(fixture.path("app.log.1")).unwrap();
    fixture.restart();
    assert_eq!(fixture.texts(), ["3", "4"]);
}

#[test]
fn unterminated_last_line_is_awaited_in_follow_mode_and_read_in_once_mode() {
    for mode in [ReadMode::Follow, ReadMode::Once] {
        let mut fixture = FileReaderFixture::new(|config| config.mode = mode);
        fixture.append("app.log", "1\n2");
        let once = mode == ReadMode::Once;
        assert_eq!(fixture.texts().len(), if once { 2 } else { 1 });
        fixture.restart();
        fixture.append("app.log", "3\n");
        assert_eq!(fixture.texts(), [if once { "3" } else { "23" }]);
    }
}

#[test]
fn ids_are_stable_across_reads_and_unique_per_record() {
    let mut fixture = FileReaderFixture::new(|_| {});
    fixture.append("app.log", "same\nsame\n");
    fixture.append("other.log", "same\nsame\n");
    let ids = |fixture: &mut FileReaderFixture| -> Vec<String> {
        fixture
            .messages()
            .iter()
            .map(|message| message.id.to_string())
            .collect()
    };
    let initial_ids = ids(&mut fixture);
    assert_ne!(initial_ids[0], initial_ids[1]);
    fixture.append("app.log", "more\n");
    let appended_ids = ids(&mut fixture);
    fixture.position = None;
    fixture.restart();
    assert_eq!(
        ids(&mut fixture),
        [initial_ids.clone(), appended_ids].concat()
    );
    fixture.config.local_path = fixture.path("other.log").to_str().unwrap().to_owned();
    fixture.position = None;
    fixture.restart();
    let other_file_ids = ids(&mut fixture);
    assert!(other_file_ids.iter().all(|id| !initial_ids.contains(id)));
    // After truncation, the same text counts as new records.
    fixture.rewrite("other.log", "");
    assert!(ids(&mut fixture).is_empty());
    fixture.rewrite("other.log", "same\nsame\n");
    let rewritten_ids = ids(&mut fixture);
    assert!(
        rewritten_ids.len() == 2 && rewritten_ids.iter().all(|id| !other_file_ids.contains(id))
    );
}

#[test]
fn files_matching_pattern_are_read_in_name_order() {
    let mut fixture = FileReaderFixture::new(|config| {
        config.pattern = Some("orders-*.log".to_owned());
        config.mode = ReadMode::Once;
    });
    fixture.append("orders-2.log", "2\n3");
    fixture.append("orders-1.log", "1\n");
    fixture.append("orders-3.log", "");
    fixture.append("others-1.log", "never\n");
    fs::create_dir(fixture.path("orders-0.log")).unwrap();
    assert_eq!(fixture.texts(), ["1", "2", "3"]);
    fixture.append("orders-4.log", "4\n");
    fixture.restart();
    assert_eq!(fixture.texts(), ["4"]);
    fs::remove_file(fixture.path("orders-4.log")).unwrap();
    fixture.append("orders-5.log", "5\n");
    fixture.restart();
    assert_eq!(fixture.texts(), ["5"], "the position's file was removed");
}

#[test]
fn followed_pattern_advances_when_later_file_appears() {
    let mut fixture = FileReaderFixture::new(|config| config.pattern = Some("*.log".to_owned()));
    assert!(fixture.texts().is_empty());
    fixture.append("2.log", "1\n2");
    assert_eq!(fixture.texts(), ["1"]);
    fixture.append("1.log", "later\n");
    fixture.append("2.log", "2\n");
    fixture.append("3.log", "3\n");
    assert_eq!(fixture.texts(), ["22", "later", "3"]);
    fixture.restart();
    fixture.append("3.log", "4\n");
    assert_eq!(fixture.texts(), ["4"]);
}

#[test]
fn missing_file_is_awaited_in_follow_mode_and_fails_in_once_mode() {
    let mut fixture = FileReaderFixture::new(|_| {});
    assert!(fixture.texts().is_empty());
    fixture.append("app.log", "1\n");
    assert_eq!(fixture.texts(), ["1"]);
    fixture.config.mode = ReadMode::Once;
    fixture.position = None;
    fs::remove_file(fixture.path("app.log")).unwrap();
    fixture.restart();
    let error = fixture
        .reader
        .poll(LIMIT, PollUnit::PositionedRecords)
        .err()
        .unwrap();
    assert_eq!(error.kind(), ErrorKind::Corrupt);
    assert!(error.to_string().contains("app.log"), "{error}");
}

#[test]
fn position_covers_positions_of_earlier_files() {
    use hermod_sdk::TypedPosition;
    let mut fixture = FileReaderFixture::new(|_| {});
    let mut positions = Vec::new();
    for number in 0..4 {
        fixture.append("app.log", format!("{number}\n"));
        assert_eq!(fixture.texts().len(), 1);
        positions.push(fixture.position.clone().unwrap());
        if number == 1 {
            fixture.rewrite("app.log", "");
            assert!(fixture.texts().is_empty());
        } else {
            fixture.rename("app.log", &format!("app.log.{number}"));
        }
    }
    for (index, position) in positions.iter().enumerate() {
        for (other_index, other_position) in positions.iter().enumerate() {
            assert_eq!(
                position.covers(other_position),
                index >= other_index,
                "{index} {other_index}"
            );
        }
    }
}

#[tokio::test]
async fn probe_and_open_report_errors() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("app.log");
    let config = FileSourceConfig::new(path.to_str().unwrap());
    let error = FileSource::probe(&config).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Unavailable);
    append(&path, b"");
    FileSource::probe(&config).await.unwrap();
    let no_file = FileSourceConfig::new(directory.path().to_str().unwrap());
    assert!(FileSource::probe(&no_file).await.is_err());
    let with_pattern = FileSourceConfig {
        pattern: Some("*".to_owned()),
        ..no_file
    };
    FileSource::probe(&with_pattern).await.unwrap();
    let bytes = [&1_u64.to_le_bytes()[..], b"{\"v\":1,\"at\":{\"offset\":3}}"].concat();
    let position = Position::from_bytes(&bytes.into()).unwrap();
    let opened = FileSource::open(config, Some(position), context()).await;
    assert_eq!(opened.err().unwrap().kind(), ErrorKind::Corrupt);
}

#[test]
fn validates_config_across_fields() {
    let schema = SourceEntry::of::<crate::file::LocalFilesSource>().schema();
    for (config, pointer) in [
        (json!({"local_path": "a/"}), "/local_path"),
        (json!({"local_path": "a", "pattern": "../*"}), "/pattern"),
        (json!({"local_path": "a", "columns": ["x"]}), "/columns"),
        (json!({"local_path": "a", "delimiter": "\n"}), "/delimiter"),
        (
            json!({"local_path": "a", "format": "raw", "key_field": "x"}),
            "/key_field",
        ),
        (
            json!({"local_path": "a", "format": "csv", "has_header": false, "columns": ["x", "x"]}),
            "/columns/1",
        ),
    ] {
        let problems = validate::<LocalFilesConfig>(&schema, &config).unwrap_err();
        assert_eq!(problems.iter().next().unwrap().pointer, pointer, "{config}");
    }
}
