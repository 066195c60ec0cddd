//! Test fixture: Quorate without clusters, as its commands open it, and its accounts.

use std::collections::BTreeMap;

use quorate_control::{Account, Control, ControlError, Operator, SessionRecord, everywhere};
use quorate_model::{AccessRole, AuthMethod, Secret, Source, audit::Filter};

use crate::fixture::source;

pub const PASSWORD: &str = "kelp violin tundra";

pub struct AccountFixture {
    pub control: Control,
    pub directory: tempfile::TempDir,
}

impl AccountFixture {
    pub async fn open() -> Self {
        let directory = quorate_test_base::stored::data_directory();
        let control = Control::offline(directory.path().to_owned()).await.unwrap();
        Self { control, directory }
    }

    pub fn machine(&self) -> Operator {
        self.control.access.command_line_operator()
    }

    /// An account with a password, signed in with a session.
    pub async fn create_account(&self, name: &str, role: AccessRole) -> Operator {
        let (account, link) = self
            .control
            .accounts
            .create(&self.machine(), name, everywhere(&[role]))
            .await
            .unwrap();
        self.control
            .sign_in
            .by_link(link, &source("10.0.0.1"))
            .await
            .unwrap();
        let operator = self.session(&account.id, &format!("{name}-1")).await;
        self.control
            .sign_in
            .set_password(&operator, None, Secret::new(PASSWORD))
            .await
            .unwrap();
        operator
    }

    /// Signs in by password, from a browser that is not known.
    pub async fn sign_in(
        &self,
        name: &str,
        password: &str,
        source: &Source,
    ) -> Result<Account, ControlError> {
        let password = Secret::new(password);
        self.control
            .sign_in
            .by_password(name, password, None, source)
            .await
    }

    /// Creates a one-time link on Quorate's own machine.
    pub async fn create_link(&self, name: &str) -> Result<Secret, ControlError> {
        self.control
            .accounts
            .create_link(&self.machine(), name, None)
            .await
    }

    pub async fn session(&self, account: &str, hash: &str) -> Operator {
        let record = SessionRecord {
            account: Some(account.to_owned()),
            data: BTreeMap::new(),
            expires_at: self.control.now().plus_ms(3_600_000),
            peer: Some("10.0.0.1".to_owned()),
            user_agent: None,
        };
        self.control.sessions.insert(hash, record).await.unwrap();
        self.control
            .access
            .operator(account, AuthMethod::Password, hash, source("10.0.0.1"))
            .await
            .unwrap()
            .unwrap()
    }

    pub async fn last_entry(&self) -> quorate_model::audit::Entry {
        let page = self
            .control
            .audit_log
            .entries(&self.machine(), &Filter::default(), 0, 1_000)
            .await
            .unwrap();
        page.items.last().unwrap().clone()
    }
}
