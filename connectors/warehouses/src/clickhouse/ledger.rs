//! Commits inserts together with their offset, and fences former owners.
//!
//! Versioned rows are safe to write again, so they are simply inserted before the offset. Appended
//! rows are not, and a deduplication token only helps if the very same rows are sent again, which
//! the engine cannot promise after a crash. They are therefore first stored as a *journal* in the
//! offset's own row. Whoever finds a journal inserts it, under the stored token.
//!
//! I5: a writer stores its journal and then reads the fence. A new owner raises the fence and then
//! reads the journals. So either the writer stops, or the new owner completes its commit.

use base64::{Engine as _, prelude::BASE64_STANDARD};
use hermod_connectors_kit::offset::fenced;
use hermod_sdk::{
    CommittedOffset, ConnectorError, ErrorKind, Position, SinkContext, SinkOwnership,
};
use serde::{Deserialize, Serialize};

use super::{
    client::{decode_field, parse_field},
    error::{RequestError, ServerFault},
    insert::Insert,
    journal::{Journal, new_token},
    syntax::{identifier, literal},
    table::TargetTable,
    token_table::{TokenRow, TokenTable},
    version::{EPOCH_MAX, epoch_of},
};

/// I9: far more than the largest batch needs in base64.
const JOURNAL_BYTES_MAX: usize = 1 << 30;

#[derive(Clone, Default, Serialize, Deserialize)]
struct StoredOffset {
    last: Option<u64>,
    /// In base64.
    position: Option<String>,
}

impl StoredOffset {
    fn position(&self) -> Result<Option<Position>, ConnectorError> {
        let Some(text) = &self.position else {
            return Ok(None);
        };
        Ok(Some(Position::from_bytes(
            &decode_field(text).map_err(|_| corrupt())?,
        )?))
    }
}

/// How far the table events of one message have been applied.
#[derive(Clone, Serialize, Deserialize)]
struct EventProgress {
    id: String,
    steps: usize,
}

#[derive(Default, Serialize, Deserialize)]
struct StreamState {
    offset: StoredOffset,
    /// Pending inserts, and the offset once they are complete.
    journal: Option<(Journal, StoredOffset)>,
    event: Option<EventProgress>,
    /// Whether a later owner has settled this stream's last commit.
    is_closed: bool,
}

/// A writer's hold on its stream. After an error other than a rejection, it must be acquired again.
pub(super) struct Ledger {
    pub(super) tokens: TokenTable,
    pub(super) cx: SinkContext,
    pub(super) version_epoch: u64,
    /// The revision that was stored last. It starts above all that earlier writers can reach.
    revision: u128,
    state: StreamState,
}

impl Ledger {
    /// Fences former owners, completes their commits, and returns the offsets of all streams.
    pub(super) async fn acquire(
        tokens: TokenTable,
        cx: SinkContext,
    ) -> Result<(Self, Vec<CommittedOffset>), ConnectorError> {
        tokens.create_if_missing().await?;

        let mut ledger = Self {
            tokens,
            cx,
            version_epoch: 0,
            revision: 0,
            state: StreamState::default(),
        };
        ledger.raise_fence().await?;
        let offsets = ledger.recover().await?;
        ledger.save().await?;
        Ok((ledger, offsets))
    }

    async fn raise_fence(&mut self) -> Result<(), ConnectorError> {
        // A writer may have used one epoch more than it has stored.
        let highest = self.check_fence().await?;
        self.set_version_epoch(self.cx.epoch.max(highest.saturating_add(2)))?;
        self.revision = u128::from(self.version_epoch) << 64;

        let scope = match self.cx.tenure {
            SinkOwnership::Owner => "",
            SinkOwnership::Drain => &self.cx.stream,
        };
        let fence = TokenRow {
            revision: (u128::from(self.cx.epoch) << 64) | u128::from(self.version_epoch),
            ..self.row("fence", scope)
        };
        Ok(self.tokens.put(fence).await?)
    }

