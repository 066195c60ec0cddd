//! The paths of the built files. The server provides them, because the names may contain a hash.

use std::{collections::BTreeMap, sync::Arc};

/// Paths below the base path, each with a leading slash.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Assets {
    /// All of `style/` in one file.
    pub style: String,
    /// The content of that file.
    pub style_text: Arc<str>,
    /// The font file that every page needs.
    pub font: String,
    /// The output of wasm-bindgen; exports the initialiser and `hydrate`.
    pub script: String,
    /// Imported by `script`; loads the lazy parts.
    pub part_loader: String,
    pub wasm: String,
    /// The files of each lazy part, by its name in `part!`.
    pub parts: BTreeMap<String, Vec<String>>,
    pub icon: String,
    pub manifest: String,
}

impl Assets {
    /// Identifies a build of the browser code.
    #[must_use]
    pub fn build(&self) -> &str {
        &self.script
    }
}

impl Default for Assets {
    fn default() -> Self {
        Self {
            style: "/assets/quorate.css".to_owned(),
            style_text: Arc::default(),
            font: "/assets/inter-latin-wght-normal.woff2".to_owned(),
            script: "/assets/quorate.js".to_owned(),
            part_loader: "/assets/quorate_pages.js".to_owned(),
            wasm: "/assets/quorate_bg.wasm".to_owned(),
            parts: BTreeMap::new(),
            icon: "/assets/icon.svg".to_owned(),
            manifest: "/assets/manifest.webmanifest".to_owned(),
        }
    }
}
