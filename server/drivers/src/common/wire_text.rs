//! Reads IDs, names and addresses from a backend's responses.
//!
//! A backend may send anything: a megabyte of text, or characters that reorder the text around them
//! on a page. Shortening or cleaning could make two IDs equal, so a response with such an ID is
//! invalid as a whole. The same applies to lists with thousands of members, because a shortened
//! list would describe another cluster.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    marker::PhantomData,
};

use quorate_limits::{Limit, MEMBERS};
use quorate_model::{LockRecord, is_control_or_bidi};
use serde::{
    Deserialize, Deserializer,
    de::{Error, IgnoredAny, MapAccess, SeqAccess, Visitor},
};

/// The maximum length of an ID, name, address or version in bytes.
const MAX_LENGTH: usize = 512;
const MAX_ZONE_BYTES: usize = 64;

/// The maximum length of an error message or note in characters.
pub(crate) const SENTENCE: usize = 300;

/// Whether `text` is short enough and safe to display.
pub(crate) fn is_safe_identifier(text: &str) -> bool {
    text.len() <= MAX_LENGTH && !text.chars().any(is_control_or_bidi)
}

pub(crate) fn is_valid_zone(zone: &str) -> bool {
    (1..=MAX_ZONE_BYTES).contains(&zone.len()) && is_safe_identifier(zone)
}

/// Anybody who may write to the cluster can have written this.
pub(crate) fn displayable_lock(record: LockRecord) -> LockRecord {
    LockRecord {
        host: one_line(&record.host, SENTENCE),
        members: one_line(&record.members, MAX_LENGTH),
        ..record
    }
}

/// The first `most` characters of `text` on one line. Control characters become `�`, so that
/// readers notice them.
pub(crate) fn one_line(text: &str, most: usize) -> String {
    let words: Vec<&str> = text.split_whitespace().collect();
    let line = words.join(" ");
    let shown = line.chars().map(|letter| {
        if is_control_or_bidi(letter) {
            char::REPLACEMENT_CHARACTER
        } else {
            letter
        }
    });
    shown.take(most).collect()
}

/// For `deserialize_with`: an ID, name or address that is safe to display.
pub(crate) fn identifier<'de, D: Deserializer<'de>>(deserializer: D) -> Result<String, D::Error> {
    let text = String::deserialize(deserializer)?;
    if is_safe_identifier(&text) {
        Ok(text)
    } else {
        Err(D::Error::custom(
            "an ID, name or address is too long or contains control characters",
        ))
    }
}

/// Like [`identifier`], but optional. Use together with `default`.
pub(crate) fn optional_identifier<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Option<String>, D::Error> {
    #[derive(Deserialize)]
    struct Word(#[serde(deserialize_with = "identifier")] String);
    Ok(Option::<Word>::deserialize(deserializer)?.map(|Word(text)| text))
}

/// For `deserialize_with`, together with `default`. An invalid zone is ignored, so that it cannot make
/// a member seem failed.
pub(crate) fn optional_zone<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Option<String>, D::Error> {
    Ok(Option::<String>::deserialize(deserializer)?.filter(|zone| is_valid_zone(zone)))
}

/// For `deserialize_with`: a sentence. It identifies nothing, so a long one is shortened instead of
/// making the response invalid.
pub(crate) fn sentence<'de, D: Deserializer<'de>>(deserializer: D) -> Result<String, D::Error> {
    Ok(one_line(&String::deserialize(deserializer)?, SENTENCE))
}

/// Like [`sentence`], but optional. Use together with `default`.
pub(crate) fn optional_sentence<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Option<String>, D::Error> {
    #[derive(Deserialize)]
    struct Sentence(#[serde(deserialize_with = "sentence")] String);
    Ok(Option::<Sentence>::deserialize(deserializer)?.map(|Sentence(text)| text))
}

/// An entry in a list of members.
pub(crate) trait ListEntry {
    type Id<'a>: Ord
    where
        Self: 'a;

    fn entry_id(&self) -> Self::Id<'_>;
}

impl ListEntry for String {
    type Id<'a> = &'a str;

    fn entry_id(&self) -> &str {
        self
    }
}

/// The beginning of the error for a list with too many members. The library's own errors begin
/// differently, whatever text they quote.
const TOO_MANY: &str = "too many members: ";

fn too_many<E: Error>(limit: &'static Limit, reported: usize) -> E {
    limit.count_reached();
    if limit.name == MEMBERS.name {
        E::custom(format_args!("{TOO_MANY}{reported}"))
    } else {
        E::custom("a list is too long")
    }
}

/// The number of members in a response that was refused for having too many.
pub(crate) fn reported_members(error: &serde_json::Error) -> Option<u64> {
    let text = error.to_string();
    let number = text.strip_prefix(TOO_MANY)?.split(' ').next()?;
    number.parse().ok()
}

/// Reads a list with at most `limit` entries. Further entries are counted but not stored.
struct BoundedList<T> {
    limit: &'static Limit,
    entry: PhantomData<T>,
}

impl<T> BoundedList<T> {
    const fn by(limit: &'static Limit) -> Self {
        Self {
            limit,
            entry: PhantomData,
        }
    }
}

impl<'de, T: Deserialize<'de>> Visitor<'de> for BoundedList<T> {
    type Value = Vec<T>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a list")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut entries: A) -> Result<Vec<T>, A::Error> {
        let mut few = Vec::new();
        while few.len() < self.limit.most_usize() {
            match entries.next_element()? {
                Some(entry) => few.push(entry),
                None => return Ok(few),
            }
        }
        let mut more = 0;
        while entries.next_element::<IgnoredAny>()?.is_some() {
            more += 1;
        }
        if more == 0 {
            return Ok(few);
        }
        Err(too_many(self.limit, few.len() + more))
    }
}

