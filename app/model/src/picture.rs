//! The membership as the quorum ring draws it.

use serde::{Deserialize, Serialize};

use crate::{MemberId, MemberState, Quorum, Role};

/// The membership as the quorum ring draws it, for "before → after".
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Picture {
    pub quorum: Quorum,
    pub members: Vec<PictureMember>,
    pub leader: Option<MemberId>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PictureMember {
    pub id: MemberId,
    pub name: String,
    pub role: Role,
    pub state: MemberState,
    pub zone: Option<String>,
    /// Members that the change affects are drawn in the accent colour.
    pub changed: bool,
    /// It is in maintenance, or would be.
    #[serde(default)]
    pub in_maintenance: bool,
}

impl Picture {
    pub fn set_role(&mut self, id: &MemberId, role: Role) {
        for member in self.members.iter_mut().filter(|member| member.id == *id) {
            member.role = role;
        }
    }
}
