//! For `deserialize_with`: reads what a newer server offers or advises, without what this build does not know.

use serde::{Deserialize, Deserializer, de::IgnoredAny};

#[derive(Deserialize)]
#[serde(untagged)]
enum Offer<T> {
    Known(T),
    Unknown(IgnoredAny),
}

impl<T> Offer<T> {
    fn known(self) -> Option<T> {
        match self {
            Self::Known(known) => Some(known),
            Self::Unknown(_) => None,
        }
    }
}

pub fn if_known<'de, D: Deserializer<'de>, T: Deserialize<'de>>(
    deserializer: D,
) -> Result<Option<T>, D::Error> {
    Offer::deserialize(deserializer).map(Offer::known)
}

pub fn all_known<'de, D: Deserializer<'de>, T: Deserialize<'de>>(
    deserializer: D,
) -> Result<Vec<T>, D::Error> {
    let offers = Vec::deserialize(deserializer)?;
    Ok(offers.into_iter().filter_map(Offer::known).collect())
}
