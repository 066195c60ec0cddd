//! Compares stored types with their committed samples. A file of samples is a JSON list.

use quorate_database::Document;
use serde::{Serialize, de::DeserializeOwned};
use serde_json::{Value, json};

const ADVICE: &str = "See \"A change to a stored document\" in CONTRIBUTING.md";

/// Panics unless the samples of all versions can be read, and the newest are written as they are.
pub fn assert_document<Owner, T: Document<Owner>>(package: &str) {
    for version in 1..=T::VERSION {
        for sample in read(package, T::NAME, version) {
            let stored = json!({ "version": version, "data": sample });
            if let Err(error) = T::decode(stored.to_string()) {
                panic!("version {version} of {}: {error}. {ADVICE}", T::NAME);
            }
        }
    }
    assert_round_trip::<T>(package, T::NAME, T::VERSION);
}

/// Panics unless each sample is the same after `T` has read and written it.
pub fn assert_round_trip<T: Serialize + DeserializeOwned>(package: &str, name: &str, version: u32) {
    for sample in read(package, name, version) {
        let value: T = serde_json::from_str(&sample.to_string())
            .unwrap_or_else(|error| panic!("{name}: {error}. {ADVICE}"));
        let written = json!(value);
        assert!(
            written == sample,
            "{name} has changed. {ADVICE}\n sample: {sample}\nwritten: {written}"
        );
    }
}

fn read(package: &str, name: &str, version: u32) -> Vec<Value> {
    let file = format!("{package}/samples/{name}.v{version}.json");
    let bytes = std::fs::read(&file).unwrap_or_else(|error| panic!("{file}: {error}. {ADVICE}"));
    let samples: Vec<Value> = serde_json::from_slice(&bytes).unwrap();
    assert!(!samples.is_empty(), "{file} has no sample");
    samples
}
