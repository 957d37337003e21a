"""Reads files that a running program may remove at any moment. Asking first whether one exists would be a race."""
import os
import pathlib

GONE = (FileNotFoundError, ProcessLookupError)  # the second comes from /proc


def bytes_of(path: pathlib.Path) -> bytes:
    try:
        return path.read_bytes()
    except GONE:
        return b""


def text_of(path: pathlib.Path) -> str:
    try:
        return path.read_text()
    except GONE:
        return ""


def size_of(path: pathlib.Path) -> int:
    try:
        return path.stat().st_size
    except GONE:
        return 0


def files_under(folder: pathlib.Path) -> list[pathlib.Path]:
    """Everything but folders. Path.rglob() fails if a folder is removed during the search."""
    return [pathlib.Path(parent, name) for parent, _, names in os.walk(folder) for name in names]
