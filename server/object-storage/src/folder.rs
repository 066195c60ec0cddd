//! A local folder as a storage. Other users may be able to write to it, so no symbolic link in it is
//! followed: every folder and file is opened by its name in its open parent. The local store of
//! `object_store` follows links.

use std::{
    fmt,
    fs::File,
    io,
    os::unix::fs::{FileExt as _, MetadataExt as _},
    sync::Arc,
    time::{SystemTime, UNIX_EPOCH},
};

use async_trait::async_trait;
use futures::{
    StreamExt as _, TryStreamExt as _,
    stream::{self, BoxStream},
};
use object_store::{
    Attributes, CopyOptions, Error, Extensions, GetOptions, GetResult, GetResultPayload,
    ListResult, MultipartUpload, ObjectMeta, ObjectStore, PutMode, PutMultipartOptions, PutOptions,
    PutPayload, PutResult, Result, UploadPart,
    path::{Path, PathPart},
};
use rustix::{
    fs::{AtFlags, Dir, FileType, Mode, OFlags, mkdirat, openat, renameat, statat, unlinkat},
    io::Errno,
};

pub(crate) const STORE: &str = "folder";
/// In the name of a file that is still written. `object_store` escapes it in the names of objects.
const UNFINISHED: char = '#';
/// Listings ignore deeper folders; Quorate creates none.
const MAX_DEPTH: usize = 8;

#[derive(Clone, Debug)]
pub(crate) struct Folder(Arc<File>);

/// What to do if a folder of a path does not exist.
#[derive(Clone, Copy, PartialEq, Eq)]
enum IfMissing {
    Create,
    Fail,
}

impl Folder {
    /// The configured path itself may contain links of root and of the current user.
    pub(crate) fn open(path: &std::path::Path) -> io::Result<Self> {
        let trusted = [0, rustix::process::geteuid().as_raw()];
        // With a trailing slash, the system would follow a link at the end.
        let path: std::path::PathBuf = path.components().collect();
        for part in path.ancestors() {
            let found = part.symlink_metadata()?;
            if found.is_symlink() && !trusted.contains(&found.uid()) {
                let why = format!("{} is a symbolic link of another user", part.display());
                return Err(io::Error::other(why));
            }
        }
        let flags = OFlags::DIRECTORY | OFlags::CLOEXEC;
        let folder = rustix::fs::open(path.as_path(), flags, Mode::empty())?;
        Ok(Self(Arc::new(folder.into())))
    }

    fn descend(&self, path: &Path, if_missing: IfMissing) -> io::Result<File> {
        let mut folder = open_in(&self.0, ".", OFlags::DIRECTORY)?;
        for part in path.parts() {
            let name: &str = part.as_ref();
            if if_missing == IfMissing::Create {
                match mkdirat(&folder, name, Mode::from_raw_mode(0o777)) {
                    Ok(()) => folder.sync_all()?,
                    Err(Errno::EXIST) => {}
                    Err(error) => return Err(error.into()),
                }
            }
            folder = open_in(&folder, name, OFlags::DIRECTORY)?;
        }
        Ok(folder)
    }

    /// The folder of an object, and its name there.
    fn parent(&self, object: &Path, if_missing: IfMissing) -> io::Result<(File, String)> {
        let name = object.filename().ok_or(io::ErrorKind::InvalidInput)?;
        let folder = self.descend(&object.parent().unwrap_or_default(), if_missing)?;
        Ok((folder, name.to_owned()))
    }

