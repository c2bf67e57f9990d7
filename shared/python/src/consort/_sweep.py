"""A sweep, and a result of all its rows."""

from __future__ import annotations

import contextlib
import operator
import os
import re
import time
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any
from urllib.parse import unquote

import requests

from . import _download, _tables
from ._delivery import Delivery
from ._errors import ConsortError, Failed, Incomplete, suggestion, warn
from ._http import Json, new_key, path, read_body
from ._job import Job
from ._progress import Progress, Status
from ._save import Wanted, save_all
from ._task import Task

if TYPE_CHECKING:
    from ._client import Client

_COUNTED = ("running", "waiting", "held", "failed", "aborted")


def limits(parallel: int | None, max_failures: int | None) -> Json:
    given = {"parallel": parallel, "maxFailures": max_failures}
    return {name: operator.index(limit) for name, limit in given.items() if limit is not None}


def in_python(text: str) -> str:
    """Return a message of the server with arguments in place of the flags of the command line."""
    text = re.sub(r"consort sweep retry (\S+) --version (\S*\w)", r'c.sweep("\1").retry(version="\2")', text)
    return text.replace("--replace", "replace=True")


def warn_of(name: str, change: Json) -> None:
    warn(f"{name}: {in_python(note)}" for note in change.get("notes", []))


