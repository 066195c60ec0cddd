//! The results of `quorate check` for the database, and for the key of its audit log.

use quorate_control::{
    ControlError, Postgres, PostgresFacts, check_audit_files, check_database_choice,
    check_signing_key, database_cause, pending_acknowledgement,
};

use super::line::{CheckLine, CheckMark};
use crate::configuration::Configuration;

pub async fn lines(configuration: &Configuration) -> Vec<CheckLine> {
    let data_dir = &configuration.data_dir;
    let postgres = configuration.database.as_ref();
    let mut lines = Vec::new();
    if let Err(error) = check_database_choice(data_dir, postgres) {
        lines.push(line(
            CheckMark::Failure,
            &error.to_string(),
            &error.problem().hint,
        ));
    }
    let is_chosen = lines.is_empty();
    if let Some(text) = pending_acknowledgement(data_dir) {
        let text = format!("the audit log is blocked: {text}");
        lines.push(CheckLine::new(CheckMark::Warning, "database", text));
    }
    let Some(postgres) = postgres else {
        // A directory that belongs to PostgreSQL has failed above. Other errors mean new data, or have their own line.
        if is_chosen
            && let Err(error @ ControlError::Invalid { .. }) = check_audit_files(data_dir).await
        {
            let text = format!("the audit log cannot be used: {error}");
            lines.push(line(CheckMark::Failure, &text, &error.problem().hint));
        }
        return lines;
    };
    match postgres.inspect().await {
        Ok(facts) => {
            let is_attached = Postgres::of(data_dir).is_ok_and(|attached| attached.as_ref() == Some(postgres));
            lines.extend(of_facts(&facts, is_attached));
            if let Err(error) = check_signing_key(data_dir, postgres).await {
                let text = format!("this instance cannot become active: {error}");
                lines.push(line(CheckMark::Failure, &text, &error.problem().hint));
            }
        }
        Err(error) => lines.push(line(
            CheckMark::Failure,
            &format!("cannot use PostgreSQL: {}", database_cause(&error)),
            "Check the server, the network to it, and the URL in database.url_file. Until then, Quorate changes nothing, and nobody can sign in.",
        )),
    }
    for cluster in &configuration.clusters {
        let own = &cluster.registration;
        if !own.kind.profile().snapshots.is_in_cluster()
            && !configuration
                .storage
                .iter()
                .any(|storage| storage.selector.covers(&own.name, &own.tags))
        {
            lines.push(line(
                CheckMark::Warning,
                &format!(
                    "{} has no storage, so Quorate refuses to take its snapshots",
                    cluster.name()
                ),
                "With PostgreSQL, snapshots need a [[storage]] block that all instances can reach.",
            ));
        }
    }
    lines
}

fn line(mark: CheckMark, text: &str, hint: &str) -> CheckLine {
    CheckLine::new(mark, "database", text).with_hint(Some(hint))
}

/// `is_attached`: the data directory points to this database.
fn of_facts(facts: &PostgresFacts, is_attached: bool) -> Vec<CheckLine> {
    let text = format!(
        "PostgreSQL {} is reachable, and is the primary",
        facts.version
    );
    let mut lines = vec![CheckLine::new(CheckMark::Ok, "database", text)];
    for (applies, mark, text, hint) in [
        (
            !facts.can_create_tables,
            CheckMark::Failure,
            "the user in the URL may not create tables",
            "Make that user the owner of the database. Quorate creates tables at its first start and after upgrades.",
        ),
        (
            !facts.has_fsync,
            CheckMark::Warning,
            "the server has fsync = off, so a power failure can lose audit entries",
            "Set fsync = on in postgresql.conf.",
        ),
        (
            facts.is_exposed,
            CheckMark::Warning,
            "the connection does not require TLS with a verified certificate",
            "Set sslmode=verify-full in the URL. Anybody who can change this traffic can become an administrator.",
        ),
        (
            facts.has_tables && !is_attached,
            CheckMark::Warning,
            "this instance has not started with this database yet, so this check can miss a split or a restore",
            "Start Quorate, then run the check again.",
        ),
    ] {
        if applies {
            lines.push(line(mark, text, hint));
        }
    }
    lines
}
