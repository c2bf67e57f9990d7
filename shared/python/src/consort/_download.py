"""Downloads files. A download continues where it has stopped, and its size and SHA-256 are checked."""

from __future__ import annotations

import hashlib
import os
import unicodedata
from pathlib import Path, PurePosixPath
from typing import BinaryIO

import requests

from . import _access, _system
from ._errors import ConsortError, Damaged, printable
from ._files import Content
from ._http import Connection, Json, Temporary
from ._progress import Meter

_CHUNK = 1 << 16


def below(folder: Path, path: str) -> Path:
    """Return the place in a folder for a path that the server has named."""
    parts = PurePosixPath(path).parts
    if not parts or any(part == ".." or Path(part).name != part for part in parts):
        raise ConsortError(f"the server has named a file {path!r}, which would be outside of {folder}")
    if not all(_system.is_possible(part) for part in parts):
        raise ConsortError(f"Windows cannot have a file named {path!r}; consort job results get renames such files")
    return folder.joinpath(*parts)


def folded(path: Path) -> str:
    """Return a text that is equal for paths that some disks cannot tell apart."""
    return unicodedata.normalize("NFD", str(path)).casefold()


def reserve(path: Path, saved: dict[str, Path]) -> Path:
    """Add a path to the paths that one call saves. Refuse it if the disk takes it for an earlier path."""
    other = saved.setdefault(folded(path), path)
    if str(other) != str(path) and path.exists() and path.samefile(other):
        raise ConsortError(
            printable(f"{path} and {other} are the same file on this disk; consort job results get renames them")
        )
    return path


def save(connection: Connection, target: str, file: Json, path: Path, replace: bool) -> None:
    """Download to a path, unless the file is there. It has a temporary name until it has been checked."""
    if (
        path.is_file()
        and path.stat().st_size == file["size"]
        and Content(path, file["size"]).sha256() == file["sha256"]
    ):
        return
    if not replace and os.path.lexists(path):
        raise FileExistsError(printable(f"{path} exists with other content; use replace=True or another directory"))
    path.parent.mkdir(parents=True, exist_ok=True)
    part = part_path(path, file["sha256"])
    mode = 0o600 if os.path.lexists(path) else 0o666  # the file that it replaces may be private
    try:
        with open(os.open(part, os.O_RDWR | os.O_CREAT | getattr(os, "O_BINARY", 0), mode), "r+b") as out:
            if mode == 0o600:
                _access.set_mode(part, mode)  # an earlier download may have created it
            fetch(connection, target, file, out)
    except Damaged:
        part.unlink()
        raise
    _access.copy(path, part)
    part.replace(path)


def part_path(path: Path, sha256: str) -> Path:
    """Return the temporary name of a download. It depends on the content, so no other download continues it."""
    return path.with_name(f".consort-{hashlib.sha256(os.fsencode(path.name + sha256)).hexdigest()[:16]}.part")


def fetch(connection: Connection, target: str, file: Json, out: BinaryIO) -> None:
    """Complete what `out` has of a file. If an earlier beginning proves to be wrong, fetch all of it."""
    had = out.seek(0, os.SEEK_END)
    with Meter(target.rpartition("/")[2], file["size"], had) as meter:
        while out.tell() < file["size"]:
            headers = {"Accept-Encoding": "identity", **({"Range": f"bytes={out.tell()}-"} if out.tell() else {})}
            connection.send("GET", target, lambda answer: _append(answer, out, file["size"], meter), headers=headers)

    out.seek(0)
    digest = hashlib.sha256()
    while chunk := out.read(_CHUNK):
        digest.update(chunk)
    if digest.hexdigest() == file["sha256"]:
        return
    if not had:
        raise Damaged(f"{file['url']} arrived with the SHA-256 {digest.hexdigest()}, not {file['sha256']}; try again")
    out.truncate(0)
    fetch(connection, target, file, out)


def _append(answer: requests.Response, out: BinaryIO, size: int, meter: Meter) -> None:
    """Write what arrives. A broken connection is an error only if it has brought nothing new."""
    had = out.tell()
    position = had if answer.status_code == 206 else 0  # a proxy may ignore the range
    try:
        for chunk in answer.iter_content(_CHUNK):
            meter.add(out.write(chunk[out.tell() - position :]))
            position += len(chunk)
            if position > size:
                return
    except requests.RequestException:
        if out.tell() == had:
            raise
    if out.tell() == had:
        raise Temporary(f"the download of {answer.url} ends after {had} of {size} bytes")
