#!/usr/bin/env python3
"""Packs and unpacks the fuzz corpora: corpus/TARGET.tar.xz holds the inputs of fuzz_TARGET.

  tests/fuzz/corpus.py unpack FOLDER           all of them, as FOLDER/TARGET/NAME; what stood there goes
  tests/fuzz/corpus.py add TARGET FILE...      adds inputs, each under its file's name
  tests/fuzz/corpus.py pack FOLDER             makes each archive hold what FOLDER/TARGET holds

The same inputs make the same archive: sorted by name, without times, owners and rights.
"""
import io
import pathlib
import shutil
import sys
import tarfile

ARCHIVES = pathlib.Path(__file__).resolve().parent / "corpus"
Inputs = dict[str, bytes]


def read(target: str) -> Inputs:
    path = ARCHIVES / f"{target}.tar.xz"
    if not path.exists():
        return {}
    with tarfile.open(path) as archive:
        return {member.name: archive.extractfile(member).read() for member in archive}


def write(target: str, inputs: Inputs) -> None:
    """An archive that holds them already is left alone: another version of xz would write it with other bytes."""
    if read(target) == inputs:
        return
    ARCHIVES.mkdir(exist_ok=True)
    with tarfile.open(ARCHIVES / f"{target}.tar.xz", "w:xz", format=tarfile.USTAR_FORMAT, preset=9) as archive:
        for name in sorted(inputs):
            member = tarfile.TarInfo(name)
            member.size = len(inputs[name])
            archive.addfile(member, io.BytesIO(inputs[name]))


def unpack(folder: pathlib.Path) -> int:
    """How many inputs there are."""
    count = 0
    for path in sorted(ARCHIVES.glob("*.tar.xz")):
        target = path.name.removesuffix(".tar.xz")
        shutil.rmtree(folder / target, ignore_errors=True)
        (folder / target).mkdir(parents=True)
        for name, data in read(target).items():
            (folder / target / name).write_bytes(data)
            count += 1
    return count


def pack(folder: pathlib.Path) -> None:
    for path in sorted(folder.iterdir()):
        write(path.name, {file.name: file.read_bytes() for file in path.iterdir()})


def main(arguments: list[str]) -> int:
    match arguments:
        case ["unpack", folder]:
            count = unpack(pathlib.Path(folder))
            print(f"{'ok' if count else 'not ok'} - {count} inputs of the fuzz corpora are unpacked")
            return 0 if count else 1
        case ["add", target, *files] if files and (ARCHIVES.parent / f"fuzz_{target}.c").exists():
            write(target, read(target) | {pathlib.Path(file).name: pathlib.Path(file).read_bytes() for file in files})
        case ["pack", folder]:
            pack(pathlib.Path(folder))
        case _:
            print(__doc__.strip())
            return 0 if arguments in (["-h"], ["--help"]) else 2
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
