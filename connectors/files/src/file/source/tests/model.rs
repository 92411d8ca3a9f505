//! Property test with random sequences of writes, rotations, reads and restarts on one file. Every
//! record must be read exactly once, in order.

use proptest::prelude::*;

use super::*;

#[derive(Clone, Debug)]
enum FileAction {
    Write(u8),
    WritePartialLine,
    Rotate,
    Read(u8),
    Restart,
}

#[derive(Clone, Copy, Debug)]
enum RotationMode {
    Rename,
    CopyTruncate,
}

fn action() -> impl Strategy<Value = FileAction> {
    prop_oneof![
        4 => (1..40_u8).prop_map(FileAction::Write),
        1 => Just(FileAction::WritePartialLine),
        2 => Just(FileAction::Rotate),
        4 => (1..40_u8).prop_map(FileAction::Read),
        2 => Just(FileAction::Restart),
    ]
}

struct ModelWriter {
    next: u32,
    written: Vec<String>,
    has_partial_line: bool,
}

impl ModelWriter {
    fn line(&mut self) -> String {
        let text = format!("line {} {}", self.next, "-".repeat(self.next as usize % 90));
        self.next += 1;
        self.written.push(text.clone());
        text
    }

    fn apply(&mut self, fixture: &FileReaderFixture, action: &FileAction, rotation: RotationMode) {
        match action {
            FileAction::Write(count) => {
                let mut text = String::new();
                for _ in 0..*count {
                    if self.has_partial_line {
                        text.push('\n');
                        self.has_partial_line = false;
                    }
                    text += &(self.line() + "\n");
                }
                fixture.append("app.log", text);
            }
            FileAction::WritePartialLine if !self.has_partial_line => {
                let line = self.line();
                fixture.append("app.log", line);
                self.has_partial_line = true;
            }
            FileAction::Rotate => self.rotate(fixture, rotation),
            _ => {}
        }
    }

    fn rotate(&mut self, fixture: &FileReaderFixture, rotation: RotationMode) {
        if self.has_partial_line {
            fixture.append("app.log", "\n");
            self.has_partial_line = false;
        }
        if !fixture.path("app.log").exists() {
            return;
        }
        for number in (1..40).rev() {
            let from = format!("app.log.{number}");
            if fixture.path(&from).exists() {
                fixture.rename(&from, &format!("app.log.{}", number + 1));
            }
        }
        match rotation {
            RotationMode::Rename => fixture.rename("app.log", "app.log.1"),
            RotationMode::CopyTruncate => fixture.copy_and_truncate("app.log", "app.log.1"),
        }
        // A file rewritten with identical bytes is indistinguishable from an unchanged one.
        let first = self.line();
        fixture.append("app.log", first + "\n");
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 64, ..ProptestConfig::default() })]
    #[test]
    fn each_record_is_read_once_in_order(
        actions in prop::collection::vec(action(), 1..40),
        rotation in prop_oneof![Just(RotationMode::Rename), Just(RotationMode::CopyTruncate)],
    ) {
        let mut rig = FileReaderFixture::new(|_| {});
        let mut writer = ModelWriter { next: 0, written: Vec::new(), has_partial_line: false };
        let (mut read, mut ids) = (Vec::new(), std::collections::HashSet::new());
        let mut take = |rig: &mut FileReaderFixture, most: usize| {
            let limit = ReadLimit { messages: most, ..LIMIT };
            for message in rig.step(limit) {
                read.push(text(&message));
                assert!(ids.insert(message.id.clone()), "id {} twice", message.id);
            }
        };
        for action in &actions {
            match action {
                FileAction::Read(most) => take(&mut rig, usize::from(*most)),
                // A rotated file can only be found again if some of it has been read.
                FileAction::Restart if rig.position.is_some() => rig.restart(),
                FileAction::Rotate if rig.position.is_none() => take(&mut rig, 1),
                _ => writer.apply(&rig, action, rotation),
            }
        }
        writer.apply(&rig, &FileAction::Write(1), rotation);
        for _ in 0..500 {
            take(&mut rig, 1000);
        }
        prop_assert_eq!(read, writer.written);
    }
}