    async fn recover(&mut self) -> Result<Vec<CommittedOffset>, ConnectorError> {
        let sql = format!(
            "SELECT name, epoch, revision, state FROM {} FINAL WHERE kind = 'offset' AND {} ORDER BY revision",
            self.tokens.name.quoted(),
            self.sink_filter()
        );

        let mut offsets = Vec::new();
        let mut event = None;
        for [stream, epoch, revision, state] in self.tokens.client.rows(&sql).await? {
            let epoch: u64 = parse_field(&epoch)?;
            let mut state: StreamState = serde_json::from_str(&state).map_err(|_| corrupt())?;
            let is_own = *stream == *self.cx.stream;
            if is_own && epoch > self.cx.epoch {
                return Err(fenced(&stream, epoch, self.cx.epoch));
            }

            let is_abandoned = !is_own
                && !state.is_closed
                && epoch < self.cx.epoch
                && self.cx.tenure == SinkOwnership::Owner;
            if is_own || is_abandoned {
                self.redo(&stream, parse_field(&revision)?, &mut state)
                    .await?;
                state.is_closed = is_abandoned;
                event = state.event.clone().or(event);
            }
            if is_abandoned {
                // This supersedes any journal of that stream that is still on its way.
                self.store(&stream, &state).await?;
            }

            if let Some(last) = state.offset.last {
                offsets.push(CommittedOffset {
                    stream: stream.into(),
                    epoch,
                    last,
                    position: state.offset.position()?,
                });
            }
            if is_own {
                self.state = state;
            }
        }

        self.state.event = event;
        Ok(offsets)
    }

    /// Completes an interrupted commit, if there is one.
    async fn redo(
        &self,
        stream: &str,
        revision: u128,
        state: &mut StreamState,
    ) -> Result<(), ConnectorError> {
        let Some((mut journal, offset)) = state.journal.take() else {
            return Ok(());
        };

        let sql = format!(
            "SELECT base64Encode(journal) FROM {} WHERE kind = 'offset' AND {} AND name = {} \
             AND revision = toUInt128('{revision}') LIMIT 1",
            self.tokens.name.quoted(),
            self.sink_filter(),
            literal(stream)
        );
        let mut data = decode_field(
            self.tokens
                .client
                .fetch(&sql, JOURNAL_BYTES_MAX)
                .await?
                .trim_ascii(),
        )?;
        for insert in &mut journal.inserts {
            insert.restore(&mut data).ok_or(RequestError::Malformed)?;
        }

        if journal.redo(&self.tokens.client).await? {
            state.offset = offset;
            state.event = None;
        }
        Ok(())
    }

    pub(super) fn last(&self) -> Option<u64> {
        self.state.offset.last
    }

    /// Checks that this writer is still the owner, and that its versions are still the highest.
    pub(super) async fn begin(&mut self) -> Result<(), ConnectorError> {
        let highest = self.check_fence().await?;
        if highest > self.version_epoch {
            self.set_version_epoch(highest.saturating_add(1))?;
        }
        Ok(())
    }

    /// Raises the version epoch above a table's rows, which the offset table may know nothing of.
    pub(super) async fn outrank(&mut self, table: &TargetTable) -> Result<(), ConnectorError> {
        let Some(versioning) = &table.versioning else {
            return Ok(());
        };

        let sql = format!(
            "SELECT max({}) FROM {}",
            identifier(&versioning.version),
            table.name.quoted()
        );
        let highest = epoch_of(self.tokens.client.scan_value(&sql).await?);
        if highest >= self.version_epoch {
            self.set_version_epoch(highest + 1)?;
            self.save().await?;
        }
        Ok(())
    }

    /// Inserts rows and advances the offset. After a rejection, the ledger remains usable.
    pub(super) async fn commit(
        &mut self,
        inserts: Vec<Insert>,
        last: u64,
        position: Option<Position>,
    ) -> Result<(), ConnectorError> {
        let offset = self.next_offset(last, position)?;
        let (journaled, repeatable): (Vec<_>, Vec<_>) =
            inserts.into_iter().partition(|insert| insert.needs_journal);

        for insert in repeatable {
            insert
                .send(&self.tokens.client, &new_token())
                .await
                .map_err(reject_row_fault)?;
        }

        if !journaled.is_empty() {
            let journal = Journal::new(&self.tokens.client, journaled).await?;
            self.state.journal = Some((journal, offset.clone()));
            self.save().await?;
            self.check_fence().await?;
        }
        if let Some((journal, _)) = self.state.journal.take()
            && let Some(refusal) = journal.apply(&self.tokens.client).await?
        {
            self.save().await?;
            return Err(reject_row_fault(refusal));
        }

        self.state.offset = offset;
        self.state.event = None;
        self.save().await
    }

