//! Users of this machine, by name or numeric id.

use std::path::Path;

const ACCOUNTS: &str = "/etc/passwd";

/// The numeric ids of these users. Names are only searched in the local file, never on the network.
///
/// # Errors
/// If a user does not exist.
pub fn user_ids(names: &[String]) -> Result<Vec<u32>, String> {
    names
        .iter()
        .map(|name| match name.parse::<u32>() {
            Ok(number) => Ok(number),
            Err(_) => named(name, Path::new(ACCOUNTS)),
        })
        .collect()
}

/// Root, and the user that Quorate runs as.
#[must_use]
pub fn own_user_ids() -> Vec<u32> {
    vec![0, rustix::process::geteuid().as_raw()]
}

fn named(name: &str, accounts: &Path) -> Result<u32, String> {
    let text = quorate_limits::read_text(accounts)
        .map_err(|error| format!("cannot read {}: {error}", accounts.display()))?;
    let found = text.lines().find_map(|line| {
        let mut fields = line.split(':');
        (fields.next() == Some(name)).then(|| fields.nth(1)?.parse().ok())?
    });
    found.ok_or_else(|| format!("there is no user {name} on this machine; use the numeric ID"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn resolves_users_by_name_or_id() {
        let texts = ["root", "4242"].map(str::to_owned);
        assert_eq!(user_ids(&texts), Ok(vec![0, 4242]));
        for none in ["", "no such user", "root:x", "-1"] {
            assert!(user_ids(&[none.to_owned()]).is_err(), "{none}");
        }
    }
}
