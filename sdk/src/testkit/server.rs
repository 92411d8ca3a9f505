//! Test server fixtures that are part of the released API. They are re-exported from
//! `hermod-testkit`, which has more.

#[doc(hidden)]
pub use crate::compat::testkit_server::*;
pub use hermod_testkit::{
    FrozenPostgresClient, MockHttpAction, MockHttpServer, PostgresTestServer, RecordedHttpRequest,
    free_port, wait_for, wait_for_async, wait_until,
};
