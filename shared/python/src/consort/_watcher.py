"""Follows jobs and sweeps in the background, so that futures end and the outputs of a notebook stay current."""

from __future__ import annotations

import contextlib
import threading
import time

from . import _fork
from ._errors import ConsortError, Unreachable
from ._http import Connection, Json, path
from ._task import Task

_FEW = 3  # up to this many jobs are read one by one
_SHORTEST_PAUSE, _LONGEST_PAUSE = 0.5, 10  # seconds


def _state(job: Json) -> object:
    return job["phase"], job.get("reason"), job.get("progress")


class Watcher:
    """One thread for all tasks of a client. It runs only while some of them have not ended."""

    def __init__(self, connection: Connection) -> None:
        self._connection = connection
        self._lock = threading.Lock()
        self._tasks: list[Task] = []
        self._last_change = 0.0
        _fork.register(self)

    def _after_fork(self) -> None:
        self._lock, self._tasks = threading.Lock(), []

    def add(self, task: Task) -> None:
        task._update(task._info)
        if not task._needs_watcher():
            return
        with self._lock:
            self._last_change = time.monotonic()
            if not self._tasks:
                threading.Thread(target=self._run, name="consort", daemon=True).start()
            self._tasks.append(task)

    def _run(self) -> None:
        while True:
            self._pause()
            with self._lock:
                # Not done(): a thread that holds the lock of one future can be adding another one.
                tasks = self._tasks = [task for task in self._tasks if task._needs_watcher()]
                if not tasks:
                    return
            with contextlib.suppress(Unreachable):  # jobs continue during an outage
                self._read(list(tasks))

    def _pause(self) -> None:
        """Wait for a tenth of the time in which nothing has happened. A new task shortens the pause."""
        began = time.monotonic()
        time.sleep(_SHORTEST_PAUSE)
        while time.monotonic() - began < min(_LONGEST_PAUSE, (began - self._last_change) / 10):
            time.sleep(_SHORTEST_PAUSE)

    def _read(self, tasks: list[Task]) -> None:
        phases = self._active_phases([task for task in tasks if task._kind == "jobs"])
        for task in tasks:
            before = task._info
            if phases.get(task.id) == _state(before):
                continue
            try:
                task._refresh(retry_for=0)
            except Unreachable:
                raise
            except Exception as error:  # whoever waits for the future must not wait forever
                task._settle(error)
            if task._info["version"] != before["version"]:
                self._last_change = time.monotonic()

    def _active_phases(self, jobs: list[Task]) -> dict[str, object]:
        """Return the _state of jobs that have not ended, with one request for 500 of them."""
        phases: dict[str, object] = {}
        if len(jobs) > _FEW:
            pages = self._connection.pages(path("jobs"), phase=["QUEUED", "EXECUTING"], limit=500)
            with contextlib.suppress(ConsortError):  # without a list, each job is read
                for _, page in zip(range(len(jobs) // _FEW), pages):
                    phases.update({job["id"]: _state(job) for job in page["jobs"]})
        return phases
