//! Copies of rows, put into the stream where they were read.

use std::time::{Duration, Instant};

use hermod_sdk::{ConnectorError, ErrorKind, Message, TableEvent};
use tokio::time::sleep;

use super::{Pump, Side};
use crate::mysql::{
    capture::{
        catalog::{self, Found},
        copier::{Copier, Ready},
        decoder::Decoder,
        outlet::Outlet,
        piece::{At, Copied},
        position::{MysqlAgain, MysqlAhead, MysqlCopied, MysqlPlace, later},
        replica, rest,
        scope::Scope,
        whole::{self, Stop},
        window::Use,
    },
    session::Session,
};

/// Of so many copied rows one carries its position.
const MARK_EVERY: usize = 100;
/// How long a moment is looked for at which tables can be copied exactly, and the pause between two looks.
const LOOK_FOR: Duration = Duration::from_secs(20);
const PAUSE: Duration = Duration::from_millis(50);
/// The same while the log is followed, which must not wait for it.
const POSTPONED: Duration = Duration::from_secs(1);

impl Pump {
    /// Copies all tables that no key parts, and begins the log where they were like this.
    pub(super) async fn copy_keyless(&mut self, outlet: &mut Outlet) -> Result<(), Stop> {
        self.report
            .send_modify(|report| report.phase = "copies tables without a key".into());
        (self.place.events, self.place.rows) = (0, 0);
        let all = self.found(&self.scope).await?;
        let unseen = self.scope.unseen(&all).into_iter().map(|(text, _)| text);
        let unseen: Vec<String> = unseen.collect();
        if !unseen.is_empty() {
            let what = format!("{}; earlier rows are not copied", unseen.join("; "));
            tracing::warn!("{what}");
            self.warning = Some(what);
        }
        let keyless: Vec<Found> = all
            .into_iter()
            .filter_map(|found| Copied::of(found).err().map(|found| *found))
            .collect();
        if !keyless.is_empty() {
            keyless.iter().try_for_each(whole::check_engine)?;
            let (session, at) = self.look(&keyless).await?;
            let mut other = self.connect().await?;
            let found = replica::place_at(&mut other, at).await?;
            drop(other);
            self.replace_interrupted_copy(&keyless, outlet);
            let reader = (&self.config, session);
            let done = whole::copy(reader, &keyless, outlet, &mut self.place).await?;
            for table in &keyless[done..] {
                self.place.take_again(MysqlAgain {
                    database: table.database.clone(),
                    table: table.name.clone(),
                    replaces: true,
                });
            }
            self.place = MysqlPlace {
                server: found.server,
                file: found.file,
                born: found.born,
                at: found.at,
                gtids: found.gtids,
                ..self.place.clone()
            };
        }
        // Where there are none, nothing binds the begin to one moment: pieces are read while the log is followed.
        if let Some(copy) = &mut self.place.copy {
            copy.keyless = true;
            let names = keyless.iter().map(|found| (&*found.database, &*found.name));
            copy.whole = self.scope.all_in_short(names).map(Into::into);
        }
        if !keyless.is_empty() {
            outlet.send_place(self.place.clone()).await?;
        }
        Ok(())
    }

    /// Has tables emptied at the sinks if an earlier attempt gave out some of their rows. The log is followed from the moment of
    /// the new copy on, so nothing else would remove the rows that were deleted in between.
    fn replace_interrupted_copy(&mut self, tables: &[Found], outlet: &mut Outlet) {
        let Some(copy) = self.place.copy.as_mut().filter(|copy| copy.rows > 0) else {
            return;
        };
        // New ids: a sink that drops duplicates must not take these rows for those that it has just removed.
        copy.began = format!("{}:{}:{}", self.place.file, self.place.at, self.opened);
        let mut copy = copy.clone();
        for table in tables {
            let again = MysqlAgain {
                database: table.database.clone(),
                table: table.name.clone(),
                replaces: true,
            };
            copy.rows += 1;
            self.place.copy = Some(copy.clone());
            outlet.push_at(emptied(&again, &copy), self.place.clone(), true);
        }
    }

