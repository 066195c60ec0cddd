//! Seals personal data in an entry under a key of that person. After the key is destroyed nobody can read the
//! data, while the entry's bytes, hashes and proofs stay the same.
//!
//! A sealed part is written `KEY.BOX`. KEY is derived from the key itself, so that no second key can open the
//! part to another name: SHA-256 of the line `quorate person key` and the key's 32 bytes, of which the first
//! 24 bytes are base64url encoded. BOX is base64 of a 12-byte nonce and the ChaCha20-Poly1305 (RFC 8439)
//! ciphertext of a small JSON object. A box opens only for its own entry and person: the associated data are
//! the line `quorate sealed part`, KEY, the entry's number and its id, each followed by a newline.

use std::collections::BTreeMap;

use base64::{
    Engine as _,
    engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD},
};
use quorate_model::{
    Actor,
    audit::{ERASED, Entry},
};
use ring::{
    aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce, UnboundKey},
    rand::{SecureRandom as _, SystemRandom},
};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use sha2::{Digest as _, Sha256};

const BOX_HEAD: &str = "quorate sealed part";
/// JSON pointers to user names in a recorded request: an account, or a filter of reads and exports.
const NAME_POINTERS: [&str; 5] = [
    "/account",
    "/actor",
    "/filter/actor",
    "/text",
    "/filter/text",
];
/// Replaces a sealed name in a text.
const MASK: &str = "(name)";

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PersonalError {
    #[error("the system provides no random numbers")]
    NoRandom,
    #[error("this is not the key of a person")]
    NoKey,
    #[error("it cannot be encrypted")]
    CannotSeal,
}

/// The entry to which a box belongs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Binding {
    seq: u64,
    id: String,
}

impl Binding {
    #[must_use]
    pub fn new(seq: u64, id: &str) -> Self {
        let id = id.to_owned();
        Self { seq, id }
    }

    #[must_use]
    pub fn of(entry: &Entry) -> Self {
        Self::new(entry.seq, entry.id.as_deref().unwrap_or_default())
    }

    /// The associated data of a box under this key.
    fn data(&self, key: &str) -> Vec<u8> {
        format!("{BOX_HEAD}\n{key}\n{}\n{}\n", self.seq, self.id).into_bytes()
    }
}

/// The content of a sealed part; only fields that exist.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Personal {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub subject: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub peer: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub client: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub user_agent: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub text: Option<String>,
    /// The account that the entry is about.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub account: Option<String>,
    /// The index of the approval to which `name` and `subject` belong.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub approval: Option<usize>,
}

impl Personal {
    /// Removes the actor's personal data from the entry and returns it. `key` replaces a subject that is a
    /// name.
    pub fn of_actor(entry: &mut Entry, key: &PersonKey) -> Self {
        let name = std::mem::take(&mut entry.actor.name);
        let speaks = entry.actor.subject == name || entry.actor.subject.contains('@');
        let masked = masked(&entry.text, &name);
        Self {
            subject: speaks
                .then(|| std::mem::replace(&mut entry.actor.subject, key.id().to_owned())),
            peer: entry.source.peer.take(),
            client: entry.source.client.take(),
            user_agent: entry.source.user_agent.take(),
            text: masked.map(|masked| std::mem::replace(&mut entry.text, masked)),
            name: Some(name),
            ..Self::default()
        }
    }

    /// Removes the personal data of the entry's account and returns it. The sealed text does not name the
    /// actor, so that erasing one person leaves no copy under the other's key.
    pub fn of_account(entry: &mut Entry, name: &str) -> Self {
        let text = masked(&entry.text, name).map(|without| {
            let original = std::mem::replace(&mut entry.text, without);
            masked(&original, &entry.actor.name).unwrap_or(original)
        });
        let mut account = None;
        for pointer in NAME_POINTERS {
            if let Some(original) = entry.sent.pointer_mut(pointer)
                && original.as_str() == Some(name)
            {
                *original = Value::Null;
                account = Some(name.to_owned());
            }
        }
        Self {
            text,
            account,
            ..Self::default()
        }
    }

