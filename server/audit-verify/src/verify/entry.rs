//! The fields of an entry that its verification depends on.

use std::borrow::Cow;

use quorate_model::audit::EntryKind;
use serde::Deserialize;

/// The fields that identify an entry's position.
#[derive(Deserialize)]
pub(super) struct Head<'a> {
    pub(super) seq: u64,
    pub(super) time: &'a str,
    pub(super) kind: EntryKind,
    #[serde(default)]
    pub(super) intent_seq: Option<u64>,
    #[serde(borrow, default)]
    pub(super) action: Cow<'a, str>,
    #[serde(borrow, default)]
    pub(super) id: Cow<'a, str>,
    #[serde(borrow, default)]
    pub(super) sealed: Vec<Cow<'a, str>>,
}

/// Data of [`super::REMOVED`]: the last removed entry, and the tree's root up to it.
#[derive(Deserialize)]
pub(super) struct Removal<'a> {
    #[serde(borrow)]
    pub(super) sent: Range<'a>,
}

#[derive(Deserialize)]
pub(super) struct Range<'a> {
    pub(super) upto: u64,
    pub(super) root: &'a str,
}

/// Data of [`super::ACKNOWLEDGED`]; without a gap if the log itself matched its signatures.
#[derive(Deserialize)]
pub(super) struct Acknowledged {
    pub(super) sent: Acknowledging,
}

#[derive(Deserialize)]
pub(super) struct Acknowledging {
    pub(super) gap: Option<Missing>,
}

#[derive(Deserialize)]
pub(super) struct Missing {
    pub(super) signed: u64,
    pub(super) found: u64,
}
