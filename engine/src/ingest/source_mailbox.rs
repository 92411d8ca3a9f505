//! Connects the API to a running source: status reports flow out, and commands flow in.

use std::sync::OnceLock;

use hermod_model::operations::SourceOrder;
use hermod_sdk::{
    ConnectorError, ErrorKind, GapRemedy, SourceCommand, SourceReport, Text, internal::OpenWait,
};
use tokio::sync::{mpsc, oneshot};
use tokio_util::sync::CancellationToken;

use crate::primitives::mutex::Mutex;

/// Maximum number of queued commands (I9).
const QUEUED_COMMANDS_MAX: usize = 16;

/// A command and its reply channel.
pub(crate) struct SourceCommandRequest {
    pub(crate) command: SourceCommand,
    pub(crate) reply: oneshot::Sender<Result<(), ConnectorError>>,
}

/// The source's latest report and its command queue, for one workflow run.
pub(crate) struct SourceMailbox {
    report: Mutex<SourceReport>,
    pub(crate) open_wait: OpenWait,
    /// What a user has asked for while the previous run had failed.
    pub(crate) order: OnceLock<SourceOrder>,
    pub(crate) order_followed: CancellationToken,
    /// The source whose gap has ended this run, with the remedies that it has.
    pub(crate) gap_in: OnceLock<(Text, &'static [GapRemedy])>,
    commands: mpsc::Sender<SourceCommandRequest>,
    // Held here until the source reader takes it.
    receiver: Mutex<Option<mpsc::Receiver<SourceCommandRequest>>>,
}

impl SourceMailbox {
    pub(crate) fn new() -> Self {
        let (commands, receiver) = mpsc::channel(QUEUED_COMMANDS_MAX);
        Self {
            report: Mutex::default(),
            open_wait: OpenWait::default(),
            order: OnceLock::new(),
            order_followed: CancellationToken::new(),
            gap_in: OnceLock::new(),
            commands,
            receiver: Mutex::new(Some(receiver)),
        }
    }

    /// Takes the command receiver. Later calls get a receiver that never yields a command.
    pub(crate) fn take_receiver(&self) -> mpsc::Receiver<SourceCommandRequest> {
        let receiver = self.receiver.lock().take();
        receiver.unwrap_or_else(|| mpsc::channel(1).1)
    }

    /// Publishes the source's report.
    pub(crate) fn set_report(&self, report: SourceReport) {
        *self.report.lock() = report;
    }

    /// Returns the source's latest report.
    pub(crate) fn report(&self) -> SourceReport {
        let mut report = self.report.lock().clone();
        report.warning = self.open_wait.description().or(report.warning);
        report
    }

    /// Sends a command to the source and waits until the source has started on it.
    pub(crate) async fn send_command(&self, command: SourceCommand) -> Result<(), ConnectorError> {
        let not_running =
            || ConnectorError::new(ErrorKind::Unavailable, "the source is not running");
        let (reply, response) = oneshot::channel();
        let request = SourceCommandRequest { command, reply };
        self.commands
            .send(request)
            .await
            .map_err(|_| not_running())?;
        response.await.map_err(|_| not_running())?
    }
}
