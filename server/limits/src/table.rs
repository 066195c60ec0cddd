//! The table of limits. A new limit needs a `static` here and a row in [`ALL`].

use crate::{Holder, Limit, Share};

const fn per(holder: Holder, most: u64) -> Option<Share> {
    Some(Share { holder, most })
}

/// Event streams to browsers and REST clients. The tabs of a browser share one.
pub static STREAMS: Limit = Limit::new(
    "streams",
    256,
    "browsers and programs with live updates",
    per(Holder::Person, 64),
    "The page works without live updates and shows a notice.",
);

/// Pages whose changes event streams send. Tabs of a browser that show the same page count once.
pub static STREAM_PAGES: Limit = Limit::new(
    "stream-pages",
    2_048,
    "pages with live updates",
    per(Holder::Person, 256),
    "Further pages work without live updates, hidden tabs first.",
);

/// Members that one response may list. Raft clusters have 3 to 7 voters and rarely more than 20 learners.
/// Every member is polled, which costs memory and connections.
pub static MEMBERS: Limit = Limit::new(
    "members",
    100,
    "members per cluster",
    None,
    "The response is ignored. An issue shows the reported number.",
);

/// Requests that wait for a response of one cluster. Each may use [`RESPONSE_BYTES`].
pub static MEMBER_REQUESTS: Limit = Limit::new(
    "member-requests",
    32,
    "status requests at once per cluster",
    None,
    "Further requests wait.",
);

/// Connections that stay open until the next poll, and event streams; fewer if the process cannot open so many files.
pub static IDLE_CONNECTIONS: Limit = Limit::new(
    "idle-connections",
    16_384,
    "idle connections to members",
    per(Holder::Cluster, 64),
    "The connection is closed after the poll, so the next poll needs a new one.",
);

/// Each has connections, and waits up to 1.2 seconds for a silent member.
pub static POLLS: Limit = Limit::new(
    "polls",
    512,
    "polls at once",
    None,
    "Further polls wait, except those of clusters that somebody views or changes.",
);

/// First polls, and those before `polling.interval` has passed: after a failure, or for a list on the screen.
pub static EXTRA_POLLS: Limit = Limit::new(
    "extra-polls",
    100,
    "additional polls per second",
    None,
    "Clusters take turns. Each still gets its regular polls.",
);

/// A list polls its clusters when it is read, and more often while it is on a screen.
pub static POLLED_LIST: Limit = Limit::new(
    "polled-list",
    500,
    "clusters that a list polls",
    None,
    "The list shows the regular polls.",
);

/// Members whose event streams are read, each over its own connection.
pub static EVENT_STREAMS: Limit = Limit::new(
    "event-streams",
    32,
    "event streams per cluster",
    None,
    "The other members are only polled.",
);

/// One message of an event stream.
pub static EVENT_BYTES: Limit = Limit::new(
    "event-bytes",
    256 * 1024,
    "bytes per event",
    None,
    "The event stream is closed and reopened later.",
);

/// The body of one status response.
pub static RESPONSE_BYTES: Limit = Limit::new(
    "response-bytes",
    2 * 1024 * 1024,
    "bytes per response of a member",
    None,
    "The response is ignored.",
);

/// All headers of one response together.
pub static RESPONSE_HEADER_BYTES: Limit = Limit::new(
    "response-header-bytes",
    32 * 1024,
    "bytes of headers per response of a member",
    None,
    "The response is ignored.",
);

/// Responses that may be larger than [`RESPONSE_BYTES`].
pub static LARGE_RESPONSES: Limit = Limit::new(
    "large-responses",
    4,
    "responses above 2 MiB at once per cluster",
    None,
    "Further responses are read one after the other.",
);

/// The groups of one host, in one response. Ten thousand groups are 3 MB.
pub static GROUP_LIST_BYTES: Limit = Limit::new(
    "group-list-bytes",
    16 * 1024 * 1024,
    "bytes per list of groups",
    None,
    "The response is ignored.",
);

/// Hosts of a program that runs many Raft groups.
pub static GROUP_HOSTS: Limit = Limit::new(
    "group-hosts",
    200,
    "hosts per program with many groups",
    None,
    "Further hosts are not polled. An issue reports this.",
);

/// Replicas of all groups on all hosts of one program.
pub static GROUP_REPLICAS: Limit = Limit::new(
    "group-replicas",
    100_000,
    "replicas per program with many groups",
    None,
    "The response of the host is ignored.",
);

