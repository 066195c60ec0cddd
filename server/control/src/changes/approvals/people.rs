//! Decides whether two users may be the same person, and lists possible approvers.

use std::collections::BTreeSet;

use quorate_domain::permission::{Grant, Permission, allows};

use super::MAX_NAMES;
use crate::{
    Changes, ControlError, Operator, Result,
    auth::{access::local_person, store::UsedLink},
    monitor::ClusterMonitor,
};

impl Changes {
    /// Two users count as one person for a while if one created the sign-in link that the other used, or
    /// if a third created both links.
    pub(crate) async fn require_another_person(
        &self,
        person: &str,
        requester: &String,
        approved: &[String],
    ) -> Result<()> {
        let links = self.step_up.recent_links().await?;
        let own = with_link_creators(person, &links);
        let mut others = std::iter::once(requester).chain(approved);
        if others.all(|other| own.is_disjoint(&with_link_creators(other, &links))) {
            return Ok(());
        }
        Err(ControlError::AnotherPersonNeeded {
            what: "you count as the same person as the requester or an approver, because one of you recently used a sign-in link that the other created"
                .to_owned(),
            hint: "Nothing was done. Ask another user with the role approver on this cluster.",
        })
    }

    /// Possible approvers other than `operator`, as text; only the first few.
    pub(crate) async fn approvers(
        &self,
        operator: &Operator,
        monitor: &ClusterMonitor,
    ) -> Result<Vec<String>> {
        let scope = monitor.scope();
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
    use quorate_domain::timestamp::Timestamp;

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
