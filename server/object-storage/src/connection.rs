//! Connects to a configured storage. Credentials come from files, from the usual environment variables of
//! the provider, or from the role of the machine.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use async_trait::async_trait;
use http_body_util::{BodyExt as _, Limited};
use object_store::{
    ClientConfigKey, ClientOptions, ObjectStore, ObjectStoreScheme, RetryConfig,
    aws::{AmazonS3Builder, Checksum},
    azure::MicrosoftAzureBuilder,
    client::{
        HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse,
        HttpResponseBody, HttpService,
    },
    gcp::GoogleCloudStorageBuilder,
};
use quorate_limits::STORAGE_RESPONSE_BYTES;
use quorate_model::ClusterSelector;
use quorate_net::{TlsSettings, client_builder};
use url::Url;

use crate::{Storage, StorageError, folder::Folder};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// For one part of an object, not for all of it.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(120);
/// Callers repeat failed uploads, so a request gives up early.
const RETRIES: usize = 3;
const RETRY_TIMEOUT: Duration = Duration::from_secs(30);

/// A configured storage.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StorageSettings {
    pub name: String,
    /// `file:///srv/backups`, `s3://bucket/prefix`, `gs://…` or `az://…`.
    pub url: Url,
    /// The clusters whose snapshots may be stored here.
    pub selector: ClusterSelector,
    /// For S3-compatible servers.
    pub endpoint: Option<Url>,
    pub region: Option<String>,
    /// S3: ID of the access key. Azure: name of the account.
    pub access_key_file: Option<PathBuf>,
    /// S3 and Azure: the secret key. Google: the key of the service account.
    pub secret_key_file: Option<PathBuf>,
    pub ca_file: Option<PathBuf>,
}

impl StorageSettings {
    /// Whether `url` names a supported storage.
    #[must_use]
    pub fn supports(url: &Url) -> bool {
        let is_known = matches!(url.scheme(), "file" | "s3" | "gs" | "az");
        is_known && ObjectStoreScheme::parse(url).is_ok()
    }

    /// Short description for people: `s3 · backups`.
    #[must_use]
    pub fn label(&self) -> String {
        match self.url.scheme() {
            "file" => self.name.clone(),
            scheme => format!("{scheme} · {}", self.name),
        }
    }

    /// Reads the credentials; sends nothing yet. Connect again for each task, so that changed
    /// credentials are used without a restart.
    ///
    /// # Errors
    /// `Settings` or `File` if a file, folder or certificate cannot be used.
    pub fn connect(&self) -> Result<Storage, StorageError> {
        let (_, root) = ObjectStoreScheme::parse(&self.url)
            .map_err(|error| StorageError::Settings(error.to_string()))?;
        if self.url.scheme() == "file" {
            let folder = self.folder()?;
            let store = Folder::open(&folder).map_err(StorageError::file(&folder))?;
            return Ok(Storage::new(Arc::new(store), "".into()));
        }
        Ok(Storage::new(self.cloud()?, root))
    }

    /// The folder of a local storage. It is not created: it may be a disk that is not mounted.
    fn folder(&self) -> Result<PathBuf, StorageError> {
        let folder = self.url.to_file_path().unwrap_or_default();
        if folder.is_dir() {
            return Ok(folder);
        }
        let why = format!("the folder {} does not exist", folder.display());
        Err(StorageError::Settings(why))
    }

    fn cloud(&self) -> Result<Arc<dyn ObjectStore>, StorageError> {
        let url = self.url.as_str();
        let is_plain = |endpoint: &Url| endpoint.scheme() == "http";
        let options =
            ClientOptions::new().with_allow_http(self.endpoint.as_ref().is_some_and(is_plain));
        let ca_pem = self.ca_file.as_deref().map(text).transpose()?;
        let connector = Connector {
            ca_pem: ca_pem.unwrap_or_default(),
        };
        let retry = RetryConfig {
            max_retries: RETRIES,
            retry_timeout: RETRY_TIMEOUT,
            ..RetryConfig::default()
        };
        let endpoint = self.endpoint.as_ref();
        let endpoint = endpoint.map(|url| url.as_str().trim_end_matches('/').to_owned());
        let access_key = self.access_key_file.as_deref().map(text).transpose()?;
        let secret_key = self.secret_key_file.as_deref();
        let store: Arc<dyn ObjectStore> = match self.url.scheme() {
            "gs" => {
                let mut google = GoogleCloudStorageBuilder::from_env()
                    .with_url(url)
                    .with_client_options(options)
                    .with_http_connector(connector)
                    .with_retry(retry);
                if let Some(endpoint) = endpoint {
                    google = google.with_base_url(&endpoint);
                }
                if let Some(file) = secret_key {
                    google = google.with_service_account_key(text(file)?);
                }
                Arc::new(google.build().map_err(StorageError::settings)?)
            }
            "az" => {
                let mut azure = MicrosoftAzureBuilder::from_env()
                    .with_url(url)
                    .with_client_options(options)
                    .with_http_connector(connector)
                    .with_retry(retry);
                if let Some(endpoint) = endpoint {
                    azure = azure.with_endpoint(endpoint);
                }
                if let Some(account) = access_key {
                    azure = azure.with_account(account);
                }
                if let Some(file) = secret_key {
                    azure = azure.with_access_key(text(file)?);
                }
                Arc::new(azure.build().map_err(StorageError::settings)?)
            }
            _ => {
                let mut s3 = AmazonS3Builder::from_env()
                    .with_url(url)
                    .with_client_options(options)
                    .with_http_connector(connector)
                    .with_retry(retry)
                    // Required by buckets with object lock.
                    .with_checksum_algorithm(Checksum::SHA256);
                if let Some(endpoint) = endpoint {
                    s3 = s3.with_endpoint(endpoint);
                }
                if let Some(region) = &self.region {
                    s3 = s3.with_region(region);
                }
                if let Some(key) = access_key {
                    s3 = s3.with_access_key_id(key);
                }
                if let Some(file) = secret_key {
                    s3 = s3.with_secret_access_key(text(file)?);
                }
                Arc::new(s3.build().map_err(StorageError::settings)?)
            }
        };
        Ok(store)
    }
}

