//! Handles passwords and tokens without exposing them (I10).

use std::{
    fmt,
    fs::{File, OpenOptions},
    io::{self, BufRead, IsTerminal, Read, Write},
    path::Path,
};

use hermod_api::ErrorCode;
use rustix::termios::{LocalModes, OptionalActions, Termios, tcgetattr, tcsetattr};
use serde::{Deserialize, Deserializer};
use zeroize::Zeroizing;

use crate::error::CommandError;

/// Maximum number of bytes read for a password. The API accepts 1024 characters.
const BYTES_MAX: u64 = 8 << 10;

/// A password or token. It is redacted in debug output and zeroized on drop.
#[derive(Clone)]
pub struct ClientSecret(Zeroizing<String>);

impl ClientSecret {
    pub fn new(text: impl Into<String>) -> Self {
        Self(Zeroizing::new(text.into()))
    }

    /// Returns the plaintext.
    pub fn reveal(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for ClientSecret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("[redacted]")
    }
}

impl<'de> Deserialize<'de> for ClientSecret {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer).map(Self::new)
    }
}

/// The kind of password prompt.
#[derive(Clone, Copy)]
pub enum PasswordPrompt<'a> {
    /// Prompts for an existing password.
    Existing(&'a str),
    /// Prompts for a new password and its confirmation.
    New(&'a str),
}

/// Reads a password from the first line of `file` (`-` for standard input) if given. Otherwise
/// prompts without echo if there is a terminal, or reads standard input.
pub fn read_password(
    file: Option<&Path>,
    prompt: PasswordPrompt<'_>,
) -> Result<ClientSecret, CommandError> {
    let (label, password) = match file {
        Some(file) if file != Path::new("-") => {
            let name = format!("`{}`", file.display());
            let text = hermod_sdk::read_text(file).map(Zeroizing::new);
            let result = text.and_then(|text| first_line(text.as_bytes()));
            (name, result)
        }
        None if io::stdin().is_terminal() => ("terminal".to_owned(), prompt_password(prompt)),
        _ => ("standard input".to_owned(), first_line(io::stdin())),
    };
    let invalid = |message: String| {
        CommandError::new(ErrorCode::Configuration, message).with_hint(
            "enter the password at a terminal, or pass a file with it on the first line using `--password-file`",
        )
    };
    let password = password.map_err(|error| invalid(format!("{label}: {error}")))?;
    if password.reveal().is_empty() {
        return Err(invalid(format!("no password found in {label}")));
    }
    Ok(password)
}

fn first_line(from: impl Read) -> io::Result<ClientSecret> {
    let mut line = Zeroizing::new(String::new());
    io::BufReader::new(from.take(BYTES_MAX)).read_line(&mut line)?;
    let line = line.trim_start_matches('\u{feff}');
    Ok(ClientSecret::new(line.trim_end_matches(['\r', '\n'])))
}

fn prompt_password(prompt: PasswordPrompt<'_>) -> io::Result<ClientSecret> {
    let mut terminal = NoEchoTerminal::open()?;
    match prompt {
        PasswordPrompt::Existing(label) => terminal.prompt(label),
        PasswordPrompt::New(label) => loop {
            let first = terminal.prompt(label)?;
            let confirmation = terminal.prompt(&format!("{label} (again)"))?;
            if first.reveal() == confirmation.reveal() {
                return Ok(first);
            }
            terminal.print("the passwords do not match\n")?;
        },
    }
}

/// The terminal, with echo disabled until this value is dropped.
struct NoEchoTerminal {
    file: File,
    original: Termios,
}

impl NoEchoTerminal {
    fn open() -> io::Result<Self> {
        let file = OpenOptions::new().read(true).write(true).open("/dev/tty")?;
        let original = tcgetattr(&file)?;
        let mut no_echo = original.clone();
        // Read byte by byte with signals disabled, so that the terminal is restored after Ctrl-C.
        no_echo
            .local_modes
            .remove(LocalModes::ECHO | LocalModes::ICANON | LocalModes::ISIG);
        tcsetattr(&file, OptionalActions::Flush, &no_echo)?;
        Ok(Self { file, original })
    }

    fn print(&mut self, text: &str) -> io::Result<()> {
        self.file.write_all(text.as_bytes())
    }

    fn prompt(&mut self, label: &str) -> io::Result<ClientSecret> {
        self.print(&format!("{label}: "))?;
        let mut typed = Zeroizing::new(Vec::new());
        let mut byte = [0];
        loop {
            let is_eof = self.file.read(&mut byte)? == 0;
            match byte[0] {
                b'\r' | b'\n' => break,
                // Ctrl-C, Ctrl-D, Ctrl-\.
                3 | 4 | 28 => return Err(self.cancel()),
                _ if is_eof || typed.len() as u64 >= BYTES_MAX => return Err(self.cancel()),
                8 | 127 => backspace(&mut typed),
                // Ctrl-U.
                21 => typed.clear(),
                other => typed.push(other),
            }
        }
        self.print("\n")?;
        let text = std::str::from_utf8(&typed).map_err(|_| {
            io::Error::new(io::ErrorKind::InvalidData, "the input is not valid UTF-8")
        })?;
        Ok(ClientSecret::new(text))
    }

    fn cancel(&mut self) -> io::Error {
        // Failing to print a line break is harmless.
        drop(self.print("\n"));
        io::Error::new(io::ErrorKind::Interrupted, "canceled")
    }
}

impl Drop for NoEchoTerminal {
    fn drop(&mut self) {
        if let Err(error) = tcsetattr(&self.file, OptionalActions::Flush, &self.original) {
            tracing::debug!(%error, "cannot restore the terminal settings");
        }
    }
}

/// Removes the last character, including all of its bytes.
fn backspace(typed: &mut Vec<u8>) {
    while typed.pop().is_some_and(|byte| byte & 0xc0 == 0x80) {}
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn i10_debug_output_is_redacted() {
        let secret = ClientSecret::new("hunter2");
        assert_eq!(format!("{secret:?}"), "[redacted]");
    }

    #[test]
    fn reads_only_first_line_as_password() {
        assert_eq!(
            first_line("a b \r\nrest".as_bytes()).unwrap().reveal(),
            "a b "
        );
    }

    #[test]
    fn backspace_removes_whole_character() {
        let mut typed = "aé".as_bytes().to_vec();
        backspace(&mut typed);
        assert_eq!(typed, b"a");
        backspace(&mut typed);
        backspace(&mut typed);
        assert!(typed.is_empty());
    }
}
