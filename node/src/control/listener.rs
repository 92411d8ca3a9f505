//! A node's end of the socket.

use std::{fs, io, os::unix::fs::PermissionsExt, path::PathBuf, sync::Arc, time::Duration};

use async_trait::async_trait;
use hermod_api::Code;
use rustix::fs::Mode;
use serde_json::Value;
use tokio::{
    net::{UnixListener, UnixStream},
    sync::Semaphore,
    task::JoinSet,
};
use tokio_util::sync::CancellationToken;

use super::{
    place::Place,
    protocol::{Answer, Request, SOCKET, TIMEOUT, read_line, write_line},
};
use crate::{data_dir::DataDir, failure::Failure};

/// Most requests at a time.
const REQUESTS_MAX: usize = 8;

/// Who answers what the socket is asked.
#[async_trait]
pub(crate) trait Respondent: Send + Sync {
    /// Answers a user of this machine.
    async fn answer(&self, person: u32, request: Request) -> Result<Value, Failure>;

    /// Carries out what was requested while the node was stopped.
    async fn catch_up(&self) {}
}

/// The node's end of the socket.
pub(crate) struct Control {
    listener: UnixListener,
    path: PathBuf,
}

impl Control {
    /// Makes the socket. Whoever holds the directory's lock may replace one that a crash left behind.
    pub(crate) fn bind(directory: &DataDir) -> Result<Self, Failure> {
        Self::bound(directory)
            .map_err(|error| Failure::new(Code::Control, format!("control socket: {error}")))
    }

    fn bound(directory: &DataDir) -> io::Result<Self> {
        let path = directory.path().join(SOCKET);
        match fs::remove_file(&path) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            _ => {}
        }
        let place = Place::of(&path)?;
        // No moment in which others could open it.
        let before = rustix::process::umask(Mode::from_raw_mode(0o177));
        let bound = UnixListener::bind(&place.path);
        rustix::process::umask(before);
        let listener = bound?;
        fs::set_permissions(&path, fs::Permissions::from_mode(0o600))?;
        Ok(Self { listener, path })
    }

    /// Answers requests until `stop` is cancelled.
    pub(crate) async fn run(self, respondent: Arc<dyn Respondent>, stop: CancellationToken) {
        let mut requests = JoinSet::new();
        let starting = respondent.clone();
        requests.spawn(async move { starting.catch_up().await });
        let places = Arc::new(Semaphore::new(REQUESTS_MAX));
        loop {
            let place = tokio::select! {
                () = stop.cancelled() => break,
                Some(ended) = requests.join_next() => {
                    if let Err(error) = ended {
                        tracing::error!(%error, "a control request ended badly");
                    }
                    continue;
                }
                place = places.clone().acquire_owned() => place,
            };
            tokio::select! {
                () = stop.cancelled() => break,
                accepted = self.listener.accept() => match accepted {
                    Ok((stream, _)) => {
                        let respondent = respondent.clone();
                        requests.spawn(async move {
                            let _place = place;
                            serve(stream, &*respondent).await;
                        });
                    }
                    Err(error) => {
                        tracing::warn!(%error, "a control connection cannot be accepted");
                        tokio::time::sleep(Duration::from_millis(100)).await;
                    }
                },
            }
        }
        requests.shutdown().await;
        if let Err(error) = fs::remove_file(&self.path) {
            tracing::debug!(%error, "control socket was gone already");
        }
    }
}

async fn serve(mut stream: UnixStream, respondent: &dyn Respondent) {
    let exchange = async {
        let person = stream.peer_cred()?.uid();
        let line = read_line(&mut stream).await?;
        let result = match serde_json::from_str::<Request>(&line) {
            Ok(request) => respondent.answer(person, request).await,
            Err(error) => Err(Failure::new(
                Code::Control,
                format!("request is not readable: {error}"),
            )),
        };
        write_line(&mut stream, &Answer::from(result)).await
    };
    match tokio::time::timeout(TIMEOUT, exchange).await {
        Ok(Ok(())) => {}
        Ok(Err(error)) => tracing::debug!(%error, "control connection ended early"),
        Err(_) => tracing::warn!("control request took too long and was cut off"),
    }
}
