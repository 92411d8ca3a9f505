//! Property test with random operations on several files. Every record must be read exactly once,
//! and in write order for each file name.

use std::collections::HashSet;

use proptest::prelude::*;

use super::*;

#[derive(Clone, Copy, Debug)]
enum FileOperation {
    Append(u8),
    Rotate,
    /// Overwrites the file in place with different records of the same number and length.
    Rewrite,
    Delete,
    /// Replaces the file with a copy of itself.
    Restore,
    Touch,
    Read(u8),
    Restart,
}

fn action() -> impl Strategy<Value = FileOperation> {
    prop_oneof![
        6 => (1..20_u8).prop_map(FileOperation::Append),
        2 => Just(FileOperation::Rotate),
        1 => Just(FileOperation::Rewrite),
        1 => Just(FileOperation::Delete),
        1 => Just(FileOperation::Restore),
        1 => Just(FileOperation::Touch),
        4 => (1..40_u8).prop_map(FileOperation::Read),
        2 => Just(FileOperation::Restart),
    ]
}

/// The files under test, with the records written to and read from them.
struct MultiFileModel {
    fixture: FileReaderFixture,
    position_per_message: bool,
    // Whether rotation copies and truncates the file instead of renaming it.
    copy_truncate: bool,
    next: usize,
    rotations: usize,
    written: Vec<String>,
    read: Vec<String>,
    ids: HashSet<String>,
}

impl MultiFileModel {
    fn records(&mut self, name: &str, count: usize) -> String {
        let mut text = String::new();
        for _ in 0..count {
            let record = format!("{name} {:06}", self.next);
            self.next += 1;
            text += &(record.clone() + "\n");
            self.written.push(record);
        }
        text
    }

    fn read_batch(&mut self, max_messages: usize) -> bool {
        let limit = ReadLimit {
            messages: max_messages,
            ..LIMIT
        };
        let messages = self
            .fixture
            .step_with_positions(limit, self.position_per_message);
        for message in &messages {
            self.read.push(text(message));
            let id = message.id.to_string();
            assert!(self.ids.insert(id), "duplicate id {}", message.id);
        }
        !messages.is_empty()
    }

    fn read_all(&mut self) {
        // A poll that returns nothing may still discover the next file to read.
        for _ in 0..3 {
            while self.read_batch(1000) {}
        }
    }

    fn apply(&mut self, name: &str, action: FileOperation) {
        let path = self.fixture.path(name);
        let length = fs::metadata(&path).map_or(0, |file| file.len() as usize);
        let lines = length / "a.log 000000\n".len();
        match action {
            FileOperation::Append(count) => {
                let text = self.records(name, count.into());
                self.fixture.append(name, text);
            }
            FileOperation::Read(max_messages) => drop(self.read_batch(max_messages.into())),
            FileOperation::Restart => self.fixture.restart(),
            _ if length == 0 => {}
            FileOperation::Rotate => {
                // A rotated file can only be found again if some of it has been read.
                self.read_all();
                let text = self.records(name, 1);
                self.fixture.append(name, text);
                self.rotations += 1;
                let rotated = format!("{name}.{}", self.rotations);
                if self.copy_truncate {
                    self.fixture.copy_and_truncate(name, &rotated);
                } else {
                    self.fixture.rename(name, &rotated);
                }
                let text = self.records(name, 1);
                self.fixture.append(name, text);
            }
            FileOperation::Rewrite => {
                self.read_all();
                let text = self.records(name, lines);
                self.fixture.rewrite(name, &text);
                self.read_all();
            }
            FileOperation::Delete => {
                self.read_all();
                fs::remove_file(&path).unwrap();
            }
            FileOperation::Restore => {
                fs::copy(&path, self.fixture.path("copy")).unwrap();
                self.fixture.rename("copy", name);
            }
            FileOperation::Touch => {
                let file = OpenOptions::new().append(true).open(&path).unwrap();
                file.set_modified(std::time::SystemTime::now()).unwrap();
            }
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 96, ..ProptestConfig::default() })]
    #[test]
    fn each_record_of_several_files_is_read_once(
        actions in prop::collection::vec((0..3_usize, action()), 1..50),
        (each, copies) in any::<(bool, bool)>(),
        // The second pattern also matches rotated files.
        pattern in prop_oneof![Just("*.log"), Just("*.log*")],
    ) {
        let mut history = MultiFileModel {
            fixture: FileReaderFixture::new(|config| config.pattern = Some(pattern.to_owned())),
            position_per_message: each,
            copy_truncate: copies,
            next: 0,
            rotations: 0,
            written: Vec::new(),
            read: Vec::new(),
            ids: HashSet::new(),
        };
        let names = ["a.log", "b.log", "c.log"];
        for (file, action) in actions {
            history.apply(names[file], action);
        }
        history.read_all();
        for name in names {
            let of = |records: &[String]| -> Vec<String> {
                let own = records.iter().filter(|record| record.starts_with(name));
                own.cloned().collect()
            };
            prop_assert_eq!(of(&history.read), of(&history.written));
        }
    }
}
