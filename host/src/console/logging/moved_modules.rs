//! Keeps log filters working that name a module by its path in a released version.

/// The released and the current beginning of a path.
const MOVED: &[(&str, &str)] = &[
    ("hermod::", "hermod_host::"),
    ("hermod::cli::copy", "hermod_copy"),
    ("hermod::platform", "hermod_platform"),
];

/// Returns the directives that apply `filter` to the moved modules.
pub(super) fn directives(filter: &str) -> Vec<String> {
    let mut released_directives: Vec<_> = filter
        .split(',')
        .filter(|directive| directive.starts_with("hermod::"))
        .map(|directive| directive.split_at(directive.find(['[', '=']).unwrap_or(directive.len())))
        .collect();
    // If two get the same target, the later one wins.
    released_directives.sort_by_key(|(target, _)| target.len());

    let mut directives = Vec::new();
    for (target, level) in released_directives {
        for (released, current) in MOVED {
            if let Some(submodule) = target.strip_prefix(released) {
                directives.push(format!("{current}{submodule}{level}"));
            } else if released.starts_with(target) {
                directives.push(format!("{current}{level}"));
            }
        }
    }
    directives
}

#[cfg(test)]
mod tests {
    use tracing::{Level, enabled};
    use tracing_subscriber::layer::SubscriberExt;

    #[test]
    fn released_module_paths_select_the_moved_modules() {
        let text = "warn,hermod::platform::scheduler=debug,hermod::cli=info,hermod::data_log=off";
        let subscriber = tracing_subscriber::registry().with(super::super::filter(text));

        tracing::subscriber::with_default(subscriber, || {
            assert!(enabled!(target: "hermod_platform::scheduler::worker", Level::DEBUG));
            assert!(!enabled!(target: "hermod_platform::cluster", Level::INFO));
            assert!(enabled!(target: "hermod_copy::guard", Level::INFO));
            assert!(!enabled!(target: "hermod_host::data_log", Level::ERROR));
        });
    }
}
