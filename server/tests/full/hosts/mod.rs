//! Whole jobs on hosts with real systemd and sshd, done by an ordinary user with sudo.

mod lab;
mod needs_pods;
mod needs_root;
mod readiness;
mod site;
