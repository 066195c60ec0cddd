//! Each test has a lab of its own.

mod check;
mod hostile;
mod interruptions;
mod layouts;
mod members;
mod reboot;
mod recovery;
mod terminal;
