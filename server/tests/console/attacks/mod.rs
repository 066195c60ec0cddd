//! Attacks and accidents, played against the real program.

mod wrong_clock;
