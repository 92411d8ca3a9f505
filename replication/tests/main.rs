//! Tests of the buffer groups.
