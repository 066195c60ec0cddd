//! Reads small buckets from a bbolt file. Depends only on the file format. A truncated, circular or
//! otherwise invalid file results in [`DamagedStore`], never in a panic or a large read.

use std::io::{Read, Seek, SeekFrom};

use quorate_limits::SNAPSHOT_STORE_BYTES;

const MAGIC: u32 = 0xED0C_DAED;
const VERSION: u32 = 2;
const HEADER: usize = 16;
const BRANCH: u16 = 1;
const LEAF: u16 = 2;
const IS_BUCKET: u32 = 1;
/// The trees of small buckets have two or three levels.
const DEEPEST: u32 = 16;
/// The maximum size of a page including its overflow, and of entries in a bucket.
const LARGEST_PAGE: u64 = 16 * 1024 * 1024;
const MOST_ENTRIES: usize = 100_000;

/// The file is not a bbolt store, or a damaged one.
#[derive(Debug, thiserror::Error)]
#[error("the store in the snapshot is damaged")]
pub(super) struct DamagedStore;

/// The location of a bucket.
#[derive(Debug)]
pub(super) enum Bucket {
    Page(u64),
    /// Small buckets are stored inside their parent.
    Inline(Vec<u8>),
}

/// A key and its value.
pub(super) type Pair = (Vec<u8>, Vec<u8>);

#[derive(Debug)]
struct PageEntry {
    key: Vec<u8>,
    is_bucket: bool,
    value: Vec<u8>,
}

/// An open file. The store has `length` bytes of it.
pub(super) struct Store<R> {
    file: R,
    length: u64,
    page_size: u64,
    root: u64,
    /// Bytes of pages that may still be read. Branches that share their children multiply the work.
    allowance: u64,
}

/// Whether `head` is the beginning of a bbolt file.
pub(super) fn is_beginning(head: &[u8]) -> bool {
    u32_at(head, HEADER) == Some(MAGIC)
}

impl<R: Read + Seek> Store<R> {
    pub fn open(mut file: R, length: u64) -> Result<Self, DamagedStore> {
        let first = read_at(&mut file, length, 0, 4096)?;
        let (page_size, first_root, first_transaction) = meta(&first)?;
        // There are two meta pages, which are written in turn. The one with the higher transaction
        // number counts.
        let second = read_at(&mut file, length, page_size, 4096)?;
        let root = match meta(&second) {
            Ok((_, root, transaction)) if transaction > first_transaction => root,
            _ => first_root,
        };
        Ok(Self {
            file,
            length,
            page_size,
            root,
            allowance: SNAPSHOT_STORE_BYTES.most,
        })
    }

    /// The top-level bucket `name`.
    pub fn bucket(&mut self, name: &str) -> Result<Option<Bucket>, DamagedStore> {
        let entries = self.entries(&Bucket::Page(self.root))?;
        let found = entries
            .into_iter()
            .find(|entry| entry.is_bucket && entry.key == name.as_bytes());
        let Some(found) = found else { return Ok(None) };
        let root = u64_at(&found.value, 0).ok_or(DamagedStore)?;
        if root != 0 {
            return Ok(Some(Bucket::Page(root)));
        }
        let inline = found.value.get(16..).ok_or(DamagedStore)?;
        Ok(Some(Bucket::Inline(inline.to_vec())))
    }

    /// The keys and values of a bucket, without nested buckets.
    pub fn pairs(&mut self, bucket: &Bucket) -> Result<Vec<Pair>, DamagedStore> {
        let entries = self.entries(bucket)?.into_iter();
        Ok(entries
            .filter(|entry| !entry.is_bucket)
            .map(|entry| (entry.key, entry.value))
            .collect())
    }

    /// The highest key of a top-level bucket of any size. `None` if it has none that can be read.
    pub fn last_key(&mut self, name: &str) -> Option<Vec<u8>> {
        let mut page = match self.bucket(name).ok()?? {
            Bucket::Inline(page) => page,
            Bucket::Page(number) => self.page(number).ok()?,
        };
        for _ in 0..DEEPEST {
            if u16_at(&page, 8)? == LEAF {
                let mut entries = Vec::new();
                leaf(&page, &mut entries).ok()?;
                return Some(entries.pop()?.key);
            }
            page = self.page(branch(&page).ok()?.pop()?).ok()?;
        }
        None
    }

    fn entries(&mut self, bucket: &Bucket) -> Result<Vec<PageEntry>, DamagedStore> {
        let mut found = Vec::new();
        match bucket {
            Bucket::Inline(page) => leaf(page, &mut found)?,
            Bucket::Page(page) => self.gather(*page, 0, &mut found)?,
        }
        Ok(found)
    }