    /// The files and folders directly in `path`, without links and unfinished files.
    fn children(&self, path: &Path) -> io::Result<ListResult> {
        let mut listing = ListResult {
            common_prefixes: Vec::new(),
            objects: Vec::new(),
            extensions: Extensions::default(),
        };
        let folder = match self.descend(path, IfMissing::Fail) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(listing),
            folder => folder?,
        };
        for name in names(&folder)? {
            let part = PathPart::parse(&name).ok();
            let Some(part) = part.filter(|_| !name.contains(UNFINISHED)) else {
                continue;
            };
            let found = match statat(&folder, name.as_str(), AtFlags::SYMLINK_NOFOLLOW) {
                Err(Errno::NOENT) => continue,
                found => found?,
            };
            let location = path.clone().join(part);
            match FileType::from_raw_mode(found.st_mode) {
                FileType::Directory => listing.common_prefixes.push(location),
                FileType::RegularFile => {
                    let size = found.st_size.unsigned_abs();
                    // Unlike the time of modification, the owner of a file cannot set this one.
                    let changed = format!("{}.{}", found.st_ctime, found.st_ctime_nsec);
                    listing.objects.push(ObjectMeta {
                        e_tag: Some(changed),
                        ..meta(location, size)
                    });
                }
                _ => {}
            }
        }
        Ok(listing)
    }

    fn below(&self, path: &Path) -> io::Result<Vec<ObjectMeta>> {
        let mut listing = self.children(path)?;
        if path.parts_count() < MAX_DEPTH {
            for folder in &listing.common_prefixes {
                listing.objects.extend(self.below(folder)?);
            }
        }
        Ok(listing.objects)
    }

    fn read(&self, object: &Path, options: &GetOptions) -> io::Result<GetResult> {
        let (folder, name) = self.parent(object, IfMissing::Fail)?;
        let file = open_in(&folder, &name, OFlags::RDONLY)?;
        let found = file.metadata()?;
        if !found.is_file() {
            return Err(io::Error::other("not a regular file"));
        }
        let range = match &options.range {
            Some(range) => range.as_range(found.len()).map_err(io::Error::other)?,
            None => 0..found.len(),
        };
        Ok(GetResult {
            payload: GetResultPayload::File(file, name.into()),
            meta: meta(object.clone(), found.len()),
            range,
            attributes: Attributes::default(),
            extensions: Extensions::default(),
        })
    }

    /// Also deletes what an interrupted upload of this object has left.
    fn create(&self, object: &Path) -> io::Result<UnfinishedFile> {
        let (folder, name) = self.parent(object, IfMissing::Create)?;
        let prefix = format!("{name}{UNFINISHED}");
        for left in names(&folder)?
            .iter()
            .filter(|name| name.starts_with(&prefix))
        {
            // A file that stays only takes space.
            let _ = unlinkat(&folder, left.as_str(), AtFlags::empty());
        }
        let now = SystemTime::now().duration_since(UNIX_EPOCH);
        let temporary = format!("{prefix}{}", now.unwrap_or_default().as_nanos());
        let flags = OFlags::WRONLY | OFlags::CREATE | OFlags::EXCL;
        Ok(UnfinishedFile {
            file: open_in(&folder, &temporary, flags)?,
            folder,
            temporary,
            name,
        })
    }

    fn remove(&self, object: &Path) -> io::Result<()> {
        let (folder, name) = self.parent(object, IfMissing::Fail)?;
        Ok(unlinkat(&folder, name.as_str(), AtFlags::empty())?)
    }
}

/// Without `NONBLOCK`, opening a named pipe would wait forever.
fn open_in(folder: &File, name: &str, flags: OFlags) -> io::Result<File> {
    let flags = flags | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::CLOEXEC;
    match openat(folder, name, flags, Mode::from_raw_mode(0o666)) {
        Err(Errno::LOOP | Errno::NOTDIR) => Err(io::Error::other(format!(
            "{name} is a symbolic link, or a file in place of a folder"
        ))),
        opened => Ok(opened?.into()),
    }
}

fn names(folder: &File) -> io::Result<Vec<String>> {
    let mut names = Vec::new();
    for entry in Dir::read_from(folder)? {
        let entry = entry?;
        let name = entry.file_name().to_str().ok();
        let name = name.filter(|name| !matches!(*name, "." | ".."));
        names.extend(name.map(str::to_owned));
    }
    Ok(names)
}

/// Without the time of the file, which proves nothing and is not used.
fn meta(location: Path, size: u64) -> ObjectMeta {
    ObjectMeta {
        location,
        last_modified: UNIX_EPOCH.into(),
        size,
        e_tag: None,
        version: None,
    }
}

/// Runs `work` on a thread that may block. Its errors name `path`.
async fn blocking<T: Send + 'static>(
    path: Path,
    work: impl FnOnce(&Path) -> io::Result<T> + Send + 'static,
) -> Result<T> {
    let name = path.to_string();
    let done = tokio::task::spawn_blocking(move || work(&path)).await;
    let done = done.unwrap_or_else(|error| Err(io::Error::other(error)));
    done.map_err(|error| match error.kind() {
        io::ErrorKind::NotFound => Error::NotFound {
            path: name,
            source: error.into(),
        },
        io::ErrorKind::ReadOnlyFilesystem => Error::Generic {
            store: STORE,
            source:
                "its folder is read-only for Quorate (under systemd, it must be in ReadWritePaths)"
                    .into(),
        },
        kind => Error::Generic {
            store: STORE,
            source: io::Error::new(kind, format!("{name}: {error}")).into(),
        },
    })
}

