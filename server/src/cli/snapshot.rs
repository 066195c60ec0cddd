//! `quorate snapshot`: lists and fetches snapshots in object storage, and checks files. Needs no server.

use std::path::{Path, PathBuf};

use anyhow::Context as _;
use clap::{Args, Subcommand};
use quorate_object_storage::{Manifest, Storage, StorageSettings, StoredSnapshot};

use super::{INSTALLED_CONFIGURATION, output};
use crate::{cli::exit::Exit, configuration::Configuration};

#[derive(Debug, Args)]
pub struct Snapshot {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Read a complete snapshot file and check its integrity
    Verify {
        /// The snapshot file
        file: PathBuf,
    },
    /// List the snapshots in object storage, oldest first
    List(StorageArgs),
    /// Download a snapshot from object storage, decrypt it and check its integrity
    Fetch(Fetch),
}

#[derive(Debug, Args)]
struct StorageArgs {
    /// Configuration file with the storage
    #[arg(long, value_name = "FILE", default_value = INSTALLED_CONFIGURATION)]
    config: PathBuf,
    /// Only this storage. Default: all
    #[arg(long, value_name = "NAME")]
    storage: Option<String>,
}

#[derive(Debug, Args)]
struct Fetch {
    /// ID of the snapshot, from `quorate snapshot list`
    id: String,
    /// New file for the snapshot
    #[arg(long, value_name = "FILE")]
    out: PathBuf,
    /// File with the secret key of age. Without it, an encrypted snapshot stays encrypted
    #[arg(long, value_name = "FILE")]
    identity: Option<PathBuf>,
    #[command(flatten)]
    from: StorageArgs,
}

impl Snapshot {
    pub fn run(self) -> Exit {
        match self.command {
            Command::Verify { file } => verify(&file),
            Command::List(from) => super::wait_for(from.list()),
            Command::Fetch(fetch) => super::wait_for(fetch.run()),
        }
    }
}

impl StorageArgs {
    fn chosen(&self) -> anyhow::Result<Vec<StorageSettings>> {
        let mut storages = Configuration::read(&self.config)?.storage;
        if let Some(only) = &self.storage {
            storages.retain(|storage| storage.name == *only);
        }
        anyhow::ensure!(
            !storages.is_empty(),
            "{} has no such [[storage]] block",
            self.config.display()
        );
        Ok(storages)
    }

    /// A storage that is not available does not hide the others.
    async fn list(self) -> anyhow::Result<Exit> {
        let (mut rows, mut exit) = (Vec::new(), Exit::Done);
        for settings in self.chosen()? {
            let name = &settings.name;
            let listed = async { settings.connect()?.snapshots().await };
            let snapshots = listed.await.with_context(|| name.clone());
            let snapshots = snapshots.unwrap_or_else(|error| {
                exit = output::failed(&error);
                Vec::new()
            });
            for StoredSnapshot { cluster, id } in snapshots {
                rows.push(vec![
                    name.clone(),
                    output::plain(&cluster),
                    output::plain(&id),
                ]);
            }
        }
        output::table(&rows);
        Ok(exit)
    }
}

impl Fetch {
    async fn run(self) -> anyhow::Result<Exit> {
        let mut problem = anyhow::anyhow!("there is no complete snapshot {}", self.id);
        // If a storage is not available or its copy is damaged, another one may have the snapshot too.
        for settings in self.from.chosen()? {
            match self.fetch_from(&settings).await {
                Ok(Some(exit)) => return Ok(exit),
                Ok(None) => {}
                Err(error) => problem = error.context(settings.name),
            }
        }
        Err(problem)
    }

    /// `None` if the storage does not have the snapshot.
    async fn fetch_from(&self, settings: &StorageSettings) -> anyhow::Result<Option<Exit>> {
        let storage = settings.connect()?;
        let mut snapshots = storage.snapshots().await?.into_iter();
        let Some(snapshot) = snapshots.find(|snapshot| snapshot.id == self.id) else {
            return Ok(None);
        };
        let manifest = storage.manifest(&snapshot).await?;
        self.download(&storage, &manifest).await.map(Some)
    }

    async fn download(&self, storage: &Storage, manifest: &Manifest) -> anyhow::Result<Exit> {
        let identity = self.identity.as_deref();
        let fetched = storage.fetch_snapshot(manifest, identity, &self.out);
        fetched.await?;
        if manifest.encrypted && identity.is_none() {
            let file = self.out.display();
            output::print(format!("{file}: encrypted; `age --decrypt` decrypts it"));
            return Ok(Exit::Done);
        }
        output::print(format!(
            "{} of {}, taken {}",
            self.id,
            output::plain(&manifest.cluster),
            manifest.at.in_words()
        ));
        Ok(verify(&self.out))
    }
}

fn verify(file: &Path) -> Exit {
    match quorate_drivers::snapshot::verify(file) {
        Ok(whole) => {
            output::print(format!("ok: {}", file.display()));
            output::print(format!("  {} bytes, sha256 {}", whole.bytes, whole.sha256));
            let number_text =
                |number: Option<u64>| number.map_or("unknown".to_owned(), |it| it.to_string());
            let (index, term) = (number_text(whole.index), number_text(whole.term));
            output::print(format!("  index {index}, term {term}"));
            for (member, votes) in &whole.members {
                let role = if *votes { "voter" } else { "learner" };
                output::print(format!("  {member}  {role}"));
            }
            Exit::Done
        }
        Err(error) => {
            let error = anyhow::Error::from(error).context(file.display().to_string());
            output::failed(&error)
        }
    }
}