/// Like [`BoundedList`], for an object.
struct BoundedMap<T>(PhantomData<T>);

impl<'de, T: Deserialize<'de>> Visitor<'de> for BoundedMap<T> {
    type Value = Vec<(String, T)>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<Self::Value, A::Error> {
        let mut few = Vec::new();
        while few.len() < MEMBERS.most_usize() {
            match entries.next_entry()? {
                Some(entry) => few.push(entry),
                None => return Ok(few),
            }
        }
        let mut more = 0;
        while entries.next_entry::<IgnoredAny, IgnoredAny>()?.is_some() {
            more += 1;
        }
        if more == 0 {
            return Ok(few);
        }
        Err(too_many(&MEMBERS, few.len() + more))
    }
}

/// A list with at most `limit` entries.
pub(crate) fn bounded<'de, D, T>(deserializer: D, limit: &'static Limit) -> Result<Vec<T>, D::Error>
where
    D: Deserializer<'de>,
    T: Deserialize<'de>,
{
    deserializer.deserialize_seq(BoundedList::by(limit))
}

/// For `deserialize_with`: a list with at most one entry for each member.
pub(crate) fn bounded_list<'de, D, T>(deserializer: D) -> Result<Vec<T>, D::Error>
where
    D: Deserializer<'de>,
    T: Deserialize<'de>,
{
    bounded(deserializer, &MEMBERS)
}

