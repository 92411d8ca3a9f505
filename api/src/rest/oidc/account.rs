//! Maps a verified identity to an account.
//!
//! Only the issuer and subject identify a user (OpenID Connect Core 1.0, section 5.7). Names and
//! email addresses are mutable and user-controlled, so they are used only to label a new account.

use hermod_storage::internal::AuditKind;
use hermod_storage::{
    Revision,
    registry::{self, AccessRole, AuditAction, User},
};

use super::{
    LoginFailure, SignInError,
    claims::{GroupRole, OidcClaims},
    settings::OidcSettings,
};
use crate::{
    access::generate_token,
    rest::{context::ApiContext, request::ApiRequest},
};

/// Returns the username for the claims, creating the account or updating its role as needed.
pub(super) async fn resolve(
    context: &ApiContext,
    request: &ApiRequest,
    settings: &OidcSettings,
    claims: &OidcClaims,
) -> Result<String, SignInError> {
    let identity = claims.identity();
    let mut linked = context.registry.users_with_identity(&identity).await?;
    // Earlier releases created a second account after a rename. Disabling any of them blocks the
    // user.
    if let Some((_, user)) = linked.iter().find(|(_, user)| user.disabled) {
        let name = &user.username;
        let message = format!("your account `{name}` is disabled. Ask an administrator");
        return Err(SignInError::new(LoginFailure::AccountDisabled, message).with_account(name));
    }
    let name = claims.username(settings.username_claim.as_deref());
    let name_match = linked
        .iter()
        .position(|(_, user)| Some(&user.username) == name.as_ref());
    let existing = name_match
        .map(|index| linked.remove(index))
        .or_else(|| linked.pop());
    let group_role = claims.group_role(settings);
    let current_role = existing.as_ref().map(|(_, user)| user.role);
    let email_check = claims.check_email(settings);
    let role = email_check.and_then(|()| effective_role(settings, &group_role, current_role));
    let audit = request
        .audit(AuditKind::UserSignIn)
        .with("issuer", identity.issuer)
        .with("subject", identity.subject);
    let Some((version, user)) = existing else {
        return create(context, claims, name, role?, audit).await;
    };
    let role = match role {
        Ok(role) => role,
        Err(error) => {
            let error = error.with_account(&user.username);
            if group_role.is_complete && group_role.highest.or(settings.default_role).is_none() {
                // The user has left every group, so neither an open session nor a later token
                // without groups may retain the role.
                let demoted = User {
                    role: AccessRole::Viewer,
                    ..user
                };
                change_role(context, demoted, version, Some(""), audit).await?;
            }
            return Err(error);
        }
    };
    let name = user.username.clone();
    if !group_role.is_complete && !settings.roles.is_empty() {
        tracing::warn!(user = name, %role, "the identity provider did not send a complete list of groups; the user keeps their role");
    }
    if user.role != role {
        change_role(context, User { role, ..user }, version, None, audit).await?;
    }
    Ok(name)
}

/// Determines a user's role. `current_role` is their existing role, or `None` for a new account.
fn effective_role(
    settings: &OidcSettings,
    group_role: &GroupRole,
    current_role: Option<AccessRole>,
) -> Result<AccessRole, SignInError> {
    // An incomplete group list does not prove that the user left a group. Without a mapping or a
    // default, no role is granted.
    let grants_roles = !settings.roles.is_empty() || settings.default_role.is_some();
    let retained_role = current_role.filter(|_| !group_role.is_complete && grants_roles);
    let role = group_role
        .highest
        .max(retained_role)
        .or(settings.default_role);
    role.ok_or_else(|| {
        let message = if group_role.is_complete {
            "none of your groups is mapped to a role. Ask an administrator"
        } else {
            "the identity provider did not send your groups, or you are in too many. Ask an administrator to check the groups claim"
        };
        SignInError::new(LoginFailure::NoRole, message)
    })
}

async fn create(
    context: &ApiContext,
    claims: &OidcClaims,
    name: Option<String>,
    role: AccessRole,
    mut audit: AuditAction,
) -> Result<String, SignInError> {
    let name = name.ok_or_else(|| {
        let message = "the identity provider did not send a usable username. Ask an administrator to check `username_claim`";
        SignInError::new(LoginFailure::NameUnavailable, message)
    })?;
    // The password is random and discarded, because the account signs in through the provider.
    let password = generate_token().map_err(SignInError::internal)?;
    let password = context.passwords.hash(&name, &password).await;
    let user = User {
        username: name.clone(),
        full_name: claims.text("name").unwrap_or_default().to_owned(),
        email: claims.email().unwrap_or_default().to_owned(),
        role,
        disabled: false,
        password: password.map_err(SignInError::internal)?,
        password_changed_ms: context.registry.store().now_ms(),
    };
    audit.user = name.as_str().into();
    let (audit, identity) = (audit.with("role", role.as_str()), claims.identity());
    let registry = &context.registry;
    match registry
        .add_user_with_identity(&user, &identity, &audit)
        .await
    {
        Ok(_) => Ok(name),
        // I10: choosing a username must never grant access to an existing account with that name.
        Err(registry::RegistryError::Conflict { .. }) => {
            let message = format!(
                "an account named `{name}` already exists and is not linked to your identity at \
                 this provider. Ask an administrator"
            );
            Err(SignInError::new(LoginFailure::NameUnavailable, message).with_account(&name))
        }
        Err(error) => Err(error.into()),
    }
}

async fn change_role(
    context: &ApiContext,
    user: User,
    version: Revision,
    kept_session: Option<&str>,
    mut audit: AuditAction,
) -> Result<(), SignInError> {
    audit.user = user.username.as_str().into();
    let audit = audit.with("role", user.role.as_str());
    match context
        .registry
        .save_user(&user, version, kept_session, &audit)
        .await
    {
        Ok(_) => Ok(()),
        Err(error @ registry::RegistryError::LastAdministrator { .. }) => {
            tracing::warn!(%error, "the provider's groups would demote the last administrator, who keeps the role");
            Ok(())
        }
        Err(error) => Err(error.into()),
    }
}
