//! Tests of the server over real sockets, with a mock node.

// The attribute tells Clippy that these modules contain only test code.
#[cfg(test)]
mod bounds;
#[cfg(test)]
mod certificate;
#[cfg(test)]
mod compatibility;
#[cfg(test)]
mod forwarding;
#[cfg(test)]
mod graphql;
#[cfg(test)]
mod grpc;
#[cfg(test)]
mod listeners;
#[cfg(test)]
mod node;
#[cfg(test)]
mod probes;
#[cfg(test)]
mod raw_http;
#[cfg(test)]
mod rest;
#[cfg(test)]
mod sse;
#[cfg(test)]
mod tls;
#[cfg(test)]
mod webhooks;
