//! Reads a page of metrics in the text format of Prometheus. No I/O.

/// The largest forward step of a machine's clock that is not taken for a restart, in seconds. With a larger
/// limit, one in a hundred restarts within that time would go unnoticed.
const CLOCK_STEP_SECONDS: u64 = 5;

/// When the process began, in seconds with hundredths.
pub(crate) fn process_start(page: &str) -> Option<String> {
    let mut lines = page.lines();
    let value = lines.find_map(|line| line.strip_prefix("process_start_time_seconds "))?;
    let seconds: f64 = value.trim().parse().ok()?;
    (1.0..1e12)
        .contains(&seconds)
        .then(|| format!("{seconds:.2}"))
}

/// Whether two results of [`process_start`] are of one process. Go adds the boot time at each read, so a
/// correction of the machine's clock moves the result by whole seconds.
pub(crate) fn is_same_start(before: &str, now: &str) -> bool {
    fn parts(start: &str) -> Option<(u64, &str)> {
        let (seconds, hundredths) = start.split_once('.')?;
        Some((seconds.parse().ok()?, hundredths))
    }
    let both = parts(before).zip(parts(now));
    both.is_some_and(|(before, now)| {
        before.1 == now.1 && now.0.saturating_sub(before.0) <= CLOCK_STEP_SECONDS
    })
}

/// The value of `label` in the first series whose name ends with `metric`.
pub(crate) fn label<'a>(page: &'a str, metric: &str, label: &str) -> Option<&'a str> {
    let series = page.lines().filter_map(|line| line.split_once('{'));
    let mut series = series.filter(|(name, _)| name.ends_with(metric));
    let (_, labels) = series.next()?;
    let (_, rest) = labels.split_once(&format!("{label}=\""))?;
    rest.split_once('"').map(|(value, _)| value)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_start_time_with_exponent() {
        let start = |value: &str| process_start(&format!("process_start_time_seconds {value}\n"));
        assert_eq!(start("1.79836418607e+09").as_deref(), Some("1798364186.07"));
        assert_eq!(start("1.798364186e+09").as_deref(), Some("1798364186.00"));
        for bad in ["", "0", "NaN", "1e300"] {
            assert_eq!(start(bad), None, "{bad}");
        }
    }

    #[test]
    fn corrected_clock_is_no_restart() {
        for (now, expected) in [
            ("1000.07", true),
            ("1001.07", true),
            ("900.07", true),
            ("1000.52", false),
            ("1006.07", false),
        ] {
            assert_eq!(is_same_start("1000.07", now), expected, "{now}");
        }
    }

    #[test]
    fn reads_label_of_named_series_only() {
        let page = "vault_delta{peer_id=\"n2\"} 0\nvault_index{cluster=\"\",peer_id=\"n3\"} 34\n";
        assert_eq!(label(page, "_index", "peer_id"), Some("n3"));
        assert_eq!(label(page, "_index", "zone"), None);
        assert_eq!(label(page, "_term", "peer_id"), None);
    }
}
