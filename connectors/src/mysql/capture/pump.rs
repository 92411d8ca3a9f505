//! The task that follows the log, and copies the rows that were there before.
//!
//! It has its own connections, so that they live on while whoever reads the source is busy.

mod copying;

use std::time::{Duration, Instant};

use bytes::Bytes;
use hermod_sdk::{ConnectorError, ErrorKind, Gauge, SnapshotProgress, SourceReport};
use tokio::{
    sync::{mpsc::UnboundedReceiver, watch},
    time::sleep_until,
};

use super::{
    catalog,
    charset::Charsets,
    config::MysqlCaptureConfig,
    copier::Copier,
    decoder::Decoder,
    outlet::Outlet,
    position::{MysqlAgain, MysqlCopied, MysqlPlace, later},
    prepared, replica,
    scope::Scope,
    whole::Stop,
};
use crate::mysql::{address::Address, failure::Failure, session::Session};
use copying::read;

/// How long the server may be silent: three of its signs of life.
const SILENCE: Duration = Duration::from_secs(3 * replica::HEARTBEAT_SECONDS);
/// How often a place is told behind which nothing of ours has come.
const PLACE_EVERY: Duration = Duration::from_secs(5);
/// Events that are taken without a look at anything else.
const EVENTS_MAX: usize = 4096;

pub(super) struct Pump {
    /// As it was resolved when the source was opened. Later connections read their secrets again, from `config`.
    pub(super) address: Address,
    pub(super) config: MysqlCaptureConfig,
    pub(super) scope: Scope,
    pub(super) charsets: Charsets,
    pub(super) place: MysqlPlace,
    /// Number by which the server knows us.
    pub(super) id: u32,
    pub(super) is_mariadb: bool,
    pub(super) connections: usize,
    /// When the source was opened.
    pub(super) opened: u64,
    /// Whether tables that appear later are copied.
    pub(super) copies_new: bool,
    pub(super) report: watch::Sender<SourceReport>,
    /// What people should look at from the begin.
    pub(super) warning: Option<String>,
}

/// What the task has beside the stream.
struct Side {
    copier: Option<Copier>,
    /// Answers questions about tables.
    desk: Option<Session>,
    /// Tables that people want to have again.
    commands: UnboundedReceiver<MysqlAgain>,
    /// Before then no table that waits is copied.
    next_copy: Instant,
    told: Told,
    reported: Option<Instant>,
    began_ms: i64,
    rows: u64,
    tables: u64,
}

impl Side {
    fn begins_copy(&self, decoder: &Decoder) -> bool {
        decoder.awaits_copy() && self.next_copy <= Instant::now()
    }
}

/// The last place that was told.
struct Told {
    when: Instant,
    file: String,
    at: u64,
}

impl Told {
    fn now(place: &MysqlPlace) -> Self {
        Self {
            when: Instant::now(),
            file: place.file.clone(),
            at: place.at,
        }
    }

    /// Two files may end at the same place.
    fn is(&self, place: &MysqlPlace) -> bool {
        self.at == place.at && self.file == place.file
    }
}

impl Pump {
    /// Runs until something fails, or nobody reads any longer.
    pub(super) async fn run(mut self, mut outlet: Outlet, commands: UnboundedReceiver<MysqlAgain>) {
        // A table that was read at once still stands first among those that wait.
        let begins_anew = |copy: &mut MysqlCopied| copy.only.is_some() && !copy.keyless;
        self.place.copy.take_if(begins_anew);
        if let Some(copy) = &mut self.place.copy {
            copy.opened = self.opened;
        }
        if self.place.copy.as_ref().is_some_and(|copy| !copy.keyless) {
            match self.copy_keyless(&mut outlet).await {
                Ok(()) => {}
                Err(Stop::Unread) => return,
                Err(Stop::Failed(error)) => return outlet.fail(error).await,
            }
        }
        // The copy may have taken long.
        match self.config.address() {
            Ok(address) => self.address = address,
            Err(error) => return outlet.fail(error).await,
        }
        let stream = match replica::follow(&self.address, &mut self.place, self.id).await {
            Ok(stream) => stream,
            Err(error) => return outlet.fail(error).await,
        };
        let what = (self.scope.clone(), self.charsets.clone());
        let mut decoder = Decoder::new(outlet, what, self.place.clone(), self.is_mariadb);
        decoder.copies_new = self.copies_new;
        decoder.warning = self.warning.take();
        if self.is_mariadb && !self.place.prepared.is_empty() {
            match prepared::doubtful(&self.address, &self.place.prepared).await {
                Ok(doubtful) => decoder.doubt(doubtful),
                Err(failure) => return decoder.outlet.fail(failure.into()).await,
            }
        }
        if let Err(Stop::Failed(error)) = self.follow(stream, &mut decoder, commands).await {
            decoder.outlet.fail(error).await;
        }
    }

    async fn connect(&self) -> Result<Session, ConnectorError> {
        Ok(Session::connect(&self.config.address()?).await?)
    }