class Sweep(Task):
    """Many jobs of one code. `sweep["NAME"]` is a result of all rows. A sweep is a future, like a job.

    `where` selects rows, such as "power>0.3" or ["phase=ERROR", "band=g"].
    """

    _kind = "sweeps"

    def __init__(self, client: Client, info: Json, where: str = "", has_other_rows: bool = False) -> None:
        super().__init__(client, info)
        self._where = where  # selects the rows of the call that has returned it
        self._has_other_rows = has_other_rows  # which are too scattered for `where`

    def _arguments(self) -> tuple[Any, ...]:
        return *super()._arguments(), self._where, self._has_other_rows

    @property
    def name(self) -> str:
        return str(self._info["name"])

    def table(self, where: str | Sequence[str] = (), *, partial: bool = False) -> Any:
        """Wait, and return an astropy.table.Table with a line for each row: what varies, and the returned values.

        If rows have failed, this raises Failed, unless `partial` is true.
        """
        table = self._table(where, partial, None)
        _tables.show_briefly(table)
        return table

    def as_table(self, *, partial: bool = False) -> str:
        """Return the value for an input that gives a job the table of this sweep as ECSV, without waiting."""
        self._check_is_whole("as_table()")
        return f"sweep:{self.id}" + (":partial" if partial else "")

    def retry(
        self,
        where: str | Sequence[str] = (),
        *,
        version: str | None = None,
        params: Mapping[str, object] | None = None,
        settings: Mapping[str, object] | None = None,
        allow_retracted: bool = False,
    ) -> Sweep:
        """Give new jobs to the rows that failed, and return the sweep as a new future. Later rows get `version` too."""
        code = self._client[f"{self._info['definition']}@{version or self.info['definitionVersion']}"]
        request = self._query(where) | code._changes(params or {}, settings) | ({"version": version} if version else {})
        request["allowRetracted"] = allow_retracted
        change = self._connection.post(self._path("retry"), request, headers=new_key())
        warn_of(self.name, change)
        return self._renewed()

    def pause(self) -> None:
        """Let the running rows finish, and start no others."""
        self._connection.send("POST", self._path("pause"), read_body)
        self._refresh()

    def resume(self, *, parallel: int | None = None, max_failures: int | None = None) -> Sweep:
        """Continue after pause() or max_failures, and return the sweep as a new future. 0 removes a limit."""
        self._connection.send("POST", self._path("resume"), read_body, json=limits(parallel, max_failures))
        return self._renewed()

    def _renewed(self) -> Sweep:
        self._delivery = self._delivery or Delivery.again(self._connection, self.id)
        self._refresh()
        renewed = Sweep(self._client, self._info, self._where, self._has_other_rows)
        renewed._delivery = self._delivery
        return self._client._watched(renewed)

    def save(self, path: str | os.PathLike[str], where: str | Sequence[str] = (), *, partial: bool = False) -> Path:
        """Write what table() returns to a file that ends in .csv, .ecsv, .vot or .fits. This needs no astropy."""
        place = Path(path).expanduser()
        if not place.suffix:
            raise ValueError(
                f"{place} needs the extension .csv, .ecsv, .vot or .fits; for files, use sweep[RESULT].save()"
            )
        data = self._table_file(place.suffix[1:].lower(), where, partial, None)
        place.parent.mkdir(parents=True, exist_ok=True)
        place.write_bytes(data)
        return place

    def rows(self, where: str | Sequence[str] = ()) -> list[Json]:
        """Return the rows as the JSON API has them at the moment, without waiting."""
        pages = self._connection.pages(self._path("rows"), **self._query(where), limit=1000)
        return [row for page in pages for row in page["rows"]]

    def job(self, row: str | int) -> Job:
        """Return the job of a row, by its name in the column "row". Rows get their jobs gradually, so this may wait."""
        row = str(row)
        with contextlib.closing(Progress(unit="row")) as progress:
            while True:
                self._refresh()
                found = [r for r in self.rows("row=" + row) if r["name"] == row]
                if not found:
                    names = (r["name"] for r in self.rows())
                    raise KeyError(f"sweep {self.name} has no row {row!r}; {suggestion(row, names)}")
                if found[0].get("job"):
                    return self._client.job(found[0]["job"])
                if self._has_ended():
                    raise ConsortError(f"row {row} of {self.name} has no job: {found[0].get('reason', 'it has ended')}")
                if self._info.get("reason"):
                    progress.show(self._status())
                time.sleep(1 if self._info.get("reason") else 0.05)

    def __getitem__(self, name: str) -> SweepResult:
        return SweepResult(self, self._result_name(name))

    def _query(self, where: str | Sequence[str] = ()) -> Json:
        conditions = [self._where] if self._where else []
        return {"where": conditions + ([where] if isinstance(where, str) else list(where))}

    def _check_is_whole(self, name: str) -> None:
        """Refuse to give one job the results of rows that this object does not show."""
        is_part = self._where and self._connection.get(self._path())["counts"]["rows"] > self._info["counts"]["rows"]
        if is_part or self._has_other_rows:
            raise ValueError(
                f"{name}: sweep {self.name} also has rows of other calls, and a job can only get all rows. "
                f"Give the sweep another name; or, for all rows, write c.sweep({self.name!r})[RESULT]"
            )

    def _finish(self, partial: bool) -> None:
        if self._has_other_rows:
            raise ConsortError(
                f"the rows of this call are too scattered among the other rows of {self.name} to be selected. "
                f"Give the sweep another name; or, for all rows, write c.sweep({self.name!r})"
            )
        self._refresh()  # another submit may have added rows
        if self._info.get("paused") and not self._has_ended():
            warn([f"{self.name} is paused, so this waits until somebody resumes it"])
        if partial:
            self._wait_for_end()
        else:
            self.wait()

    def _table(self, where: str | Sequence[str], partial: bool, stack: str | None) -> Any:
        _tables.table_class()  # before the wait
        return _tables.read(self._table_file("ecsv", where, partial, stack), "the table of " + self.name)

    def _table_file(self, form: str, where: str | Sequence[str], partial: bool, stack: str | None) -> bytes:
        def read(answer: requests.Response) -> bytes:
            data = read_body(answer)
            warn(unquote(note) for note in answer.raw.headers.getlist("Consort-Note"))
            return data

        self._finish(partial)
        query = {"format": form, "stack": stack, **self._query(where)}
        return self._connection.send("GET", self._path("table"), read, params=query, timeout=(10, 600))

    def _has_ended(self) -> bool:
        return "ended" in self._info

    def _status(self) -> Status:
        counts = self._info["counts"]
        parts = [f"{counts['completed']} of {counts['rows']} completed"]
        parts += [f"{counts[state]} {state}" for state in _COUNTED if counts[state]]
        if self._info.get("secondsLeft", 0) >= 90:
            parts.append(f"about {self._info['secondsLeft'] / 60:.0f} min left")
        if self._info.get("reason"):
            parts.append(self._info["reason"])
        title, done = (
            f"{self._code_name()} sweep {self.name}",
            counts["rows"] - counts["running"] - counts["waiting"],
        )
        return Status(title, self._info["phase"], ", ".join(parts), self.url, done, counts["rows"], self._has_ended())

    def _failure(self) -> Failed:
        failures = self._info.get("failures", [])
        lines = [str(self._status())]
        for group in failures[:5]:
            lines.append(f"{group['rows']} like row {group['row']}: {group['reason']}")
            if group.get("elsewhere"):
                retry = f'retry("failure={group["id"]}", settings={{"AVOIDSITE": "{group["site"]}"}})'
                lines.append(f"  These failed only at {group['site']}. To try another site: {retry}")
        first = Failed("", cause=failures[0]["reason"] if failures else "")
        if failures and failures[0].get("job"):
            with contextlib.suppress(ConsortError):
                first = Job(self._client, self._connection.get(path("jobs", failures[0]["job"])))._failure()
                lines.append(str(first))
        lines.append("Repeat the call to run these rows again. To continue without them, use partial=True.")
        if newer := self._info.get("newerVersion"):
            lines.append(f'The newer version {newer} exists. To run these rows with it: retry(version="{newer}")')
        return Failed("\n".join(lines), first.job, self._info["phase"], first.cause, first.log)


