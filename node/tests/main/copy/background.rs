//! Runs a copy in the background.

use std::{
    fs::{self, File},
    path::PathBuf,
    process::{Child, ExitStatus},
};

use hermod_testkit::wait_for;
use rustix::process::{Pid, Signal, kill_process};

use super::CopyDirectory;

/// A copy that is killed on drop.
pub(super) struct RunningCopy {
    process: Child,
    log: PathBuf,
}

impl CopyDirectory {
    pub(super) fn start(&self, arguments: &str) -> RunningCopy {
        let log = self.path("log");
        let file = File::create(&log).unwrap();
        let process = self
            .command(arguments)
            .stdout(file.try_clone().unwrap())
            .stderr(file)
            .spawn()
            .unwrap();
        RunningCopy { process, log }
    }

    /// Starts a copy, and waits until it has copied the existing rows.
    pub(super) fn follow(&self, arguments: &str) -> RunningCopy {
        let copy = self.start(arguments);
        copy.wait_for_text("following changes");
        copy
    }
}

impl RunningCopy {
    pub(super) fn wait_for_text(&self, expected: &str) {
        wait_for(expected, || self.printed().contains(expected));
    }

    pub(super) fn signal(&self, signal: Signal) {
        kill_process(Pid::from_child(&self.process), signal).unwrap();
    }

    pub(super) fn stop(self, signal: Signal, exit_code: i32, expected: &str) {
        self.signal(signal);
        self.end(exit_code, expected);
    }

    /// Waits for the copy to end, and checks its exit code and that it has said something.
    pub(super) fn end(mut self, exit_code: i32, expected: &str) {
        self.wait_for_text(expected);
        assert_eq!(self.process.wait().unwrap().code(), Some(exit_code));
    }

    pub(super) fn exit_status(&mut self) -> Option<ExitStatus> {
        self.process.try_wait().unwrap()
    }

    /// Waits for the copy to end, without a time limit.
    pub(super) fn outlast(&mut self) {
        self.process.wait().unwrap();
    }

    fn printed(&self) -> String {
        fs::read_to_string(&self.log).unwrap()
    }
}

impl Drop for RunningCopy {
    fn drop(&mut self) {
        drop(self.process.kill());
        drop(self.process.wait());
        eprintln!("{}", self.printed());
    }
}