    /// Removes the personal data of one approver and returns it.
    pub fn of_approval(entry: &mut Entry, number: usize, key: &PersonKey) -> Self {
        let mut personal = Self {
            approval: Some(number),
            ..Self::default()
        };
        if let Some(approver) = entry.approvals.get_mut(number) {
            let name = std::mem::take(&mut approver.by.name);
            if approver.by.subject == name || approver.by.subject.contains('@') {
                let subject = std::mem::replace(&mut approver.by.subject, key.id().to_owned());
                personal.subject = Some(subject);
            }
            personal.name = Some(name);
        }
        personal
    }

    /// Restores the data. The actor's part must come before that of the account.
    fn restore_into(self, entry: &mut Entry) {
        let own = self.name.is_some();
        let actor = match self.approval {
            None => Some(&mut entry.actor),
            Some(number) => entry
                .approvals
                .get_mut(number)
                .map(|approval| &mut approval.by),
        };
        let put = |to: &mut String, from: Option<String>| {
            if let Some(text) = from {
                *to = text;
            }
        };
        if let Some(actor) = actor {
            put(&mut actor.subject, self.subject);
            put(&mut actor.name, self.name);
        }
        let text = if own {
            self.text
        } else {
            self.text.map(|text| with_actor(&text, &entry.actor))
        };
        put(&mut entry.text, text);
        let source = &mut entry.source;
        for (to, from) in [
            (&mut source.peer, self.peer),
            (&mut source.client, self.client),
            (&mut source.user_agent, self.user_agent),
        ] {
            if from.is_some() {
                *to = from;
            }
        }
        let Some(account) = self.account else {
            return;
        };
        for pointer in NAME_POINTERS {
            if let Some(original) = entry.sent.pointer_mut(pointer)
                && original.is_null()
            {
                *original = Value::String(account.clone());
            }
        }
    }
}

/// The text of an account's part, with the actor's name restored if their own part is open.
fn with_actor(text: &str, actor: &Actor) -> String {
    if actor.name.is_empty() {
        text.to_owned()
    } else {
        text.replace(MASK, &actor.name)
    }
}

/// The text with every standalone `name` masked; `None` if there is none.
fn masked(text: &str, name: &str) -> Option<String> {
    if name.is_empty() {
        return None;
    }
    let ends = |c: Option<char>| c.is_none_or(|c| !c.is_alphanumeric());
    let (mut result, mut rest, mut found) = (String::new(), text, false);
    while let Some(at) = rest.find(name) {
        let (before, from) = rest.split_at(at);
        let (own, after) = from.split_at(name.len());
        let alone = ends(before.chars().next_back().or(result.chars().next_back()))
            && ends(after.chars().next());
        result.push_str(before);
        result.push_str(if alone { MASK } else { own });
        found |= alone;
        rest = after;
    }
    result.push_str(rest);
    found.then_some(result)
}

const HEAD: &[u8] = b"quorate person key\n";

/// The key of one person. Only [`People::text`] outputs it.
#[derive(Clone)]
pub struct PersonKey {
    id: String,
    bytes: [u8; 32],
    key: LessSafeKey,
}

impl std::fmt::Debug for PersonKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "PersonKey({})", self.id)
    }
}

impl PersonKey {
    /// # Errors
    /// `NoRandom`.
    pub fn fresh() -> Result<Self, PersonalError> {
        let mut bytes = [0; 32];
        let random = SystemRandom::new();
        random
            .fill(&mut bytes)
            .map_err(|_| PersonalError::NoRandom)?;
        Self::of_bytes(&bytes)
    }

    /// # Errors
    /// `NoKey` unless `bytes` has 32 bytes.
    pub fn of_bytes(bytes: &[u8]) -> Result<Self, PersonalError> {
        let bytes: [u8; 32] = bytes.try_into().map_err(|_| PersonalError::NoKey)?;
        let mut hasher = Sha256::new();
        hasher.update(HEAD);
        hasher.update(bytes);
        let digest: [u8; 32] = hasher.finalize().into();
        let id = URL_SAFE_NO_PAD.encode(digest.get(..24).unwrap_or_default());
        let key = UnboundKey::new(&CHACHA20_POLY1305, &bytes).map_err(|_| PersonalError::NoKey)?;
        Ok(Self {
            id,
            bytes,
            key: LessSafeKey::new(key),
        })
    }

