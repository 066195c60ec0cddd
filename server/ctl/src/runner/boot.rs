//! Reboots, and the boot IDs that prove them.

use std::time::{Duration, Instant};

use super::{
    failed, refused,
    shell::{Shell, ShellError},
};
use crate::error::CtlError;

const BOOT_ID_FILE: &str = "/proc/sys/kernel/random/boot_id";
const BOOTS_WITHIN: Duration = Duration::from_secs(30 * 60);
const TRY_EVERY: Duration = Duration::from_secs(2);

/// It changes with each boot of `host`.
pub async fn boot_id(shell: &Shell, host: &str) -> Result<String, ShellError> {
    let output = shell
        .send(host, &format!("cat {BOOT_ID_FILE}"), tokio::io::empty())
        .await?;
    match output.stdout.trim() {
        id if is_boot_id(id) => Ok(id.to_owned()),
        _ => Err(ShellError::Failed { output }),
    }
}

fn is_boot_id(text: &str) -> bool {
    (32..=36).contains(&text.len())
        && text
            .chars()
            .all(|letter| letter.is_ascii_hexdigit() || letter == '-')
}

/// Fails if `host`, which has this boot ID, is the machine of this client. A Mac has no such file, and is no host.
pub fn refuse_own(host: &str, id: &str) -> Result<(), CtlError> {
    if quorate_limits::read_text(BOOT_ID_FILE).is_ok_and(|own| own.trim() == id) {
        return Err(refused(format!(
            "{host} is this machine, and its reboot would end the job. Run the command on another machine"
        )));
    }
    Ok(())
}

/// Reboots `host` if it still has the boot ID `old`, and waits for its new one.
pub async fn reboot(shell: &Shell, host: &str, old: &str) -> Result<String, CtlError> {
    refuse_own(host, old)?;
    if !is_boot_id(old) {
        return Err(refused(format!("the boot ID of {host} is not valid")));
    }
    match shell
        .run(host, quorate_deployments::reboot(old).body())
        .await
    {
        Ok(_) | Err(ShellError::ConnectionLost) => {}
        // The shutdown can end the script, which then prints no cause.
        Err(ShellError::Failed { output }) if matches!(output.stderr.trim(), "" | "Terminated") => {
        }
        Err(error) => return Err(error.report(host)),
    }
    let began = Instant::now();
    while began.elapsed() < BOOTS_WITHIN {
        match boot_id(shell, host).await {
            Ok(new) if new != old => return Ok(new),
            _ => tokio::time::sleep(TRY_EVERY).await,
        }
    }
    Err(failed(format!(
        "{host} has not returned with a new boot ID within 30 minutes. Check its console"
    )))
}
