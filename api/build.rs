//! Embeds the web UI and the error code pages, unless the program supplies them.

#[path = "build/embed.rs"]
mod embed;

fn main() -> std::io::Result<()> {
    println!("cargo::rerun-if-changed=build");
    if std::env::var_os("CARGO_FEATURE_SUPPLIED_ASSETS").is_some() {
        return Ok(());
    }
    embed::write_assets()
}
