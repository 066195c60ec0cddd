//! Browsers in which the owner of an account has signed in before. Their wrong passwords are
//! counted separately, so that an attacker cannot lock the owner out, even from the same address.
//!
//! Such a browser has a cookie: an id, and an HMAC of it with the stored password hash as the key.
//! So nothing else is stored, the cookie survives a restart, and it ends when the password changes.

use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use ring::hmac;

use crate::{Result, SignIn, secrets};

/// Prefix of the signed text.
const LABEL: &str = "quorate known browser, version 1";
const COOKIE_LONGEST: usize = 128;

impl SignIn {
    /// A cookie for the browser in which the owner of `account` has just entered the password;
    /// `None` if there is no password.
    ///
    /// # Errors
    /// `Store`.
    pub async fn known_browser(&self, account: &str) -> Result<Option<String>> {
        let stored = self.account_table.by_id(account).await?;
        let password = stored.and_then(|stored| stored.password);
        password.map(|password| cookie(&password)).transpose()
    }
}

fn cookie(password: &str) -> Result<String> {
    let id = secrets::fresh("")?;
    let tag = hmac::sign(&key(password), &signed(id.reveal()));
    Ok(format!("{}.{}", id.reveal(), URL_SAFE_NO_PAD.encode(tag)))
}

/// The browser's id, if its cookie was made for the account with this password hash.
pub(crate) fn id<'a>(cookie: &'a str, password: &str) -> Option<&'a str> {
    let (id, tag) = cookie.split_once('.')?;
    let tag = URL_SAFE_NO_PAD.decode(tag).ok()?;
    let known =
        cookie.len() <= COOKIE_LONGEST && hmac::verify(&key(password), &signed(id), &tag).is_ok();
    known.then_some(id)
}

fn key(password: &str) -> hmac::Key {
    hmac::Key::new(hmac::HMAC_SHA256, password.as_bytes())
}

fn signed(id: &str) -> Vec<u8> {
    format!("{LABEL}\n{id}").into_bytes()
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn browser_cookie_is_valid_for_one_password_only() {
        let cookie = cookie("$argon2id$one").unwrap();
        let (own, tag) = cookie.split_once('.').unwrap();
        assert_eq!(id(&cookie, "$argon2id$one"), Some(own));
        assert_eq!(id(&cookie, "$argon2id$another"), None);
        for made_up in [format!("x.{tag}"), format!("{own}."), own.to_owned()] {
            assert_eq!(id(&made_up, "$argon2id$one"), None, "{made_up}");
        }
    }
}
