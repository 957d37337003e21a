"""Seeds of fuzz_backup: downloaded backups, written without the product's code."""
import hashlib
import json
from typing import Any

STATE, ARCHIVE = b"state" * 20, b"archive" * 80


def digest(content: bytes) -> str:
    return hashlib.sha256(content).hexdigest()


def member(prefix: str, name: str, content: bytes) -> bytes:
    numbers = f"0000600\0{0:07o}\0{0:07o}\0{len(content):011o}\0{0:011o}\0"
    fields = name.ljust(100, "\0") + numbers + " " * 8 + "0".ljust(101, "\0") + "ustar\00000".ljust(88, "\0") + prefix
    header = fields.encode().ljust(512, b"\0")
    return header[:148] + b"%06o\0" % sum(header) + header[155:] + content + bytes(-len(content) % 512)


def seeds(title: str, name: str, artifact: str) -> dict[str, bytes]:
    about: dict[str, Any] = {"checkpoint_id": "backup", "files": [{"name": name, "bytes": len(STATE), "sha256": digest(STATE)}],
                             "archives": [{"artifact": artifact, "bytes": len(ARCHIVE), "sha256": digest(ARCHIVE)}]}
    text = json.dumps({**about, "checksum": digest(json.dumps(about, indent=2, sort_keys=True).encode())}, indent=2, sort_keys=True)
    rest = member("state", name, STATE) + member(f"archives/{artifact}", digest(ARCHIVE), ARCHIVE) + bytes(1024)
    return {f"{title}-file": b"f" + member("", "manifest.json", text.encode()) + rest,
            f"{title}-manifest": b"m" + json.dumps(about).encode() + b"\0" + rest}


BACKUP_FILES = {**seeds("whole", "000001.sst", "web"), **seeds("state-escapes", "../../out", "web"),
                **seeds("archive-escapes", "000001.sst", "a/../../../out")}
