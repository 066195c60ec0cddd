//! The requester, the possible approvers, and whether two users may be the same person.

use std::collections::BTreeSet;

use quorate_domain::permission::allows;
use quorate_model::{Actor, ClusterName, Grant, Permission, Source};
use serde::{Deserialize, Serialize};

use super::ApprovalService;
use crate::{
    Access, Operator, Result,
    auth::{access::local_person, store::UsedLink},
};

/// Maximum number of approvers whose names a preview lists.
const MAX_NAMES: usize = 12;

/// The caller on whose behalf the work goes on after the request.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Requester {
    pub(crate) actor: Actor,
    grants: Vec<Grant>,
    source: Source,
    /// Only an emergency session ends the work. For all others, the account counts.
    emergency: Option<String>,
    /// See [`Access::person`].
    pub(crate) person: String,
}

impl Requester {
    pub(crate) async fn of(access: &Access, operator: &Operator) -> Result<Self> {
        Ok(Self {
            actor: operator.actor.clone(),
            grants: operator.grants.clone(),
            source: operator.source(),
            emergency: operator.emergency(),
            person: access.person(&operator.actor).await?,
        })
    }

    pub(crate) fn operator(&self) -> Operator {
        Operator {
            actor: self.actor.clone(),
            grants: self.grants.clone(),
            source: self.source.clone(),
            session: self.emergency.clone(),
        }
    }
}

impl ApprovalService {
    /// Two users count as one person for a while if one created the sign-in link that the other used, or
    /// if a third created both links.
    pub(super) async fn counts_as_one_of(&self, person: &str, others: &[String]) -> Result<bool> {
        let links = self.step_up.recent_links().await?;
        let own = with_link_creators(person, &links);
        Ok(others
            .iter()
            .any(|other| !own.is_disjoint(&with_link_creators(other, &links))))
    }

    /// Possible approvers other than `operator`, as text; only the first few.
    pub(super) async fn approvers(
        &self,
        operator: &Operator,
        cluster: &ClusterName,
    ) -> Result<Vec<String>> {
        let scope = self.monitor.scope(cluster);
        let place = || Some(scope.get());
        let may = |grants: &[Grant]| allows(grants, Permission::Approve, place());
        let (me, links) = (
            self.access.person(&operator.actor).await?,
            self.step_up.recent_links().await?,
        );
        let mine = with_link_creators(&me, &links);
        let another = |id: &str| mine.is_disjoint(&with_link_creators(&local_person(id), &links));
        let accounts = self.access.account_table.list().await?.into_iter();
        let accounts = accounts
            .map(|stored| stored.account)
            .filter(|account| !account.disabled && another(&account.id))
            .filter(|account| may(&account.grants))
            .map(|account| account.name);
        let now = self.core.now();
        let mut tokens = Vec::new();
        for stored in self.access.token_table.active(None).await? {
            let token = &stored.token;
            let live = token.expires_at > now && may(&token.grants);
            let mine = me.ends_with(&stored.creator) || token.id == operator.actor.subject;
            if !live || mine {
                continue;
            }
            let held = self.access.effective_grants(&stored).await?;
            if held.is_some_and(|grants| may(&grants)) {
                tokens.push(format!("the token {}", token.name));
            }
        }
        let mapping = self.access.role_mapping.iter();
        let granted = mapping
            .flat_map(|mapping| &mapping.given)
            .filter(|(_, grant)| may(std::slice::from_ref(grant)))
            .map(|(whom, _)| whom.to_string());
        Ok(granted
            .chain(accounts)
            .chain(tokens)
            .take(MAX_NAMES)
            .collect())
    }
}

/// The person, the creators of the links they signed in with, the creators of those people's links,
/// and so on.
fn with_link_creators(person: &str, links: &[UsedLink]) -> BTreeSet<String> {
    let mut people = BTreeSet::from([person.to_owned()]);
    let mut next = vec![person.to_owned()];
    while let Some(person) = next.pop() {
        let theirs = links
            .iter()
            .filter(|link| local_person(&link.account) == person);
        for link in theirs {
            if people.insert(link.made_by.clone()) {
                next.push(link.made_by.clone());
            }
        }
    }
    people
}

#[cfg(test)]
mod tests {
    use quorate_model::Timestamp;

    use super::*;

    #[test]
    fn follows_link_creators_to_the_first() {
        let link = |account: &str, maker: &str| UsedLink {
            account: account.to_owned(),
            made_by: local_person(maker),
            used_at: Timestamp::default(),
        };
        let links = [link("eve", "dan"), link("dan", "ada"), link("ada", "eve")];
        let people = with_link_creators(&local_person("eve"), &links);
        assert_eq!(people, ["ada", "dan", "eve"].map(local_person).into());
        assert_eq!(
            with_link_creators(&local_person("bob"), &links),
            [local_person("bob")].into()
        );
    }
}
