//! Everything that exists only for programs written against released versions.

mod methods;
