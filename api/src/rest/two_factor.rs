//! Two-factor authentication with time-based one-time passwords (TOTP).

use std::sync::Arc;

use hermod_model::resources::{
    PasswordConfirmation, RecoveryCodesResponse, TwoFactorCodeRequest, TwoFactorEnrollment,
    TwoFactorStatus,
};
use hermod_storage::internal::AuditKind;
use hermod_storage::{
    ObjectPrecondition,
    registry::{SecondFactor, second_factor_key},
};
use hyper::StatusCode;
use rand::{TryRng as _, rngs::SysRng};
use totp_rs::{Builder, Secret, Totp};

use super::{
    context::ApiContext,
    error::{
        error_at, forbidden, invalid_at, not_found, password_problem, random_unavailable,
        unauthenticated,
    },
    request::{ApiRequest, ApiResponse, CallerCredential},
};
use crate::{
    ErrorCode,
    access::{constant_time_eq, hash_token},
    http::problem::HttpProblem,
};

/// Number of recovery codes issued.
const RECOVERY_CODE_COUNT: usize = 8;

/// Number of random bytes in a TOTP secret and in a recovery code.
const SECRET_BYTES: usize = 20;
const RECOVERY_CODE_BYTES: usize = 10;

/// Returns the caller's username. Requires a session, so that a stolen token cannot change how the
/// account signs in.
fn session_user(request: &ApiRequest) -> Result<&str, HttpProblem> {
    let caller = request.caller()?;
    match caller.credential {
        CallerCredential::Session { .. } => Ok(&caller.user),
        CallerCredential::Token | CallerCredential::Registration => Err(forbidden(
            "two-factor authentication can be changed only in a browser session, not with a token",
        )),
    }
}

/// Re-checks the password, so that the change cannot be made from an unattended browser.
async fn confirm_password(
    context: &ApiContext,
    call: &ApiRequest,
    user: &str,
) -> Result<(), HttpProblem> {
    let body: PasswordConfirmation = call.body()?;
    super::sign_in::count_attempt(context, call, user)?;
    let Some((_, stored)) = context.registry.user(user).await? else {
        return Err(unauthenticated());
    };
    let matches = context
        .passwords
        .verify(&body.password, Some(&stored.password))
        .await;
    if !matches.map_err(|error| password_problem(error, "/password"))? {
        return Err(invalid_at("/password", "the password is incorrect"));
    }
    context.login_limiter.succeeded(call.address, user);
    Ok(())
}

fn build_totp(secret: &str, user: &str) -> Option<Totp> {
    let secret = Secret::try_from_base32(secret).ok()?;
    let builder = Builder::new()
        .with_secret(secret)
        .with_issuer(Some("Hermod"));
    builder.with_account_name(user).build().ok()
}

fn random<const N: usize>() -> Result<[u8; N], HttpProblem> {
    let mut bytes = [0; N];
    SysRng
        .try_fill_bytes(&mut bytes)
        .map_err(|_| random_unavailable())?;
    Ok(bytes)
}

pub(crate) async fn state(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let active_factor = context
        .registry
        .second_factor(&request.caller()?.user)
        .await?;
    let active_factor = active_factor
        .map(|(_, factor)| factor)
        .filter(|factor| factor.active);
    Ok(ApiResponse::json(&TwoFactorStatus {
        active: active_factor.is_some(),
        spare_codes: active_factor.map_or(0, |factor| factor.spare.len()),
    }))
}

pub(crate) async fn enroll(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let user = session_user(&request)?;
    confirm_password(&context, &request, user).await?;
    let existing = context.registry.second_factor(user).await?;
    if existing.as_ref().is_some_and(|(_, factor)| factor.active) {
        let detail = "two-factor authentication is already enabled. Disable it first";
        return Err(super::error::conflict(detail));
    }
    let secret = Secret::from(&random::<SECRET_BYTES>()?[..]).to_base32();
    let uri = build_totp(&secret, user).and_then(|generator| generator.to_url().ok());
    let uri = uri
        .ok_or_else(|| not_found("two-factor authentication cannot be set up for this username"))?;
    let factor = SecondFactor {
        secret: context
            .platform
            .secrets
            .encrypt(&second_factor_key(user), &secret.as_str().into())?,
        active: false,
        last_step: 0,
        spare: Vec::new(),
    };
    let precondition = existing.map_or(ObjectPrecondition::Absent, |(version, _)| {
        ObjectPrecondition::Version(version)
    });
    let saved = context
        .registry
        .save_second_factor(user, &factor, precondition, None);
    saved.await?;
    Ok(ApiResponse::created(&TwoFactorEnrollment { secret, uri }))
}