/// Creates the clients for a storage, and for the service that provides its credentials.
#[derive(Debug)]
struct Connector {
    ca_pem: String,
}

impl HttpConnector for Connector {
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        let allows_http = options.get_config_value(&ClientConfigKey::AllowHttp);
        let build = || -> Result<_, Box<dyn std::error::Error + Send + Sync>> {
            let tls = TlsSettings {
                ca_pem: self.ca_pem.as_bytes(),
                ..TlsSettings::default()
            };
            let builder = client_builder(&tls)?
                .https_only(allows_http.as_deref() != Some("true"))
                .connect_timeout(CONNECT_TIMEOUT)
                .timeout(REQUEST_TIMEOUT);
            let client = HttpClient::new(builder.build()?);
            Ok(HttpClient::new(BoundedClient(client)))
        };
        build().map_err(|source| object_store::Error::Generic {
            store: "HTTP client",
            source,
        })
    }
}

/// Limits each response: `object_store` reads lists, errors and credentials into memory, whatever their size.
#[derive(Debug)]
struct BoundedClient(HttpClient);

#[async_trait]
impl HttpService for BoundedClient {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        Ok(self.0.execute(request).await?.map(bounded))
    }
}

fn bounded(body: HttpResponseBody) -> HttpResponseBody {
    let body = Limited::new(body, STORAGE_RESPONSE_BYTES.most_usize());
    HttpResponseBody::new(body.map_err(body_error))
}

/// The only error that `Limited` adds to those of the body is its limit.
fn body_error(error: Box<dyn std::error::Error + Send + Sync>) -> HttpError {
    match error.downcast::<HttpError>() {
        Ok(error) => *error,
        Err(_) => HttpError::new(HttpErrorKind::Decode, STORAGE_RESPONSE_BYTES.exceeded()),
    }
}

/// The content of a file without surrounding whitespace.
fn text(file: &Path) -> Result<String, StorageError> {
    let text = quorate_limits::read_text(file).map_err(StorageError::file(file))?;
    Ok(text.trim().to_owned())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use tokio::{
        io::{AsyncReadExt as _, AsyncWriteExt as _},
        net::TcpListener,
    };

    use super::*;

    /// Answers each request with a body that never ends.
    async fn respond_endlessly(listener: TcpListener) {
        let part = vec![b' '; 64 * 1024];
        while let Ok((mut stream, _)) = listener.accept().await {
            let mut request = vec![0; 8192];
            let _length = stream.read(&mut request).await;
            let mut written = stream.write_all(b"HTTP/1.1 200 OK\r\n\r\n").await;
            while written.is_ok() {
                written = stream.write_all(&part).await;
            }
        }
    }

    #[tokio::test]
    async fn endless_list_is_refused() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let endpoint = format!("http://{}", listener.local_addr().unwrap());
        tokio::spawn(respond_endlessly(listener));
        let key = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(key.path(), "key").unwrap();
        let settings = StorageSettings {
            name: "endless".to_owned(),
            url: Url::parse("s3://bucket/prefix").unwrap(),
            selector: ClusterSelector::all(),
            endpoint: Some(Url::parse(&endpoint).unwrap()),
            region: Some("here".to_owned()),
            access_key_file: Some(key.path().to_owned()),
            secret_key_file: Some(key.path().to_owned()),
            ca_file: None,
        };
        let error = settings.connect().unwrap().check().await.unwrap_err();
        assert!(error.to_string().contains("16 MiB"), "{error}");
    }
}
