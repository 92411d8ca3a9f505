//! Shutdown signals.

use std::{io, time::Duration};

use tokio::{
    signal::unix::{self, SignalKind},
    time::{Instant, sleep_until},
};

/// Signals that follow the first one this closely count as the same request. `timeout` and some
/// process managers signal both the process and its group, and nobody presses Ctrl-C twice this
/// fast.
const DUPLICATE_WINDOW: Duration = Duration::from_millis(30);

/// A signal that requests shutdown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ShutdownSignal {
    /// Ctrl-C.
    Interrupt,
    /// SIGTERM, as sent by service managers.
    Terminate,
}

impl ShutdownSignal {
    /// Returns the signal's number.
    pub fn number(self) -> u8 {
        match self {
            Self::Interrupt => 2,
            Self::Terminate => 15,
        }
    }

    /// Returns the signal's name.
    pub fn name(self) -> &'static str {
        match self {
            Self::Interrupt => "SIGINT",
            Self::Terminate => "SIGTERM",
        }
    }
}

/// Listens for shutdown signals.
pub struct SignalListener {
    interrupt: unix::Signal,
    terminate: unix::Signal,
    first: FirstSignal,
}

/// The progress of the first shutdown request.
#[derive(Clone, Copy)]
enum FirstSignal {
    Awaited,
    /// It has arrived, and duplicates are discarded until the deadline.
    Received(ShutdownSignal, Instant),
    Reported,
}

impl SignalListener {
    /// Installs the handlers. From then on, the signals no longer terminate the process directly.
    pub fn new() -> io::Result<Self> {
        let interrupt = unix::signal(SignalKind::interrupt())?;
        let terminate = unix::signal(SignalKind::terminate())?;
        Ok(Self {
            interrupt,
            terminate,
            first: FirstSignal::Awaited,
        })
    }

    /// Waits for the next signal. The first is returned after `DUPLICATE_WINDOW`, so that any
    /// later one is a new request.
    ///
    /// # Cancel safety
    /// No signal is lost.
    pub async fn next(&mut self) -> ShutdownSignal {
        loop {
            match self.first {
                FirstSignal::Awaited => {
                    let signal = self.receive().await;
                    self.first = FirstSignal::Received(signal, Instant::now() + DUPLICATE_WINDOW);
                }
                FirstSignal::Received(signal, deadline) => tokio::select! {
                    biased;
                    _ = self.receive() => {}
                    () = sleep_until(deadline) => {
                        self.first = FirstSignal::Reported;
                        return signal;
                    }
                },
                FirstSignal::Reported => return self.receive().await,
            }
        }
    }

    async fn receive(&mut self) -> ShutdownSignal {
        tokio::select! {
            _ = self.interrupt.recv() => ShutdownSignal::Interrupt,
            _ = self.terminate.recv() => ShutdownSignal::Terminate,
        }
    }
}
