//! Copies the rows that are there already, in pieces, while the log is followed.

use std::{collections::VecDeque, sync::Arc, time::Duration};

use hermod_sdk::{ConnectorError, ErrorKind};
use tokio::{sync::watch, task::JoinSet, time::Instant};

use super::{
    catalog,
    charset::Charsets,
    config::MysqlCaptureConfig,
    piece::{At, Copied, Piece, Range, Trouble, is_held_up},
    position::{MysqlCopied, MysqlPlace},
    scope::{Scope, has_word},
    window::Windows,
};
use crate::mysql::{failure::Failure, session::Session};

/// The server's error for a column that is not there.
const UNKNOWN_COLUMN: u16 = 1054;
/// Before a locked table is looked at again: the log is followed meanwhile.
const PAUSE: Duration = Duration::from_secs(5);

/// How long the server may be silent while it reads rows.
pub(super) const SILENCE: Duration = Duration::from_mins(2);

/// Reads pieces over several connections, and gives them out in order.
pub(super) struct Copier {
    config: MysqlCaptureConfig,
    tables: VecDeque<Arc<Copied>>,
    /// Key up to which the first of the tables is planned.
    planned: Vec<String>,
    connections: usize,
    idle: Vec<Session>,
    reads: JoinSet<(Session, u64, Result<Piece, Trouble>)>,
    /// Pieces in their order.
    flight: VecDeque<Flight>,
    progress: MysqlCopied,
    /// Database and name of tables that were to be copied by a key, and have none any more.
    unparted: Vec<(String, String)>,
    /// Before then no further piece is begun.
    held_until: Instant,
    /// XA transactions that the stream has seen prepared and not yet ended.
    prepared: watch::Sender<Vec<u32>>,
}

/// A piece that is being read, or was.
struct Flight {
    number: u64,
    table: Arc<Copied>,
    range: Range,
    piece: Option<Piece>,
}

/// A piece that can be given out.
pub(super) struct Ready {
    pub(super) number: u64,
    pub(super) table: Arc<Copied>,
    pub(super) piece: Piece,
    /// Whether no more rows of the table follow.
    pub(super) is_last: bool,
}

impl Copier {
    /// Goes on with a copy where it stood.
    pub(super) async fn begin(
        config: &MysqlCaptureConfig,
        (scope, charsets): (&Scope, &Charsets),
        mut progress: MysqlCopied,
        connections: usize,
    ) -> Result<Self, ConnectorError> {
        let mut session = connect(config).await?;
        let only = progress.only.as_ref();
        let only = only.map(|(database, table)| scope.only(database, table));
        let scope = only.as_ref().unwrap_or(scope);
        let found = catalog::tables(&mut session, scope, charsets).await?;
        let mut tables = VecDeque::new();
        let (mut planned, mut unparted, mut keyless) = (Vec::new(), Vec::new(), Vec::new());
        // The table before the one that is under way.
        let mut before = None;
        for table in found {
            let name = (table.database.clone(), table.name.clone());
            let is_under_way = match &progress.table {
                Some(last) if name < *last => {
                    before = Some(name);
                    continue;
                }
                Some(last) if name == *last && progress.after.is_empty() => continue,
                last => last.as_ref() == Some(&name),
            };
            // Whether it was copied at once when the copy began.
            let was_whole = match &progress.whole {
                Some(whole) => Some(scope.was_held(whole, &name.0, &name.1)),
                None => only.is_some().then_some(false),
            };
            let copied = match Copied::of(table) {
                // It has got a key since, and the log tells of its changes.
                Ok(_) if was_whole == Some(true) => continue,
                Ok(copied) => copied,
                Err(_) if is_under_way || was_whole == Some(false) => {
                    unparted.push(name);
                    continue;
                }
                Err(_) => {
                    keyless.push(name);
                    continue;
                }
            };
            if is_under_way {
                if progress.by == copied.by() {
                    planned.clone_from(&progress.after);
                } else {
                    tracing::info!(
                        table = copied.found.sql(),
                        "the key of the table has changed, and its rows are copied anew"
                    );
                    progress.after.clear();
                    progress.table = before.take();
                }
            }
            tables.push_back(Arc::new(copied));
        }
        if progress.whole.is_none() && only.is_none() {
            // An earlier version did not note them. From here on it is known which tables lose their key.
            let names = keyless
                .iter()
                .map(|(database, name)| (&**database, &**name));
            progress.whole = scope.all_in_short(names).map(Into::into);
        }
        Ok(Self {
            config: config.clone(),
            tables,
            planned,
            connections,
            idle: Vec::new(),
            reads: JoinSet::new(),
            flight: VecDeque::new(),
            progress,
            unparted,
            held_until: Instant::now(),
            prepared: watch::Sender::default(),
        })
    }