class SweepResult:
    """One result of all rows of a sweep. As an input, it gives a job all these files; in `each`, one to each row."""

    def __init__(self, sweep: Sweep, name: str, is_partial: bool = False) -> None:
        self.sweep, self.name, self._is_partial = sweep, name, is_partial

    @property
    def reference(self) -> str:
        """The text that names it as an input, also on the command line. It means all rows, also of other calls."""
        return f"sweep:{self.sweep.id}/{self.name}" + (":partial" if self._is_partial else "")

    def partial(self) -> SweepResult:
        """Return the same result without the rows that fail or lack it."""
        return SweepResult(self.sweep, self.name, True)

    def table(self, where: str | Sequence[str] = ()) -> Any:
        """Wait, and return the tables of all rows as one astropy.table.Table, with the column "row"."""
        _tables.table_class()  # before the wait
        if not self._is_partial:
            self._files(where)
        return self.sweep._table(where, self._is_partial, self.name)

    def save(
        self, folder: str | os.PathLike[str], where: str | Sequence[str] = (), *, replace: bool = False
    ) -> dict[str, Path]:
        """Wait, and write the files as FOLDER/ROW/FILE. Return their paths by the names of the rows.

        A file with other content raises FileExistsError, unless `replace` is true.
        """
        files, lack = self._files(where)
        top = Path(folder).expanduser()
        wanted = {name: Wanted(job, file, _download.below(top, name)) for name, (job, file) in files.items()}
        saved = dict(zip(wanted, save_all(self.sweep._connection, list(wanted.values()), replace)))
        if lack:
            warn([lack])
        return saved

    def _files(self, where: str | Sequence[str]) -> tuple[dict[str, tuple[str, Json]], str]:
        """Wait, and return the job and the file of each row. With partial(), also say which rows have none."""
        self.sweep._finish(self._is_partial)
        files = {}
        lacking = []
        for row in self.sweep.rows(where):
            file = next((file for file in row.get("results", []) if file["id"] == self.name), None)
            if file is None or row.get("expired") or row["phase"] != "COMPLETED":
                lacking.append(row["name"])
            else:
                files[row["name"]] = row["job"], file
        if not lacking:
            return files, ""

        lack = f"{self.name} is missing or has expired in {len(lacking)} of the rows, such as {lacking[0]}"
        if not self._is_partial:
            raise Incomplete(f"{lack}. To continue without these rows, use partial()")
        return files, lack

    def __repr__(self) -> str:
        return f"<result {self.name} of sweep {self.sweep.name}>"
