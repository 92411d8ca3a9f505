//! Plans a migration within one engine from that engine's own DDL.

mod database_rename;
mod dump_script;
mod pg_dump;
mod plain_table;
mod privileges;
mod show_create;
mod stored_program;
mod vocabulary;

pub use pg_dump::PgDump;
pub use show_create::plan_mysql;
