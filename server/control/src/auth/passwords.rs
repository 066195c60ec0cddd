//! Passwords: rules for new ones, and hashing. Does not depend on accounts.

use argon2::{
    ARGON2ID_IDENT, Algorithm, Argon2, Block, Params, Version,
    password_hash::phc::{Output, ParamsString, PasswordHash, Salt},
};
use quorate_domain::password::{LONGEST, SHORTEST};
use quorate_model::Secret;
use rand::{TryRngCore as _, rngs::OsRng};

use crate::{ControlError, Result};

mod queue;

use queue::HashQueue;
pub(crate) use queue::PasswordCaller;

/// Memory in KiB, passes and lanes of argon2id: the minimum that OWASP recommends.
const MEMORY_KIB: u32 = 19 * 1_024;
const PASSES: u32 = 2;
const LANES: u32 = 1;
const VERSION: Version = Version::V0x13;
/// Memory reserved for each hash, in KiB; only the part it needs is ever touched. glibc keeps freed
/// blocks of up to 32 MiB for the thread that freed them, and returns larger ones to the system.
const RESERVED_KIB: usize = 33 * 1_024;

/// An error here is a bug, or a system without random numbers.
const FAILED: ControlError = ControlError::Internal {
    doing: "hashing a password",
};

/// Common passwords with at least 12 characters.
const COMMON: &[&str] = &[
    "password1234",
    "password12345",
    "password123456",
    "passwordpassword",
    "123456789012",
    "1234567890123",
    "12345678901234",
    "123456781234",
    "1q2w3e4r5t6y",
    "1qaz2wsx3edc",
    "qwertyuiop12",
    "qwertyuiop123",
    "qwertyuiopas",
    "qwertyqwerty",
    "qwerty123456",
    "abcdefghijkl",
    "abcd12345678",
    "abc123456789",
    "iloveyou1234",
    "letmeinletmein",
    "letmein12345",
    "welcome12345",
    "welcome123456",
    "administrator",
    "administrator1",
    "adminadminadmin",
    "admin1234567",
    "admin12345678",
    "changemeplease",
    "changeme1234",
    "changemechangeme",
    "trustno1trustno1",
    "monkey123456",
    "football1234",
    "baseball1234",
    "superman1234",
    "sunshine1234",
    "princess1234",
    "dragon123456",
    "master123456",
    "default12345",
    "temporary123",
    "temppassword",
    "temppassword1",
    "mypassword123",
    "newpassword1",
    "newpassword123",
    "secretsecret",
    "secret123456",
    "p@ssw0rd1234",
    "p@ssword1234",
    "passw0rd1234",
    "pa$$word1234",
    "correcthorsebatterystaple",
    "rootrootroot",
    "rootroot1234",
    "testtesttest",
    "test12345678",
    "summer2025!!",
    "winter2025!!",
    "openbaoopenbao",
    "vaultvaultvault",
    "quoratequorate",
    "quorate12345",
];

/// Hashes and verifies passwords, a few at a time and outside the async runtime's threads.
#[derive(Clone)]
pub(crate) struct Passwords {
    queue: HashQueue,
}

/// Result of a verification.
pub(crate) struct PasswordCheck {
    pub(crate) right: bool,
    /// A new hash with the current parameters, if the stored one has others.
    pub(crate) renewed: Option<String>,
}

impl Passwords {
    pub(crate) fn new() -> Self {
        Self {
            queue: HashQueue::new(),
        }
    }

    /// Hashes a new password.
    ///
    /// # Errors
    /// `Throttled` if too many passwords are queued.
    pub(crate) async fn hash(
        &self,
        password: Secret,
        caller: PasswordCaller<'_>,
    ) -> Result<String> {
        self.off_thread(caller, move || hash(&password)).await
    }

    /// Verifies against `stored`. For `None` it does the same work and returns false, so that the
    /// response time does not reveal whether an account exists.
    ///
    /// # Errors
    /// `Throttled` if too many passwords are queued: then this one was not checked.
    pub(crate) async fn verify(
        &self,
        password: Secret,
        stored: Option<String>,
        caller: PasswordCaller<'_>,
    ) -> Result<PasswordCheck> {
        self.off_thread(caller, move || verify(&password, stored.as_deref()))
            .await
    }

    async fn off_thread<T: Send + 'static>(
        &self,
        caller: PasswordCaller<'_>,
        work: impl FnOnce() -> Result<T> + Send + 'static,
    ) -> Result<T> {
        let permit = self.queue.take(caller).await?;
        let work = move || {
            let done = work();
            drop(permit);
            done
        };
        tokio::task::spawn_blocking(work)
            .await
            .map_err(|_| FAILED)?
    }
}

fn derive(password: &Secret, salt: &Salt, params: Params) -> Option<Output> {
    let mut output = vec![0_u8; params.output_len().unwrap_or(Params::DEFAULT_OUTPUT_LEN)];
    let mut memory = Vec::with_capacity(params.block_count().max(RESERVED_KIB));
    memory.resize(params.block_count(), Block::new());
    Argon2::new(Algorithm::Argon2id, VERSION, params)
        .hash_password_into_with_memory(
            password.reveal().as_bytes(),
            salt,
            &mut output,
            &mut memory,
        )
        .ok()?;
    Output::new(&output).ok()
}

fn hash(password: &Secret) -> Result<String> {
    let mut salt = [0_u8; Salt::RECOMMENDED_LENGTH];
    OsRng.try_fill_bytes(&mut salt).map_err(|_| FAILED)?;
    let made = || {
        let salt = Salt::new(&salt).ok()?;
        let params = Params::new(MEMORY_KIB, PASSES, LANES, None).ok()?;
        Some(PasswordHash {
            algorithm: ARGON2ID_IDENT,
            version: Some(VERSION.into()),
            params: ParamsString::try_from(&params).ok()?,
            salt: Some(salt),
            hash: Some(derive(password, &salt, params)?),
        })
    };
    made().map(|hash| hash.to_string()).ok_or(FAILED)
}

