//! An erasure, and the copies of the audit log that Quorate keeps in its data directory.

use std::{fs, io::Read as _, path::PathBuf};

use flate2::read::GzDecoder;
use sqlx::{Connection as _, SqliteConnection};

use super::Elsewhere;
use crate::program::Site;

const ERASE: &str = "quorate audit erase --name carlotta --reason 'request 7' --yes";

/// Leaves the backup of an upgrade, and the folder of a restore.
fn site_with_copies(elsewhere: &Elsewhere) -> Site {
    let site = Site::new("");
    let script = format!(
        "quorate user add carlotta\nquorate backup --out {}\n{}\n\
         quorate audit acknowledge --reason test",
        upgrade_backup(&site).display(),
        go_back(&site)
    );
    elsewhere.expect(0, &site, &script);
    site
}

fn upgrade_backup(site: &Site) -> PathBuf {
    site.data().join("before-upgrade.tar.gz")
}

fn go_back(site: &Site) -> String {
    format!("quorate restore {}", upgrade_backup(site).display())
}

/// The files that contain `key`, also if they are compressed.
fn files_with(site: &Site, key: &[u8]) -> Vec<PathBuf> {
    let has_key = |path: &PathBuf| {
        let mut content = fs::read(path).unwrap_or_default();
        let mut unpacked = Vec::new();
        let is_compressed = GzDecoder::new(&content[..]).read_to_end(&mut unpacked);
        if is_compressed.is_ok() {
            content.extend(unpacked);
        }
        content.windows(key.len()).any(|window| window == key)
    };
    let paths = site.modes().into_iter().map(|(path, _)| path);
    paths.filter(has_key).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn erasure_reaches_own_copies_and_keeps_the_way_back() {
    let elsewhere = Elsewhere::new();
    let site = site_with_copies(&elsewhere);
    let url = format!("sqlite://{}/quorate-audit.db", site.data().display());
    let mut connection = SqliteConnection::connect(&url).await.unwrap();
    let select = sqlx::query_scalar("SELECT key FROM people WHERE name = 'carlotta'");
    let key: Vec<u8> = select.fetch_one(&mut connection).await.unwrap();
    connection.close().await.unwrap();
    let before = files_with(&site, &key);
    assert!(before.len() >= 3, "{before:?}");

    elsewhere.expect(0, &site, ERASE);
    assert_eq!(files_with(&site, &key), Vec::<PathBuf>::new());
    let printed = elsewhere.expect(0, &site, &go_back(&site));
    assert!(printed.contains("proved "), "{printed}");
    assert_eq!(files_with(&site, &key), Vec::<PathBuf>::new());
}

#[test]
fn erasure_names_the_copy_that_it_cannot_change() {
    let elsewhere = Elsewhere::new();
    let site = site_with_copies(&elsewhere);
    let backup = upgrade_backup(&site);
    let mut content = fs::read(&backup).unwrap();
    content.truncate(content.len() / 2);
    fs::write(&backup, &content).unwrap();

    let printed = elsewhere.expect(1, &site, ERASE);
    assert!(printed.contains("not complete"), "{printed}");
    assert!(printed.contains(backup.to_str().unwrap()), "{printed}");
    assert!(!printed.contains("before-restore"), "{printed}");
    assert!(fs::read(&backup).unwrap() == content);
    // The log no longer knows the person, and the copy still may.
    let again = elsewhere.expect(1, &site, ERASE);
    assert!(again.contains(backup.to_str().unwrap()), "{again}");
}
