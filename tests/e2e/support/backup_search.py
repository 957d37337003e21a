"""All that someone can get out of a downloaded backup without a key."""
import pathlib
import re
import subprocess
import tarfile
import tempfile

from support.harness import Cluster, cli, cli_env

CURRENT = "the backup's current values"


def download(cluster: Cluster, name: str) -> pathlib.Path:
    file = cluster.folder / f"{name}.tar"
    cli(cli_env(cluster), "backup", "download", str(file), "--archives", "--reason", "test")
    return file


def read_files(folder: pathlib.Path) -> bytes:
    return b"\n".join(path.read_bytes() for path in sorted(folder.rglob("*")) if path.is_file())


def read_records(folder: pathlib.Path) -> list[tuple[bytes, bytes]]:
    """The keys and values in all tables, uncompressed and in the order of their writes; also those that were replaced or deleted."""
    dumps = [subprocess.check_output(["sst_dump", f"--file={table}", "--command=scan", "--output_hex"], text=True)
             for table in folder.rglob("*.sst")]
    rows = re.findall(r"^'([0-9A-F]*)' seq:(\d+),.* => ([0-9A-F]*)$", "".join(dumps), re.M)
    assert rows, dumps
    return [(bytes.fromhex(key), bytes.fromhex(value)) for key, _, value in sorted(rows, key=lambda row: int(row[1]))]


def read_backup(file: pathlib.Path) -> dict[str, bytes]:
    with tempfile.TemporaryDirectory(dir=file.parent) as folder, tarfile.open(file) as tar:
        tar.extractall(folder)
        records = read_records(pathlib.Path(folder))
        return {"the backup's files": read_files(pathlib.Path(folder)), "the backup's records": b"\n".join(map(b"".join, records)),
                CURRENT: b"\n".join(dict(records).values())}
