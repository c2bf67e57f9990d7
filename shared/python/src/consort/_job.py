"""A job."""

from __future__ import annotations

import contextlib
import os
import re
import textwrap
from collections.abc import Iterable
from pathlib import PurePath
from typing import TYPE_CHECKING, Any

from ._errors import ConsortError, Failed, printable, warn
from ._http import Json, read_body
from ._progress import Status
from ._public import make_public
from ._result import Result
from ._running import Snapshot
from ._task import Task

if TYPE_CHECKING:
    from ._client import Client

_LOG_LINES = 15  # in an error
_LOG_BYTES = 4096


class Job(Task):
    """One run of a code. `job["NAME"]` is a result. A job is a future of concurrent.futures, too."""

    _kind = "jobs"

    def __init__(self, client: Client, info: Json) -> None:
        super().__init__(client, info)
        self._members: dict[str, dict[str, Json]] = {}  # the files of collections that were listed, by result and path

    def __getitem__(self, name: str) -> Result:
        """Return a result, without waiting for it. "result" is the main one."""
        return Result(self, self._result_name(name))

    @property
    def values(self) -> dict[str, Any]:
        """The values that the code has returned. This waits for the job."""
        return {value["name"]: _plain(value) for value in self.wait()._info.get("values", [])}

    @property
    def units(self) -> dict[str, str]:
        """The units of those values that have one. This waits for the job."""
        return {value["name"]: value["unit"] for value in self.wait()._info.get("values", []) if value.get("unit")}

    @property
    def results(self) -> dict[str, Result]:
        """The results that the job has left, also if it has failed. This waits for its end."""
        self._wait_for_end()
        return {file["id"]: Result(self, file["id"], file) for file in self._info["results"]}

    @property
    def progress(self) -> tuple[float | None, str]:
        """What the running code reports, such as (0.4, "fitting"). Without a report it is (None, "")."""
        report = self.info.get("progress", {})
        return report.get("fraction"), report.get("text", "")

    def log(self, stream: str = "stdout") -> str:
        """Return what the code has written so far to "stdout" or "stderr"."""
        return self._log(stream, 0)

    def files(self, directory: str | os.PathLike[str] = "") -> dict[str, Json]:
        """Return "size" and "modified" of the files that the running job has written, by path, the newest first."""
        below = PurePath(directory).as_posix()
        found = self._connection.get(self._path("files"), directory=None if below == "." else below)
        if found["more"]:
            warn([f"{found['more']} older files are not listed; list one directory with files(DIRECTORY)"])
        return {file.pop("path"): file for file in found["files"]}

    def snapshot(self, path: str | os.PathLike[str]) -> Snapshot:
        """Download a file of the running job as it is now."""
        return Snapshot(self, PurePath(path).as_posix())

    def use(self) -> Json:
        """Return the memory and the cores that the running job uses and has requested, as the JSON API does."""
        return self._connection.get(self._path("use"))

    def make_public(
        self, *, author: str = "", title: str = "", files: str | Iterable[str] = (), yes: bool = False
    ) -> str:
        """List what becomes visible and ask, then make the job public with its history. Return its identifier."""
        self.wait()
        request = {"author": author, "title": title, "files": [files] if isinstance(files, str) else list(files)}
        return make_public(self._connection, self._path("public"), request, yes)

    def withdraw(self) -> None:
        """Withdraw the public result that the job is."""
        self._connection.send("DELETE", self._path("public"), read_body)

    def _log(self, stream: str, offset: int) -> str:
        data = bytearray()
        while True:
            chunk, offset = self._connection.send(
                "GET",
                self._path("logs", stream),
                lambda answer: (read_body(answer), int(answer.headers["Consort-Log-Next"])),
                params={"offset": offset},
            )
            if not chunk:
                return data.decode(errors="replace")
            data += chunk

    def _ipython_key_completions_(self) -> list[str]:
        names = [file["id"] for file in self._info["results"]]
        try:
            return list(dict.fromkeys(super()._ipython_key_completions_() + names))
        except ConsortError:
            if not names:
                raise
            return names  # a shared job can be of a code that the user must not see

    def _has_ended(self) -> bool:
        return self._info["phase"] in ("COMPLETED", "ERROR", "ABORTED", "ARCHIVED", "HELD")

    def _has_completed(self) -> bool:
        attempts, phase = self._info["attempts"], self._info["phase"]
        had_completed = self._info.get("reusedFrom") or attempts and attempts[-1]["state"] == "committed"
        had_failed = self._info.get("error") or self._info.get("incomplete")
        return bool(phase == "COMPLETED" or phase == "ARCHIVED" and had_completed and not had_failed)

    def _cause(self) -> str:
        return str(self._info.get("error", {}).get("message") or self._info.get("reason", ""))

    def _status(self) -> Status:
        info, detail = self._info, self._cause()
        if not detail and self.running() and info["attempts"]:
            detail = "at " + info["attempts"][-1]["site"]
        title = f"{self._code_name()} job {self.id}"
        status = Status(title, info["phase"], detail, self.url, has_ended=self._has_ended())
        report = info.get("progress", {})
        words = [report["text"]] if "text" in report else []
        if "fraction" in report:
            status.done, status.total, status.is_percent = int(report["fraction"] * 100 + 1e-9), 100, True
            words.insert(0, f"{status.done}%")
        status.detail = ", ".join(filter(None, [detail, " ".join(words)]))
        return status

    def _failure(self) -> Failed:
        message, attempt, logs = str(self._status()), (self._info["attempts"] or [{}])[-1], []
        code = attempt.get("exitCode")
        if code and not re.search(rf"(code|status) {code}\b", message):
            message += f" (exit code {code})"
        sizes = {log["name"]: log["size"] for log in attempt.get("logs", [])}
        for stream in filter(sizes.get, ("stdout", "stderr")):
            with contextlib.suppress(ConsortError):  # the cause matters more, and logs expire
                text = self._log(stream, max(0, sizes[stream] - _LOG_BYTES))
                logs.append(printable("\n".join(text.splitlines()[-_LOG_LINES:])))
                message += f"\nThe end of its {stream}:\n" + textwrap.indent(logs[-1], "  ")
        return Failed(f"{message}\n{self.url}", self.id, self._info["phase"], self._cause(), "\n".join(logs))


def _plain(value: Json) -> Any:
    """Return a value. JSON lacks NaN and infinity, so they come as texts."""
    is_number = value["type"] == "number" and value["value"] is not None
    return float(value["value"]) if is_number else value["value"]
