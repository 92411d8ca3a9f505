//! Bulk correction of dead letters: a VRL program that runs on each one before it is replayed.

use bytes::Bytes;
use hermod_language::{Program, ProgramOutcome, ProgramPurpose};

use super::DeadLetter;

/// Salt that keeps this program's masked values distinct from those of other programs.
const SALT: &str = "dead letters";

/// A program that corrects payloads.
pub struct DeadLetterCorrection(Program);

impl DeadLetterCorrection {
    /// Compiles a program.
    ///
    /// # Errors
    /// Returns the compile errors with their locations.
    pub fn compile(text: &str) -> Result<Self, String> {
        match Program::compile(text, ProgramPurpose::Change, SALT) {
            Ok(program) => Ok(Self(program)),
            Err(errors) => {
                let errors: Vec<_> = errors.0.iter().map(ToString::to_string).collect();
                Err(errors.join("; "))
            }
        }
    }

    /// Returns the corrected payload to replay a dead letter with.
    ///
    /// # Errors
    /// Fails if the program raises an error or drops the message. The dead letter is left
    /// unchanged.
    pub fn apply(&self, dead_letter: &DeadLetter) -> Result<Bytes, String> {
        let mut message = dead_letter.message.clone();
        match self.0.change(&mut message) {
            Ok(ProgramOutcome::GoesOn) => Ok(message.payload.bytes()),
            Ok(_) => {
                Err("the program dropped the message. Discard the dead letter instead".to_owned())
            }
            Err(error) => Err(error.0),
        }
    }
}
