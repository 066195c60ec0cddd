//! Recoveries of real clusters by an administrator who knows only the plan. A test with a number
//! (`r02_…`) makes one of the usual mistakes.

mod agents;
mod cases;
mod documented;
mod etcd;
mod follow;
mod killed;
mod openbao;
mod returning;
mod undo;
