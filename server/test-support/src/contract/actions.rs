//! Actions on one member.

use quorate_model::Action;

pub fn promote(id: &str) -> Action {
    Action::Promote { member: id.into() }
}

pub fn demote(id: &str) -> Action {
    Action::Demote { member: id.into() }
}

pub fn remove(id: &str) -> Action {
    Action::Remove { member: id.into() }
}

pub fn transfer(id: &str) -> Action {
    Action::Transfer {
        member: Some(id.into()),
    }
}
