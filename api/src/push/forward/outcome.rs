//! What an answer for a sender says, for those who tell it in other words.

use std::time::Duration;

use hyper::{StatusCode, header::RETRY_AFTER};
use serde_json::Value;

use super::{ForwardedAnswer, not_understood};
use crate::{Code, problem::Problem};

/// Where ids stand: in the words of a webhook, and in those of GraphQL.
const ID: [&str; 4] = ["/id", "/ids/0", "/data/id", "/data/ids/0"];

const CODE: [&str; 2] = ["/code", "/errors/0/extensions/code"];

const DETAIL: [&str; 2] = ["/detail", "/errors/0/message"];

impl ForwardedAnswer {
    /// Returns the id of the first message that was acknowledged, or why none was.
    pub(crate) fn outcome(&self) -> Result<String, Problem> {
        let body: Value = serde_json::from_slice(&self.body).map_err(|_| not_understood())?;
        let text = |places: &[&str]| {
            let found = places.iter().find_map(|at| body.pointer(at)?.as_str());
            found.map(str::to_owned).ok_or_else(not_understood)
        };
        if self.status == StatusCode::OK.as_u16() {
            return text(&ID);
        }
        let said = text(&CODE)?;
        let code = Code::ALL.into_iter().find(|code| code.text() == said);
        let status = StatusCode::from_u16(self.status).ok();
        let (code, status) = code.zip(status).ok_or_else(not_understood)?;
        let wait = self
            .header(&RETRY_AFTER)
            .and_then(|value| value.to_str().ok()?.parse().ok())
            .map(Duration::from_secs);
        Err(Problem::new(code, status, text(&DETAIL)?).retry_after(wait))
    }
}
