//! End-to-end tests of the binary, with real processes, sockets and signals.

// `#[cfg(test)]` makes clippy treat each module as test code in its entirety.
#[cfg(test)]
mod authentication;
#[cfg(test)]
mod bad_input;
#[cfg(test)]
mod buffer_change;
#[cfg(test)]
mod cdc_safety;
#[cfg(test)]
mod checkout;
#[cfg(test)]
mod client;
#[cfg(test)]
mod cluster;
#[cfg(test)]
mod command_line;
#[cfg(test)]
mod completed;
#[cfg(test)]
mod copy;
#[cfg(test)]
mod cutover;
#[cfg(test)]
mod data_directory;
#[cfg(test)]
mod dead_letter_causes;
#[cfg(test)]
mod dead_letter_sink;
#[cfg(test)]
mod dead_letters;
#[cfg(test)]
mod delivery;
#[cfg(test)]
mod differential;
#[cfg(test)]
mod documents;
#[cfg(test)]
mod draining;
#[cfg(test)]
mod editions;
#[cfg(test)]
mod error_messages;
#[cfg(test)]
mod examples;
#[cfg(test)]
mod fault_isolation;
#[cfg(test)]
mod file_sink_kills;
#[cfg(test)]
mod from_start;
#[cfg(test)]
mod full_disk;
#[cfg(test)]
mod going_back;
#[cfg(test)]
mod history;
#[cfg(test)]
mod http;
#[cfg(test)]
mod idempotency;
mod importing;
#[cfg(test)]
mod incoming;
#[cfg(test)]
mod input_validation;
mod inspection;
#[cfg(test)]
mod jobs;
#[cfg(test)]
mod leaks;
#[cfg(test)]
mod manual;
#[cfg(test)]
mod message_outcomes;
#[cfg(test)]
mod mirrors;
#[cfg(test)]
mod monitoring;
mod multiple_sources;
#[cfg(test)]
mod operations;
#[cfg(test)]
mod own_output;
#[cfg(test)]
mod packaging;
#[cfg(test)]
mod parquet;
#[cfg(test)]
mod platform;
#[cfg(test)]
mod privileges;
#[cfg(test)]
mod process;
#[cfg(test)]
mod queue;
#[cfg(test)]
mod redis;
#[cfg(test)]
mod reference;
#[cfg(test)]
mod released;
#[cfg(test)]
mod remote_buffer;
#[cfg(test)]
mod repairs;
#[cfg(test)]
mod restoring;
#[cfg(test)]
mod security;
#[cfg(test)]
mod short_form;
#[cfg(test)]
mod shutdown;
#[cfg(test)]
mod sweep_postgres;
#[cfg(test)]
mod terminal;
#[cfg(test)]
mod test_message;
#[cfg(test)]
mod tls;
mod tracing;
#[cfg(test)]
mod unsorted_input;
#[cfg(test)]
mod validation;
#[cfg(test)]
mod values;
#[cfg(test)]
mod verify;
#[cfg(test)]
mod web_apis;
#[cfg(test)]
mod webhook_rows;
