//! Each test has a lab of its own.

mod check;
mod hostile;
mod interruptions;
mod layouts;
mod members;
mod readiness;
mod reboot;
mod recovery;
mod terminal;
mod upgrade;
