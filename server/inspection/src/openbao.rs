//! The settings of OpenBao and Vault: files and folders, and the variables that override them.

use std::{net::IpAddr, path::Path, time::Duration};

use quorate_model::{Installation, PeerAddress};
use serde_json::Value;

use crate::{
    Program, Result,
    hcl::{self, entries},
    refuse,
    report::{File, shown},
    verify::origin,
    words::{Invocation, is_true, scalar},
};

pub fn config_paths(invocation: &Invocation) -> Result<Vec<String>> {
    if let Some(mode) = ["dev", "recovery"]
        .iter()
        .find(|mode| is_true(invocation.flag(mode)))
    {
        return refuse(format!(
            "The server starts with -{mode}, so it is no member. Remove that flag."
        ));
    }
    if invocation.flag("config").is_none() {
        return refuse("The server starts without -config. Add it to ExecStart=.");
    }
    let flags = invocation.flags.iter().filter(|(flag, _)| flag == "config");
    flags.map(|(_, path)| invocation.absolute(path)).collect()
}

fn all<'a>(block: &'a Value, key: &str) -> impl Iterator<Item = &'a Value> {
    entries(block)
        .into_iter()
        .filter_map(move |(name, value)| name.eq_ignore_ascii_case(key).then_some(value))
}

fn setting(block: &Value, key: &str) -> Option<String> {
    all(block, key).filter_map(scalar).last()
}

