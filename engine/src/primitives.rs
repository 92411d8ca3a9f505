//! Building blocks that know nothing about workflows: time, backoff, tasks, compute threads, panics,
//! request pools, directories, and the reasons why a component stops.

pub(crate) mod backoff;
pub(crate) mod clock;
pub(crate) mod compute;
pub(crate) mod directory;
pub(crate) mod gates;
pub(crate) mod limits;
pub(crate) mod mutex;
pub(crate) mod panics;
pub(crate) mod request_pool;
pub(crate) mod retry_log;
pub(crate) mod stop;
pub(crate) mod tasks;
