//! `quorate break-glass`: creates a one-time link for the local socket, on Quorate's own machine.

use clap::Args;
use quorate_app::base::BasePath;
use quorate_ctl::{Exit, output};
use url::Url;

use super::instance::{Instance, InstanceArgs};

#[derive(Debug, Args)]
pub struct BreakGlassArgs {
    /// Reason; recorded in the audit log and shown to all users
    #[arg(long, value_name = "TEXT")]
    reason: String,
    #[command(flatten)]
    instance_args: InstanceArgs,
}

impl BreakGlassArgs {
    pub fn run(self) -> Exit {
        self.instance_args
            .run(|instance| print_link(instance, &self.reason))
    }
}

async fn print_link(instance: Instance, reason: &str) -> anyhow::Result<Exit> {
    let sign_in = &instance.control.sign_in;
    let secret = sign_in.break_glass_link(&instance.operator, reason).await?;
    let base = instance
        .address
        .as_deref()
        .and_then(|at| Url::parse(at).ok());
    let base = base.map_or_else(String::new, |at| at.path().trim_end_matches('/').to_owned());
    let path = BasePath(base).path("/sign-in/break-glass/");
    output::print(format!("http://localhost{path}{}", secret.reveal()));
    Ok(Exit::Done)
}