    /// Looks at tables as they stand at one moment, as soon as there is one at which nothing is hidden.
    async fn look(&self, tables: &[Found]) -> Result<(Session, At), ConnectorError> {
        let begun = Instant::now();
        while begun.elapsed() < LOOK_FOR {
            if let Some(found) = whole::look(&self.config, tables).await? {
                return Ok(found);
            }
            sleep(PAUSE).await;
        }
        let message = format!(
            "tables of `{}` without a primary key cannot be copied exactly without locking them: XA transactions are prepared \
             (`XA RECOVER` lists them), or commits to those tables never pause; give them a primary key, or wait for the retry",
            self.address
        );
        Err(ConnectorError::new(ErrorKind::Unavailable, message))
    }

    async fn found(&self, scope: &Scope) -> Result<Vec<Found>, ConnectorError> {
        let mut session = self.connect().await?;
        Ok(catalog::tables(&mut session, scope, &self.charsets).await?)
    }

    /// Goes on with a copy where it stood. A table that has lost its key since is copied by itself, and from its begin.
    pub(super) async fn copier(
        &self,
        progress: MysqlCopied,
        decoder: &mut Decoder,
    ) -> Result<Copier, ConnectorError> {
        let what = (&self.scope, &self.charsets);
        let mut copier = Copier::begin(&self.config, what, progress, self.connections).await?;
        for (database, table) in copier.take_unparted() {
            tracing::info!(
                database,
                table,
                "no key parts the table any more, and it is copied at once"
            );
            decoder.place_mut().take_again(MysqlAgain {
                database,
                table,
                replaces: true,
            });
        }
        Ok(copier)
    }

    /// Looks at the tables anew and goes on behind the last row that was given out.
    pub(super) async fn copy_anew(
        &self,
        side: &mut Side,
        decoder: &mut Decoder,
    ) -> Result<(), Stop> {
        if let Some(copier) = side.copier.take() {
            decoder.windows.clear();
            side.copier = Some(self.copier(copier.progress().clone(), decoder).await?);
        }
        Ok(())
    }

    /// Gives out the pieces whose turn it is, and begins to read others.
    pub(super) async fn copy(&self, side: &mut Side, decoder: &mut Decoder) -> Result<(), Stop> {
        loop {
            if side.copier.is_none() {
                self.copy_next(side, decoder).await?;
            }
            let Some(copier) = &mut side.copier else {
                return Ok(());
            };
            while let Some(ready) = copier.ready(|at| decoder.has_reached(&at.file, at.offset)) {
                give(ready, copier, decoder).await?;
            }
            if !copier.is_done() {
                let place = decoder.place();
                if !copier.advance(&mut decoder.windows, &place).await? {
                    self.copy_anew(side, decoder).await?;
                    continue;
                }
                // It may have found that nothing is left.
                if !copier.is_done() {
                    return Ok(());
                }
            }
            decoder.place_mut().copy = None;
            side.copier = None;
            let place = decoder.place();
            decoder.outlet.send(false).await?;
            decoder.outlet.send_place(place).await?;
        }
    }

    /// Begins to copy the table that has waited longest.
    async fn copy_next(&self, side: &mut Side, decoder: &mut Decoder) -> Result<(), Stop> {
        while side.begins_copy(decoder) {
            let Some(again) = decoder.place_mut().again.first().cloned() else {
                return Ok(());
            };
            let place = decoder.place_mut();
            place.copies = later(place.copies);
            let copy = MysqlCopied {
                began: format!("{}:{}:{}", place.file, place.at, place.copies),
                opened: self.opened,
                keyless: true,
                only: Some((again.database.clone(), again.table.clone())),
                ..MysqlCopied::default()
            };
            let found = self
                .found(&self.scope.only(&again.database, &again.table))
                .await?;
            let Some(found) = found.into_iter().next() else {
                // The log tells how it went.
                decoder.place_mut().again.remove(0);
                continue;
            };
            side.began_ms = later(0) as i64;
            (side.rows, side.tables) = (found.rows, 1);
            if let Err(found) = Copied::of(found) {
                let begun = Instant::now();
                if !self.copy_ahead(&[*found], &again, copy, decoder).await? {
                    // Most of the time belongs to the log, however long a lock was waited for.
                    side.next_copy = Instant::now() + POSTPONED.max(10 * begun.elapsed());
                    decoder.place_mut().again.rotate_left(1);
                }
                continue;
            }
            let place = decoder.place_mut();
            place.again.remove(0);
            place.copy = Some(copy.clone());
            let place = decoder.place();
            if again.replaces {
                decoder.outlet.push_at(emptied(&again, &copy), place, true);
            } else {
                decoder.outlet.send(false).await?;
                decoder.outlet.send_place(place).await?;
            }
            side.copier = Some(self.copier(copy, decoder).await?);
            return Ok(());
        }
        Ok(())
    }

