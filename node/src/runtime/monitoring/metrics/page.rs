//! Collects the metrics of one scrape, and writes them in Prometheus's text format 0.0.4.

use prometheus_client::{
    encoding::text::encode_registry,
    metrics::{
        MetricType,
        counter::{ConstCounter, Counter},
        family::Family,
        gauge::{ConstGauge, Gauge},
    },
    registry::{Metric, Registry},
};

pub type Labels = Vec<(&'static str, String)>;

/// Names are given without `tintype_` and `_total`, and help texts without their full stop.
pub struct MetricsPage {
    registry: Registry,
    counters: Vec<String>,
}

impl MetricsPage {
    pub fn new() -> Self {
        Self {
            registry: Registry::with_prefix("tintype"),
            counters: Vec::new(),
        }
    }

    pub fn add(&mut self, name: &str, help: &str, metric: impl Metric) {
        if matches!(metric.metric_type(), MetricType::Counter) {
            self.counters.push(format!("tintype_{name}"));
        }
        self.registry.register(name, help, metric);
    }

    pub fn gauge(&mut self, name: &str, help: &str, value: impl TryInto<i64>) {
        let value: i64 = value.try_into().unwrap_or(i64::MAX);
        self.add(name, help, ConstGauge::new(value));
    }

    pub fn counter(&mut self, name: &str, help: &str, value: u64) {
        self.add(name, help, ConstCounter::new(value));
    }

    pub fn gauges(&mut self, name: &str, help: &str, all: impl IntoIterator<Item = (Labels, u64)>) {
        let family = Family::<Labels, Gauge>::default();
        for (labels, value) in all {
            let value = value.try_into().unwrap_or(i64::MAX);
            family.get_or_create(&labels).set(value);
        }
        self.add(name, help, family);
    }

    pub fn counters(&mut self, name: &str, help: &str, all: impl Iterator<Item = (Labels, u64)>) {
        let family = Family::<Labels, Counter>::default();
        for (labels, value) in all {
            family.get_or_create(&labels).inc_by(value);
        }
        self.add(name, help, family);
    }

    /// `prometheus-client` writes OpenMetrics, which describes a counter by its name without
    /// `_total`. Format 0.0.4, which scrapers of all releases expect, needs the whole name.
    pub fn text(&self) -> String {
        let mut open_metrics = String::new();
        // Writing to a string cannot fail, and every value fits its type.
        let _ = encode_registry(&mut open_metrics, &self.registry);
        let with_suffix = |line: &str| match line.splitn(4, ' ').collect::<Vec<_>>()[..] {
            ["#", keyword, name, rest] if self.counters.iter().any(|counter| counter == name) => {
                format!("# {keyword} {name}_total {rest}\n")
            }
            _ => format!("{line}\n"),
        };
        open_metrics.lines().map(with_suffix).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counters_are_described_by_their_whole_name_and_labels_are_escaped() {
        let mut page = MetricsPage::new();
        page.counter("blocks", "Final blocks", 7);
        page.gauges("up", "Up", [(vec![("name", "a\"\n# b".into())], 1)]);
        let expected = [
            "# HELP tintype_blocks_total Final blocks.",
            "# TYPE tintype_blocks_total counter",
            "tintype_blocks_total 7",
            "# HELP tintype_up Up.",
            "# TYPE tintype_up gauge",
            r#"tintype_up{name="a\"\n# b"} 1"#,
        ];
        assert_eq!(page.text().lines().collect::<Vec<_>>(), expected);
    }
}
