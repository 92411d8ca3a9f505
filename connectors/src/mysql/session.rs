//! One connection to a server: login, statements, and the stream of its log.
//!
//! Packets of the login and their scrambles are those of `mysql_common`. The connection itself is ours: `mysql_async` has TLS
//! only with a list of authorities whose licence is not allowed here, and takes no configuration of TLS but its own.
//!
//! Source: MySQL Internals, "Client/Server Protocol"; MariaDB, "Client/Server Protocol".

mod login;
mod packets;
mod pulse;
mod rows;

use std::{
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use mysql_common::{constants::Command, io::ParseBuf, packets::Column};
use tokio::time::timeout;

use super::{address::Address, failure::Failure};
use packets::Packets;
use pulse::Pulse;
pub(super) use rows::{TextRow, length, named, quoted};

/// An open session. It is closed when it is dropped.
pub(super) struct Session {
    packets: Packets,
    /// Version, as the server spells it.
    pub(super) version: String,
    /// How long a small question may take.
    limit: Duration,
    /// How many bytes have come.
    heard: Arc<AtomicU64>,
}

impl Session {
    /// Connects and sets the session up: text in UTF-8, instants in UTC.
    pub(super) async fn connect(address: &Address) -> Result<Self, Failure> {
        let limit = address.limit;
        let connected = timeout(limit, login::connect(address)).await;
        let (mut packets, version) = connected.map_err(|_| Failure::Late {
            server: address.to_string(),
            limit,
        })??;
        let mut session = Self {
            heard: Pulse::of(&mut packets.wire),
            packets,
            version,
            limit,
        };
        // What the server's defaults are must not change what we read.
        session
            .run("SET NAMES utf8mb4, time_zone = '+00:00', sql_mode = ''")
            .await?;
        Ok(session)
    }

    pub(super) fn is_mariadb(&self) -> bool {
        self.version.contains("MariaDB")
    }

    /// Runs a statement that has no rows.
    pub(super) async fn run(&mut self, sql: &str) -> Result<(), Failure> {
        self.rows(sql).await.map(|_| ())
    }

    /// Runs a statement and returns all of its rows; for small answers.
    pub(super) async fn rows(&mut self, sql: &str) -> Result<Vec<TextRow>, Failure> {
        let limit = self.limit;
        let answer = async {
            let mut rows = Vec::new();
            if self.ask(sql).await? {
                while let Some(row) = self.next_row().await? {
                    rows.push(row);
                }
            }
            Ok(rows)
        };
        match timeout(limit, answer).await {
            Ok(answer) => answer,
            Err(_) => Err(self.late(limit)),
        }
    }

    fn late(&self, limit: Duration) -> Failure {
        Failure::Late {
            server: self.packets.server.clone(),
            limit,
        }
    }

    /// Like [`ask`](Self::ask), with a deadline for the start of the answer.
    pub(super) async fn ask_within(&mut self, sql: &str, limit: Duration) -> Result<bool, Failure> {
        let answer = timeout(limit, self.ask(sql)).await;
        answer.unwrap_or_else(|_| Err(self.late(limit)))
    }

    /// Like [`next_row`](Self::next_row), but fails once the server has been silent for so long.
    pub(super) async fn next_row_within(
        &mut self,
        silence: Duration,
    ) -> Result<Option<TextRow>, Failure> {
        let packet = self.next_packet(silence).await?;
        Ok((!rows::is_end(&packet)).then(|| TextRow::new(packet)))
    }

    /// Waits for a packet, for as long as bytes keep coming.
    #[inline]
    async fn next_packet(&mut self, silence: Duration) -> Result<Bytes, Failure> {
        loop {
            if self.packets.has_packet() {
                return self.packets.answer().await;
            }
            let heard = self.heard.load(Ordering::Relaxed);
            match timeout(silence, self.packets.answer()).await {
                Ok(packet) => return packet,
                Err(_) if self.heard.load(Ordering::Relaxed) > heard => {}
                Err(_) => return Err(self.late(silence)),
            }
        }
    }

    /// Returns the first row of an answer.
    pub(super) async fn row(&mut self, sql: &str) -> Result<Option<TextRow>, Failure> {
        Ok(self.rows(sql).await?.into_iter().next())
    }

    /// Sends a statement. Returns whether rows follow, which must be read to their end.
    pub(super) async fn ask(&mut self, sql: &str) -> Result<bool, Failure> {
        self.packets
            .command(Command::COM_QUERY as u8, sql.as_bytes())
            .await?;
        let head = self.packets.answer().await?;
        match head.first() {
            Some(0) => Ok(false),
            Some(0xfb) | None => Err(self.packets.unreadable("no answer to a statement")),
            Some(_) => {
                // Definitions of the columns, up to the end mark.
                while !rows::is_end(&self.packets.answer().await?) {}
                Ok(true)
            }
        }
    }

    /// Has the server read a statement without running it. Returns how many places for values it has, and the columns of its
    /// rows.
    pub(super) async fn describe(&mut self, sql: &str) -> Result<(u16, Vec<Column>), Failure> {
        self.packets
            .command(Command::COM_STMT_PREPARE as u8, sql.as_bytes())
            .await?;
        let head = self.packets.answer().await?;
        let Some(head) = head.first_chunk::<9>().filter(|head| head[0] == 0) else {
            return Err(self.packets.unreadable("no answer to a statement"));
        };
        let number = |at: usize| u16::from_le_bytes([head[at], head[at + 1]]);
        let (columns, places) = (number(5), number(7));
        if places > 0 {
            while !rows::is_end(&self.packets.answer().await?) {}
        }
        let mut described = Vec::with_capacity(columns.into());
        if columns > 0 {
            loop {
                let packet = self.packets.answer().await?;
                if rows::is_end(&packet) {
                    break;
                }
                let column = ParseBuf(&packet).parse::<Column>(());
                let column = column.map_err(|_| self.packets.unreadable("a column without a form"));
                described.push(column?);
            }
        }
        // It has no answer.
        self.packets
            .command(Command::COM_STMT_CLOSE as u8, &head[1..5])
            .await?;
        Ok((places, described))
    }

    /// Reads the next row of the answer to [`ask`](Self::ask); nothing behind the last.
    pub(super) async fn next_row(&mut self) -> Result<Option<TextRow>, Failure> {
        let packet = self.packets.answer().await?;
        Ok((!rows::is_end(&packet)).then(|| TextRow::new(packet)))
    }

    /// Sends a command whose answer is a plain yes.
    pub(super) async fn register(&mut self, body: &[u8]) -> Result<(), Failure> {
        self.packets
            .command(Command::COM_REGISTER_SLAVE as u8, body)
            .await?;
        self.next_packet(self.limit).await.map(|_| ())
    }

    /// Asks for the server's log; from then on only [`next_event`](Self::next_event) may be called.
    pub(super) async fn dump(&mut self, command: Command, body: &[u8]) -> Result<(), Failure> {
        self.packets.command(command as u8, body).await
    }

    /// Waits for the next event of the log; nothing where the server ends it. It may take any time as long as something comes:
    /// only a server that is silent for so long is gone.
    ///
    /// # Cancel safety
    /// Dropping the future loses nothing.
    pub(super) async fn next_event(&mut self, silence: Duration) -> Result<Option<Bytes>, Failure> {
        let mut packet = self.next_packet(silence).await?;
        match packet.first() {
            Some(0) => {
                packet = packet.slice(1..);
                Ok(Some(packet))
            }
            Some(0xfe) if packet.len() < 9 => Ok(None),
            _ => Err(self.packets.unreadable("something that is no event")),
        }
    }

    /// Returns whether a whole event has come already.
    pub(super) fn has_event(&self) -> bool {
        self.packets.has_packet()
    }
}

#[cfg(test)]
mod tests {
    use tokio::{io::AsyncWriteExt as _, time::sleep};

    use super::*;

    /// Sends an event of a hundred bytes, one a second, and then nothing.
    #[tokio::test(start_paused = true)]
    async fn a_large_event_on_a_slow_line_is_no_silence() {
        let (ours, mut theirs) = tokio::io::duplex(1 << 10);
        let mut packets = Packets::new(Box::new(ours), "db:1".to_owned());
        let mut session = Session {
            heard: Pulse::of(&mut packets.wire),
            packets,
            version: String::new(),
            limit: Duration::from_secs(1),
        };
        let sends = async {
            theirs.write_all(&[100, 0, 0, 0]).await.unwrap();
            for _ in 0..100 {
                sleep(Duration::from_secs(1)).await;
                theirs.write_all(&[0]).await.unwrap();
            }
        };
        let silence = Duration::from_secs(30);
        let (event, ()) = tokio::join!(session.next_event(silence), sends);
        assert_eq!(event.unwrap().unwrap().len(), 99);
        let failure = session.next_event(silence).await.unwrap_err();
        assert_eq!(failure.to_string(), "`db:1` did not answer within 30 s");
    }
}
