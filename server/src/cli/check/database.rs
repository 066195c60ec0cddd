//! The results of `quorate check` for PostgreSQL.

use quorate_control::{
    Postgres, PostgresFacts, check_database_choice, check_signing_key, database_cause,
};

use super::line::{Line, Mark};
use crate::configuration::Configuration;

pub async fn lines(configuration: &Configuration) -> Vec<Line> {
    let (data_dir, postgres) = (&configuration.data_dir, configuration.database.as_ref());
    let mut lines = Vec::new();
    if let Err(error) = check_database_choice(data_dir, postgres) {
        lines.push(line(
            Mark::Problem,
            &error.to_string(),
            &error.problem().hint,
        ));
    }
    let Some(postgres) = postgres else {
        return lines;
    };
    match postgres.inspect().await {
        Ok(facts) => {
            let is_attached = Postgres::of(data_dir).is_ok_and(|it| it.as_ref() == Some(postgres));
            lines.extend(of_facts(&facts, is_attached));
            if let Err(error) = check_signing_key(data_dir, postgres).await {
                let text = format!("this instance cannot become active: {error}");
                lines.push(line(Mark::Problem, &text, &error.problem().hint));
            }
        }
        Err(error) => lines.push(line(
            Mark::Problem,
            &format!("cannot use PostgreSQL: {}", database_cause(&error)),
            "Check the server, the network to it, and the URL in database.url_file. Until then, Quorate changes nothing, and nobody can sign in.",
        )),
    }
    for cluster in &configuration.clusters {
        let mut storages = configuration.storage.iter();
        let own = &cluster.registration;
        if !own.kind.profile().keeps_snapshots
            && !storages.any(|it| it.selector.covers(&own.name, &own.tags))
        {
            lines.push(line(
                Mark::Warning,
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

fn line(mark: Mark, text: &str, hint: &str) -> Line {
    Line::new(mark, "database", text).with_hint(Some(hint))
}

/// `is_attached`: the data directory points to this database.
fn of_facts(facts: &PostgresFacts, is_attached: bool) -> Vec<Line> {
    let text = format!(
        "PostgreSQL {} is reachable, and is the primary",
        facts.version
    );
    let mut lines = vec![Line::new(Mark::Ok, "database", text)];
    for (applies, mark, text, hint) in [
        (
            !facts.can_create_tables,
            Mark::Problem,
            "the user in the URL may not create tables",
            "Make that user the owner of the database. Quorate creates tables at its first start and after upgrades.",
        ),
        (
            !facts.has_fsync,
            Mark::Warning,
            "the server has fsync = off, so a power failure can lose audit entries",
            "Set fsync = on in postgresql.conf.",
        ),
        (
            facts.is_exposed,
            Mark::Warning,
            "the connection does not require TLS with a verified certificate",
            "Add sslmode=verify-full to the URL. Anybody who can change this traffic can become an administrator.",
        ),
        (
            facts.has_tables && !is_attached,
            Mark::Warning,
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
