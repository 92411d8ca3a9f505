//! Maps a verified identity to an account.
//!
//! Only issuer and subject identify a user (OpenID Connect Core 1.0, section 5.7). Names and email addresses can change and
//! can be chosen, so they only label a new account.

use hermod_storage::{
    Revision,
    registry::{self, AccessRole, Audit, User},
};

use super::{
    LoginFailure, SignInError,
    claims::{Claims, GroupRole},
    settings::OidcSettings,
};
use crate::{
    access::random,
    rest::{Shared, call::Call},
};

/// Returns the name of the account that the claims belong to, after creating it or updating its role.
pub(super) async fn resolve(
    shared: &Shared,
    call: &Call,
    settings: &OidcSettings,
    claims: &Claims,
) -> Result<String, SignInError> {
    let identity = claims.identity();
    let mut linked = shared.registry.users_with_identity(&identity).await?;
    // Earlier releases created another account after a rename. Disabling any of them keeps the user out.
    if let Some((_, user)) = linked.iter().find(|(_, user)| user.disabled) {
        let name = &user.username;
        let message = format!("your account `{name}` is disabled; ask an administrator");
        return Err(SignInError::new(LoginFailure::AccountDisabled, message).of_account(name));
    }
    let name = claims.username(settings.username_claim.as_deref());
    let named = linked
        .iter()
        .position(|(_, user)| Some(&user.username) == name.as_ref());
    let existing = named.map(|at| linked.remove(at)).or_else(|| linked.pop());
    let groups = claims.group_role(settings);
    let current = existing.as_ref().map(|(_, user)| user.role);
    let allowed = claims.check_email(settings);
    let role = allowed.and_then(|()| role(settings, &groups, current));
    let audit = call
        .audit("user.sign_in")
        .with("issuer", identity.issuer)
        .with("subject", identity.subject);
    let Some((version, user)) = existing else {
        return create(shared, claims, name, role?, audit).await;
    };
    let role = match role {
        Ok(role) => role,
        Err(error) => {
            let error = error.of_account(&user.username);
            if groups.is_complete && groups.highest.or(settings.default_role).is_none() {
                // The user has left every group: neither a session nor a later token without groups may keep the role.
                let demoted = User {
                    role: AccessRole::Viewer,
                    ..user
                };
                change_role(shared, demoted, (version, Some("")), audit).await?;
            }
            return Err(error);
        }
    };
    let name = user.username.clone();
    if !groups.is_complete && !settings.roles.is_empty() {
        tracing::warn!(user = name, %role, "the identity provider sent no complete list of groups; the user keeps their role");
    }
    if user.role != role {
        change_role(shared, User { role, ..user }, (version, None), audit).await?;
    }
    Ok(name)
}

/// Returns the role of a user who has the role `current`, or no account yet.
fn role(
    settings: &OidcSettings,
    groups: &GroupRole,
    current: Option<AccessRole>,
) -> Result<AccessRole, SignInError> {
    // Unknown groups are no evidence that the user has left any. Without a mapping or a default nobody has a role.
    let grants_roles = !settings.roles.is_empty() || settings.default_role.is_some();
    let kept = current.filter(|_| !groups.is_complete && grants_roles);
    let role = groups.highest.max(kept).or(settings.default_role);
    role.ok_or_else(|| {
        let message = if groups.is_complete {
            "none of your groups has a role here; ask an administrator"
        } else {
            "the identity provider did not send your groups, or you are in too many; ask an administrator to check the groups claim"
        };
        SignInError::new(LoginFailure::NoRole, message)
    })
}

async fn create(
    shared: &Shared,
    claims: &Claims,
    name: Option<String>,
    role: AccessRole,
    mut audit: Audit,
) -> Result<String, SignInError> {
    let name = name.ok_or_else(|| {
        let message = "the identity provider sent no usable user name; ask an administrator to check `username_claim`";
        SignInError::new(LoginFailure::NameUnavailable, message)
    })?;
    // Nobody knows this password: the account signs in through the provider.
    let password = random().map_err(SignInError::internal)?;
    let password = shared.passwords.hash(&name, &password).await;
    let user = User {
        username: name.clone(),
        full_name: claims.text("name").unwrap_or_default().to_owned(),
        email: claims.email().unwrap_or_default().to_owned(),
        role,
        disabled: false,
        password: password.map_err(SignInError::internal)?,
        password_changed_ms: shared.registry.store().now_ms(),
    };
    audit.user = name.as_str().into();
    let (audit, identity) = (audit.with("role", role.as_str()), claims.identity());
    let registry = &shared.registry;
    match registry
        .add_user_with_identity(&user, &identity, &audit)
        .await
    {
        Ok(_) => Ok(name),
        // I10: choosing a name never gives access to the account that has it.
        Err(registry::Error::Conflict { .. }) => {
            let message = format!(
                "there is an account `{name}` here that is not yours by this provider; ask an administrator"
            );
            Err(SignInError::new(LoginFailure::NameUnavailable, message).of_account(&name))
        }
        Err(error) => Err(error.into()),
    }
}

async fn change_role(
    shared: &Shared,
    user: User,
    (version, kept_session): (Revision, Option<&str>),
    mut audit: Audit,
) -> Result<(), SignInError> {
    audit.user = user.username.as_str().into();
    let audit = audit.with("role", user.role.as_str());
    match shared
        .registry
        .save_user(&user, version, kept_session, &audit)
        .await
    {
        Ok(_) => Ok(()),
        Err(error @ registry::Error::LastAdministrator { .. }) => {
            tracing::warn!(%error, "the provider's groups would demote the last administrator, who keeps the role");
            Ok(())
        }
        Err(error) => Err(error.into()),
    }
}
