//! What people show beside their password, and who vouches for them elsewhere.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{Audit, Error, Registry, User, decode, encode};
use crate::{Expect, Key, Kind, Read, Revision, Transaction};

/// Prefix of the settings that link a user name to an [`Identity`].
const IDENTITIES: &str = ".identity/";

/// A second factor: codes that change with the time.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SecondFactor {
    /// What the codes are made of, sealed.
    pub secret: Value,
    /// Whether its owner has shown that they have it; before that it is not asked for.
    pub active: bool,
    /// The step of the last code that was taken: none is taken twice.
    #[serde(default)]
    pub last_step: u64,
    /// Hashes of codes for who has lost the device, each good for once.
    #[serde(default)]
    pub spare: Vec<String>,
}

/// Who a person is to a provider of identities.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Identity {
    /// The provider.
    pub issuer: String,
    /// What it calls them, for ever.
    pub subject: String,
}

/// Returns where a person's second factor is kept.
pub fn factor_key(user: &str) -> Key {
    Key::new(Kind::Setting, format!(".second-factor/{user}"))
}

/// Returns where it is kept who vouches for a person.
pub(super) fn identity_key(user: &str) -> Key {
    Key::new(Kind::Setting, format!("{IDENTITIES}{user}"))
}

/// Adds the removal of everything that belongs to a person's account.
pub(super) fn without(transaction: Transaction, user: &str) -> Transaction {
    let transaction = transaction.delete(factor_key(user), Expect::Any);
    transaction.delete(identity_key(user), Expect::Any)
}

impl Registry {
    /// Returns a person's second factor, and the version of its object.
    pub async fn second_factor(
        &self,
        user: &str,
    ) -> Result<Option<(Revision, SecondFactor)>, Error> {
        let object = self.store.get(&factor_key(user), Read::Latest).await?;
        let object = object.map(|object| Ok((object.version, decode(&object)?)));
        object.transpose()
    }

    /// Keeps a person's second factor; without an audit nothing is journaled (a code that was taken).
    pub async fn save_second_factor(
        &self,
        user: &str,
        factor: &SecondFactor,
        expect: Expect,
        audit: Option<&Audit>,
    ) -> Result<Revision, Error> {
        let mut transaction = Transaction::new().put(factor_key(user), expect, encode(factor));
        if let Some(audit) = audit {
            transaction = transaction.record(audit.draft(&Key::new(Kind::User, user)));
        }
        self.commit(transaction).await
    }

    /// Removes a person's second factor.
    pub async fn delete_second_factor(&self, user: &str, audit: &Audit) -> Result<Revision, Error> {
        let transaction = Transaction::new()
            .delete(factor_key(user), Expect::Any)
            .record(audit.draft(&Key::new(Kind::User, user)));
        self.commit(transaction).await
    }

    /// Returns who vouches for a person.
    pub async fn identity(&self, user: &str) -> Result<Option<Identity>, Error> {
        let object = self.store.get(&identity_key(user), Read::Latest).await?;
        object.as_ref().map(decode).transpose()
    }

    /// Returns the users linked to an identity, oldest first, each with the version of its object.
    ///
    /// There can be several: earlier releases created another account whenever the name changed at the provider.
    pub async fn users_with_identity(
        &self,
        identity: &Identity,
    ) -> Result<Vec<(Revision, User)>, Error> {
        let mut users = Vec::new();
        for link in self.below(Kind::Setting, IDENTITIES, Read::Latest).await? {
            if decode::<Identity>(&link)? == *identity {
                let name = link.key.id.strip_prefix(IDENTITIES).unwrap_or_default();
                let key = Key::new(Kind::User, name);
                users.extend(self.store.get(&key, Read::Latest).await?);
            }
        }
        users.sort_by_key(|user| user.created_ms);
        let read = users.iter().map(|user| Ok((user.version, decode(user)?)));
        read.collect()
    }

    /// Creates a user together with the link to an identity.
    ///
    /// # Errors
    /// [`Error::Conflict`] if the name is taken; the existing user keeps its own link, if it has one.
    pub async fn add_user_with_identity(
        &self,
        user: &User,
        identity: &Identity,
        audit: &Audit,
    ) -> Result<Revision, Error> {
        let key = Key::new(Kind::User, user.username.as_str());
        let transaction = Transaction::new()
            .put(key.clone(), Expect::Absent, encode(user))
            .put(identity_key(&user.username), Expect::Any, encode(identity))
            .record(audit.draft(&key));
        self.commit(transaction).await
    }

    /// Notes who vouches for a person.
    pub async fn save_identity(&self, user: &str, identity: &Identity) -> Result<Revision, Error> {
        let key = identity_key(user);
        let transaction = Transaction::new().put(key, Expect::Any, encode(identity));
        self.commit(transaction).await
    }
}
