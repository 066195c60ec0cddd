//! Checks what an agent offers for a recovery. Takes no snapshot, because that compacts the log.

use reqwest::Method;
use serde_json::{Value, json};

use super::{AgentUnderTest, Check, ensure, problem};

impl AgentUnderTest {
    pub(super) async fn check_recovery(&self, identity: &Value) -> Check {
        if let Some(command) = identity.get("recovery_command") {
            let is_short = |it: &Value| it.as_str().is_some_and(|it| it.len() <= 512);
            let arguments = command.as_array();
            ensure(
                arguments.is_some_and(|it| it.len() <= 32 && it.iter().all(is_short)),
                "`recovery_command` is no list of at most 32 short texts",
            )?;
        }
        let capabilities = identity["capabilities"].as_array();
        if !capabilities.is_some_and(|all| all.iter().any(|can| can["download"] == true)) {
            return Ok(());
        }
        let request = |body: Value| self.call(Method::POST, "snapshot").json(&body);
        let anonymous = request(json!({})).send().await;
        problem(anonymous.map_err(|error| error.to_string())?, 401).await?;
        problem(self.send(request(json!({ "part": 2 }))).await?, 400).await?;
        let unknown = request(json!({ "groups": ["there-is-no-such-group"] }));
        problem(self.send(unknown).await?, 404).await.map(|_| ())
    }
}
