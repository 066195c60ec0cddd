//! Tables of the log. All SQL of this crate is here, except for the write-ahead log.

use quorate_database::{signed, unsigned};

pub(crate) mod acknowledgements;
pub(crate) mod checkpoints;
pub(crate) mod entries;
mod migrations;
pub(crate) mod people;
mod period;
pub(crate) mod removals;

pub use migrations::SCHEMA;

#[cfg(test)]
mod tests {
    mod postgresql {
        use quorate_test_base::statements::SourceStatements;

        #[tokio::test]
        async fn both_databases_accept_every_statement() {
            let statements = SourceStatements::of(env!("CARGO_MANIFEST_DIR"));
            statements.assert_prepared(&crate::tables::SCHEMA).await;
            // The scenarios `audit_*` run these.
            statements.assert_built_only_in(&[("tables/entries.rs", 4), ("tables/people.rs", 5)]);
        }
    }
}
