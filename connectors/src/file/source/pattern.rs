//! Which names a pattern means.

/// Ends of the names that programs give to files which they are still writing.
const UNFINISHED_ENDS: [&str; 9] = [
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
/// Beginnings of the names of files that stand beside one which is open in an office program or an editor.
const BESIDE_BEGINS: [&str; 2] = ["~$", "#"];

/// A pattern of letters, `*` and `?`; large and small letters are the same.
#[derive(Clone, Debug)]
pub(super) struct Pattern(Vec<char>);

/// Ordinary files of one directory that are vetted. They are where their directory is, so only a few names can matter.
const VETTED_FILES_MAX: usize = 1_000;

/// Lists the files that a pattern matches now, for the check of privileges: all symbolic links, and some ordinary files.
pub(crate) fn files_to_vet(directory: &std::path::Path, pattern: &str) -> Vec<std::path::PathBuf> {
    let pattern = Pattern::new(pattern);
    let entries = std::fs::read_dir(directory).into_iter().flatten().flatten();
    let mut ordinary = 0;
    let vetted = entries.filter(|entry| {
        if !entry
            .file_name()
            .to_str()
            .is_some_and(|name| pattern.means(name))
        {
            return false;
        }
        let is_link = entry.file_type().is_ok_and(|kind| kind.is_symlink());
        ordinary += usize::from(!is_link);
        is_link || ordinary <= VETTED_FILES_MAX
    });
    vetted.map(|entry| entry.path()).collect()
}

impl Pattern {
    pub(super) fn new(text: &str) -> Self {
        Self(letters(text))
    }

    /// Returns whether a name is meant. Hidden files, and those that a program is still writing under a name for
    /// the time being, are meant only where the pattern itself spells that out.
    pub(super) fn means(&self, name: &str) -> bool {
        let name = letters(name);
        self.fits(&name) && !self.passes_over(&name)
    }

    fn passes_over(&self, name: &[char]) -> bool {
        let begins = |begin: &str| {
            let begin = letters(begin);
            name.starts_with(&begin) && !self.0.starts_with(&begin)
        };
        let ends = |end: &str| {
            let end = letters(end);
            name.ends_with(&end) && !self.0.ends_with(&end)
        };
        begins(".")
            || BESIDE_BEGINS.into_iter().any(begins)
            || UNFINISHED_ENDS.into_iter().any(ends)
    }

    fn fits(&self, name: &[char]) -> bool {
        let (mut p, mut n) = (0, 0);
        // Where to go on when what follows the last star does not fit.
        let mut star: Option<(usize, usize)> = None;
        while n < name.len() {
            match self.0.get(p) {
                Some('*') => {
                    star = Some((p, n));
                    p += 1;
                }
                Some(&letter) if letter == '?' || letter == name[n] => {
                    p += 1;
                    n += 1;
                }
                _ => {
                    let Some((at, from)) = star else {
                        return false;
                    };
                    star = Some((at, from + 1));
                    p = at + 1;
                    n = from + 1;
                }
            }
        }
        self.0[p..].iter().all(|&letter| letter == '*')
    }
}

fn letters(text: &str) -> Vec<char> {
    text.chars().flat_map(char::to_lowercase).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_fit_patterns() {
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
                Pattern::new(pattern).means(name),
                expected,
                "{pattern} {name}"
            );
        }
    }

    #[test]
    fn hidden_files_and_unfinished_copies_are_meant_only_by_name() {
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
                Pattern::new(pattern).means(name),
                expected,
                "{pattern} {name}"
            );
        }
    }
}