    fn gather(
        &mut self,
        page: u64,
        depth: u32,
        found: &mut Vec<PageEntry>,
    ) -> Result<(), DamagedStore> {
        if depth > DEEPEST {
            return Err(DamagedStore);
        }
        let page = self.page(page)?;
        match u16_at(&page, 8) {
            Some(LEAF) => leaf(&page, found),
            Some(BRANCH) => {
                for child in branch(&page)? {
                    self.gather(child, depth + 1, found)?;
                }
                Ok(())
            }
            _ => Err(DamagedStore),
        }
    }

    fn page(&mut self, number: u64) -> Result<Vec<u8>, DamagedStore> {
        let offset = number.checked_mul(self.page_size).ok_or(DamagedStore)?;
        let head = read_at(&mut self.file, self.length, offset, 16)?;
        let overflow = u64::from(u32_at(&head, 12).ok_or(DamagedStore)?);
        let size = (overflow + 1)
            .checked_mul(self.page_size)
            .ok_or(DamagedStore)?;
        if size > LARGEST_PAGE {
            return Err(DamagedStore);
        }
        self.allowance = self.allowance.checked_sub(size).ok_or(DamagedStore)?;
        read_at(&mut self.file, self.length, offset, size)
    }
}

/// Page size, root page and transaction number from a meta page.
fn meta(page: &[u8]) -> Result<(u64, u64, u64), DamagedStore> {
    let number = |offset| u32_at(page, HEADER + offset).ok_or(DamagedStore);
    if number(0)? != MAGIC || number(4)? != VERSION {
        return Err(DamagedStore);
    }
    let page_size = u64::from(number(8)?);
    let wide = |offset| u64_at(page, HEADER + offset).ok_or(DamagedStore);
    let usual = page_size.is_power_of_two() && (1024..=65_536).contains(&page_size);
    usual
        .then_some((page_size, wide(16)?, wide(48)?))
        .ok_or(DamagedStore)
}

fn leaf(page: &[u8], found: &mut Vec<PageEntry>) -> Result<(), DamagedStore> {
    // Entries that overlap would be copied again and again.
    let mut unused = page.len();
    for at in elements(page)? {
        let part = |offset| u32_at(page, at + offset).ok_or(DamagedStore);
        let flags = part(0)?;
        let key = at.checked_add(size(part(4)?)?).ok_or(DamagedStore)?;
        let value = key.checked_add(size(part(8)?)?).ok_or(DamagedStore)?;
        let end = value.checked_add(size(part(12)?)?).ok_or(DamagedStore)?;
        unused = unused.checked_sub(end - key).ok_or(DamagedStore)?;
        if found.len() >= MOST_ENTRIES {
            return Err(DamagedStore);
        }
        found.push(PageEntry {
            key: page.get(key..value).ok_or(DamagedStore)?.to_vec(),
            is_bucket: flags & IS_BUCKET != 0,
            value: page.get(value..end).ok_or(DamagedStore)?.to_vec(),
        });
    }
    Ok(())
}

fn branch(page: &[u8]) -> Result<Vec<u64>, DamagedStore> {
    let children = elements(page)?.map(|at| u64_at(page, at + 8).ok_or(DamagedStore));
    children.collect()
}

/// The offsets of a page's elements. Each has a header of 16 bytes.
fn elements(page: &[u8]) -> Result<impl Iterator<Item = usize>, DamagedStore> {
    let count = usize::from(u16_at(page, 10).ok_or(DamagedStore)?);
    Ok((0..count).map(|number| HEADER + number * 16))
}

fn read_at<R: Read + Seek>(
    file: &mut R,
    length: u64,
    offset: u64,
    size: u64,
) -> Result<Vec<u8>, DamagedStore> {
    if offset.checked_add(size).is_none_or(|end| end > length) {
        return Err(DamagedStore);
    }
    let mut bytes = vec![0; usize::try_from(size).map_err(|_| DamagedStore)?];
    file.seek(SeekFrom::Start(offset))
        .map_err(|_| DamagedStore)?;
    file.read_exact(&mut bytes).map_err(|_| DamagedStore)?;
    Ok(bytes)
}

fn size(number: u32) -> Result<usize, DamagedStore> {
    usize::try_from(number).map_err(|_| DamagedStore)
}

fn u16_at(bytes: &[u8], at: usize) -> Option<u16> {
    let part = bytes.get(at..at.checked_add(2)?)?;
    Some(u16::from_le_bytes(part.try_into().ok()?))
}

fn u32_at(bytes: &[u8], at: usize) -> Option<u32> {
    let part = bytes.get(at..at.checked_add(4)?)?;
    Some(u32::from_le_bytes(part.try_into().ok()?))
}

fn u64_at(bytes: &[u8], at: usize) -> Option<u64> {
    let part = bytes.get(at..at.checked_add(8)?)?;
    Some(u64::from_le_bytes(part.try_into().ok()?))
}
