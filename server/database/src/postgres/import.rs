//! Copies SQLite files into an empty PostgreSQL database.

use sqlx::AssertSqlSafe;

use crate::{Connection, Schema, SqlRow, misconfigured, query, query_as};

/// Rows in one statement.
const PAGE: u32 = 256;

/// Copies all rows of each schema from its file, in one transaction. Calls `report` with each table and the
/// number of its rows.
///
/// # Errors
/// `Configuration` if `target` has tables of Quorate, or an error of either database. Then it is unchanged.
pub async fn import(
    sources: &mut [(&Schema, Connection)],
    target: &mut Connection,
    mut report: impl FnMut(&str, u64) + Send,
) -> sqlx::Result<()> {
    let mut transaction = target.begin().await?;
    for (schema, source) in sources {
        if schema.version(&mut transaction).await? > 0 {
            return Err(misconfigured(
                "the database already has tables of Quorate. Use an empty database",
            ));
        }
        schema.migrate(source).await?;
        schema.migrate_in(&mut transaction).await?;
        let tables = schema.tables();
        // The guards would refuse a log whose oldest entries were removed. A migration may have added rows.
        for table in &tables {
            let clear = format!("ALTER TABLE {table} DISABLE TRIGGER USER; DELETE FROM {table}");
            transaction.script(&clear).await?;
        }
        for table in tables {
            report(table, copy_table(source, &mut transaction, table).await?);
            let finish = format!("ALTER TABLE {table} ENABLE TRIGGER USER; ANALYZE {table}");
            transaction.script(&finish).await?;
        }
    }
    transaction.commit().await
}

async fn copy_table(
    source: &mut Connection,
    target: &mut Connection,
    table: &str,
) -> sqlx::Result<u64> {
    let mut after = i64::MIN;
    let mut copied = 0;
    loop {
        let select = format!("SELECT rowid, * FROM {table} WHERE rowid > ? ORDER BY rowid LIMIT ?");
        let select = query_as::<SqlRow>(AssertSqlSafe(select))
            .bind(after)
            .bind(PAGE);
        let rows = select.fetch_all(&mut *source).await?;
        let Some(last) = rows.last() else {
            return Ok(copied);
        };
        after = last.at(0)?;
        // Both tables come from the same migrations, so their columns have the same order.
        let placeholders = format!("({})", vec!["?"; last.values.len() - 1].join(", "));
        let insert = format!(
            "INSERT INTO {table} VALUES {}",
            vec![placeholders; rows.len()].join(", ")
        );
        let values = rows.iter().flat_map(|row| row.values.iter().skip(1));
        let insert = values.fold(query(AssertSqlSafe(insert)), |insert, value| {
            insert.bind(value)
        });
        copied += insert.execute(&mut *target).await?;
    }
}
