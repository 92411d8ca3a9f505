//! Embeds the web UI and the error code pages.

#[path = "../api/build/embed.rs"]
mod embed;

fn main() -> std::io::Result<()> {
    embed::write_assets()
}
