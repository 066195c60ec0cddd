//! `quorate serve` reads its files again. `maintenance::reloaded` does that during plans.

mod defaults;