/// Seed addresses from DNS and service catalogs.
pub static SEED_ADDRESSES: Limit = Limit::new(
    "seed-addresses",
    64,
    "discovered seed addresses per cluster",
    None,
    "Further addresses are ignored.",
);

/// A snapshot received into the data directory.
pub static SNAPSHOT_BYTES: Limit = Limit::new(
    "snapshot-bytes",
    10 * 1024 * 1024 * 1024,
    "bytes per snapshot",
    None,
    "The snapshot is deleted. This also happens if less than 512 MB of the disk would stay free. To change the limit, set `snapshots.max_mb`.",
);

/// What a compressed snapshot may unpack to while it is verified: a few megabytes can hold terabytes of zeros.
pub static SNAPSHOT_UNPACKED: Limit = Limit::new(
    "snapshot-unpacked-bytes",
    256 * 1024 * 1024 * 1024,
    "bytes per unpacked snapshot",
    None,
    "The snapshot is treated as damaged and deleted.",
);

/// The longest pause while a member sends a snapshot.
pub static SNAPSHOT_SILENCE: Limit = Limit::new(
    "snapshot-silence",
    10,
    "seconds without data in a snapshot",
    None,
    "The snapshot fails and its partial file is deleted.",
);

/// Each file in a snapshot that is read into memory. The data itself is streamed.
pub static SNAPSHOT_PART_BYTES: Limit = Limit::new(
    "snapshot-part-bytes",
    4 * 1024 * 1024,
    "bytes per description or list of checksums in a snapshot",
    None,
    "The snapshot is treated as damaged.",
);

/// The pages of an etcd snapshot that are read to find its index and members. They may refer to each other.
pub static SNAPSHOT_STORE_BYTES: Limit = Limit::new(
    "snapshot-store-bytes",
    32 * 1024 * 1024,
    "bytes of pages with the index and members of an etcd snapshot",
    None,
    "The snapshot is treated as damaged.",
);

/// What is between two files of a tar archive: long names and other extensions are read into memory.
pub static ARCHIVE_HEADER_BYTES: Limit = Limit::new(
    "archive-header-bytes",
    64 * 1024,
    "bytes of headers per file in an archive",
    None,
    "The snapshot or backup is treated as damaged.",
);

/// Sealed data barely compresses, and zeros compress a thousandfold.
pub static ARCHIVE_EXPANSION: Limit = Limit::new(
    "archive-expansion",
    100,
    "times the compressed size, after the first 4 MiB",
    None,
    "The snapshot, or the ZIP file that is checked with `--no-key`, is refused.",
);

/// The header of a file that age has encrypted. The library parses it again after each line.
pub static ENCRYPTION_HEADER_BYTES: Limit = Limit::new(
    "encryption-header-bytes",
    256 * 1024,
    "bytes in the header of an encrypted file",
    None,
    "The snapshot or backup is not decrypted. This also happens with more than about 250 recipients.",
);

/// Any file that is read whole, also a device or a pipe.
pub static FILE_BYTES: Limit = Limit::new(
    "file-bytes",
    8 * 1024 * 1024,
    "bytes per file",
    None,
    "The file is refused. This applies to each file of the configuration, and to secrets, keys, certificates, manifests and proofs.",
);

/// Files that Quorate writes itself, and that grow with the number of clusters.
pub static STATE_FILE_BYTES: Limit = Limit::new(
    "state-file-bytes",
    128 * 1024 * 1024,
    "bytes per state file",
    None,
    "The file in the data directory is treated as unreadable. Of a copy of the audit log, Quorate searches no more than this for the last record.",
);

/// An entry in a bundle, or a line of an external copy.
pub static AUDIT_LINE_BYTES: Limit = Limit::new(
    "audit-line-bytes",
    4 * 1024 * 1024,
    "bytes per line of an exported or copied audit log",
    None,
    "The file is refused.",
);

/// The files of a bundle that grow with the log, except its entries.
pub static BUNDLE_LIST_BYTES: Limit = Limit::new(
    "bundle-list-bytes",
    64 * 1024 * 1024,
    "bytes of hashes and keys of people per bundle",
    None,
    "The bundle is refused. Export a shorter period.",
);

/// Responses of receivers of notifications, reports and copies, and manifests in a storage.
pub static SERVICE_RESPONSE_BYTES: Limit = Limit::new(
    "service-response-bytes",
    1024 * 1024,
    "bytes per response of a receiver, or manifest in a storage",
    None,
    "The request fails.",
);