    /// Returns whether a statement in lower case names a table of which pieces are still to be read.
    pub(super) fn awaits(&self, statement: &str) -> bool {
        let mut tables = self.tables.iter();
        tables.any(|table| has_word(statement, &table.found.name.to_lowercase()))
    }

    /// Returns the tables that are not whole and that no key parts any more.
    pub(super) fn take_unparted(&mut self) -> Vec<(String, String)> {
        std::mem::take(&mut self.unparted)
    }

    pub(super) fn progress(&self) -> &MysqlCopied {
        &self.progress
    }

    /// Returns about how many rows are still to come.
    pub(super) fn rows_left(&self) -> u64 {
        self.tables.iter().map(|table| table.found.rows).sum()
    }

    pub(super) fn tables_left(&self) -> u64 {
        self.tables.len() as u64
    }

    pub(super) fn is_done(&self) -> bool {
        self.tables.is_empty() && self.flight.is_empty()
    }

    /// Whether something is being read.
    pub(super) fn is_reading(&self) -> bool {
        !self.reads.is_empty()
    }

    /// Begins to read pieces as long as there are connections for it. Returns false if the tables must be looked at anew.
    pub(super) async fn advance(
        &mut self,
        windows: &mut Windows,
        place: &MysqlPlace,
    ) -> Result<bool, ConnectorError> {
        if *self.prepared.borrow() != place.prepared {
            self.prepared.send_replace(place.prepared.clone());
        }
        if self.held_until > Instant::now() {
            return Ok(true);
        }
        // A piece that waits for its turn takes room as well.
        while self.reads.len() < self.connections && self.flight.len() < 2 * self.connections {
            let Some(table) = self.tables.front().cloned() else {
                break;
            };
            let mut session = match self.idle.pop() {
                Some(session) => session,
                None => connect(&self.config).await?,
            };
            let after = std::mem::take(&mut self.planned);
            let range = match table.plan(&mut session, after.clone()).await {
                Ok(range) => range,
                Err(failure) if is_held_up(&failure) => {
                    self.planned = after;
                    self.idle.push(session);
                    self.held_until = Instant::now() + PAUSE;
                    return Ok(true);
                }
                // It has another key than before.
                Err(failure) if failure.code() == Some(UNKNOWN_COLUMN) => return Ok(false),
                // The table is gone, and the log tells of it.
                Err(failure) if is_gone(&failure) => {
                    self.tables.pop_front();
                    self.idle.push(session);
                    continue;
                }
                Err(failure) => return Err(failure.into()),
            };
            if range.up_to.is_empty() {
                self.tables.pop_front();
            } else {
                self.planned.clone_from(&range.up_to);
            }
            let number = windows.begin(&table.table.database, &table.table.name);
            let name = format!(
                "{}:{}.{}",
                self.progress.began, table.found.database, table.found.name
            );
            self.flight.push_back(Flight {
                number,
                table: Arc::clone(&table),
                range: range.clone(),
                piece: None,
            });
            let (hidden, mut prepared) = (place.prepared.clone(), self.prepared.subscribe());
            self.reads.spawn(async move {
                // The server lists a prepared transaction only some time after it has logged it. The sender outlives this task.
                let have_ended = |now: &Vec<u32>| !hidden.iter().any(|id| now.contains(id));
                prepared.wait_for(have_ended).await.ok();
                let piece = table.read_through(&mut session, (&range, &name)).await;
                (session, number, piece)
            });
        }
        Ok(true)
    }

