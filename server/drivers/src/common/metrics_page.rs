//! Reads a page of metrics in the text format of Prometheus. No I/O.

/// When the process began, in seconds with hundredths. Go computes it from the boot time at each read,
/// so a step of the machine's clock moves it by whole seconds.
pub(crate) fn process_start(page: &str) -> Option<String> {
    let mut lines = page.lines();
    let value = lines.find_map(|line| line.strip_prefix("process_start_time_seconds "))?;
    let seconds: f64 = value.trim().parse().ok()?;
    (1.0..1e12)
        .contains(&seconds)
        .then(|| format!("{seconds:.2}"))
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
    fn reads_label_of_named_series_only() {
        let page = "vault_delta{peer_id=\"n2\"} 0\nvault_index{cluster=\"\",peer_id=\"n3\"} 34\n";
        assert_eq!(label(page, "_index", "peer_id"), Some("n3"));
        assert_eq!(label(page, "_index", "zone"), None);
        assert_eq!(label(page, "_term", "peer_id"), None);
    }
}
