//! Detects copies that lag for too long: raises an alarm, records when the lag starts and ends, and
//! updates metrics. Runs separately from the copy loop, which may hang.

use std::time::Duration;

use super::SinkSettings;
use crate::{Draft, Log};

/// Bounds of the check interval, which is a fraction of the maximum lag time.
const CHECK_INTERVAL_MIN: Duration = Duration::from_millis(200);
const CHECK_INTERVAL_MAX: Duration = Duration::from_secs(5);

/// Runs until Quorate stops.
pub(super) async fn watch(audit: Log, name: String, settings: SinkSettings) {
    let every = (settings.alarm_after / 4).clamp(CHECK_INTERVAL_MIN, CHECK_INTERVAL_MAX);
    let mut alarm = false;
    loop {
        tokio::select! {
            () = audit.tasks.stopping.cancelled() => return,
            () = tokio::time::sleep(every) => {}
        }
        let signed = audit.shared.newest.borrow().as_ref().map(|it| it.size);
        let lag = audit.shared.lag(&name, signed.unwrap_or(0), audit.now());
        let is_late = lag.for_ms >= millis(settings.alarm_after) && lag.entries > 0;
        update_metrics(&settings, lag.entries, lag.for_ms, is_late);
        if is_late != alarm {
            alarm = is_late;
            audit.append_or_warn(draft(&name, alarm, lag.for_ms)).await;
        }
    }
}

fn draft(name: &str, alarm: bool, for_ms: u64) -> Draft {
    if alarm {
        let text = format!(
            "The copy to {name} has been out of date for {} s. Until it has caught up, Quorate cannot detect if the newest entries are deleted.",
            for_ms / 1_000
        );
        return Draft::console("audit_copy_behind", text);
    }
    let text = format!("The copy to {name} is up to date again.");
    Draft::console("audit_copy_caught_up", text)
}

fn update_metrics(settings: &SinkSettings, entries: u64, for_ms: u64, alarm: bool) {
    let gauge = |name: &'static str, value: f64| {
        metrics::gauge!(name, "copy" => settings.label.clone()).set(value);
    };
    let seconds = Duration::from_millis(for_ms).as_secs_f64();
    let entries = f64::from(u32::try_from(entries).unwrap_or(u32::MAX));
    gauge("quorate_audit_copy_lag_entries", entries);
    gauge("quorate_audit_copy_lag_seconds", seconds);
    gauge("quorate_audit_copy_alarm", f64::from(u8::from(alarm)));
}

fn millis(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}
