//! JSON that outlives the process, in a column or in a file: `{"version": 1, "data": …}`.

use std::{io, path::Path};

use serde::{
    Deserialize, Serialize,
    de::{DeserializeOwned, Error as _, IgnoredAny},
};

use crate::replace_file;

/// A type that is stored as JSON. Implement it only with [`documents!`](crate::documents).
///
/// `Owner` is a type of the crate that stores it. With it, that crate can store the types of other crates.
pub trait Document<Owner>: Serialize + DeserializeOwned {
    /// Names it in errors, and names its samples.
    const NAME: &'static str;
    /// The version that is written. All versions up to this one are read.
    const VERSION: u32;

    /// # Errors
    /// If JSON cannot hold the value.
    fn encode(&self) -> serde_json::Result<String> {
        serde_json::to_string(&Envelope {
            version: Self::VERSION,
            data: self,
        })
    }

    /// See [`replace_file`].
    ///
    /// # Errors
    /// An error of the file system.
    fn write_to(&self, file: &Path) -> io::Result<()> {
        replace_file(file, self.encode()?.as_bytes())
    }

    /// # Errors
    /// If it is damaged, or has a newer version.
    fn decode(stored: impl AsRef<[u8]>) -> serde_json::Result<Self> {
        let stored = stored.as_ref();
        let (version, data) = match serde_json::from_slice::<Envelope<Self>>(stored) {
            Ok(envelope) => (envelope.version, Ok(envelope.data)),
            // A newer version explains the error better than the field that differs.
            Err(error) => {
                let envelope: Envelope<IgnoredAny> = serde_json::from_slice(stored)?;
                (envelope.version, Err(error))
            }
        };
        if version > Self::VERSION {
            return Err(serde_json::Error::custom(format!(
                "a newer version of Quorate saved this document ({}, version {version}). This one reads up to version {}. Upgrade Quorate",
                Self::NAME,
                Self::VERSION
            )));
        }
        data
    }
}

#[derive(Serialize, Deserialize)]
struct Envelope<T> {
    version: u32,
    data: T,
}

/// Implements [`Document`] for each `name: Type = version`, with a test of its samples. Those are in
/// `samples/<name>.v<version>.json` of the calling crate.
#[macro_export]
macro_rules! documents {
    (owner = $owner:ty; $($name:ident: $type:ty = $version:literal;)*) => {$(
        impl $crate::Document<$owner> for $type {
            const NAME: &'static str = stringify!($name);
            const VERSION: u32 = $version;
        }

        #[test]
        fn $name() {
            quorate_test_base::samples::assert_document::<$owner, $type>(env!("CARGO_MANIFEST_DIR"));
        }
    )*};
}