    async fn follow(
        &self,
        mut stream: Session,
        decoder: &mut Decoder,
        commands: UnboundedReceiver<MysqlAgain>,
    ) -> Result<(), Stop> {
        let mut side = Side {
            copier: match self.place.copy.clone() {
                Some(progress) => Some(self.copier(progress, decoder).await?),
                None => None,
            },
            desk: None,
            commands,
            next_copy: Instant::now(),
            told: Told::now(&self.place),
            reported: None,
            began_ms: later(0) as i64,
            rows: 0,
            tables: 0,
        };
        if let Some(copier) = &side.copier {
            (side.rows, side.tables) = (copier.rows_left(), copier.tables_left());
        }
        loop {
            if !decoder.is_open() {
                self.copy(&mut side, decoder).await?;
            }
            let is_reading = side.copier.as_ref().is_some_and(Copier::is_reading);
            tokio::select! {
                event = stream.next_event(SILENCE) => {
                    self.event(event, &mut side, decoder).await?;
                    // A piece waits for its turn, and must be looked for behind each event.
                    let most = if side.copier.is_none() { EVENTS_MAX } else { 0 };
                    for _ in 0..most {
                        if !stream.has_event() || decoder.outlet.is_full() || side.begins_copy(decoder) {
                            break;
                        }
                        let event = stream.next_event(SILENCE).await;
                        self.event(event, &mut side, decoder).await?;
                    }
                }
                is_same = read(&mut side.copier), if is_reading => if !is_same? {
                    self.copy_anew(&mut side, decoder).await?;
                },
                () = sleep_until(side.next_copy.into()), if !decoder.is_open() && decoder.awaits_copy() && side.copier.is_none() => {}
                Some(again) = side.commands.recv() => decoder.order(again),
            }
            // Where other tables are never quiet, ours still have a place.
            let is_due = side.told.when.elapsed() > PLACE_EVERY;
            if !stream.has_event() || decoder.outlet.is_full() || is_due || decoder.has_order {
                self.send(&mut side, decoder).await?;
            }
            self.tell(&mut side, decoder);
        }
    }

    #[inline]
    async fn event(
        &self,
        event: Result<Option<Bytes>, Failure>,
        side: &mut Side,
        decoder: &mut Decoder,
    ) -> Result<(), Stop> {
        let event = event.map_err(|failure| replica::broken(failure, &decoder.place()))?;
        let event = event.ok_or_else(|| {
            let message = format!("`{}` has ended its log: it is being stopped", self.address);
            ConnectorError::new(ErrorKind::Unavailable, message)
        })?;
        if self.is_mariadb
            && let Some(table) = decoder.unknown(&event)
        {
            let mut desk = match side.desk.take() {
                Some(desk) => desk,
                None => self.connect().await?,
            };
            // After a long time the server has closed it.
            let mut columns = catalog::hidden(&mut desk, (&table.0, &table.1)).await;
            if columns.is_err() {
                desk = self.connect().await?;
                columns = catalog::hidden(&mut desk, (&table.0, &table.1)).await;
            }
            side.desk = Some(desk);
            decoder.learn(table, columns?);
        }
        decoder.take(event)?;
        while decoder.take_packed()? {
            if decoder.outlet.is_full() {
                self.send(side, decoder).await?;
            }
        }
        let definitions = decoder.windows.take_definitions();
        let is_awaited = |text: &String| side.copier.as_ref().is_some_and(|it| it.awaits(text));
        if decoder.windows.take_redefined() || definitions.iter().any(is_awaited) {
            self.copy_anew(side, decoder).await?;
        }
        Ok(())
    }

    async fn send(&self, side: &mut Side, decoder: &mut Decoder) -> Result<(), Stop> {
        let is_open = decoder.is_open();
        if decoder.has_order && !decoder.is_in_part() {
            // The log may stand still for long, and who has given the order counts on it.
            decoder.has_order = false;
            let place = decoder.place();
            side.told = Told::now(&place);
            decoder.outlet.send(false).await?;
            decoder.outlet.send_place(place).await?;
        } else if !decoder.outlet.is_empty() {
            decoder.outlet.send(is_open).await?;
            side.told = Told::now(decoder.place_mut());
        } else if !is_open
            && side.told.when.elapsed() > PLACE_EVERY
            && !side.told.is(decoder.place_mut())
        {
            // The server removes its old files: we must not ask for them only because our tables are quiet.
            let place = decoder.place();
            side.told = Told::now(&place);
            decoder.outlet.send_place(place).await?;
        }
        Ok(())
    }

    /// Says what people should see, once a second.
    fn tell(&self, side: &mut Side, decoder: &Decoder) {
        if side
            .reported
            .is_some_and(|at| at.elapsed() < Duration::from_secs(1))
        {
            return;
        }
        side.reported = Some(Instant::now());
        let mut report = SourceReport::default();
        report.phase = "reads changes".into();
        report.warning.clone_from(&decoder.warning);
        let lag = (later(0) / 1000) as i64 - i64::from(decoder.seconds);
        if decoder.seconds > 0 {
            report
                .gauges
                .push(Gauge::new("last_change_age_seconds", lag.max(0) as f64));
        }
        if let Some(copier) = &side.copier {
            report.phase = "copies rows and reads changes".into();
            let mut progress = SnapshotProgress::default();
            progress.rows_done = copier.progress().rows;
            progress.rows = side.rows.max(progress.rows_done);
            progress.tables = side.tables;
            progress.tables_done = side.tables.saturating_sub(copier.tables_left());
            progress.began_ms = side.began_ms;
            report.snapshot = Some(progress);
        }
        self.report.send_replace(report);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_same_place_in_the_next_file_is_another_one() {
        let place = |file: &str| MysqlPlace {
            file: file.into(),
            at: 344,
            ..MysqlPlace::default()
        };
        let told = Told::now(&place("binlog.000001"));
        assert!(told.is(&place("binlog.000001")) && !told.is(&place("binlog.000002")));
    }
}
