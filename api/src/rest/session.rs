//! Setting up, logging in and out, and one's own account.

use std::{sync::Arc, time::Duration};

use hermod_storage::{
    Expect, Key, Kind, Read,
    registry::{self, AccessRole, Session, User},
};
use hyper::{StatusCode, header::SET_COOKIE};

use super::{
    Shared,
    call::{Call, Proof, Reply},
    factor,
    failure::{invalid_at, password, sign_in, stale},
    identity::{COOKIE_NAME, SESSION_MS},
    login_audit::{self, FailedLogin, LoginFailure},
    oidc,
    route::Access,
    routes,
    scope::Scopes,
    shape::{Login, Me, PasswordChange, Setup, SetupState},
};
use crate::{
    Code,
    access::{administrator, csrf_of, hash_of, is_username, random, same},
    problem::Problem,
};

/// The name under which attempts at the setup are counted; no user's.
const SETUP_NAME: &str = "SETUP";

pub(crate) async fn state(shared: Arc<Shared>, _: Call) -> Result<Reply, Problem> {
    let needed = !shared.registry.is_set_up().await?;
    let sign_in_with = oidc::name(&shared).await;
    Ok(Reply::json(&SetupState {
        needed,
        sign_in_with,
    }))
}

pub(crate) async fn setup(shared: Arc<Shared>, call: Call) -> Result<Reply, Problem> {
    let given: Setup = call.body()?;
    if shared.registry.is_set_up().await? {
        return Err(registry::Error::SetUp.into());
    }
    attempt(&shared, &call, SETUP_NAME)?;
    let now_ms = shared.registry.store().now_ms();
    let kept = shared.registry.setup_token().await?;
    let fits = kept
        .is_some_and(|kept| same(&kept.hash, &hash_of(&given.token)) && now_ms < kept.expires_ms);
    if !fits {
        return Err(registry::Error::SetupToken.into());
    }
    if !is_username(&given.username) {
        return Err(invalid_at("/username", "a name has a letter or digit"));
    }
    let hashed = shared
        .passwords
        .hash(&given.username, &given.password)
        .await;
    let hashed = hashed.map_err(|error| password(error, "/password"))?;
    let user = administrator(&given.username, &given.full_name, hashed, now_ms);
    let audit = call.audit("platform.setup");
    shared
        .registry
        .make_first_administrator(&user, &audit)
        .await?;
    shared.attempts.succeeded(call.address, SETUP_NAME);
    opened(
        &shared,
        &call,
        (&given.username, Expect::Present),
        StatusCode::CREATED,
    )
    .await
}

pub(crate) async fn login(shared: Arc<Shared>, call: Call) -> Result<Reply, Problem> {
    let given: Login = call.body()?;
    let name = given.username.to_ascii_lowercase();
    if let Err(locked) = attempt(&shared, &call, &name) {
        retry_locked_out(&shared, &call, &name, locked).await?;
    }
    let known = if is_username(&name) {
        shared.registry.user(&name).await?
    } else {
        None
    };
    let account = known
        .as_ref()
        .map_or(Expect::Present, |(version, _)| Expect::Version(*version));
    let known = known.map(|(_, user)| user);
    let enabled = known.as_ref().filter(|user| !user.disabled);
    let kept = enabled.map(|user| &user.password);
    let fits = shared.passwords.fits(&given.password, kept).await;
    if !fits.map_err(|error| password(error, "/password"))? {
        let reason = match &known {
            None => LoginFailure::UnknownUser,
            Some(user) if user.disabled => LoginFailure::AccountDisabled,
            Some(_) => LoginFailure::WrongPassword,
        };
        let account = known.as_ref().map(|user| user.username.as_str());
        login_audit::record(&shared, &call, FailedLogin::password(reason, account)).await;
        let detail = "name and password do not fit";
        return Err(Problem::new(Code::SignIn, StatusCode::UNAUTHORIZED, detail));
    }
    let code = given.code.as_deref().filter(|code| !code.trim().is_empty());
    if let Err(problem) = factor::ask(&shared, &name, code).await {
        // Being asked for the code is the normal first step of a login, not a failure.
        if code.is_some() && problem.status() == StatusCode::UNAUTHORIZED {
            let failed = FailedLogin::password(LoginFailure::WrongSecondFactor, Some(&name));
            login_audit::record(&shared, &call, failed).await;
        }
        return Err(problem);
    }
    shared.attempts.succeeded(call.address, &name);
    opened(&shared, &call, (&name, account), StatusCode::OK).await
}

