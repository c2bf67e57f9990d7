"""Turns paths and Python objects into the files of inputs."""

from __future__ import annotations

import hashlib
import io
import os
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from . import _system, _tables
from ._errors import ConsortError, warn
from ._http import Json
from ._optional import is_a

_CHUNK = 1 << 20


@dataclass
class Content:
    """The bytes of a file. They can be read several times, and requests takes them as a body."""

    source: Path | bytes
    size: int

    def __len__(self) -> int:
        return self.size

    def __iter__(self) -> Iterator[bytes]:
        return self.part(0, self.size)

    def part(self, start: int, end: int) -> Iterator[bytes]:
        try:
            with io.BytesIO(self.source) if isinstance(self.source, bytes) else self.source.open("rb") as file:
                left = end - file.seek(start)
                while left and (chunk := file.read(min(left, _CHUNK))):
                    left -= len(chunk)
                    yield chunk
                if left or end == self.size and file.read(1):
                    raise ConsortError(f"{self.source!s} has changed during the upload; submit again")
        except OSError as error:  # requests would report it as an error of the network
            raise ConsortError(f"cannot read {self.source!s}: {error.strerror}") from None

    def sha256(self) -> str:
        digest = hashlib.sha256()
        for chunk in self:
            digest.update(chunk)
        return digest.hexdigest()

    def fingerprint(self, name: str) -> str:
        """Return a text that tells files apart without reading all of them."""
        samples = [*self.part(0, min(_CHUNK, self.size)), *self.part(max(0, self.size - _CHUNK), self.size)]
        changed = 0 if isinstance(self.source, bytes) else self.source.stat().st_mtime_ns
        return hashlib.sha256(f"{name} {self.size} {changed}".encode() + b"".join(samples)).hexdigest()


@dataclass
class Upload:
    """A file or a folder for an input."""

    path: str  # as the user has named it; rows of sweeps are named after it
    content: Content | None = None  # None: it is a folder
    members: dict[str, Content] = field(default_factory=dict)  # by their paths; empty folders end with "/"
    sent_as: str = ""  # the id of the resumable upload that has the content; for a folder, the list of its files

    @property
    def name(self) -> str:
        return self.path.rpartition("/")[2]

    @property
    def size(self) -> int:
        return sum(map(len, self.members.values())) if self.content is None else self.content.size


def is_one_file(value: object) -> bool:
    """Return whether a value is one file, although it may be iterable."""
    return hasattr(value, "read") or is_a(value, "astropy.io.fits.HDUList") or _tables.is_table(value)


def upload(spec: Json, value: Any) -> Upload:
    """Return the file for a value of the input that `spec` describes."""
    if isinstance(value, (str, os.PathLike)):
        return _of_path(spec["name"], Path(value).expanduser())

    name = spec["name"] + Path(spec.get("file", "")).suffix
    if _tables.is_table(value):
        data, ending = _tables.write(spec, value)
        name = spec["name"] + ending
    elif is_a(value, "astropy.io.fits.HDUList"):
        value.writeto(buffer := io.BytesIO())
        data, name = buffer.getvalue(), spec["name"] + ".fits"
    elif hasattr(value, "read"):
        data, name = _read(spec["name"], value), os.path.basename(str(getattr(value, "name", name)))
    elif isinstance(value, (bytes, bytearray)):
        data = bytes(value)
    else:
        raise TypeError(f"{spec['name']}: cannot send a {type(value).__name__}; give a path, URL, result or table")
    return Upload(name, Content(data, len(data)))


def _read(name: str, file: Any) -> bytes:
    data = file.read()
    if not data and file.seekable() and file.tell() > 0:
        raise ValueError(f"{name}: the open file is at its end; call seek(0), or give its path")
    return data.encode() if isinstance(data, str) else bytes(data)


def _of_path(name: str, path: Path) -> Upload:
    if not path.exists():
        raise FileNotFoundError(f"{name}: there is no file or directory {path.absolute()}")
    if not path.is_dir():
        return Upload(_checked(path.as_posix()), _content(path))
    named = Path(os.path.abspath(path)) if path.name in ("", "..") else path
    return Upload(_checked(named.as_posix()), members=dict(_members(path, "", [path.resolve()])))


def _checked(name: str) -> str:
    if any("\ud800" <= character <= "\udfff" or character < " " for character in name):
        raise ValueError(f"the name {name!r} is not UTF-8, or has control characters; rename the file")
    return name


def _content(path: Path) -> Content:
    if not path.is_file():
        raise ValueError(f"{path} is a pipe, a device or a broken symbolic link, which cannot be uploaded")
    return Content(path, path.stat().st_size)


def _members(folder: Path, prefix: str, above: list[Path]) -> Iterator[tuple[str, Content]]:
    """Return the files in a folder. Links are sent as what they lead to."""
    entries = sorted(folder.iterdir())
    if skipped := [entry for entry in entries if _system.skips(entry.name) and not entry.is_dir()]:
        warn([f"metadata files of Finder and Explorer are not uploaded, such as {skipped[0]}"])
        entries = sorted(set(entries) - set(skipped))
    if prefix and not entries:
        yield prefix, Content(b"", 0)
    for entry in entries:
        name = _checked(prefix + entry.name)
        if entry.is_symlink() and entry.exists() and not entry.resolve().is_relative_to(above[0]):
            warn([f"{entry} links to a path outside the folder; {entry.resolve()} is uploaded in its place"])
        if not entry.is_dir():
            yield name, _content(entry)
        elif entry.resolve() in above:
            raise ValueError(f"{entry} is a symbolic link to one of its own parent directories")
        else:
            yield from _members(entry, name + "/", [*above, entry.resolve()])
