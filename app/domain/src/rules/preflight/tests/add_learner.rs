//! Adding a learner. `etcd` and `openziti` have the cases of these backends.

use super::*;

#[test]
fn raftadmin_needs_id_of_new_member() {
    let view = {
        let mut view = roomy().view();
        view.kind = Kind::Raftadmin;
        view
    };
    refused(&view, &add("10.0.0.9:7000", None), ReasonCode::IdNotGiven);
    allowed(&view, &add("10.0.0.9:7000", Some("n9")));
    // Without any input the action is offered: otherwise nobody could enter the ID.
    allowed(&view, &add("", None));
    allowed(&roomy().view(), &add("10.0.0.9:7000", None));
}