/// All files in the order of the flags, so that the last value wins.
fn merge(paths: &[String], files: &[File<'_>]) -> Result<Value> {
    let mut merged = vec![Vec::new(); paths.len()];
    for file in files {
        let body =
            hcl::parse(file.content).map_or_else(|| file.refuse_syntax("HCL or JSON"), Ok)?;
        let is_source = |path: &String| {
            Path::new(file.path)
                .ancestors()
                .take(2)
                .any(|own| own == Path::new(path))
        };
        if let Some((_, bodies)) = paths
            .iter()
            .zip(&mut merged)
            .rfind(|(path, _)| is_source(path))
        {
            bodies.push(body);
        }
    }
    for (path, bodies) in paths.iter().zip(&merged) {
        for key in ["storage", "api_addr", "cluster_addr"] {
            let mut values: Vec<_> = bodies
                .iter()
                .filter_map(|body| all(body, key).last())
                .collect();
            values.dedup();
            if values.len() > 1 {
                return refuse(format!(
                    "Several files in {} set {key}, and their order is not defined. Keep it in one file.",
                    shown(path)
                ));
            }
        }
    }
    Ok(Value::from(merged))
}

/// The fields that the settings decide. `own_addresses` is the output of `hostname -I`.
pub fn read(
    program: Program,
    invocation: &Invocation,
    paths: &[String],
    files: &[File<'_>],
    host: &str,
    own_addresses: &str,
) -> Result<Installation> {
    let config = merge(paths, files)?;
    let variable = |name: &str| {
        let own = format!("BAO_{name}");
        if program == Program::Bao && invocation.variables.contains_key(&own) {
            invocation.variable(&own)
        } else {
            invocation.variable(&format!("VAULT_{name}"))
        }
    };
    let absolute = |path: Option<String>| path.map(|path| invocation.absolute(&path)).transpose();
    let blocks = |key: &'static str| all(&config, key).flat_map(entries);

    let Some(("raft", storage)) = blocks("backend").chain(blocks("storage")).last() else {
        return refuse(
            "The server does not use storage \"raft\". Give it the settings of a member, or set `unit` in [clusters.hosts].",
        );
    };
    let Some(data_dir) = absolute(variable("RAFT_PATH").or_else(|| setting(storage, "path")))?
    else {
        return refuse("The server cannot start, because storage \"raft\" has no path. Set it.");
    };
    let address = |key: &str| {
        variable(&key.to_uppercase())
            .or_else(|| setting(&config, key))
            .or_else(|| setting(storage, key))
    };
    let Some(cluster_addr) = address("cluster_addr") else {
        return refuse("The server cannot start, because it has no cluster_addr. Set it.");
    };

    let mut api_addresses = Vec::new();
    if let Some(api_addr) = address("api_addr").or_else(|| address("redirect_addr")) {
        // Only the server can evaluate a template, so any address of the machine may be its result.
        let own = own_addresses
            .split_whitespace()
            .filter(|text| text.parse::<IpAddr>().is_ok());
        for candidate in [host].into_iter().chain(own.take(3)) {
            api_addresses.push(origin("api_addr", &on_host(&api_addr, candidate))?);
        }
    }
    // `api_addr` may be a load balancer, so only the listeners show the node's own port.
    let mut listeners = Vec::new();
    for (_, listener) in blocks("listener").filter(|(kind, _)| *kind == "tcp") {
        let has_tls = !is_true(setting(listener, "tls_disable"));
        let scheme = if has_tls { "https" } else { "http" };
        let bound = setting(listener, "address").unwrap_or_else(|| "127.0.0.1:8200".to_owned());
        let url = origin("a listener", &on_host(&format!("{scheme}://{bound}"), host))?;
        let certificate_file = setting(listener, "tls_cert_file").filter(|_| has_tls);
        let read_timeout_ms =
            setting(listener, "http_read_timeout").and_then(|text| duration_ms(&text));
        listeners.push((url, certificate_file, read_timeout_ms));
    }
    listeners.sort_by_key(|(url, _, _)| {
        (
            !api_addresses.contains(url),
            PeerAddress::of(url).is_local(),
        )
    });
    let Some((_, certificate_file, read_timeout_ms)) = listeners.first().cloned() else {
        return refuse("The server has no listener \"tcp\". Add one.");
    };
    api_addresses.extend(listeners.into_iter().map(|(url, _, _)| url));
    let mut seen = std::collections::BTreeSet::new();
    api_addresses.retain(|url| seen.insert(url.clone()));

    // The server also accepts a string with JSON.
    let joins: Value = all(storage, "retry_join")
        .map(|value| {
            value
                .as_str()
                .and_then(|text| serde_json::from_str(&text.replace("\\\"", "\"")).ok())
                .unwrap_or_else(|| value.clone())
        })
        .collect();
    let seal = blocks("seal")
        .find(|(_, seal)| !is_true(setting(seal, "disabled")))
        .map_or("shamir", |(kind, _)| kind);
    Ok(Installation {
        data_dir,
        member_name: variable("RAFT_NODE_ID").or_else(|| setting(storage, "node_id")),
        raft_addresses: vec![origin("cluster_addr", &on_host(&cluster_addr, host))?],
        api_addresses,
        certificate_file: absolute(certificate_file)?,
        ca_file: absolute(setting(&joins, "leader_ca_cert_file"))?,
        seal: variable("SEAL_TYPE").or_else(|| Some(seal.to_lowercase())),
        read_timeout_ms,
        joins_by_itself: !entries(&joins).is_empty(),
        ..Installation::default()
    })
}

/// Seconds, or numbers with units like `1h30m`. `None` unless it is above 0: the server then takes its default.
fn duration_ms(text: &str) -> Option<u64> {
    let is_digit = |letter: char| letter.is_ascii_digit() || letter == '.';
    let (mut rest, mut total) = (text, Duration::ZERO);
    while !rest.is_empty() {
        let (number, after) =
            rest.split_at(rest.find(|letter| !is_digit(letter)).unwrap_or(rest.len()));
        let (unit, after) = after.split_at(after.find(is_digit).unwrap_or(after.len()));
        let seconds = match unit {
            "ms" => 0.001,
            "" | "s" => 1.0,
            "m" => 60.0,
            "h" => 3_600.0,
            "d" => 86_400.0,
            _ => return None,
        };
        let part = Duration::try_from_secs_f64(number.parse::<f64>().ok()? * seconds).ok()?;
        (rest, total) = (after, total.checked_add(part)?);
    }
    u64::try_from(total.as_millis()).ok().filter(|ms| *ms > 0)
}

/// Puts `host` in the place of a go-sockaddr template, or of "all addresses".
fn on_host(url: &str, host: &str) -> String {
    let (scheme, rest) = url.split_once("://").unwrap_or(("https", url));
    let port = match rest.rsplit_once("}}") {
        Some((_, after)) => after.find(':').map_or("", |at| &after[at..]),
        None => match rest.rfind(':').map(|at| rest.split_at(at)) {
            Some(("" | "0.0.0.0" | "[::]", port)) => port,
            _ => return url.to_owned(),
        },
    };
    if host.contains(':') {
        format!("{scheme}://[{host}]{port}")
    } else {
        format!("{scheme}://{host}{port}")
    }
}