fn not_implemented(operation: &str) -> Error {
    Error::NotImplemented {
        operation: operation.to_owned(),
        implementer: STORE.to_owned(),
    }
}

impl fmt::Display for Folder {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(STORE)
    }
}

#[async_trait]
impl ObjectStore for Folder {
    async fn put_opts(
        &self,
        location: &Path,
        payload: PutPayload,
        options: PutOptions,
    ) -> Result<PutResult> {
        if !matches!(options.mode, PutMode::Overwrite) {
            return Err(not_implemented("conditional put"));
        }
        let upload = self.put_multipart_opts(location, PutMultipartOptions::default());
        let mut upload = upload.await?;
        upload.put_part(payload).await?;
        upload.complete().await
    }

    async fn put_multipart_opts(
        &self,
        location: &Path,
        _: PutMultipartOptions,
    ) -> Result<Box<dyn MultipartUpload>> {
        let folder = self.clone();
        let file = blocking(location.clone(), move |path| folder.create(path)).await?;
        Ok(Box::new(Upload {
            location: location.clone(),
            file: Arc::new(file),
            length: 0,
        }))
    }

    async fn get_opts(&self, location: &Path, options: GetOptions) -> Result<GetResult> {
        let folder = self.clone();
        blocking(location.clone(), move |path| folder.read(path, &options)).await
    }

    fn delete_stream(
        &self,
        locations: BoxStream<'static, Result<Path>>,
    ) -> BoxStream<'static, Result<Path>> {
        let folder = self.clone();
        let delete = move |location: Path| {
            let folder = folder.clone();
            blocking(location, move |path| {
                folder.remove(path).map(|()| path.clone())
            })
        };
        locations.and_then(delete).boxed()
    }

    fn list(&self, prefix: Option<&Path>) -> BoxStream<'static, Result<ObjectMeta>> {
        let (folder, prefix) = (self.clone(), prefix.cloned().unwrap_or_default());
        stream::once(blocking(prefix, move |path| folder.below(path)))
            .map_ok(|objects| stream::iter(objects.into_iter().map(Ok::<_, Error>)))
            .try_flatten()
            .boxed()
    }

    async fn list_with_delimiter(&self, prefix: Option<&Path>) -> Result<ListResult> {
        let (folder, prefix) = (self.clone(), prefix.cloned().unwrap_or_default());
        blocking(prefix, move |path| folder.children(path)).await
    }

    async fn copy_opts(&self, _: &Path, _: &Path, _: CopyOptions) -> Result<()> {
        Err(not_implemented("copy"))
    }
}

/// A file that gets its name when it is complete. Otherwise it is deleted when dropped.
#[derive(Debug)]
struct UnfinishedFile {
    folder: File,
    file: File,
    temporary: String,
    name: String,
}

impl UnfinishedFile {
    fn write(&self, mut offset: u64, part: &PutPayload) -> io::Result<()> {
        for piece in part {
            self.file.write_all_at(piece, offset)?;
            offset += u64::try_from(piece.len()).map_err(io::Error::other)?;
        }
        Ok(())
    }

    fn finish(&self) -> io::Result<()> {
        let (folder, temporary) = (&self.folder, self.temporary.as_str());
        self.file.sync_all()?;
        renameat(folder, temporary, folder, self.name.as_str())?;
        folder.sync_all()
    }

    fn discard(&self) {
        // A file that stays only takes space.
        let _ = unlinkat(&self.folder, self.temporary.as_str(), AtFlags::empty());
    }
}

impl Drop for UnfinishedFile {
    fn drop(&mut self) {
        self.discard();
    }
}

#[derive(Debug)]
struct Upload {
    location: Path,
    file: Arc<UnfinishedFile>,
    length: u64,
}

#[async_trait]
impl MultipartUpload for Upload {
    fn put_part(&mut self, part: PutPayload) -> UploadPart {
        let (file, offset) = (Arc::clone(&self.file), self.length);
        let length = u64::try_from(part.content_length()).unwrap_or(u64::MAX);
        self.length = offset.saturating_add(length);
        Box::pin(blocking(self.location.clone(), move |_| {
            file.write(offset, &part)
        }))
    }

    async fn complete(&mut self) -> Result<PutResult> {
        let file = Arc::clone(&self.file);
        blocking(self.location.clone(), move |_| file.finish()).await?;
        Ok(PutResult {
            e_tag: None,
            version: None,
            extensions: Extensions::default(),
        })
    }

    async fn abort(&mut self) -> Result<()> {
        self.file.discard();
        Ok(())
    }
}
