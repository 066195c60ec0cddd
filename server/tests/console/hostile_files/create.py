"""Writes files that would cost a careless reader much memory or time into the current folder."""
import gzip, hashlib, os, struct, tarfile, zipfile

MIB = 1 << 20
HUGE = 256 * MIB


def header(name, size, kind=tarfile.REGTYPE):
    member = tarfile.TarInfo(name)
    member.size, member.type = size, kind
    return member.tobuf(tarfile.GNU_FORMAT)


def fill(file):
    for _ in range(HUGE // MIB):
        file.write(bytes(MIB))


def compressed(name, beginning):
    with gzip.open(name, "wb", 6) as file:
        file.write(beginning)
        fill(file)


def store(name, pages):
    """A snapshot of etcd with a correct digest. Its root is the first of `pages`."""
    meta = struct.pack("<QHHIIIII6Q", 0, 4, 0, 0, 0xED0CDAED, 2, 4096, 0, 2, 0, 0, 0, 1, 0)
    content = b"".join(page + bytes(-len(page) % 4096) for page in [meta, meta] + pages)
    with open(name, "wb") as file:
        file.write(content + hashlib.sha256(content).digest())


def page(kind, elements, overflow=0):
    return struct.pack("<QHHI", 0, kind, len(elements), overflow) + b"".join(elements)


compressed("long-name.gz", header("name", 6 << 30, tarfile.GNUTYPE_LONGNAME))
compressed("zeros.gz", header("meta.json", 0) + header("state.bin", 6 << 30))

# Each level refers to the next one 200 times.
levels = [page(1, [struct.pack("<IIQ", 0, 0, number + 1)] * 200) for number in range(2, 10)]
store("shared-pages.snap", levels + [page(2, [])])
# All values are the same megabyte.
overlapping = page(2, [struct.pack("<4I", 0, 0, 0, MIB)] * 1000, 511)
store("shared-values.snap", [overlapping.ljust(2 * MIB, b"\0")])

with zipfile.ZipFile("report.zip", "w", zipfile.ZIP_DEFLATED) as archive:
    archive.writestr("log.tar", "")
    archive.writestr("report.pdf", "")
    with archive.open("report.pdf.manifest", "w") as file:
        fill(file)

for name in ["huge", "huge.manifest", "huge.tlog-proof"]:
    with open(name, "wb") as file:
        file.truncate(2 * HUGE)
for name in ["small.tlog-proof", "huge.tlog-proof.json"]:
    open(name, "wb").close()
with open("repeated.checkpoints", "wb") as file:
    checkpoint = f"{'a' * 20_000}\n1\n{'A' * 43}=\n\n\N{EM DASH} log AAAAAAAA\n".encode()
    file.write(checkpoint * (32 * MIB // len(checkpoint)))
with open("forged.checkpoints", "wb") as file:
    for size in range(1_000_000):
        file.write(f"log\n{size}\n{'A' * 43}=\n\n\N{EM DASH} log AAAAAAAA\n".encode())
with open("forged.entries", "wb") as file:
    file.writelines(b'{"seq":%d}\n' % seq for seq in range(1, 5_000_000))
with open("secret.toml", "w") as file:
    file.write(f'[server]\ndata_dir = "{os.getcwd()}/data"\n')
    file.write('[[clusters]]\nname = "bao"\nkind = "openbao"\n')
    file.write('seeds = ["http://127.0.0.1:1"]\ntoken_file = "/dev/zero"\n')
with open("long-header.age", "wb") as file:
    file.write(b"age-encryption.org/v1\n" + b"-> a\n\n" * 100_000)