/// Lifts a lockout that predates the account's current password, so that a reset takes effect at once on every node.
/// Otherwise audits the attempt and returns `locked`.
async fn retry_locked_out(
    shared: &Shared,
    call: &Call,
    name: &str,
    locked: Problem,
) -> Result<(), Problem> {
    let store = shared.registry.store();
    // A local read: attempts during a lockout are unlimited and must stay cheap.
    let object = store.get(&Key::new(Kind::User, name), Read::Local).await;
    let object = object.ok().flatten();
    let user = object.and_then(|object| serde_json::from_slice::<User>(&object.document).ok());
    if let Some(user) = &user
        && let Some(age_ms) = store.now_ms().checked_sub(user.password_changed_ms)
    {
        let age = Duration::from_millis(age_ms);
        shared.attempts.password_replaced(name, age);
        if attempt(shared, call, name).is_ok() {
            return Ok(());
        }
    }
    let failed = FailedLogin::password(LoginFailure::LockedOut, user.map(|_| name));
    login_audit::record(shared, call, failed).await;
    Err(locked)
}

/// I9: guesses are counted, in a table that is bounded.
pub(super) fn attempt(shared: &Shared, call: &Call, name: &str) -> Result<(), Problem> {
    shared.attempts.begin(call.address, name).map_err(|wait| {
        let status = StatusCode::TOO_MANY_REQUESTS;
        Problem::new(
            Code::TooManyAttempts,
            status,
            "too many attempts have failed",
        )
        .retry_after(Some(wait))
    })
}

/// Opens a session if the account is still as expected; returns its cookie, and its token.
pub(super) async fn open(
    shared: &Shared,
    call: &Call,
    (user, account): (&str, Expect),
) -> Result<(String, String), Problem> {
    let token = random().map_err(|_| {
        let detail = "the system has no random numbers";
        Problem::new(
            Code::NodeUnavailable,
            StatusCode::SERVICE_UNAVAILABLE,
            detail,
        )
        .retry_after(Some(Duration::from_secs(1)))
    })?;
    let now_ms = shared.registry.store().now_ms();
    let session = Session {
        created_ms: now_ms,
        seen_ms: now_ms,
        address: call.address.to_string(),
    };
    let mut audit = call.audit("user.login");
    audit.user = user.into();
    let (registry, hash) = (&shared.registry, hash_of(&token));
    match registry
        .open_session_if((user, account), &hash, &session, &audit)
        .await
    {
        // I10: the password was replaced while it was being checked.
        Err(registry::Error::Conflict { .. }) => return Err(sign_in()),
        opened => opened?,
    };
    let cookie = cookie(
        &format!("{user}:{token}"),
        SESSION_MS / 1000,
        secure(shared, call),
    );
    Ok((cookie, token))
}

/// Opens a session and answers with its cookie.
async fn opened(
    shared: &Shared,
    call: &Call,
    (user, account): (&str, Expect),
    status: StatusCode,
) -> Result<Reply, Problem> {
    let (cookie, token) = open(shared, call, (user, account)).await?;
    let Some((_, known)) = shared.registry.user(user).await? else {
        return Err(sign_in());
    };
    let me = me_of(
        &known.username,
        &known.full_name,
        known.role,
        &Scopes::default(),
        Some(csrf_of(&token)),
    );
    let reply = match status {
        StatusCode::CREATED => Reply::made(&me),
        _ => Reply::json(&me),
    };
    Ok(reply.header(SET_COOKIE, &cookie))
}