/// Any response of an object storage, or of the service with its credentials. Objects are read in parts of 8 MiB.
pub static STORAGE_RESPONSE_BYTES: Limit = Limit::new(
    "storage-response-bytes",
    16 * 1024 * 1024,
    "bytes per response of a storage",
    None,
    "The request fails. Objects are read in parts: a snapshot up to the size in its manifest, and a backup only if it fits on the disk.",
);

/// All pages of one list together. An object counts about 300 bytes.
pub static STORAGE_LIST_BYTES: Limit = Limit::new(
    "storage-list-bytes",
    128 * 1024 * 1024,
    "bytes per list of objects in a storage",
    None,
    "The list fails. This takes about 400,000 objects.",
);

/// Discovery documents, tokens and keys.
pub static PROVIDER_RESPONSE_BYTES: Limit = Limit::new(
    "provider-response-bytes",
    256 * 1024,
    "bytes per response of an identity provider",
    None,
    "The request fails.",
);

/// What the client reads of one response, except for downloads.
pub static API_RESPONSE_BYTES: Limit = Limit::new(
    "api-response-bytes",
    64 * 1024 * 1024,
    "bytes per response to `quorate ctl`",
    None,
    "The command fails.",
);

/// Incoming connections; at most half of the files that the process may open.
pub static CONNECTIONS: Limit = Limit::new(
    "connections",
    4_096,
    "open connections",
    per(Holder::Address, 1_024),
    "The oldest connection of the address with the most connections is closed. Requests of signed-in users are closed last.",
);

/// Request line and headers together.
pub static REQUEST_HEAD: Limit = Limit::new(
    "request-head",
    32 * 1024,
    "bytes",
    None,
    "The request is rejected with status 431.",
);

/// The body of one request.
pub static REQUEST_BODY: Limit = Limit::new(
    "request-body",
    64 * 1024,
    "bytes",
    None,
    "The request is rejected with status 413.",
);

/// Changes of one cluster that wait for approval; each is checked every second.
pub static WAITING_APPROVALS: Limit = Limit::new(
    "waiting-approvals",
    50,
    "changes and plans of a cluster that wait for approval",
    per(Holder::Person, 10),
    "The request is rejected until another one is approved, denied or cancelled.",
);

/// Requests for maintenance that wait or are granted; each is checked twice a second.
pub static OPEN_MAINTENANCE: Limit = Limit::new(
    "open-maintenance",
    1_000,
    "requests for maintenance that have not ended",
    per(Holder::Person, 500),
    "The request is rejected until another one has ended.",
);

/// Many proxies refuse a request of more than a megabyte.
pub static NOTIFIED_ISSUES: Limit = Limit::new(
    "notified-issues",
    500,
    "issues per request to a webhook or Alertmanager",
    None,
    "The notification is sent in several requests.",
);

/// Events of all clusters and groups in the store, each about 300 bytes.
pub static ACTIVITY_EVENTS: Limit = Limit::new(
    "activity-events",
    500_000,
    "events in the activity",
    per(Holder::Cluster, 10_000),
    "The oldest events are deleted before they are 30 days old.",
);

/// Rows behind the lanes of the activity and the chart of tolerated failures.
pub static ACTIVITY_STATES: Limit = Limit::new(
    "activity-states",
    2_000,
    "changes of state per cluster",
    None,
    "The oldest ones are deleted, and their time is shown as not watched.",
);

/// Snapshots and audit log exports that clients download from the disk.
pub static DOWNLOADS: Limit = Limit::new(
    "downloads",
    32,
    "downloads at once",
    per(Holder::Person, 8),
    "The download is rejected until another one has ended.",
);

/// Exports are unnamed files and occupy their space until they are downloaded.
pub static DOWNLOAD_BYTES: Limit = Limit::new(
    "download-bytes",
    16 * 1024 * 1024 * 1024,
    "bytes of exports that are being downloaded",
    None,
    "The download is rejected, unless it is the only one.",
);

pub static PASSKEYS: Limit = Limit::new(
    "passkeys",
    10,
    "passkeys of one person",
    None,
    "No passkey can be added until another one is removed.",
);

/// Concurrent Argon2 hashes; each takes 19 MiB of memory and a core.
pub static PASSWORD_HASHES: Limit = Limit::new(
    "password-hashes",
    2,
    "passwords hashed at once",
    None,
    "Further passwords wait. Users with the fewest failed attempts go first.",
);

/// Passwords whose hash is running or queued.
pub static PASSWORD_CHECKS: Limit = Limit::new(
    "password-checks",
    128,
    "passwords being checked",
    per(Holder::Address, 4),
    "The sign-in is rejected with status 429 and `Retry-After`.",
);

