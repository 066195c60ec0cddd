//! `[[storage]]`: where snapshots and reports can be stored.

use std::path::PathBuf;

use quorate_control::StorageSettings;
use serde::Deserialize;
use url::Url;

use super::{
    ConfiguredCluster, KeyErrors,
    audit::is_plain_name,
    selector::{self, WithoutKeys},
};
use crate::identity::protected;

#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct StorageSection {
    name: String,
    url: String,
    clusters: Option<Vec<String>>,
    tags: Vec<String>,
    endpoint: Option<String>,
    region: Option<String>,
    access_key_file: Option<PathBuf>,
    secret_key_file: Option<PathBuf>,
    ca_file: Option<PathBuf>,
}

pub fn read(
    sections: Vec<StorageSection>,
    clusters: &[ConfiguredCluster],
    errors: &mut KeyErrors,
) -> Vec<StorageSettings> {
    errors.check_unique(
        "storage",
        sections.iter().map(|section| section.name.as_str()),
    );
    let mut storages: Vec<StorageSettings> = Vec::new();
    for (index, section) in sections.into_iter().enumerate() {
        let path = format!("storage[{index}]");
        if !is_plain_name(&section.name) {
            let message = "expected letters, digits, - and _, like \"backups\"";
            errors.add(format_args!("{path}.name"), message);
        }
        storages.extend(section.settings(&path, clusters, errors));
    }
    storages
}

impl StorageSection {
    fn settings(
        self,
        path: &str,
        clusters: &[ConfiguredCluster],
        errors: &mut KeyErrors,
    ) -> Option<StorageSettings> {
        let selector = selector::read(
            path,
            self.clusters,
            self.tags,
            WithoutKeys::AllClusters,
            clusters,
            errors,
        );
        let url = Url::parse(&self.url).ok();
        let has_credentials = |url: &Url| !url.username().is_empty() || url.password().is_some();
        let url = url.filter(|url| !has_credentials(url) && StorageSettings::supports(url));
        if url.is_none() {
            let message = "expected a URL like \"s3://bucket/prefix\", \"gs://…\", \"az://…\" or \
                           \"file:///srv/backups\", without credentials";
            errors.add(format_args!("{path}.url"), message);
        }
        let endpoint = self.endpoint.map(|text| {
            let endpoint = Url::parse(&text).ok().filter(protected);
            if endpoint.is_none() {
                let message = "expected a URL like \"https://s3.example:9000\"; http only on this \
                               machine";
                errors.add(format_args!("{path}.endpoint"), message);
            }
            endpoint
        });
        if self.access_key_file.is_some() && self.secret_key_file.is_none() {
            let message = "missing; access_key_file needs it";
            errors.add(format_args!("{path}.secret_key_file"), message);
        }
        Some(StorageSettings {
            name: self.name,
            url: url?,
            selector,
            endpoint: endpoint.flatten(),
            region: self.region,
            access_key_file: self.access_key_file,
            secret_key_file: self.secret_key_file,
            ca_file: self.ca_file,
        })
    }
}
