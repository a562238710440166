//! Series of one name that are computed at each scrape.
//!
//! A series that names a topic, partition or group costs memory wherever it is stored. Each name therefore
//! has at most [`MOST_SERIES`] of them, and none whose labels are longer than `LONGEST_LABEL`; what is left
//! out is counted. Push what matters most first.
use std::fmt;
use std::sync::Arc;

use prometheus_client::encoding::{DescriptorEncoder, EncodeGaugeValue, GaugeValueEncoder, NoLabelSet};
use prometheus_client::metrics::MetricType;

use super::metrics::MOST_SERIES;

/// The longest label value, bytes: Kafka's topic names end at 249, groups have no bound of their own.
const LONGEST_LABEL: usize = 256;

/// Names and values of labels.
pub type Labels = Vec<(&'static str, String)>;

/// The series of one name.
#[derive(Debug)]
pub struct Series<T> {
    /// The name, without the registry's prefix.
    pub name: &'static str,
    help: &'static str,
    values: Vec<(Arc<Labels>, T)>,
    /// Series that do not fit.
    pub left_out: i64,
}

impl<T> Series<T> {
    /// None yet.
    pub fn new(name: &'static str, help: &'static str) -> Self {
        Self {
            name,
            help,
            values: Vec::new(),
            left_out: 0,
        }
    }

    /// Adds one, or counts it as left out.
    pub fn push(&mut self, labels: Labels, value: T) {
        self.push_shared(Arc::new(labels), value);
    }

    /// Adds a series with labels that series of other names have too. Labels are most of the memory of a scrape.
    pub fn push_shared(&mut self, labels: Arc<Labels>, value: T) {
        let fits = labels.iter().all(|(_, value)| value.len() <= LONGEST_LABEL);
        if fits && self.values.len() < MOST_SERIES {
            self.values.push((labels, value));
        } else {
            self.left_out += 1;
        }
    }

    /// Adds one of something that was bounded before; nothing where there is no value.
    pub fn put(&mut self, labels: &Labels, value: Option<T>) {
        self.values
            .extend(value.map(|value| (Arc::new(labels.clone()), value)));
    }
}

/// A gauge in its unit.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum GaugeValue {
    /// As it is.
    Whole(i64),
    /// A time in milliseconds, written in seconds.
    Millis(i64),
}

impl EncodeGaugeValue for GaugeValue {
    fn encode(&self, encoder: &mut GaugeValueEncoder<'_>) -> fmt::Result {
        match self {
            Self::Whole(value) => value.encode(encoder),
            #[allow(
                clippy::cast_precision_loss,
                reason = "what is lost is below a millisecond for 285,000 years"
            )]
            Self::Millis(ms) => (*ms as f64 / 1000.0).encode(encoder),
        }
    }
}

impl Series<GaugeValue> {
    /// One sample without labels.
    pub fn single(name: &'static str, help: &'static str, value: i64) -> Self {
        let mut series = Self::new(name, help);
        series.push(Labels::new(), GaugeValue::Whole(value));
        series
    }
}

impl<T: EncodeGaugeValue> Series<T> {
    /// Writes the values as gauges.
    ///
    /// # Errors
    /// When the writer fails.
    pub fn write(&self, encoder: &mut DescriptorEncoder<'_>) -> fmt::Result {
        let mut metric = encoder.encode_descriptor(self.name, self.help, None, MetricType::Gauge)?;
        for (labels, value) in &self.values {
            if labels.is_empty() {
                metric.encode_gauge(value)?;
            } else {
                metric.encode_family(&**labels)?.encode_gauge(value)?;
            }
        }
        Ok(())
    }
}

impl Series<u64> {
    /// Writes the values as counters, whose names get `_total` appended.
    ///
    /// # Errors
    /// When the writer fails.
    pub fn write_counters(&self, encoder: &mut DescriptorEncoder<'_>) -> fmt::Result {
        let mut metric = encoder.encode_descriptor(self.name, self.help, None, MetricType::Counter)?;
        for (labels, value) in &self.values {
            if labels.is_empty() {
                metric.encode_counter::<NoLabelSet, _, u64>(value, None)?;
            } else {
                let mut metric = metric.encode_family(&**labels)?;
                metric.encode_counter::<NoLabelSet, _, u64>(value, None)?;
            }
        }
        Ok(())
    }
}
