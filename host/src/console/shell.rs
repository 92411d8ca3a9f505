//! Builds commands for the user to paste into a shell.

use std::{
    ffi::OsString,
    fs, io,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};

/// Returns the absolute path, quoted as a single shell word.
pub fn quote(path: &Path) -> String {
    let path = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    let text = path.display().to_string();
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "/._-+:@%,=".contains(c);
    if text.chars().all(is_plain) {
        return text;
    }
    format!("'{}'", text.replace('\'', r"'\''"))
}

/// Returns an unused path formed by appending an extension, numbered if necessary.
pub fn unused_path(path: &Path, extension: &str) -> PathBuf {
    let numbered = |number: usize| {
        let mut name = OsString::from(path);
        name.push(format!(".{extension}"));
        if number > 1 {
            name.push(format!("-{number}"));
        }
        PathBuf::from(name)
    };
    let mut names = (1..).map(numbered);
    let free = names.find(|name| fs::symlink_metadata(name).is_err());
    free.unwrap_or_else(|| numbered(1))
}

/// Returns a command that replaces the directory `old` with `new`, keeping the old one next to it.
pub fn replace_command(old: &Path, new: &Path) -> String {
    let backup = quote(&unused_path(old, "damaged"));
    let (from, to) = (quote(new), quote(old));
    if is_same_file_system(old, new).unwrap_or(true) {
        return format!("mv {to} {backup} && mv {from} {to}");
    }
    // Copy first, so that a partial copy never ends up at the destination.
    let copy = quote(&unused_path(old, "copy"));
    format!("cp -R {from} {copy} && sync && mv {to} {backup} && mv {copy} {to}")
}

fn is_same_file_system(old: &Path, new: &Path) -> io::Result<bool> {
    Ok(fs::metadata(old)?.dev() == fs::metadata(new)?.dev())
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    #[test]
    fn quoted_path_survives_the_shell() {
        for path in ["/a/b-1.x", "/it's a $HOME; `dir`", "/ü \"q\" \\ *"] {
            let script = format!("printf %s {}", quote(Path::new(path)));
            let output = Command::new("sh").args(["-c", &script]).output().unwrap();
            assert_eq!(String::from_utf8(output.stdout).unwrap(), path);
        }
    }

    #[test]
    fn keeps_a_backup_of_every_replaced_directory() {
        let root = tempfile::tempdir().unwrap();
        let target = root.path().join("my data/it's");
        fs::create_dir_all(&target).unwrap();
        for round in 0..3 {
            fs::write(target.join("round"), round.to_string()).unwrap();
            let new = root.path().join("new one");
            fs::create_dir(&new).unwrap();
            let status = Command::new("sh")
                .args(["-ec", &replace_command(&target, &new)])
                .status();
            assert!(status.unwrap().success());
            assert!(!target.join("round").exists() && !new.exists());
        }
        for (round, backup) in ["it's.damaged", "it's.damaged-2", "it's.damaged-3"]
            .iter()
            .enumerate()
        {
            let backed_up = root.path().join("my data").join(backup).join("round");
            assert_eq!(fs::read_to_string(backed_up).unwrap(), round.to_string());
        }
    }
}