pub(crate) async fn confirm(
    context: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let user = session_user(&call)?;
    let body: TwoFactorCodeRequest = call.body()?;
    super::sign_in::count_attempt(&context, &call, user)?;
    let Some((version, mut factor)) = context.registry.second_factor(user).await? else {
        return Err(not_found("two-factor enrollment has not been started"));
    };
    let Some(step) = verify_totp(&context, user, &factor, &body.code)? else {
        return Err(invalid_at(
            "/code",
            "the code is incorrect. Check that the device's clock is accurate",
        ));
    };
    context.login_limiter.succeeded(call.address, user);
    let mut recovery_codes = Vec::new();
    for _ in 0..RECOVERY_CODE_COUNT {
        let text = Secret::from(&random::<RECOVERY_CODE_BYTES>()?[..])
            .to_base32()
            .to_lowercase();
        let (head, tail) = text.split_at(text.len() / 2);
        recovery_codes.push(format!("{head}-{tail}"));
    }
    factor.active = true;
    factor.last_step = step;
    factor.spare = recovery_codes.iter().map(|code| hash_token(code)).collect();
    let audit = call.audit(AuditKind::UserSecondFactor);
    let precondition = ObjectPrecondition::Version(version);
    let saved = context
        .registry
        .save_second_factor(user, &factor, precondition, Some(&audit));
    saved.await?;
    Ok(ApiResponse::json(&RecoveryCodesResponse {
        spare_codes: recovery_codes,
    }))
}

pub(crate) async fn disable(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let user = session_user(&request)?;
    confirm_password(&context, &request, user).await?;
    let audit = request.audit(AuditKind::UserSecondFactorEnd);
    context.registry.delete_second_factor(user, &audit).await?;
    Ok(ApiResponse::no_content())
}

/// Resets two-factor authentication for a user who has lost both the device and the recovery codes.
pub(crate) async fn reset(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    if context.registry.user(request.id()).await?.is_none() {
        return Err(not_found("there is no such user"));
    }
    let audit = request.audit(AuditKind::UserSecondFactorReset);
    context
        .registry
        .delete_second_factor(request.id(), &audit)
        .await?;
    Ok(ApiResponse::no_content())
}

/// Returns the TOTP time step of `code` if it is valid and has not been used before.
fn verify_totp(
    context: &ApiContext,
    user: &str,
    factor: &SecondFactor,
    code: &str,
) -> Result<Option<u64>, HttpProblem> {
    let secret = context
        .platform
        .secrets
        .decrypt(&second_factor_key(user), &factor.secret)?;
    let generator = secret.as_str().and_then(|secret| build_totp(secret, user));
    let code: String = code.chars().filter(char::is_ascii_digit).collect();
    let now = crate::clock::system_time_s();
    let step = generator.and_then(|generator| generator.check(&code, now));
    Ok(step.filter(|step| *step > factor.last_step))
}

/// Verifies the second factor, if enabled, of a user whose password has been accepted.
pub(crate) async fn verify_login(
    context: &ApiContext,
    user: &str,
    code: Option<&str>,
) -> Result<(), HttpProblem> {
    let Some((version, mut factor)) = context.registry.second_factor(user).await? else {
        return Ok(());
    };
    if !factor.active {
        return Ok(());
    }
    let rejected = |detail: &str| {
        let error = error_at("/code", detail);
        HttpProblem::new(ErrorCode::SignIn, StatusCode::UNAUTHORIZED, detail).errors(vec![error])
    };
    let Some(code) = code.map(str::trim).filter(|code| !code.is_empty()) else {
        return Err(rejected("a code from your authenticator app is required"));
    };
    let hash = hash_token(&code.to_ascii_lowercase());
    if let Some(index) = factor
        .spare
        .iter()
        .position(|stored| constant_time_eq(stored, &hash))
    {
        factor.spare.remove(index);
    } else if let Some(step) = verify_totp(context, user, &factor, code)? {
        factor.last_step = step;
    } else {
        return Err(rejected("the code is incorrect or has already been used"));
    }
    // The version check ensures that only one of two concurrent logins with the same code succeeds.
    let precondition = ObjectPrecondition::Version(version);
    let saved = context
        .registry
        .save_second_factor(user, &factor, precondition, None);
    saved.await?;
    Ok(())
}