    #[must_use]
    pub fn id(&self) -> &str {
        &self.id
    }

    /// The raw key, for storage.
    #[must_use]
    pub const fn bytes(&self) -> &[u8; 32] {
        &self.bytes
    }

    /// Seals a part for an entry.
    ///
    /// # Errors
    /// `NoRandom`, `CannotSeal`.
    pub fn seal(&self, personal: &Personal, to: &Binding) -> Result<String, PersonalError> {
        let mut nonce = [0; NONCE_LEN];
        let random = SystemRandom::new();
        random
            .fill(&mut nonce)
            .map_err(|_| PersonalError::NoRandom)?;
        let mut text = serde_json::to_vec(personal).map_err(|_| PersonalError::CannotSeal)?;
        let nonce_given = Nonce::assume_unique_for_key(nonce);
        self.key
            .seal_in_place_append_tag(nonce_given, Aad::from(to.data(&self.id)), &mut text)
            .map_err(|_| PersonalError::CannotSeal)?;
        let mut part = self.id.clone();
        part.push('.');
        STANDARD.encode_string([nonce.as_slice(), &text].concat(), &mut part);
        Ok(part)
    }

    /// Opens a box; `None` if it belongs to another key or entry.
    #[must_use]
    pub fn open(&self, sealed: &str, of: &Binding) -> Option<Personal> {
        let mut bytes = STANDARD.decode(sealed).ok()?;
        let (nonce, text) = bytes.split_at_mut_checked(NONCE_LEN)?;
        let nonce = Nonce::try_assume_unique_for_key(nonce).ok()?;
        let further = Aad::from(of.data(&self.id));
        let text = self.key.open_in_place(nonce, further, text).ok()?;
        serde_json::from_slice(text).ok()
    }
}

/// Splits a part into key id and box.
#[must_use]
pub fn split(part: &str) -> Option<(&str, &str)> {
    part.split_once('.').filter(|(id, _)| id.len() == 32)
}

/// Existing keys by id.
#[derive(Clone, Debug, Default)]
pub struct People(BTreeMap<String, PersonKey>);

impl People {
    pub fn add(&mut self, key: PersonKey) {
        self.0.insert(key.id().to_owned(), key);
    }

    #[must_use]
    pub fn key(&self, id: &str) -> Option<&PersonKey> {
        self.0.get(id)
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Restores sealed data for which a key exists. Parts without a key stay sealed: the person was erased.
    pub fn open(&self, entry: &mut Entry) {
        self.open_with(&Self::default(), entry);
    }

    /// Like [`Self::open`], also with the keys of `more`.
    pub fn open_with(&self, more: &Self, entry: &mut Entry) {
        let mut left = Vec::new();
        let binding = Binding::of(entry);
        for part in std::mem::take(&mut entry.sealed) {
            let opened = split(&part).and_then(|(id, sealed)| {
                let key = self.key(id).or_else(|| more.key(id))?;
                key.open(sealed, &binding)
            });
            match opened {
                Some(personal) => personal.restore_into(entry),
                None => left.push(part),
            }
        }
        let approvers = entry.approvals.iter_mut().map(|approval| &mut approval.by);
        for actor in approvers.chain([&mut entry.actor]) {
            if !left.is_empty() && actor.name.is_empty() {
                ERASED.clone_into(&mut actor.name);
            }
        }
        entry.sealed = left;
    }

    /// The list in a bundle: id and base64 of the key, one per line, sorted by id.
    #[must_use]
    pub fn text(&self, includes: impl Fn(&str) -> bool) -> String {
        let keys = self.0.values().filter(|key| includes(key.id()));
        let line = |key: &PersonKey| format!("{} {}\n", key.id(), STANDARD.encode(key.bytes()));
        keys.map(line).collect()
    }

    /// Accepts only the canonical form, and no key under another's id.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let mut people = Self::default();
        for line in text.lines() {
            let (_, key) = line.split_once(' ')?;
            people.add(PersonKey::of_bytes(&STANDARD.decode(key).ok()?).ok()?);
        }
        (people.text(|_| true) == text).then_some(people)
    }
}

#[cfg(test)]
mod tests;
