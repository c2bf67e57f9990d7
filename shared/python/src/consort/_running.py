"""The files of a running job."""

from __future__ import annotations

import builtins
import hashlib
import mimetypes
import os
from pathlib import Path, PurePosixPath
from typing import TYPE_CHECKING, BinaryIO

import requests

from . import _download
from ._errors import Damaged, printable, warn
from ._http import read_body
from ._result import PICTURES, picture_html

if TYPE_CHECKING:
    from ._job import Job

_TIMEOUTS = (10, 600)  # seconds; the site sends the file first


class Snapshot:
    """The content that a file of a running job had at one moment. In a notebook, an image shows itself."""

    def __init__(self, job: Job, path: str) -> None:
        self.path = path
        self._job_id = job.id
        self._data, self.changed = job._connection.send(
            "GET", job._path("files", "content"), _read, params={"path": path}, timeout=_TIMEOUTS
        )
        if self.changed:
            warn([f"the job wrote to {path} while the file was copied, so the snapshot may be inconsistent"])

    def bytes(self) -> builtins.bytes:
        return self._data

    def text(self, encoding: str = "utf-8-sig") -> str:
        return self._data.decode(encoding)

    def save(self, path: str | os.PathLike[str] | None = None) -> Path:
        """Write the snapshot to a new file, and return its path. An existing file raises FileExistsError.

        The default is the folder snapshots-JOB. In a folder, a second trace.png is called trace-2.png.
        """
        if path is None:
            path = _default_folder(self._job_id)
        place = Path(path).expanduser()
        is_folder = place.is_dir() or os.fspath(path).endswith(("/", os.sep))
        file = _create_numbered(place, PurePosixPath(self.path)) if is_folder else _create(place)
        try:
            with file:
                file.write(self._data)
        except BaseException:
            os.unlink(file.name)
            raise
        return Path(file.name)

    def __repr__(self) -> str:
        return printable(f"<snapshot of {self.path}, {len(self._data)} bytes>")

    def _repr_html_(self) -> str | None:
        kind, compression = mimetypes.guess_type(self.path)
        if kind is None or kind not in PICTURES or compression:
            return None
        return picture_html(self.path, kind, self._data)


def _read(answer: requests.Response) -> tuple[bytes, bool]:
    data = read_body(answer)
    etag = answer.headers.get("ETag")  # proxies can add to it, or remove it
    if etag and hashlib.sha256(data).hexdigest() not in etag:
        raise Damaged("the snapshot was damaged during the download; try again")
    return data, answer.headers.get("Consort-Changed") == "1"


def _create(path: Path) -> BinaryIO:
    path.parent.mkdir(parents=True, exist_ok=True)
    try:
        return path.open("xb")
    except FileExistsError:
        raise FileExistsError(f"{path} exists, and a snapshot never overwrites a file; choose another name") from None


def _create_numbered(folder: Path, file: PurePosixPath) -> BinaryIO:
    ending = "".join(file.suffixes[-2:]) if file.suffix == ".gz" else file.suffix
    path = _download.below(folder, file.name)
    number = 1
    while os.path.lexists(path):
        number += 1
        path = folder / f"{file.name.removesuffix(ending)}-{number}{ending}"
    return _create(path)


def _default_folder(job_id: str) -> Path:
    """Create the folder that `consort job files` uses too. Git and later jobs ignore it."""
    folder = _download.below(Path(), f"snapshots-{job_id}")
    if not folder.exists():
        folder.mkdir()
        (folder / ".gitignore").write_text("*\n")
        (folder / ".consort-snapshots").touch()
    return folder
