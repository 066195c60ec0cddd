//! nginx with the documented configuration for two instances.

use std::fs;

use quorate_test_base::{process::Process, tools};
use quorate_test_support::relay::tls_file;

use super::pair::Pair;

const SITE: &str = include_str!("../../../../docs/proxies/nginx/standby.conf");

/// It runs until the process is dropped.
pub fn start(pair: &Pair) -> Process {
    let file = |name| tls_file(name).display().to_string();
    let instance = |at: usize| format!("127.0.0.1:{}", pair.instances[at].port);
    let mut site = SITE.to_owned();
    for (documented, own) in [
        ("10.0.0.11:7878", instance(0)),
        ("10.0.0.12:7878", instance(1)),
        (
            "listen 443",
            format!("listen 127.0.0.1:{}", pair.proxy_port),
        ),
        ("/etc/ssl/raft.example.pem", file("here.pem")),
        ("/etc/ssl/raft.example.key", file("here.key")),
    ] {
        assert!(site.contains(documented), "{documented}");
        site = site.replace(documented, &own);
    }
    let folder = pair.instances[0].path("nginx");
    fs::create_dir(&folder).unwrap();
    let temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
        .map(|name| format!("{name}_temp_path {folder}/{name};\n"))
        .concat();
    let main = format!("{folder}/nginx.conf");
    let text = format!(
        "daemon off; master_process off; pid {folder}/pid; error_log stderr;\n\
         events {{}}\nhttp {{\naccess_log off;\n{temporary}{site}}}\n"
    );
    fs::write(&main, text).unwrap();
    let program = tools::path("web-servers/usr/sbin/nginx");
    let mut nginx = Process::new(&program, format!("{folder}/log").into());
    let arguments = ["-p", folder.as_str(), "-c", main.as_str(), "-e", "stderr"];
    nginx.start(&arguments.map(str::to_owned));
    nginx
}
