//! Combines the small files in `style/` into one style sheet.

use std::{fs, path::Path};

use anyhow::Context as _;

/// Joins the files listed in `style/index.txt`, in that order.
/// Without a folder or an index the result is empty.
///
/// # Errors
/// If a listed file is missing, or a sheet is not listed: it would be ignored silently.
pub fn join(folder: &Path) -> anyhow::Result<String> {
    let index = folder.join("index.txt");
    if !index.is_file() {
        return Ok(String::new());
    }
    let index = fs::read_to_string(index)?;
    let names: Vec<&str> = index
        .lines()
        .map(str::trim)
        .filter(|line| !line.is_empty() && !line.starts_with('#'))
        .collect();
    for entry in fs::read_dir(folder)? {
        let name = entry?.file_name();
        let name = name.to_string_lossy();
        if name.ends_with(".css") && !names.contains(&name.as_ref()) {
            anyhow::bail!("style/{name} is not named in style/index.txt");
        }
    }
    let mut sheet = String::new();
    for name in names {
        let path = folder.join(name);
        let text = fs::read_to_string(&path)
            .with_context(|| format!("style/index.txt names {}", path.display()))?;
        sheet.push_str(&text);
    }
    Ok(sheet)
}
