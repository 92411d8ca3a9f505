//! MySQL and MariaDB: the way to a server, and what is done there.
//!
//! - [`address`]: where a server is and how it is spoken to; [`session`]: one connection; [`failure`]: what goes wrong there.
//! - [`capture`]: the source `mysql_cdc`; [`reader`]: rows for the source `sql_query`; [`sink`]: the sink `mysql`.

mod address;
pub(crate) mod capture;
mod failure;
pub(crate) mod reader;
mod session;
mod sink;

pub use address::MysqlTlsMode;
pub(crate) use address::connection_targets;
pub use sink::{MysqlOptions, MysqlTables};
