//! Dead letters on this node's disk: what may be asked about them, by other nodes and over the control socket, and the
//! answers.

mod answer;
mod cause;
mod census;
mod disk;
mod filter;
mod group;
mod list;
mod order;
mod piece;
mod place;
mod question;
mod walk;

pub(crate) use answer::answer;
pub(crate) use cause::Causes;
pub(crate) use disk::Disk;
pub(crate) use group::together;
pub(crate) use order::Tally;
pub(crate) use piece::{Piece, Span, piece};
pub(crate) use place::Change;
pub(crate) use question::{Page, Question, json};
