//! Shutdown signals.

use std::io;

use tokio::signal::unix::{self, SignalKind};

/// A signal that requests shutdown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ShutdownSignal {
    /// Ctrl-C.
    Interrupt,
    /// SIGTERM, as sent by service managers.
    Terminate,
}

impl ShutdownSignal {
    /// Returns the signal's number.
    pub(crate) fn number(self) -> u8 {
        match self {
            Self::Interrupt => 2,
            Self::Terminate => 15,
        }
    }

    /// Returns the signal's name.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Interrupt => "SIGINT",
            Self::Terminate => "SIGTERM",
        }
    }
}

/// Listens for shutdown signals.
pub(crate) struct SignalListener {
    interrupt: unix::Signal,
    terminate: unix::Signal,
}

impl SignalListener {
    /// Installs the handlers. From then on, the signals no longer terminate the process directly.
    pub(crate) fn new() -> io::Result<Self> {
        let interrupt = unix::signal(SignalKind::interrupt())?;
        let terminate = unix::signal(SignalKind::terminate())?;
        Ok(Self {
            interrupt,
            terminate,
        })
    }

    /// Waits for the next signal.
    ///
    /// # Cancel safety
    /// No signal is lost.
    pub(crate) async fn next(&mut self) -> ShutdownSignal {
        tokio::select! {
            _ = self.interrupt.recv() => ShutdownSignal::Interrupt,
            _ = self.terminate.recv() => ShutdownSignal::Terminate,
        }
    }
}
