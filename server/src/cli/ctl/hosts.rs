//! `quorate ctl hosts`.

use serde_json::Value;

use super::{
    ReadArgs,
    client::{Client, Failure},
    show::{self, list, text},
};
use crate::cli::exit::Exit;

pub async fn all(client: &Client, read: &ReadArgs) -> Result<Exit, Failure> {
    let page = client.get(&["hosts"], &[]).await?;
    Ok(show::print(read, &page, |page| {
        let heading = ["host", "aliases", "zone", "members", "may stop", "reason"];
        show::table(heading, list(page, "/items").iter().map(row).collect());
    }))
}

fn row(host: &Value) -> Vec<String> {
    let aliases: Vec<String> = list(host, "/aliases")
        .iter()
        .map(|alias| text(alias, ""))
        .collect();
    let member = |member| format!("{}/{}", text(member, "/cluster"), text(member, "/name"));
    let members: Vec<String> = list(host, "/members").iter().map(member).collect();
    vec![
        text(host, "/name"),
        if aliases.is_empty() {
            "-".to_owned()
        } else {
            aliases.join(", ")
        },
        text(host, "/zone"),
        members.join(", "),
        show::yes_or_no(host, "/may_stop"),
        text(host, "/reason"),
    ]
}
