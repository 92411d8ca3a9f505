//! The connection's end of the stream: takes what comes, and tells the server how far it may forget.
//!
//! It runs in a task of its own and goes on telling while those who decode, store or deliver are held up.

use std::{sync::Arc, time::Duration};

use bytes::{BufMut as _, Bytes, BytesMut};
use hermod_sdk::{ConnectorError, ErrorKind};
use postgres_protocol::message::frontend;
use tokio::time::{Instant, MissedTickBehavior, interval};

use super::{
    connection::Connection,
    failure::Failure,
    lsn::Lsn,
    pgoutput::{Sent, sent},
    progress::Progress,
    queue::Sender,
};

/// How often the server hears of us; it gives up after 60 s by default.
const STATUS_EVERY: Duration = Duration::from_secs(10);
/// How soon it hears of something that is durable.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// After so long without a word the server is asked for one, and after as long again it counts as gone.
const SILENCE: Duration = Duration::from_secs(30);

/// What comes of the stream: whole frames as they stand on the wire.
pub(super) type Frames = Result<Bytes, ConnectorError>;

/// Carries frames until the stream ends or nobody takes them.
pub(super) async fn run(
    mut connection: Connection,
    progress: Arc<Progress>,
    frames: Sender<Frames>,
) {
    if let Err(failure) = carry(&mut connection, &progress, &frames).await {
        // Whoever is gone needs no reason.
        frames.send(Err(failure.into()), 0).await.ok();
    }
}

async fn carry(
    connection: &mut Connection,
    progress: &Progress,
    frames: &Sender<Frames>,
) -> Result<(), Failure> {
    // What came together with the answer that began the stream: perhaps nothing follows it.
    let first = connection.take_whole();
    let mut must_tell = look_through(&first, progress);
    let mut waiting = Some(first).filter(|first| !first.is_empty());
    let mut looks = interval(LOOK_EVERY);
    looks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let (mut told, mut told_at, mut heard_at) = (Lsn(0), Instant::now(), Instant::now());
    let mut asked = false;
    loop {
        tokio::select! {
            place = frames.reserve(waiting.as_ref().map_or(0, Bytes::len)), if waiting.is_some() => match (place, waiting.take()) {
                (Ok(place), Some(bytes)) => place.put(Ok(bytes)),
                _ => return goodbye(connection, progress).await,
            },
            filled = connection.fill(), if waiting.is_none() => {
                filled?;
                (heard_at, asked) = (Instant::now(), false);
                let whole = connection.take_whole();
                must_tell |= look_through(&whole, progress);
                waiting = Some(whole).filter(|whole| !whole.is_empty());
            }
            _ = looks.tick() => {}
            () = progress.changed.notified() => {}
        }
        if progress.is_stopping() || frames.is_closed() {
            return goodbye(connection, progress).await;
        }
        // While nothing is taken, nothing can be heard.
        if waiting.is_some() {
            heard_at = Instant::now();
        }
        let silence = heard_at.elapsed();
        if silence > 2 * SILENCE {
            let message = "the server has not said a word for a minute";
            return Err(std::io::Error::new(std::io::ErrorKind::TimedOut, message).into());
        }
        let asks = silence > SILENCE && !asked;
        if must_tell || asks || progress.durable() > told || told_at.elapsed() >= STATUS_EVERY {
            must_tell = false;
            (told, told_at) = (progress.durable(), Instant::now());
            asked |= asks;
            connection.send(&status(progress, asks)).await?;
        }
    }
}

/// Notes how far the frames go. Returns whether the server wants an answer.
fn look_through(frames: &[u8], progress: &Progress) -> bool {
    let mut wants_reply = false;
    for (tag, body) in Cut(frames) {
        if tag == b'd'
            && body.first() == Some(&b'k')
            && let Ok(Sent::Keepalive {
                end,
                wants_reply: wants,
            }) = sent(body)
        {
            progress.receive(end);
            wants_reply |= wants;
        }
    }
    wants_reply
}

/// Says how far everything was received and how far it is durable. Each place stands for itself: a library that fills in
/// what is missing would let the server forget rows that are on their way.
///
/// Source: PostgreSQL manual, "Streaming Replication Protocol", standby status update.
fn status(progress: &Progress, asks: bool) -> BytesMut {
    let durable = progress.durable();
    let mut message = BytesMut::with_capacity(39);
    message.put_u8(b'd');
    message.put_u32(4 + 34);
    message.put_u8(b'r');
    message.put_u64(progress.received().max(durable).0);
    message.put_u64(durable.0);
    message.put_u64(durable.0);
    // The time here is for people only.
    message.put_u64(0);
    message.put_u8(u8::from(asks));
    message
}

/// Tells the server a last time, and waits until it has ended the session; whoever closes the capture bounds that.
///
/// Source: `ProcessRepliesIfAny` in PostgreSQL's `walsender.c`, which takes both messages in order and exits at the second.
async fn goodbye(connection: &mut Connection, progress: &Progress) -> Result<(), Failure> {
    let mut last = status(progress, false);
    frontend::terminate(&mut last);
    connection.send(&last).await?;
    // A socket that is closed with bytes unread is reset, and a server that is still sending ends before it has read ours.
    while connection.fill().await.is_ok() {
        connection.take_whole();
    }
    Ok(())
}

/// The error of a stream that the server ended.
pub(super) fn ended() -> ConnectorError {
    let message =
        "PostgreSQL ended the stream of changes; it is shutting down, or the slot was taken away";
    ConnectorError::new(ErrorKind::Unavailable, message)
}

/// Walks whole frames: tag and body.
pub(super) struct Cut<'a>(pub(super) &'a [u8]);

impl<'a> Iterator for Cut<'a> {
    type Item = (u8, &'a [u8]);

    #[inline]
    fn next(&mut self) -> Option<Self::Item> {
        let ([tag, length @ ..], _) = self.0.split_first_chunk::<5>()?;
        let length = u32::from_be_bytes(*length) as usize;
        let (frame, rest) = self.0.split_at_checked(1 + length)?;
        self.0 = rest;
        Some((*tag, frame.get(5..)?))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn case_pg22_received_and_durable_are_told_apart() {
        let progress = Progress::from(Lsn(100));
        progress.receive(Lsn(900));
        let status = status(&progress, false);
        assert_eq!(status.len(), 39);
        let place = |at: usize| u64::from_be_bytes(status[at..at + 8].try_into().unwrap());
        assert_eq!((place(6), place(14), place(22)), (900, 100, 100));
    }
}