    /// Copies a table at once that no key parts. It is then as the log will tell further on, and so its changes up to there are
    /// passed over. It stays among those that wait until all of it is given out: an interruption begins it anew. Returns false
    /// where it cannot be copied at this moment.
    async fn copy_ahead(
        &self,
        found: &[Found],
        again: &MysqlAgain,
        mut copy: MysqlCopied,
        decoder: &mut Decoder,
    ) -> Result<bool, Stop> {
        if !decoder.place_mut().prepared.is_empty() {
            return Ok(false);
        }
        if let Err(refusal) = found.iter().try_for_each(whole::check_engine) {
            decoder.warning = Some(refusal.report());
            return Ok(false);
        }
        let Some((session, at)) = whole::look(&self.config, found).await? else {
            tracing::info!(
                table = again.table,
                "the table has no primary key and cannot be copied exactly at the moment; it is tried again"
            );
            return Ok(false);
        };
        copy.keyless = false;
        let mut base = MysqlPlace {
            copy: Some(copy.clone()),
            ..decoder.place()
        };
        if again.replaces {
            let message = emptied(again, &copy);
            decoder.outlet.push_at(message, base.clone(), true);
        }
        let reader = (&self.config, session);
        if whole::copy(reader, found, &mut decoder.outlet, &mut base).await? < found.len() {
            // Some of its rows were given out.
            decoder.place_mut().take_again(MysqlAgain {
                replaces: true,
                ..again.clone()
            });
            return Ok(false);
        }
        decoder.place_mut().again.remove(0);
        decoder.pass_over(MysqlAhead {
            database: again.database.clone(),
            table: again.table.clone(),
            file: at.file,
            at: at.offset,
            prepared: Vec::new(),
        });
        let place = decoder.place();
        decoder.outlet.send_place(place).await?;
        Ok(true)
    }
}

/// Tells those who have a table to empty it, as all of its rows follow.
fn emptied(again: &MysqlAgain, copy: &MysqlCopied) -> Message {
    let id = format!("{}:{}.{}", copy.began, again.database, again.table);
    let mut message = Message::of_table(id, TableEvent::truncate(false, false));
    message.database = again.database.as_str().into();
    message.table = again.table.as_str().into();
    message
}

/// Waits for a piece.
pub(super) async fn read(copier: &mut Option<Copier>) -> Result<bool, ConnectorError> {
    match copier {
        Some(copier) => copier.wait().await,
        None => std::future::pending().await,
    }
}

/// Gives a piece out, without the rows that the log has told of since it began to be read.
async fn give(ready: Ready, copier: &mut Copier, decoder: &mut Decoder) -> Result<(), Stop> {
    let Ready {
        number,
        table,
        piece,
        is_last,
    } = ready;
    let count = piece.rows.len();
    let base = decoder.place();
    for (nth, (message, key)) in piece.rows.into_iter().enumerate() {
        copier.pass(&table, key);
        if nth + 1 == count && is_last {
            copier.finish(&table);
        }
        let message = match decoder.windows.use_of(number, message.key.as_ref()) {
            Use::Whole => message,
            Use::Columns(columns) => rest::of(message, &columns),
            Use::Nothing => continue,
        };
        let place = MysqlPlace {
            copy: Some(copier.progress().clone()),
            ..base.clone()
        };
        let is_marked = nth % MARK_EVERY == 0 || nth + 1 == count;
        decoder.outlet.push_at(message, place, is_marked);
        if decoder.outlet.is_full() {
            decoder.outlet.send(false).await?;
        }
    }
    if is_last {
        copier.finish(&table);
    }
    decoder.windows.end(number);
    decoder.place_mut().copy = Some(copier.progress().clone());
    Ok(())
}
