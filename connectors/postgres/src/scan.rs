//! The tables of the `postgres_cdc` source and of the `postgres` sink, for `hermod verify`.

mod listing;
mod source;
mod target;