/// For `deserialize_with`: a short list of texts that are safe to display.
pub(crate) fn identifiers<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Vec<String>, D::Error> {
    #[derive(Deserialize)]
    struct Word(#[serde(deserialize_with = "identifier")] String);
    let words: Vec<Word> = bounded_list(deserializer)?;
    Ok(words.into_iter().map(|Word(text)| text).collect())
}

/// For `deserialize_with`: an object with a value for each member, by ID.
pub(crate) fn bounded_map<'de, D, T>(deserializer: D) -> Result<BTreeMap<String, T>, D::Error>
where
    D: Deserializer<'de>,
    T: Deserialize<'de>,
{
    let few = deserializer.deserialize_map(BoundedMap(PhantomData))?;
    Ok(few.into_iter().collect())
}

/// For `deserialize_with`: a list of members without duplicates. A member that is listed twice
/// would count twice, and the cluster would seem to have more votes than it has.
pub(crate) fn unique_members<'de, D, T>(deserializer: D) -> Result<Vec<T>, D::Error>
where
    D: Deserializer<'de>,
    T: Deserialize<'de> + ListEntry,
{
    let lines = bounded_list::<D, T>(deserializer)?;
    let mut ids = BTreeSet::new();
    let are_unique = lines.iter().all(|line| ids.insert(line.entry_id()));
    drop(ids);
    if are_unique {
        Ok(lines)
    } else {
        Err(D::Error::custom("a member is listed twice"))
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[derive(Debug, Deserialize)]
    struct Response {
        #[serde(deserialize_with = "identifier")]
        id: String,
        #[serde(default, deserialize_with = "optional_identifier")]
        name: Option<String>,
    }

    #[test]
    fn rejects_response_with_unsafe_identifier() {
        let parse = |text: &str| serde_json::from_str::<Response>(text);
        let good = parse(r#"{"id":"nœud-1 (Zürich)","name":null}"#).unwrap();
        assert_eq!((good.id.as_str(), good.name), ("nœud-1 (Zürich)", None));
        assert!(parse(r#"{"id":"n1"}"#).is_ok());
        let long = "x".repeat(MAX_LENGTH + 1);
        for bad in [long.as_str(), "n1\\u0000", "n1\\u202e2n", "n1\\n"] {
            assert!(parse(&format!(r#"{{"id":"{bad}"}}"#)).is_err(), "{bad}");
            assert!(parse(&format!(r#"{{"id":"n1","name":"{bad}"}}"#)).is_err());
        }
    }

    #[test]
    fn rejects_list_with_duplicate_member() {
        #[derive(Deserialize)]
        struct Response(#[serde(deserialize_with = "unique_members")] Vec<String>);
        let parse = |text: &str| serde_json::from_str::<Response>(text).map(|Response(list)| list);
        assert_eq!(parse(r#"["b","a"]"#).unwrap(), ["b", "a"]);
        assert!(parse("[]").unwrap().is_empty());
        assert!(parse(r#"["a","b","a"]"#).is_err());
    }

    #[test]
    fn reports_number_of_too_many_members() {
        #[derive(Debug, Deserialize)]
        struct List(#[serde(deserialize_with = "unique_members")] Vec<String>);
        #[derive(Debug, Deserialize)]
        struct Map(#[serde(deserialize_with = "bounded_map")] BTreeMap<String, u64>);
        let ids = |count: usize| (0..count).map(|id| format!("\"n{id}\""));
        let list = |count: usize| format!("[{}]", ids(count).collect::<Vec<_>>().join(","));
        let map = |count: usize| {
            let pairs = ids(count).map(|id| format!("{id}:1"));
            format!("{{{}}}", pairs.collect::<Vec<_>>().join(","))
        };
        let most = MEMBERS.most_usize();
        let read = serde_json::from_str::<List>(&list(most)).unwrap();
        assert_eq!(read.0.len(), most);
        let read = serde_json::from_str::<Map>(&map(most)).unwrap();
        assert_eq!(read.0.len(), most);
        let errors = [
            serde_json::from_str::<List>(&list(12_000)).unwrap_err(),
            serde_json::from_str::<Map>(&map(12_000)).unwrap_err(),
        ];
        for error in &errors {
            assert_eq!(reported_members(error), Some(12_000), "{error}");
        }
        // A response cannot fake this error.
        let quoted = format!(r#""{TOO_MANY}7""#);
        let error = serde_json::from_str::<List>(&quoted).unwrap_err();
        assert_eq!(reported_members(&error), None, "{error}");
    }

    #[test]
    fn shortens_and_cleans_sentences() {
        #[derive(Deserialize)]
        struct Response {
            #[serde(default, deserialize_with = "optional_sentence")]
            note: Option<String>,
        }
        let parse = |text: &str| serde_json::from_str::<Response>(text).unwrap().note;
        assert_eq!(parse("{}"), None);
        assert_eq!(parse(r#"{"note":null}"#), None);
        let bad = r#"{"note":"\u001b[31mit is\n  \u202elost"}"#;
        assert_eq!(parse(bad).as_deref(), Some("�[31mit is �lost"));
        let long = format!(r#"{{"note":"{}"}}"#, "x".repeat(9_000));
        assert_eq!(parse(&long).map(|note| note.len()), Some(SENTENCE));
    }
}
