//! Source `postgres_cdc`: every change of chosen tables, from the server's own log.
//!
//! A slot on the server keeps what was not stored here yet, a publication names the tables. The rows that are there already
//! are copied from the moment at which the slot begins, so that nothing lies between them and the changes.
//!
//! - [`config`]: what a user sets; [`source`]: the contract of sources; [`setup`]: what is looked at and made before.
//! - [`dial`]: reaching the server, with [`transport`], [`login`] and [`connection`] for one session, and [`failure`] for what
//!   goes wrong there.
//! - [`pilot`]: slot, first copy, stream; [`slot`], [`publication`] and [`units`]: what the server has for that.
//! - [`identity`], [`guard`] and [`blocking`] keep the publication and the snapshot from harming the application.
//! - [`layout`]: DDL that changes a table's rows without a word in the stream.
//! - [`note`]: what the publication's comment keeps; [`anew`]: what comes after a gap.
//! - [`first_copy`]: all rows as they stood at one moment; [`retake`] and [`window`]: a table once more, while it changes.
//!   [`waiting`] has the tables whose turn comes later, [`today`] their names, and [`unseen`] what a read may have missed.
//! - [`keeper`] takes the stream and tells the server what is safe ([`progress`]); [`decoder`] makes messages of it, which
//!   leave through [`outlet`]. [`watch`] looks after the slot from the side.
//! - [`pgoutput`] and [`line`]: rows as they come; [`kind`], [`relation`] and [`catalog`]: what they are; [`text`] and
//!   [`change`]: how they are written, with [`code_page`] for databases that are not in UTF-8.
//! - [`position`] and [`lsn`]: how far all of this has come.

mod anew;
mod blocking;
mod catalog;
mod change;
mod code_page;
mod config;
mod connection;
mod decoder;
mod dial;
mod failure;
mod first_copy;
mod guard;
mod identity;
mod keeper;
mod kind;
mod layout;
mod line;
mod login;
mod lsn;
mod note;
mod outlet;
mod pgoutput;
mod pilot;
mod position;
mod progress;
mod publication;
mod queue;
pub(super) mod quote;
mod relation;
mod retake;
mod setup;
mod slot;
mod source;
pub(super) mod spelled;
mod tally;
mod text;
mod today;
mod transport;
mod units;
mod unseen;
mod waiting;
mod watch;
mod window;

pub use config::{PostgresCaptureConfig, PostgresSnapshot};
pub use lsn::{Lsn, NotAnLsn};
pub use position::{PostgresAgain, PostgresCopied, PostgresPlace, PostgresSlot};
pub use source::PostgresCapture;

use hermod_sdk::ConnectorError;

/// Turns a message that cannot be read into an error that stops: the next one may depend on it.
fn unreadable(error: pgoutput::Unreadable) -> ConnectorError {
    anew::gap(error.to_string())
}

#[cfg(test)]
mod tests;
