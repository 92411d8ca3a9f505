//! The binary as people use it: real processes, real sockets, real signals.

// The attribute tells clippy that these modules are tests as a whole.
#[cfg(test)]
mod authentication;
#[cfg(test)]
mod bad_input;
#[cfg(test)]
mod causes;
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
mod dead_letter_sink;
#[cfg(test)]
mod dead_letters;
#[cfg(test)]
mod delivery;
#[cfg(test)]
mod directory;
#[cfg(test)]
mod documents;
#[cfg(test)]
mod draining;
#[cfg(test)]
mod examples;
#[cfg(test)]
mod fault_isolation;
#[cfg(test)]
mod full_disk;
#[cfg(test)]
mod http;
#[cfg(test)]
mod importing;
#[cfg(test)]
mod incoming;
#[cfg(test)]
mod input_validation;
#[cfg(test)]
mod jobs;
#[cfg(test)]
mod journal;
mod looking;
#[cfg(test)]
mod manual;
#[cfg(test)]
mod monitoring;
#[cfg(test)]
mod operations;
#[cfg(test)]
mod packaging;
#[cfg(test)]
mod past;
#[cfg(test)]
mod platform;
#[cfg(test)]
mod privileges;
#[cfg(test)]
mod process;
#[cfg(test)]
mod redis;
#[cfg(test)]
mod reference;
#[cfg(test)]
mod released;
#[cfg(test)]
mod repairs;
#[cfg(test)]
mod restoring;
#[cfg(test)]
mod security;
mod several;
#[cfg(test)]
mod stopping;
#[cfg(test)]
mod sweep_postgres;
#[cfg(test)]
mod test_message;
#[cfg(test)]
mod tls;
mod tracing;
