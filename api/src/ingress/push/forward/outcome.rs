//! Parses a forwarded response so that it can be translated to another protocol.

use std::time::Duration;

use hyper::{StatusCode, header::RETRY_AFTER};
use serde_json::Value;

use super::{ForwardedResponse, invalid_response};
use crate::{ErrorCode, http::problem::HttpProblem};

/// JSON pointers to the message ID in webhook and GraphQL responses.
const ID_POINTERS: [&str; 4] = ["/id", "/ids/0", "/data/id", "/data/ids/0"];

const CODE_POINTERS: [&str; 2] = ["/code", "/errors/0/extensions/code"];

const DETAIL_POINTERS: [&str; 2] = ["/detail", "/errors/0/message"];

impl ForwardedResponse {
    /// Returns the ID of the first acknowledged message, or the error.
    pub(crate) fn outcome(&self) -> Result<String, HttpProblem> {
        let body: Value = serde_json::from_slice(&self.body).map_err(|_| invalid_response())?;
        let string_at = |pointers: &[&str]| {
            let found = pointers
                .iter()
                .find_map(|pointer| body.pointer(pointer)?.as_str());
            found.map(str::to_owned).ok_or_else(invalid_response)
        };
        if self.status == StatusCode::OK.as_u16() {
            return string_at(&ID_POINTERS);
        }
        let code_text = string_at(&CODE_POINTERS)?;
        let code = ErrorCode::ALL
            .into_iter()
            .find(|code| code.text() == code_text);
        let status = StatusCode::from_u16(self.status).ok();
        let (code, status) = code.zip(status).ok_or_else(invalid_response)?;
        let retry_after = self
            .header(&RETRY_AFTER)
            .and_then(|value| value.to_str().ok()?.parse().ok())
            .map(Duration::from_secs);
        Err(HttpProblem::new(code, status, string_at(&DETAIL_POINTERS)?).retry_after(retry_after))
    }
}
