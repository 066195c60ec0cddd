//! Static files for the browser.

use quorate::http::assets;
use quorate_model::AccessRole;
use quorate_test_console::console::Running;

const NO_SITE: &str = "This build has no site. Run the tests with `cargo xtask test`.";

#[tokio::test(flavor = "multi_thread")]
async fn page_assets_exist_and_are_cacheable_forever() {
    let console = Running::start().await;
    let html = console
        .get("/sign-in")
        .send()
        .await
        .unwrap()
        .text()
        .await
        .unwrap();
    assert!(assets::is_built_in(), "{NO_SITE}");
    let names = assets::names();
    for path in [
        &names.style,
        &names.font,
        &names.script,
        &names.part_loader,
        &names.wasm,
    ] {
        assert!(html.contains(path.as_str()), "{path}");
        let response = console
            .get(path)
            .header("accept-encoding", "br")
            .send()
            .await
            .unwrap();
        assert_eq!(response.status(), 200, "{path}");
        let cache = response.headers()["cache-control"].to_str().unwrap();
        assert!(cache.contains("immutable"), "{path} {cache}");
        let tag = response.headers()["etag"].clone();
        let again = console
            .get(path)
            .header("accept-encoding", "br")
            .header("if-none-match", tag);
        assert_eq!(again.send().await.unwrap().status(), 304, "{path}");
    }
}

/// The names of the parts are text in `app/src/shell.rs`, so the compiler does not check them.
#[tokio::test(flavor = "multi_thread")]
async fn page_names_the_files_of_its_parts() {
    assert!(assets::is_built_in(), "{NO_SITE}");
    let console = Running::start().await;
    let cookie = console.session(AccessRole::Admin).await;
    let parts = assets::names().parts;
    for (path, part) in [
        ("/", "overview"),
        ("/audit", "record"),
        ("/hosts", "hosts"),
        ("/access", "access"),
        ("/clusters/sim", "opened"),
    ] {
        let response = console.get(path).header("cookie", &cookie).send().await;
        let html = response.unwrap().text().await.unwrap();
        assert!(!parts[part].is_empty(), "{part}");
        for file in &parts[part] {
            assert!(html.contains(file.as_str()), "{path}: {file}");
            let response = console.get(file).send().await.unwrap();
            assert_eq!(response.status(), 200, "{file}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn fonts_of_the_style_sheet_are_served() {
    assert!(assets::is_built_in(), "{NO_SITE}");
    let console = Running::start().await;
    let response = console.get(&assets::names().style).send().await.unwrap();
    let sheet = response.text().await.unwrap();
    let fonts: Vec<&str> = sheet
        .split('"')
        .filter(|part| part.ends_with(".woff2"))
        .collect();
    assert_eq!(fonts.len(), 2, "{fonts:?}");
    let cookie = console.session(AccessRole::Viewer).await;
    let page = console.get("/").header("cookie", cookie).send().await;
    let html = page.unwrap().text().await.unwrap();
    for name in fonts {
        assert!(html.contains(&format!("url(\"/assets/{name}\")")), "{name}");
        let response = console
            .get(&format!("/assets/{name}"))
            .send()
            .await
            .unwrap();
        assert_eq!(response.status(), 200, "{name}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn rejects_path_traversal_outside_site() {
    let console = Running::start().await;
    for name in [
        "site.json",
        "%2e%2e%2fCargo.toml",
        "..%2f..%2fCargo.toml",
        "quorate.js%00",
    ] {
        let response = console
            .get(&format!("/assets/{name}"))
            .send()
            .await
            .unwrap();
        assert_eq!(response.status(), 404, "{name}");
    }
}

/// Some clients call gzip `x-gzip`. Compressing a large file for each of them would be expensive.
#[tokio::test(flavor = "multi_thread")]
async fn assets_are_not_compressed_per_request() {
    let console = Running::start().await;
    assert!(assets::is_built_in(), "{NO_SITE}");
    let file = console.get(&assets::names().wasm);
    let response = file
        .header("accept-encoding", "x-gzip")
        .send()
        .await
        .unwrap();
    assert_eq!(response.status(), 200);
    assert!(response.headers().get("content-encoding").is_none());
    let content = response.bytes().await.unwrap();
    assert!(content.starts_with(b"\0asm"));
}

/// Each listener lists them when it starts, while others may already serve.
#[tokio::test(flavor = "multi_thread")]
async fn pages_load_while_routes_are_listed() {
    let console = Running::start().await;
    let cookie = console.session(AccessRole::Admin).await;
    for _ in 0..10 {
        let page = console.get("/access").header("cookie", &cookie);
        let page = tokio::spawn(async { page.send().await.unwrap().text().await.unwrap() });
        while !page.is_finished() {
            assert!(quorate::http::router::page_paths().contains(&"/access".to_owned()));
            tokio::task::yield_now().await;
        }
        assert!(page.await.unwrap().contains("</html>"));
    }
}
