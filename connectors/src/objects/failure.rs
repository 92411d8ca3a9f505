//! What a failure of a service means, and what to do about it.

use std::error::Error;

use hermod_sdk::{ConnectorError, ErrorKind};
use http::StatusCode;

use super::wire::Refusal;
use crate::connection::proxy::failure_kind;

/// Returns the refusal that an error was made of, if a service has answered at all.
pub(super) fn refusal(error: &object_store::Error) -> Option<&Refusal> {
    causes(error).find_map(|cause| cause.downcast_ref())
}

/// Whether the object has to be restored from an archive tier before it can be read.
pub(super) fn is_archived(error: &object_store::Error) -> bool {
    // The library keeps Azure's status 409 as text.
    let text = error.to_string();
    refusal(error).is_some_and(|refusal| refusal.code == "InvalidObjectState")
        || ["BlobArchived", "BlobBeingRehydrated"]
            .iter()
            .any(|code| text.contains(&format!("<Code>{code}</Code>")))
}

/// Whether the service refuses a request in a way that may concern only its object: an ACL, a policy or an encryption key.
pub(super) fn may_concern_one_object(error: &object_store::Error) -> bool {
    let is_conflict = matches!(error, object_store::Error::AlreadyExists { .. });
    is_conflict
        || refusal(error).is_some_and(|refusal| {
            matches!(
                refusal.status,
                StatusCode::BAD_REQUEST | StatusCode::FORBIDDEN
            ) && ![
                "RequestTimeout",
                "KMS.ThrottlingException",
                "ThrottlingException",
            ]
            .contains(&&*refusal.code)
        })
}

fn causes<'a>(error: &'a (dyn Error + 'static)) -> impl Iterator<Item = &'a (dyn Error + 'static)> {
    std::iter::successors(Some(error), |error| {
        let error: &'a (dyn Error + 'static) = *error;
        error.source()
    })
}

/// Makes an error of what went wrong while `doing` something in a bucket, as in `writing `a.json``.
pub(super) fn failure(bucket: &str, doing: &str, error: &object_store::Error) -> ConnectorError {
    if let Some(refusal) = refusal(error) {
        return refused(bucket, doing, refusal);
    }
    let message = match error {
        object_store::Error::NotFound { .. } => format!("{doing}: there is no such object"),
        object_store::Error::Precondition { .. } => {
            format!("{doing}: the object was replaced meanwhile")
        }
        _ => match causes(error).find_map(|cause| cause.downcast_ref::<reqwest::Error>()) {
            Some(cause) if cause.is_timeout() => {
                format!("{doing}: {bucket} has not answered in time")
            }
            Some(cause) if cause.is_connect() => format!("{bucket} cannot be reached"),
            Some(_) => format!("{doing}: the connection to {bucket} broke"),
            None => {
                let last = causes(error).last().map(ToString::to_string);
                format!("{doing}: {}", last.unwrap_or_default())
            }
        },
    };
    let failure = ConnectorError::new(failure_kind(error), message);
    // The library's own words hold the whole address; the last ones say why.
    match causes(error).last() {
        Some(last) => failure.with_source(last.to_string()),
        None => failure,
    }
}

fn refused(bucket: &str, doing: &str, refusal: &Refusal) -> ConnectorError {
    let Refusal {
        status,
        code,
        message,
        region,
    } = refusal;
    let new = ConnectorError::new;
    if let Some(region) = region
        && (status.is_redirection() || status.is_client_error())
        && !matches!(*status, StatusCode::FORBIDDEN | StatusCode::UNAUTHORIZED)
    {
        let message = format!(
            "{bucket} is in the region `{region}`, and the configuration names another one"
        );
        return new(ErrorKind::Auth, message).with_mend(format!("`region: {region}`"));
    }
    if refusal.is_about_bucket() {
        let message = format!("{bucket} does not exist");
        return new(ErrorKind::Unavailable, message)
            .with_mend("make it, or correct its name; then it goes on by itself");
    }
    let said = match (code.is_empty(), message.is_empty()) {
        (true, _) => status.to_string(),
        (false, true) => format!("{status}, `{code}`"),
        (false, false) => format!("{status}, `{code}`: {}", message.trim_end_matches('.')),
    };
    let answered = |kind| new(kind, format!("{doing}: {bucket} has answered {said}"));
    let (kind, mend) = match (&**code, *status) {
        ("RequestTimeTooSkewed", _) => {
            let message = format!(
                "this machine's clock is more than 15 minutes off that of {bucket}, which therefore takes no request"
            );
            return new(ErrorKind::Unavailable, message).with_mend("set the machine's clock");
        }
        ("InvalidAccessKeyId", _) => (ErrorKind::Auth, "correct `access_key`"),
        ("SignatureDoesNotMatch" | "AuthenticationFailed", _) => {
            (ErrorKind::Auth, "correct the secret key")
        }
        ("InvalidObjectState", _) => (
            ErrorKind::Unavailable,
            "restore the object from its archive tier, or set `on_trouble: skip`",
        ),
        (
            "ExpiredToken"
            | "TokenRefreshRequired"
            | "InvalidToken"
            | "InvalidAuthenticationInfo"
            | "AuthorizationHeaderMalformed",
            _,
        ) => (ErrorKind::Auth, "give newer credentials"),
        (_, StatusCode::NOT_IMPLEMENTED) => (
            ErrorKind::Unavailable,
            "where the service knows no conditional writes, set `conditional_writes: false`",
        ),
        (_, StatusCode::PROXY_AUTHENTICATION_REQUIRED) => {
            (ErrorKind::Auth, "correct the credentials in `proxy`")
        }
        (_, StatusCode::FORBIDDEN | StatusCode::UNAUTHORIZED) => {
            (ErrorKind::Auth, "give the account the right to do this")
        }
        ("SlowDown", _) | (_, StatusCode::TOO_MANY_REQUESTS) => {
            return answered(ErrorKind::Throttled);
        }
        _ => return answered(ErrorKind::Unavailable),
    };
    answered(kind).with_mend(mend)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn report(status: u16, code: &str, region: Option<&str>) -> String {
        let refusal = Refusal {
            status: StatusCode::from_u16(status).unwrap(),
            code: code.to_owned(),
            message: String::new(),
            region: region.map(str::to_owned),
        };
        refused("bucket `b`", "writing `x`", &refusal).report()
    }

    #[test]
    fn refusals_say_what_to_do() {
        for (status, code, region, expected) in [
            (
                301,
                "PermanentRedirect",
                Some("eu-west-1"),
                "`region: eu-west-1`",
            ),
            (
                400,
                "AuthorizationHeaderMalformed",
                Some("eu-west-1"),
                "is in the region `eu-west-1`",
            ),
            (404, "NoSuchBucket", None, "bucket `b` does not exist"),
            (403, "RequestTimeTooSkewed", None, "this machine's clock"),
            (
                403,
                "InvalidAccessKeyId",
                Some("eu-west-1"),
                "correct `access_key`",
            ),
            (403, "SignatureDoesNotMatch", None, "correct the secret key"),
            (
                403,
                "AccessDenied",
                None,
                "writing `x`: bucket `b` has answered 403 Forbidden, `AccessDenied`",
            ),
            (501, "NotImplemented", None, "`conditional_writes: false`"),
            (503, "SlowDown", None, "`SlowDown`"),
        ] {
            let report = report(status, code, region);
            assert!(report.contains(expected), "{report}");
        }
    }
}