    fn next_offset(
        &self,
        last: u64,
        later: Option<Position>,
    ) -> Result<StoredOffset, ConnectorError> {
        let position = match (self.state.offset.position()?, later) {
            (Some(mut position), Some(later)) => {
                position.merge(&later);
                Some(position)
            }
            (position, later) => later.or(position),
        };

        Ok(StoredOffset {
            last: Some(last),
            position: position.map(|position| BASE64_STANDARD.encode(position.to_bytes())),
        })
    }

    pub(super) async fn rewind(&mut self, last: Option<u64>) -> Result<(), ConnectorError> {
        self.check_fence().await?;
        self.state.offset.last = last;
        self.save().await
    }

    /// Returns how many steps of a message's table events were applied before an interruption.
    pub(super) fn event_steps(&self, id: &str) -> usize {
        self.state
            .event
            .as_ref()
            .filter(|event| event.id == id)
            .map_or(0, |event| event.steps)
    }

    pub(super) async fn record_event_steps(
        &mut self,
        id: &str,
        steps: usize,
    ) -> Result<(), ConnectorError> {
        self.state.event = Some(EventProgress {
            id: id.to_owned(),
            steps,
        });
        self.save().await
    }

    /// Fails if a later owner has taken over. Returns the highest version epoch of any writer.
    async fn check_fence(&self) -> Result<u64, ConnectorError> {
        let sql = format!(
            "SELECT max(version_epoch), maxIf(epoch, {sink} AND kind = 'fence' AND name IN ('', {stream})), \
             maxIf(revision, {sink} AND kind = 'offset' AND name = {stream}) FROM {}",
            self.tokens.name.quoted(),
            sink = self.sink_filter(),
            stream = literal(&self.cx.stream)
        );
        let [version_epoch, fence, revision] = self.tokens.client.row(&sql).await?;

        let fence: u64 = parse_field(&fence)?;
        if fence > self.cx.epoch {
            return Err(fenced("", fence, self.cx.epoch));
        }
        if self.revision > 0 && parse_field::<u128>(&revision)? != self.revision {
            let message = format!(
                "table `{}` does not have the sink's last commit, so the server was restored or is another replica",
                self.tokens.name
            );
            return Err(ConnectorError::new(ErrorKind::Unavailable, message));
        }
        Ok(parse_field(&version_epoch)?)
    }

    fn set_version_epoch(&mut self, epoch: u64) -> Result<(), ConnectorError> {
        if epoch > EPOCH_MAX {
            let message = "the target has rows with the highest possible version, which no change could replace";
            return Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message));
        }
        self.version_epoch = epoch;
        Ok(())
    }

    async fn save(&mut self) -> Result<(), ConnectorError> {
        self.revision += 1;
        self.store(&self.cx.stream, &self.state).await
    }

    async fn store(&self, stream: &str, state: &StreamState) -> Result<(), ConnectorError> {
        let text = serde_json::to_string(state).expect("the state has only strings and numbers");
        let journal: Vec<_> = state
            .journal
            .iter()
            .flat_map(|(journal, _)| &journal.inserts)
            .map(|insert| insert.data.clone())
            .collect();

        let row = TokenRow {
            state: &text,
            journal: &journal,
            ..self.row("offset", stream)
        };
        Ok(self.tokens.put(row).await?)
    }

    fn row<'a>(&'a self, kind: &'a str, name: &'a str) -> TokenRow<'a> {
        TokenRow {
            kind,
            name,
            workflow: &self.cx.workflow,
            sink: &self.cx.sink,
            epoch: self.cx.epoch,
            version_epoch: self.version_epoch,
            revision: self.revision,
            ..TokenRow::default()
        }
    }

    fn sink_filter(&self) -> String {
        format!(
            "workflow = {} AND sink = {}",
            literal(&self.cx.workflow),
            literal(&self.cx.sink)
        )
    }
}

/// Lets the engine search the batch for the row that the server has refused.
fn reject_row_fault(error: RequestError) -> ConnectorError {
    match error.fault() {
        Some(ServerFault::Row) => ConnectorError::new(ErrorKind::Rejected, error.to_string()),
        _ => error.into(),
    }
}

fn corrupt() -> ConnectorError {
    ConnectorError::new(
        ErrorKind::Corrupt,
        "the offset table contains an unreadable state",
    )
}