/// Wrong passwords from one address (IPv6: /64 network) or known browser before the next one must wait. The
/// share is per account.
pub static SIGN_IN_TRIES: Limit = Limit::new(
    "sign-in-tries",
    15,
    "wrong passwords from one address",
    per(Holder::Person, 4),
    "Each further attempt must wait twice as long as the previous one, up to 15 minutes.",
);

/// Sessions that one user may start within ten minutes; each is an entry in the audit log.
pub static SIGN_INS: Limit = Limit::new(
    "sign-ins",
    60,
    "sign-ins of one person in 10 minutes",
    None,
    "The sign-in is rejected with status 429. Behind a sign-on proxy, pages still work, but changes are not possible.",
);

/// Addresses, and pairs of address and account, for which wrong passwords are counted.
pub static SIGN_IN_ADDRESSES: Limit = Limit::new(
    "sign-in-addresses",
    10_000,
    "addresses with wrong passwords",
    None,
    "The half with the fewest wrong passwords is deleted.",
);

/// Codes of `quorate login` that wait for a person. Anybody can request one.
pub static LOGIN_CODES: Limit = Limit::new(
    "login-codes",
    4_096,
    "open codes of `quorate login`",
    None,
    "The address with the most codes loses its oldest one.",
);

/// Wrong codes of `quorate login` that signed-in people have typed.
pub static LOGIN_TRIES: Limit = Limit::new(
    "login-tries",
    100,
    "wrong login codes in 10 minutes",
    per(Holder::Person, 5),
    "People who have typed a wrong code must wait until the 10 minutes are over.",
);

/// Audit entries for rejected requests and failed sign-ins. Unauthenticated requests share by network
/// address.
pub static REFUSALS: Limit = Limit::new(
    "refusals",
    800_000,
    "bytes of audit entries per minute",
    per(Holder::Person, 100_000),
    "Further rejected requests of this minute are recorded in one summary entry.",
);

/// Reserved space for the case that the disk with the data directory is full.
pub static DISK_RESERVE: Limit = Limit::new(
    "disk-reserve",
    16 * 1024 * 1024,
    "bytes",
    None,
    "Only sign-ins, emergency access, deletions, and stopping plans or policies can use this reserve. Changes are rejected until there is free space. Each SQLite database holds another 8 MiB, which other programs cannot take.",
);

/// Every limit, in the order of the docs.
pub static ALL: &[&Limit] = &[
    &CONNECTIONS,
    &REQUEST_HEAD,
    &REQUEST_BODY,
    &STREAMS,
    &STREAM_PAGES,
    &MEMBERS,
    &MEMBER_REQUESTS,
    &IDLE_CONNECTIONS,
    &POLLS,
    &EXTRA_POLLS,
    &POLLED_LIST,
    &EVENT_STREAMS,
    &EVENT_BYTES,
    &RESPONSE_BYTES,
    &RESPONSE_HEADER_BYTES,
    &LARGE_RESPONSES,
    &GROUP_LIST_BYTES,
    &GROUP_HOSTS,
    &GROUP_REPLICAS,
    &SEED_ADDRESSES,
    &SNAPSHOT_BYTES,
    &SNAPSHOT_UNPACKED,
    &SNAPSHOT_SILENCE,
    &SNAPSHOT_PART_BYTES,
    &SNAPSHOT_STORE_BYTES,
    &ARCHIVE_HEADER_BYTES,
    &ARCHIVE_EXPANSION,
    &ENCRYPTION_HEADER_BYTES,
    &FILE_BYTES,
    &STATE_FILE_BYTES,
    &AUDIT_LINE_BYTES,
    &BUNDLE_LIST_BYTES,
    &SERVICE_RESPONSE_BYTES,
    &STORAGE_RESPONSE_BYTES,
    &STORAGE_LIST_BYTES,
    &PROVIDER_RESPONSE_BYTES,
    &API_RESPONSE_BYTES,
    &WAITING_APPROVALS,
    &OPEN_MAINTENANCE,
    &NOTIFIED_ISSUES,
    &ACTIVITY_EVENTS,
    &ACTIVITY_STATES,
    &DOWNLOADS,
    &DOWNLOAD_BYTES,
    &PASSKEYS,
    &PASSWORD_HASHES,
    &PASSWORD_CHECKS,
    &SIGN_IN_TRIES,
    &SIGN_IN_ADDRESSES,
    &SIGN_INS,
    &LOGIN_CODES,
    &LOGIN_TRIES,
    &REFUSALS,
    &DISK_RESERVE,
];
