//! JSON that outlives the process, in a column or in a file: `{"version": 1, "data": …}`.

use std::{io, path::Path};

use serde::{
    Deserialize, Serialize,
    de::{DeserializeOwned, Error as _, IgnoredAny},
};

use crate::{IncompatibleData, replace_file};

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
        match serde_json::from_slice::<Envelope<Self>>(stored) {
            Ok(envelope) if envelope.version <= Self::VERSION => Ok(envelope.data),
            // A newer version explains the error better than the field that differs.
            decoded => {
                Self::refuse_newer(stored).map_err(serde_json::Error::custom)?;
                decoded.map(|envelope| envelope.data)
            }
        }
    }

    /// # Errors
    /// If it has a newer version. A damaged document passes.
    fn refuse_newer(stored: &[u8]) -> Result<(), IncompatibleData> {
        let Ok(envelope) = serde_json::from_slice::<Envelope<IgnoredAny>>(stored) else {
            return Ok(());
        };
        if envelope.version <= Self::VERSION {
            return Ok(());
        }
        Err(IncompatibleData::NewerDocument {
            name: Self::NAME,
            found: envelope.version.into(),
            known: Self::VERSION.into(),
        })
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
