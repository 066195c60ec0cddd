//! Progress bars and spinners on stderr. They are drawn only on a terminal, and vanish when dropped.

use std::time::Duration;

use indicatif::{ProgressBar, ProgressStyle, WeakProgressBar};
use parking_lot::Mutex;

const REDRAW_EVERY: Duration = Duration::from_millis(100);

const SPINNER: &str = "{spinner} {prefix} {elapsed_precise}";
const BAR: &str = "{prefix} [{wide_bar}] {decimal_bytes}/{decimal_total_bytes}, {decimal_bytes_per_sec}, {elapsed}, {eta} left";
const BAR_WITHOUT_END: &str =
    "{spinner} {prefix} {decimal_bytes}, {decimal_bytes_per_sec}, {elapsed}";

/// What is on the last line of the terminal.
static SHOWN: Mutex<Option<WeakProgressBar>> = Mutex::new(None);

fn shown() -> Option<ProgressBar> {
    let bar = SHOWN.lock().as_ref().and_then(WeakProgressBar::upgrade);
    bar.filter(|bar| !bar.is_finished())
}

/// Runs `print` so that its lines appear above the bar, and not in the middle of it.
pub(crate) fn above<T>(print: impl FnOnce() -> T) -> T {
    match shown() {
        Some(bar) => bar.suspend(print),
        None => print(),
    }
}

/// A spinner with the time of a wait. A wait inside another one shares its spinner.
pub fn spinner(elapsed: Duration) -> ProgressBar {
    shown().unwrap_or_else(|| {
        let bar = ProgressBar::no_length().with_elapsed(elapsed);
        show(bar, "Waiting", SPINNER)
    })
}

/// A bar with bytes, rate and time. `total` is unknown for a pipe.
pub fn transfer(verb: &'static str, total: Option<u64>) -> ProgressBar {
    match total {
        Some(total) => show(ProgressBar::new(total), verb, BAR),
        None => show(ProgressBar::no_length(), verb, BAR_WITHOUT_END),
    }
}

fn show(bar: ProgressBar, verb: &'static str, template: &str) -> ProgressBar {
    if let Ok(style) = ProgressStyle::with_template(template)
        && !bar.is_hidden()
    {
        bar.set_style(style.progress_chars("=> "));
        bar.set_prefix(verb);
        bar.enable_steady_tick(REDRAW_EVERY);
        *SHOWN.lock() = Some(bar.downgrade());
    }
    bar
}
