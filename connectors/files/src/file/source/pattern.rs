//! File name pattern matching.

/// Suffixes that applications give to files they are still writing.
const TEMPORARY_SUFFIXES: [&str; 9] = [
    "~",
    ".tmp",
    ".temp",
    ".part",
    ".partial",
    ".filepart",
    ".crdownload",
    ".download",
    ".swp",
];
/// Prefixes of the lock and autosave files that office applications and editors create next to an
/// open file.
const LOCK_FILE_PREFIXES: [&str; 2] = ["~$", "#"];

/// A case-insensitive glob with the wildcards `*` and `?`.
#[derive(Clone, Debug)]
pub(super) struct FileNamePattern(Vec<char>);

impl FileNamePattern {
    pub(super) fn new(text: &str) -> Self {
        Self(lowercase_chars(text))
    }

    /// Returns whether the pattern selects `name`. Hidden and temporary files are selected only if
    /// the pattern spells out their prefix or suffix.
    pub(super) fn matches(&self, name: &str) -> bool {
        let name = lowercase_chars(name);
        self.matches_glob(&name) && !self.excludes(&name)
    }

    fn excludes(&self, name: &[char]) -> bool {
        let has_prefix = |prefix: &str| {
            let prefix = lowercase_chars(prefix);
            name.starts_with(&prefix) && !self.0.starts_with(&prefix)
        };
        let has_suffix = |suffix: &str| {
            let suffix = lowercase_chars(suffix);
            name.ends_with(&suffix) && !self.0.ends_with(&suffix)
        };
        has_prefix(".")
            || LOCK_FILE_PREFIXES.into_iter().any(has_prefix)
            || TEMPORARY_SUFFIXES.into_iter().any(has_suffix)
    }

    fn matches_glob(&self, name: &[char]) -> bool {
        let (mut p, mut n) = (0, 0);
        // Where to backtrack to if the part after the last `*` does not match.
        let mut star: Option<(usize, usize)> = None;
        while n < name.len() {
            match self.0.get(p) {
                Some('*') => {
                    star = Some((p, n));
                    p += 1;
                }
                Some(&c) if c == '?' || c == name[n] => {
                    p += 1;
                    n += 1;
                }
                _ => {
                    let Some((star_index, name_index)) = star else {
                        return false;
                    };
                    star = Some((star_index, name_index + 1));
                    p = star_index + 1;
                    n = name_index + 1;
                }
            }
        }
        self.0[p..].iter().all(|&c| c == '*')
    }
}

fn lowercase_chars(text: &str) -> Vec<char> {
    text.chars().flat_map(char::to_lowercase).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn matches_wildcards_case_insensitively() {
        for (pattern, name, expected) in [
            ("*.log", "a.log", true),
            ("*.log", "a.log.1", false),
            ("a?c*e", "abcde", true),
            ("a?c*e", "acde", false),
            ("*a*b*", "xxaxxbxx", true),
            ("*ab", "aab", true),
            ("?.csv", "ü.csv", true),
            ("*.csv", "B.CSV", true),
            ("Ä*", "ärger", true),
        ] {
            assert_eq!(
                FileNamePattern::new(pattern).matches(name),
                expected,
                "{pattern} {name}"
            );
        }
    }

    #[test]
    fn hidden_and_temporary_files_match_only_explicitly() {
        for (pattern, name, expected) in [
            ("*.log", ".log", false),
            ("*", ".orders.csv.Xa3k", false),
            (".*", ".orders", true),
            (".orders*", ".orders.csv", true),
            ("*.csv", "~$orders.csv", false),
            ("*", "#orders#", false),
            ("#*", "#orders#", true),
            ("*", "orders.csv~", false),
            ("*", "orders.csv.part", false),
            ("*", "orders.csv.TMP", false),
            ("*.tmp", "orders.csv.tmp", true),
            ("*", "orders.csv", true),
        ] {
            assert_eq!(
                FileNamePattern::new(pattern).matches(name),
                expected,
                "{pattern} {name}"
            );
        }
    }
}
