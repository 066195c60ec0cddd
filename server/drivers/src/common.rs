//! What drivers have in common, so that a backend implements only what differs.
//!
//! A backend implements [`Backend`](backend::Backend): it polls one node, reads what only the
//! leader reports, and sends an action. [`PolledDriver`](polled_driver::PolledDriver) turns that into a
//! [`Driver`](quorate_driver_api::Driver):
//!
//! - `polling`: one complete poll of all members, in two rounds
//! - `pulse`: the polls between complete ones, with the cheapest calls
//! - `node`: the response of one node; the leader and the membership according to all responses
//! - `observation`: merges the responses into an observation
//! - `cluster`, `address_book`: what is remembered between polls
//! - `recipients`: which nodes may get the credential
//! - `adaptive_timeout`, `silent_nodes`: how long and how often members that do not answer are polled
//! - `background`: readings that are too slow for a poll
//! - `peer_ports`: when the certificates at the Raft addresses end
//! - `events`: follows the event streams of members
//! - `outcome`: results of changes
//! - `check`: lines of `quorate check`
//! - `replacement`: notices that another cluster took the place of the polled one
//! - `recovery`: the state of a single node, and the choice of a recovered cluster
//! - `lineage`: several leaders, and former voters that respond
//! - `replication`: proof that a leader replicates to members now
//! - `metrics_page`: the start time of a process, and labels, from its metrics
//! - `traffic`: reads the metrics of all members
//! - `wire_text`: safe reading of IDs and lists from responses

pub(crate) mod adaptive_timeout;
pub(crate) mod address_book;
pub(crate) mod backend;
pub(crate) mod background;
pub(crate) mod check;
pub(crate) mod cluster;
pub(crate) mod events;
pub(crate) mod lineage;
pub(crate) mod metrics_page;
pub(crate) mod node;
pub(crate) mod notes;
pub(crate) mod observation;
pub(crate) mod outcome;
pub(crate) mod peer_ports;
pub(crate) mod polled_driver;
pub(crate) mod polling;
pub(crate) mod pulse;
pub(crate) mod recent;
pub(crate) mod recipients;
pub(crate) mod recovery;
pub(crate) mod replacement;
pub(crate) mod replication;
pub(crate) mod silent_nodes;
pub(crate) mod traffic;
pub(crate) mod wire_text;
