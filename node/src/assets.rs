//! The web UI and the error code pages, which the build script embeds.

use hermod_api::internal::assets;

pub(crate) fn supply() {
    const EMBEDDED: assets::Assets = include!(concat!(env!("OUT_DIR"), "/assets.rs"));
    EMBEDDED.supply();
}
