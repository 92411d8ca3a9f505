//! One sink of a group: what is open of it, and whether it works.

use std::time::Duration;

use hermod_sdk::{
    Batch, Committed, ConnectorError, Host, Member, Policy, Sink, SinkContext, Written,
};
use tokio::{task::JoinSet, time::Instant};

/// One sink of a group.
pub(super) struct Place {
    member: Member,
    cx: SinkContext,
    /// What the engine has for it, where it runs in one.
    host: Option<Host>,
    sink: Option<Box<dyn Sink>>,
    /// Set where the log was put back to an earlier state: a sink that is opened after that is told too.
    rewound: Option<Rewound>,
    away: Option<Away>,
}

/// The last number that holds; none where all of them come again.
#[derive(Clone, Copy)]
struct Rewound(Option<u64>);

/// A sink that failed, and the question whether it works again.
struct Away {
    asked_at: Instant,
    /// Has a task while it is asked, which ends with it.
    question: JoinSet<bool>,
}

impl Away {
    fn from_now() -> Self {
        Self {
            asked_at: Instant::now(),
            question: JoinSet::new(),
        }
    }
}

impl Place {
    pub(super) fn new(member: Member, cx: &SinkContext, host: Option<&Host>) -> Self {
        let cx = SinkContext {
            sink: member.id.clone(),
            ..cx.clone()
        };
        Self {
            member,
            cx,
            host: host.cloned(),
            sink: None,
            rewound: None,
            away: None,
        }
    }

    pub(super) fn id(&self) -> &str {
        &self.member.id
    }

    pub(super) fn committed(&self) -> &[Committed] {
        self.sink.as_ref().map_or(&[], |sink| sink.committed())
    }

    /// Returns whether it works as far as is known. Of one that failed this is asked every `interval`, beside the writing.
    pub(super) fn is_well(&mut self, interval: Duration) -> bool {
        let Some(away) = &mut self.away else {
            return true;
        };
        match away.question.try_join_next() {
            Some(Ok(true)) => {
                tracing::info!(sink = %self.member.id, "sink works again");
                self.away = None;
                return true;
            }
            Some(_) => *away = Away::from_now(),
            None if away.question.is_empty() && away.asked_at.elapsed() >= interval => {
                let factory = self.member.factory.clone();
                let ask = async move { factory.probe().await.is_ok() };
                away.question.spawn(ask);
            }
            None => {}
        }
        false
    }

    /// Notes that it does not work.
    pub(super) fn fail(&mut self, reason: &str) {
        if self.away.is_none() {
            tracing::warn!(sink = %self.member.id, error = reason, "sink does not work; another one is written to");
        }
        self.away = Some(Away::from_now());
    }

    /// Opens it where it is not open.
    pub(super) async fn open(&mut self) -> Result<&mut dyn Sink, ConnectorError> {
        let sink = if let Some(sink) = self.sink.take() {
            sink
        } else {
            let (factory, cx) = (&self.member.factory, self.cx.clone());
            let mut sink = match &self.host {
                Some(host) => factory.open_in(cx, host).await?,
                None => factory.open(cx).await?,
            };
            if let Some(Rewound(last)) = self.rewound {
                sink.rewind(last).await?;
            }
            sink
        };
        Ok(&mut **self.sink.insert(sink))
    }

    /// Writes a batch and makes it hold.
    pub(super) async fn write(&mut self, batch: &Batch) -> Result<Written, ConnectorError> {
        let confirms_later = self.member.factory.terms().confirms_later.is_some();
        let written = async {
            let sink = self.open().await?;
            let written = sink.write(batch).await?;
            if confirms_later {
                sink.flush().await?;
            }
            Ok(written)
        };
        let written: Result<_, ConnectorError> = written.await;
        match &written {
            Ok(_) => self.away = None,
            // What it took and did not confirm may be lost with the failure: it begins anew.
            Err(error) if confirms_later || error.kind().policy() == Policy::Stop => {
                self.sink = None;
            }
            // The next attempt opens it again, and so reads its secrets again.
            Err(error) if error.kind() == hermod_sdk::ErrorKind::Auth => self.sink = None,
            Err(_) => {}
        }
        written
    }

    pub(super) async fn rewind(&mut self, last: Option<u64>) -> Result<(), ConnectorError> {
        self.rewound = Some(Rewound(last));
        match &mut self.sink {
            Some(sink) => sink.rewind(last).await,
            None => Ok(()),
        }
    }

    pub(super) async fn flush(&mut self) -> Result<(), ConnectorError> {
        match &mut self.sink {
            Some(sink) if self.away.is_none() => sink.flush().await,
            _ => Ok(()),
        }
    }

    pub(super) async fn close(&mut self) -> Result<(), ConnectorError> {
        match self.sink.take() {
            Some(mut sink) if self.away.is_none() => sink.close().await,
            _ => Ok(()),
        }
    }
}
