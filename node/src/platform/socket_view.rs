//! The node as its control socket sees it: who may open the data directory may ask.

mod administrator;

use std::{
    fs::File,
    os::unix::fs::OpenOptionsExt as _,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use async_trait::async_trait;
use hermod_api::{Code, SetupOffer};
use hermod_engine::Backlog;
use hermod_sdk::Secret;
use hermod_storage::{
    Archive, EntryDraft, Expect, Raft, Read, Transaction,
    registry::{self, Audit},
};
use hermod_wal::Snapshot;
use serde_json::{Value, json};

use super::{
    core::{Core, hex},
    holds::Holds,
    members,
    worker::barred_key,
};
use crate::{
    control::{Request, Respondent},
    dead_letters,
    failure::Failure,
    journal::Journal,
};

/// How the names of files begin that copies of the store are handed over in.
const COPY: &str = "store.export";

/// How long files of the log are held for a copy at most: they take room.
const HELD_FOR: Duration = Duration::from_hours(2);

/// Writes an archive that only the owner of the data directory reads.
fn write_archive(archive: &Archive, path: &Path) -> std::io::Result<()> {
    let file = File::options()
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(path)?;
    let mut out = std::io::BufWriter::new(file);
    archive.write(&mut out)?;
    out.into_inner()?.sync_all()
}

/// The node, to its control socket.
pub(super) struct SocketView {
    core: Arc<Core>,
    /// The data directory.
    directory: PathBuf,
    /// Files of the data log that somebody copies.
    held: Holds<Snapshot>,
}

#[async_trait]
impl Respondent for SocketView {
    async fn answer(&self, person: u32, request: Request) -> Result<Value, Failure> {
        let journal = Journal::of_node(person, Some(self.core.registry()));
        match request {
            Request::DeadLetters(question) => {
                let is_elsewhere = self.core.is_elsewhere(&question).await;
                dead_letters::answer(&self.core.letters, is_elsewhere, &journal, question).await
            }
            Request::SetUp {
                user,
                password,
                recover,
            } => {
                let password = Secret::new(password);
                self.set_up(&journal, &user, &password, recover).await
            }
            Request::RenewSetup => self.renew_setup().await,
            Request::Cluster => self.cluster().await,
            Request::RemoveNode { name } => {
                let node = ("node", name.as_str());
                journal.record("cluster.remove", node, Value::Null).await?;
                self.remove(&name).await
            }
            Request::Promote { name } => {
                let node = ("node", name.as_str());
                journal.record("cluster.promote", node, Value::Null).await?;
                self.promote(&name).await
            }
            Request::TransferLeader { to } => {
                let node = ("node", to.as_deref().unwrap_or_default());
                let action = "cluster.transfer_leader";
                journal.record(action, node, Value::Null).await?;
                self.transfer_leader(to.as_deref()).await
            }
            Request::CopyStore { hold } => {
                let document = json!({"hold": hold});
                journal
                    .record("store.export", ("store", ""), document)
                    .await?;
                self.copy_store(hold).await
            }
            Request::ReleaseStore => {
                let store = self.core.store();
                registry::release(&**store)
                    .await
                    .map_err(|error| Failure::new(Code::Store, error))?;
                journal
                    .record("store.release", ("store", ""), Value::Null)
                    .await?;
                Ok(Value::Null)
            }
            Request::HoldLog => {
                journal.record("backup", ("node", ""), Value::Null).await?;
                self.hold_log()
            }
            Request::ReleaseLog { hold } => {
                if self.held.release(hold) {
                    return Ok(Value::Null);
                }
                let message = "the node has let go of the log's files before they were copied: it was started again, or the copy took too long";
                Err(Failure::new(Code::Control, message))
            }
            Request::Backlogs => self.backlogs().await,
            Request::DiscardBacklog { stream } => self.discard_backlog(&stream).await,
            Request::ReleaseBacklog { stream } => self.release_backlog(&stream).await,
        }
    }

    async fn catch_up(&self) {
        self.apply_pending_recovery().await;
    }
}

impl SocketView {
    pub(super) fn of(core: Arc<Core>, directory: &Path) -> Self {
        let directory = directory.to_owned();
        Self {
            core,
            directory,
            held: Holds::default(),
        }
    }

    /// Makes a new setup link.
    async fn renew_setup(&self) -> Result<Value, Failure> {
        let offer = hermod_api::offer_setup(self.core.registry(), true).await;
        match offer.map_err(|error| Failure::new(Code::Store, error))? {
            SetupOffer::Made { token } => Ok(json!({"token": token})),
            SetupOffer::Done => Err(Failure::new(
                Code::Configuration,
                "the platform has an administrator already",
            )
            .with_hint(administrator::RECOVERY_HINT)),
            SetupOffer::Pending { until_ms } => Ok(json!({"until_ms": until_ms})),
        }
    }

    /// Writes everything that the store holds into a file of the data directory, for whoever asks to take it from there.
    async fn copy_store(&self, hold: bool) -> Result<Value, Failure> {
        let (store, failed) = (self.core.store(), |error| Failure::new(Code::Store, error));
        if hold {
            registry::hold(&**store).await.map_err(failed)?;
        }
        let state = store.copy().await.map_err(failed)?;
        let name = format!("{COPY}-{:016x}", rand::random::<u64>());
        let (revision, place) = (state.revision().0, self.directory.join(&name));
        let archive = Archive::new(self.core.metadata.id(), state);
        let path = place.clone();
        let writing = tokio::task::spawn_blocking(move || write_archive(&archive, &path)).await;
        let written = writing.map_err(std::io::Error::other).flatten();
        written.map_err(|error| {
            Failure::new(
                Code::DirectoryUnusable,
                format!("`{}`: {error}", place.display()),
            )
        })?;
        Ok(json!({"file": name, "revision": revision}))
    }

    /// Holds the files of the data log, and says which they are. Whoever copies them may be gone without a word.
    fn hold_log(&self) -> Result<Value, Failure> {
        let snapshot = self.core.log.snapshot();
        let files = snapshot
            .files()
            .iter()
            .map(|file| json!({"name": file.name, "bytes": file.bytes, "length": file.length}));
        let files: Vec<_> = files.collect();
        let hold = self.held.hold(snapshot).ok_or_else(|| {
            let message = "too many copies of this node are being made";
            Failure::new(Code::Control, message)
        })?;
        let holds = self.held.clone();
        self.core.tasks.spawn("backup", async move {
            tokio::time::sleep(HELD_FOR).await;
            if holds.release(hold) {
                tracing::warn!("the log's files were held too long for a copy, which fails");
            }
        });
        Ok(json!({"hold": hold, "files": files}))
    }

    /// Describes the cluster.
    async fn cluster(&self) -> Result<Value, Failure> {
        let status = self.raft()?.status();
        let known = members::cluster(&self.core).await;
        let members: Vec<_> = status
            .members
            .iter()
            .map(|member| {
                json!({
                    "id": hex(member.id), "name": member.name, "address": member.address,
                    "voter": member.voter, "leader": member.leader,
                    "silent_ms": member.silent.map(|silent| silent.as_millis() as u64),
                    "matched": member.matched,
                })
            })
            .collect();
        Ok(json!({
            "cluster": hex(status.cluster), "node": self.core.name, "term": status.term,
            "applied": status.applied, "last_log": status.last_log, "snapshot": status.snapshot,
            "members": members, "survives": known.survives,
            "outlook": known.outlook(), "advice": known.advice(), "quorum_lost": known.is_quorum_lost(),
        }))
    }

    /// Takes a member out.
    async fn remove(&self, name: &str) -> Result<Value, Failure> {
        let done = self.raft()?.remove(name).await;
        done.map_err(|error| Failure::new(Code::Store, error))?;
        self.cluster().await
    }

    /// Gives a member a vote.
    async fn promote(&self, name: &str) -> Result<Value, Failure> {
        let done = self.raft()?.promote(name).await;
        done.map_err(|error| Failure::new(Code::Store, error))?;
        self.cluster().await
    }

    /// Hands leadership over.
    async fn transfer_leader(&self, to: Option<&str>) -> Result<Value, Failure> {
        let done = self.raft()?.transfer_leader(to).await;
        done.map_err(|error| Failure::new(Code::Store, error))?;
        self.cluster().await
    }

    /// Lists the buffers on this node's disk that wait.
    async fn backlogs(&self) -> Result<Value, Failure> {
        let mut shown = Vec::new();
        for backlog in self.core.engine.backlogs() {
            if backlog.messages() == 0 && !backlog.is_set_aside() {
                continue;
            }
            let barred = self.is_barred(&backlog).await?;
            shown.push(json!({
                "workflow": backlog.workflow, "stream": backlog.stream,
                "messages": backlog.messages(), "set_aside": backlog.is_set_aside(), "barred": barred,
            }));
        }
        Ok(Value::Array(shown))
    }

    /// Drops a buffer that was set aside, with what waits in it.
    async fn discard_backlog(&self, stream: &str) -> Result<Value, Failure> {
        let backlog = self.set_aside(stream)?;
        let messages = backlog.messages();
        // The journal says it first: nothing is dropped that it does not know.
        let audit = Audit::of_node("backlog.discard")
            .with("workflow", backlog.workflow.as_str())
            .with("messages", messages);
        let entry = audit.draft_of("stream", stream);
        self.core.registry().record(entry).await.map_err(store)?;
        let dropped = self.core.engine.discard_stranded(&backlog.scope).await;
        dropped.map_err(|error| Failure::new(Code::Control, error))?;
        self.unbar(&backlog, None).await?;
        Ok(json!({"stream": stream, "messages": messages}))
    }

    /// Lets a buffer that was declared lost be drained after all.
    async fn release_backlog(&self, stream: &str) -> Result<Value, Failure> {
        let backlog = self.set_aside(stream)?;
        if !self.is_barred(&backlog).await? {
            let message = format!("`{stream}` was not declared lost: it is drained by itself");
            return Err(Failure::new(Code::NoSuchWorkflow, message));
        }
        let audit = Audit::of_node("backlog.release").with("workflow", backlog.workflow.as_str());
        let entry = audit.draft_of("stream", stream);
        self.unbar(&backlog, Some(entry)).await?;
        Ok(json!({"stream": stream, "messages": backlog.messages()}))
    }

    fn set_aside(&self, stream: &str) -> Result<Backlog, Failure> {
        let found = self.core.engine.backlogs().into_iter();
        let mut found = found.filter(|backlog| backlog.stream == stream);
        match found.next() {
            Some(backlog) if backlog.is_set_aside() => Ok(backlog),
            Some(backlog) => {
                let workflow = &backlog.workflow;
                let message = format!("`{stream}` is the buffer in use of workflow `{workflow}`");
                Err(Failure::new(Code::NoSuchWorkflow, message))
            }
            None => {
                let message = format!(
                    "there is no stream `{stream}` on this node; `hermod backlog list` has those that wait"
                );
                Err(Failure::new(Code::NoSuchWorkflow, message))
            }
        }
    }

    async fn is_barred(&self, backlog: &Backlog) -> Result<bool, Failure> {
        let key = barred_key(&backlog.workflow, &backlog.stream);
        let found = self.core.store().get(&key, Read::Latest).await;
        found
            .map(|object| object.is_some())
            .map_err(|error| Failure::new(Code::Store, error))
    }

    async fn unbar(&self, backlog: &Backlog, entry: Option<EntryDraft>) -> Result<(), Failure> {
        let key = barred_key(&backlog.workflow, &backlog.stream);
        let mut transaction = Transaction::new().delete(key, Expect::Any);
        transaction.entries.extend(entry);
        let done = self.core.registry().commit(transaction).await;
        done.map(drop).map_err(store)
    }

    fn raft(&self) -> Result<&Raft, Failure> {
        self.core.metadata.raft.as_deref().ok_or_else(|| {
            Failure::new(
                Code::Store,
                "the store of this node is a shared database; it has no members",
            )
        })
    }
}

fn store(error: registry::Error) -> Failure {
    Failure::new(Code::Store, error)
}
