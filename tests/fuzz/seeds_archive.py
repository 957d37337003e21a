"""The seeds of fuzz_archive, for seeds.py: small archives of each kind, the same bytes at each run."""
import gzip
import io
import stat
import tarfile
import zipfile

Entry = tuple[str, int, bytes]  # name, mode with its kind, content or where a link leads
FILE, FOLDER, LINK = stat.S_IFREG | 0o644, stat.S_IFDIR | 0o755, stat.S_IFLNK | 0o777
FLAT: list[Entry] = [("artifact.yaml", FILE, b"name: app\nversion: 1\n"), ("bin/", FOLDER, b""), ("bin/run", FILE, b"#!/bin/sh\n"),
                     ("bin/again", LINK, b"../bin/run")]
TOP = [("app-1/" + name, mode, content) for name, mode, content in FLAT]
COMMANDS: list[Entry] = [
    ("artifact.yaml", FILE, b"name: app\nversion: 1\ncheck: [bin/again]\nbefore: [loop/x]\napply: [./perl]\nworker: {command: [./env]}\n"),
    *FLAT[1:], ("loop", LINK, b"loop/y"), ("perl", FILE, b"#!/usr/bin/perl -w\r\n"), ("env", FILE, b"#! /usr/bin/env sh\r\n")]
SHAPES: dict[str, list[Entry]] = {"flat": FLAT, "top": TOP, "top-link-up": [*TOP, ("app-1/up", LINK, b"../app-1")],
                                  "up": [*FLAT, ("a/../../b", FILE, b"x")], "commands": COMMANDS}


def as_tar(entries: list[Entry]) -> bytes:
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w") as tar:
        for name, mode, content in entries:
            entry = tarfile.TarInfo(name)
            entry.type = {FILE: tarfile.REGTYPE, FOLDER: tarfile.DIRTYPE, LINK: tarfile.SYMTYPE}[mode]
            entry.size, entry.linkname = (0, content.decode()) if mode == LINK else (len(content), "")
            tar.addfile(entry, io.BytesIO(content))
        end = tar.offset + 1024
    return out.getvalue()[:end]


def as_zip(entries: list[Entry], method: int = zipfile.ZIP_STORED, windows: bool = False, large: bool = False) -> bytes:
    out = io.BytesIO()
    with zipfile.ZipFile(out, "w") as archive:
        for name, mode, content in entries:
            entry = zipfile.ZipInfo(name.replace("/", "\\") if windows else name)
            entry.compress_type = method
            entry.create_system, entry.external_attr = (0, 0x20) if windows else (3, mode << 16)
            with archive.open(entry, "w", force_zip64=large) as file:
                file.write(content)
    return out.getvalue()


ARCHIVES = {**{f"tar-{name}": as_tar(entries) for name, entries in SHAPES.items()},
            **{f"zip-{name}": as_zip(entries) for name, entries in SHAPES.items()},
            "tar-gzip": gzip.compress(as_tar(FLAT), mtime=0), "zip-deflated": as_zip(FLAT, zipfile.ZIP_DEFLATED),
            "zip-bzip2": as_zip(FLAT, zipfile.ZIP_BZIP2), "zip-lzma": as_zip(FLAT, zipfile.ZIP_LZMA),
            "zip-windows": as_zip(TOP, windows=True), "zip-64": as_zip(FLAT, large=True),
            "zip-macos": as_zip([*TOP, ("__MACOSX/app-1/._bin", FILE, b"x")]),
            "program-script": b"#!/bin/sh\nexec sleep 9\n", "program-elf": b"\x7fELF\2\1\1" + bytes(9) + as_zip(FLAT)}