    /// Waits for a piece that is being read. Returns false if the tables must be looked at anew.
    ///
    /// # Cancel safety
    /// Dropping the future loses nothing.
    pub(super) async fn wait(&mut self) -> Result<bool, ConnectorError> {
        let (session, number, piece) = match self.reads.join_next().await {
            Some(Ok(read)) => read,
            // Without its piece, the copy would wait for ever.
            Some(Err(error)) => {
                let message = "rows could not be read: the task that reads them has failed";
                return Err(ConnectorError::new(ErrorKind::Internal, message).with_source(error));
            }
            None => return Ok(true),
        };
        match piece {
            Ok(piece) => {
                let mut flight = self.flight.iter_mut();
                if let Some(flight) = flight.find(|flight| flight.number == number) {
                    flight.piece = Some(piece);
                }
                self.idle.push(session);
                Ok(true)
            }
            Err(Trouble::Failure(failure)) if is_gone(&failure) => Ok(false),
            Err(Trouble::Failure(failure)) => Err(failure.into()),
            Err(Trouble::Damage(damage)) => Err(ConnectorError::new(
                ErrorKind::Corrupt,
                format!("rows cannot be read: {damage}"),
            )),
        }
    }

    /// Returns the next piece, if it is read and `has_reached` says that the log is as far.
    pub(super) fn ready(&mut self, has_reached: impl Fn(&At) -> bool) -> Option<Ready> {
        let first = self.flight.front()?;
        if !has_reached(&first.piece.as_ref()?.until) {
            return None;
        }
        let Flight {
            number,
            table,
            range,
            piece,
        } = self.flight.pop_front()?;
        Some(Ready {
            number,
            table,
            piece: piece?,
            is_last: range.up_to.is_empty(),
        })
    }

    /// Takes note of a row that was given out, or left out because the log has told of it.
    pub(super) fn pass(&mut self, table: &Copied, key: Vec<String>) {
        self.progress.rows += 1;
        self.progress.after = key;
        if self.progress.by != table.by() {
            table.by().clone_into(&mut self.progress.by);
        }
        let found = &table.found;
        if !matches!(&self.progress.table, Some((database, name)) if *database == found.database && *name == found.name)
        {
            self.progress.table = Some((found.database.clone(), found.name.clone()));
        }
    }

    /// Takes note of a table whose rows are all copied.
    pub(super) fn finish(&mut self, table: &Copied) {
        self.progress.after.clear();
        self.progress.by.clear();
        self.progress.table = Some((table.found.database.clone(), table.found.name.clone()));
    }
}

/// Opens a session that reads rows. Secrets are read again.
pub(super) async fn connect(config: &MysqlCaptureConfig) -> Result<Session, ConnectorError> {
    let address = config.address()?;
    let mut session = Session::connect(&address).await?;
    // I11: under SERIALIZABLE, which may be the server's default, a plain read locks rows.
    session
        .run("SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ")
        .await?;
    // No transaction stays open by accident, rows wait for whoever reads the source, and a locked table is given up before we
    // give the server up.
    let patience = (address.limit.min(SILENCE).as_secs() / 2).max(1);
    let settings =
        format!("SET autocommit = 1, net_write_timeout = 86400, lock_wait_timeout = {patience}");
    session.run(&settings).await?;
    Ok(session)
}

/// Whether a table or a column is not there any more.
fn is_gone(failure: &Failure) -> bool {
    matches!(failure.code(), Some(1146 | UNKNOWN_COLUMN | 1049 | 1051))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_piece_whose_task_fails_ends_the_copy_with_an_error() {
        let mut copier = Copier {
            config: MysqlCaptureConfig::new(["t"]),
            tables: VecDeque::new(),
            planned: Vec::new(),
            connections: 1,
            idle: Vec::new(),
            reads: JoinSet::new(),
            flight: VecDeque::new(),
            progress: MysqlCopied::default(),
            unparted: Vec::new(),
            held_until: Instant::now(),
            prepared: watch::Sender::default(),
        };
        copier.reads.spawn(async { panic!("as a library may") });
        let error = copier.wait().await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Internal);
    }
}