fn verify(password: &Secret, stored: Option<&str>) -> Result<PasswordCheck> {
    let Some(stored) = stored else {
        hash(password)?;
        return Ok(PasswordCheck {
            right: false,
            renewed: None,
        });
    };
    let right = is_right(password, stored).unwrap_or(false);
    let renewed = if right && !current(stored) {
        Some(hash(password)?)
    } else {
        None
    };
    Ok(PasswordCheck { right, renewed })
}

/// `None` if `stored` is not a valid hash.
fn is_right(password: &Secret, stored: &str) -> Option<bool> {
    let stored = PasswordHash::new(stored).ok()?;
    if stored.algorithm != ARGON2ID_IDENT || stored.version != Some(VERSION.into()) {
        return None;
    }
    let params = Params::try_from(&stored).ok()?;
    let found = derive(password, stored.salt.as_ref()?, params)?;
    // Compared in constant time.
    Some(found == stored.hash?)
}

/// Whether a stored hash has the current parameters.
fn current(stored: &str) -> bool {
    PasswordHash::new(stored)
        .ok()
        .and_then(|hash| Params::try_from(&hash).ok())
        .is_some_and(|params| {
            (params.m_cost(), params.t_cost(), params.p_cost()) == (MEMORY_KIB, PASSES, LANES)
        })
}

/// Checks a new password for the account `name`.
pub(crate) fn check_new_password(password: &Secret, name: &str) -> Result<()> {
    let text = password.reveal();
    let length = text.chars().count();
    let lower = text.to_lowercase();
    let refuse = |what: String| {
        Err(ControlError::invalid(
            what,
            "Use several unrelated words, or let a password manager create one.",
        ))
    };
    if length < SHORTEST {
        return refuse(format!("a password needs at least {SHORTEST} characters"));
    }
    if length > LONGEST {
        return refuse(format!("a password can have at most {LONGEST} characters"));
    }
    if name.len() >= 3 && lower.contains(name) {
        return refuse("the password must not contain the account name".to_owned());
    }
    let distinct: std::collections::BTreeSet<char> = lower.chars().collect();
    if COMMON.contains(&lower.as_str()) || distinct.len() < 5 {
        return refuse("this password is too common".to_owned());
    }
    Ok(())
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn weak_passwords_are_rejected_with_reason() {
        let long = "x7#k".repeat(33);
        for (password, why) in [
            ("short", "at least 12"),
            (long.as_str(), "at most 128"),
            ("my-ada-is-here", "account name"),
            ("Password1234", "too common"),
            ("abababababab", "too common"),
        ] {
            let error = check_new_password(&Secret::new(password), "ada").unwrap_err();
            assert!(error.to_string().contains(why), "{password}: {error}");
        }
        check_new_password(&Secret::new("kelp violin tundra"), "ada").unwrap();
    }

    #[test]
    fn hash_with_old_parameters_is_replaced() {
        use argon2::PasswordHasher as _;

        let weaker = Argon2::new(
            Algorithm::Argon2id,
            Version::V0x13,
            Params::new(8 * 1_024, 1, 1, None).unwrap(),
        );
        let stored = weaker
            .hash_password(b"kelp violin tundra")
            .unwrap()
            .to_string();
        let verified = verify(&Secret::new("kelp violin tundra"), Some(&stored)).unwrap();
        assert!(verified.right);
        assert!(current(&verified.renewed.unwrap()));
    }

    #[test]
    fn current_hash_is_kept_and_wrong_password_fails() {
        let stored = hash(&Secret::new("kelp violin tundra")).unwrap();
        let right = verify(&Secret::new("kelp violin tundra"), Some(&stored)).unwrap();
        assert!(right.right && right.renewed.is_none());
        assert!(
            !verify(&Secret::new("kelp violin tundrA"), Some(&stored))
                .unwrap()
                .right
        );
        assert!(
            !verify(&Secret::new("kelp violin tundra"), None)
                .unwrap()
                .right
        );
    }

    /// Regression test: each thread kept its 19 MiB for good, so 45 failed sign-ins took 690 MB.
    #[cfg(target_os = "linux")]
    #[test]
    fn every_thread_frees_hash_memory() {
        let resident = || {
            let status = std::fs::read_to_string("/proc/self/status").unwrap();
            let line = status.lines().find(|line| line.starts_with("VmRSS:"));
            let number = line.unwrap().split_whitespace().nth(1).unwrap();
            number.parse::<u64>().unwrap() / 1_024
        };
        let before = resident();
        // Keep the threads alive, like those of the runtime.
        let (done, ended) = std::sync::mpsc::channel::<()>();
        let ended = std::sync::Arc::new(std::sync::Mutex::new(ended));
        let threads: Vec<_> = (0..30)
            .map(|_| {
                let (hashed, ready) = std::sync::mpsc::channel();
                let ended = std::sync::Arc::clone(&ended);
                let thread = std::thread::spawn(move || {
                    hash(&Secret::new("kelp violin tundra")).unwrap();
                    hashed.send(()).unwrap();
                    let _until_all_have = ended.lock().map(|ended| ended.recv());
                });
                ready.recv().unwrap();
                thread
            })
            .collect();
        let grown = resident().saturating_sub(before);
        drop(done);
        for thread in threads {
            thread.join().unwrap();
        }
        assert!(grown < 200, "{grown} MiB");
    }
}