pub(super) fn secure(shared: &Shared, call: &Call) -> bool {
    call.https || shared.options.hsts
}

/// Strict keeps the cookie out of every request that another site causes. Our pages are public, and what they ask for
/// is asked from themselves, so a link from elsewhere still finds its reader signed in.
fn cookie(value: &str, seconds: u64, secure: bool) -> String {
    let secure = if secure { "; Secure" } else { "" };
    format!(
        "{COOKIE_NAME}={value}; Path=/api; Max-Age={seconds}; HttpOnly; SameSite=Strict{secure}"
    )
}

pub(crate) async fn logout(shared: Arc<Shared>, call: Call) -> Result<Reply, Problem> {
    let caller = call.caller()?;
    if let Proof::Session { hash, .. } = &caller.proof {
        let audit = call.audit("user.logout");
        shared
            .registry
            .close_session(&caller.user, hash, &audit)
            .await?;
    }
    let gone = cookie("", 0, secure(&shared, &call));
    Ok(Reply::done().header(SET_COOKIE, &gone))
}

pub(crate) async fn logout_everywhere(shared: Arc<Shared>, call: Call) -> Result<Reply, Problem> {
    let audit = call.audit("user.logout_everywhere");
    shared
        .registry
        .close_sessions(&call.caller()?.user, &audit)
        .await?;
    let gone = cookie("", 0, secure(&shared, &call));
    Ok(Reply::done().header(SET_COOKIE, &gone))
}

pub(crate) async fn me(shared: Arc<Shared>, call: Call) -> Result<Reply, Problem> {
    let caller = call.caller()?;
    let Some((_, user)) = shared.registry.user(&caller.user).await? else {
        return Err(sign_in());
    };
    let csrf = match &caller.proof {
        Proof::Session { csrf, .. } => Some(csrf.clone()),
        Proof::Token | Proof::Registration => None,
    };
    Ok(Reply::json(&me_of(
        &user.username,
        &user.full_name,
        caller.role,
        &caller.scopes,
        csrf,
    )))
}

fn me_of(
    username: &str,
    full_name: &str,
    role: AccessRole,
    scopes: &Scopes,
    csrf: Option<String>,
) -> Me {
    let allowed = |access| match access {
        Access::Public | Access::Own => true,
        Access::Role(needed) => role >= needed,
        Access::Registration => role >= AccessRole::Administrator,
    };
    let routes = routes::routes();
    let capable = routes.iter().filter(|route| {
        allowed(route.access) && (route.access == Access::Public || scopes.hold(route))
    });
    Me {
        username: username.to_owned(),
        full_name: full_name.to_owned(),
        role: role.into(),
        csrf_token: csrf,
        capabilities: capable.map(|route| route.id.to_owned()).collect(),
    }
}

pub(crate) async fn change_password(shared: Arc<Shared>, call: Call) -> Result<Reply, Problem> {
    let given: PasswordChange = call.body()?;
    let caller = call.caller()?;
    // A token that got into wrong hands must not become the account.
    let Proof::Session { hash, .. } = &caller.proof else {
        return Err(super::failure::forbidden(
            "a password is changed in a session, not with a token",
        ));
    };
    attempt(&shared, &call, &caller.user)?;
    let Some((version, mut user)) = shared.registry.user(&caller.user).await? else {
        return Err(sign_in());
    };
    let fits = shared
        .passwords
        .fits(&given.current, Some(&user.password))
        .await;
    if !fits.map_err(|error| password(error, "/current"))? {
        return Err(invalid_at("/current", "the present password is another"));
    }
    shared.attempts.succeeded(call.address, &caller.user);
    let hashed = shared.passwords.hash(&user.username, &given.new).await;
    user.password = hashed.map_err(|error| password(error, "/new"))?;
    user.password_changed_ms = shared.registry.store().now_ms();
    let audit = call.audit("user.password");
    let saved = shared
        .registry
        .save_user(&user, version, Some(hash), &audit)
        .await;
    saved.map_err(stale)?;
    Ok(Reply::done())
}
