"""A result of a job."""

from __future__ import annotations

import base64
import builtins
import html
import io
import os
from pathlib import Path
from typing import TYPE_CHECKING, Any

from . import _download, _tables
from ._errors import ConsortError, suggestion
from ._http import Json, path, read_json
from ._save import Wanted, save_all, save_provenance, target_of

if TYPE_CHECKING:
    from ._job import Job

PICTURES = ("image/png", "image/jpeg", "image/gif", "image/svg+xml")
_LARGEST_PICTURE = 10 << 20


def picture_html(name: str, kind: str, data: bytes) -> str:
    """In an img element, an SVG file runs no script."""
    return f'<img alt="{html.escape(name)}" src="data:{kind};base64,{base64.b64encode(data).decode()}">'


class Result:
    """A file or a collection of files that a job makes. Reading it waits for the job; using it as an input does not."""

    def __init__(self, job: Job, name: str, file: Json | None = None, member: str = "") -> None:
        self.job, self.name, self._known, self._member = job, name, file, member

    @property
    def reference(self) -> str:
        """The text that names it as an input, also on the command line."""
        return f"consort:{self.job.id}/{self.name}" + (f"/{self._member}" if self._member else "")

    @property
    def url(self) -> str:
        """Its address. It needs the same login as the job."""
        return str(self._file()["url"])

    def bytes(self) -> builtins.bytes:
        file = self._file()
        if file.get("collection"):
            raise ConsortError(f"{self.name} is a collection; use files(), save(FOLDER) or result[PATH]")
        _download.fetch(self.job._connection, target_of(self.job.id, file), file, out := io.BytesIO())
        return out.getvalue()

    def text(self, encoding: str = "utf-8-sig") -> str:
        return self.bytes().decode(encoding)

    def table(self, **options: Any) -> Any:
        """Return an astropy.table.Table from VOTable, FITS, ECSV, CSV or text. Options go to Table.read."""
        _tables.table_class()  # before the wait
        data, kind = self.bytes(), self._file().get("contentType", "")
        if options:
            return _tables.read(data, self.reference, kind, **options)
        return _tables.read_like_server(data, self.reference, kind, self._cells)

    def _cells(self) -> Json:
        target, query = path("jobs", self.job.id, "results", self.name, "table"), {"path": self._member or None}
        return self.job._connection.send("GET", target, read_json, params=query, timeout=(10, 600))

    def save(self, path: str | os.PathLike[str] = ".", *, replace: bool = False, provenance: bool = False) -> Path:
        """Write it to a path, or into a folder that exists or ends with "/". Return where it is.

        A collection is always written into a folder. There, the code has chosen the names, so a file with other content
        raises FileExistsError, unless `replace` is true. A file that `path` names is replaced.

        With `provenance`, the provenance of the job and of all jobs before it is written next to the result, as the
        PROV-JSON file JOB.prov.json.
        """
        file, place = self._file(), Path(path).expanduser()
        if place.is_dir() or file.get("collection") or os.fspath(path).endswith(("/", os.sep)):
            folder, saved = place, save_all(self.job._connection, [Wanted(self.job.id, file, place)], replace)[0]
        else:
            _download.save(self.job._connection, target_of(self.job.id, file), file, place, replace=True)
            folder, saved = place.parent, place
        if provenance:
            members = self._members() if file.get("collection") else {}
            results = [saved, *(_download.below(folder, member) for member in members)]
            save_provenance(self.job._connection, self.job.info, folder, results, replace)
        return saved

    def files(self) -> dict[str, Result]:
        """Return the files of a collection by their paths."""
        return {member: Result(self.job, self.name, file, member) for member, file in self._members().items()}

    def __getitem__(self, member: str) -> Result:
        """Return one file of a collection, without waiting for it."""
        if not isinstance(member, str):
            raise TypeError(f"select a file of {self.name} by its path; files() lists the paths")
        if not member:
            raise KeyError(f"a file of {self.name} is named by its path, which cannot be empty")
        return Result(self.job, self.name, member=f"{self._member.rstrip('/')}/{member}" if self._member else member)

    def __repr__(self) -> str:
        return f"<result {self.reference}>"

    def _repr_html_(self) -> str | None:
        """Show a picture if the job has made it already."""
        file = self._known or next((f for f in self.job._info["results"] if f["id"] == self.name), {})
        kind = file.get("contentType")
        if kind not in PICTURES or file.get("collection") or file["size"] > _LARGEST_PICTURE:
            return None
        return picture_html(self.name, kind, Result(self.job, self.name, file).bytes())

    def _members(self) -> dict[str, Json]:
        if not self._file().get("collection"):
            raise ConsortError(f"{self.reference} is one file, not a collection")
        if self.name not in self.job._members:
            pages = self.job._connection.pages(path("jobs", self.job.id, "results", self.name, "members"))
            self.job._members[self.name] = {file["path"]: file for page in pages for file in page["members"]}
        return self.job._members[self.name]

    def _file(self) -> Json:
        if self._known is None and self._member:
            files = Result(self.job, self.name)._members()
            if self._member not in files:
                raise ConsortError(f"{self.name} has no file {self._member!r}; {suggestion(self._member, files)}")
            self._known = files[self._member]
        if self._known is None:
            info = self.job.wait()._info
            if info["phase"] == "ARCHIVED":
                raise ConsortError(
                    f"the files of job {self.job.id} have expired; delete() the job, and submit it again"
                )
            self._known = next((file for file in info["results"] if file["id"] == self.name), None)
        if self._known is None:
            raise ConsortError(f"job {self.job.id} has completed without its optional result {self.name!r}")
        return self._known
