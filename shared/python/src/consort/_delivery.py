"""Lets the program deliver the files of a script when its job or sweep has ended.

No process waits for a job. The program notes what it has submitted in a file, and removes that note after the delivery,
so a later Python process can take over.
"""

from __future__ import annotations

import concurrent.futures
import contextlib
import hashlib
import json
import os
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path

from . import _config, _fork, _program
from ._errors import Incomplete, Unreachable, warn
from ._http import Connection, Json

_MOST_PROCESSES = 4
_LONGEST_PAUSE = 30  # seconds
_OUTAGE_SECONDS = 300  # for which a delivery is retried


class _Turns:
    """One program at a time uses a directory, so that no job receives half of another job's files."""

    def __init__(self) -> None:
        self._after_fork()
        _fork.register(self)

    def _after_fork(self) -> None:
        self._locks: dict[str, threading.Lock] = {}
        self.processes = threading.Semaphore(_MOST_PROCESSES)

    def of(self, directory: str) -> threading.Lock:
        return self._locks.setdefault(os.path.realpath(directory), threading.Lock())


turns = _Turns()


def _read_note(path: Path) -> Json:
    try:
        return dict(json.loads(path.read_bytes()))
    except (OSError, ValueError):
        return {}


def _note_file(task_id: str) -> Path:
    return _config.undelivered_folder() / hashlib.sha256(task_id.encode()).hexdigest()


def _sweep_file(sweep_id: str) -> Path:
    """Return the file with the directory of a delivered sweep, whose rows can run again."""
    return _config.undelivered_folder().with_name("delivered-sweeps") / _note_file(sweep_id).name


def undelivered(server: str) -> Iterator[Json]:
    """Return the notes about scripts that were started in the working directory, or below it."""
    with contextlib.suppress(OSError):  # there are no notes, or the directory is gone
        here = Path.cwd().resolve()
        for path in sorted(_config.undelivered_folder().iterdir()):
            note = _read_note(path)
            if note.get("server") == server and Path(note["directory"]).is_relative_to(here):
                yield note


def when_ready(call: Callable[[], Json]) -> Json:
    """Repeat a call of the program while the site has not sent the files, and during an outage."""
    pause = 0.25
    last_answer = time.monotonic()
    while True:
        try:
            return call()
        except _program.NotYet:
            last_answer = time.monotonic()
        except Unreachable:
            if time.monotonic() - last_answer > _OUTAGE_SECONDS:
                raise
        time.sleep(pause)
        pause = min(2 * pause, _LONGEST_PAUSE)


class Delivery:
    """The delivery for one Job or Sweep object. Rows can run again, so a sweep can need several attempts."""

    def __init__(self, connection: Connection, task_id: str, directory: str, is_sweep: bool) -> None:
        self._connection = connection
        self._id = task_id
        self._directory = directory
        self._is_sweep = is_sweep
        self._note = _note_file(task_id)
        self._after_fork()
        _fork.register(self)

    @classmethod
    def find(cls, connection: Connection, task_id: str) -> Delivery | None:
        """Return None unless run() has started the job or sweep on this machine, and its files have not arrived."""
        note = _read_note(_note_file(task_id))
        return cls(connection, task_id, note["directory"], bool(note["sweep"])) if note else None

    @classmethod
    def again(cls, connection: Connection, sweep_id: str) -> Delivery | None:
        """Return the delivery for a sweep that runs again, if its earlier files have arrived on this machine."""
        directory = _read_note(_sweep_file(sweep_id)).get("directory", "")
        return cls(connection, sweep_id, directory, is_sweep=True) if os.path.isdir(directory) else None

    def _after_fork(self) -> None:
        self._lock = threading.Lock()
        self._attempt: concurrent.futures.Future[None] | None = None
        self._end: object = None
        self._messages: list[str] = []
        self._waiters = 0

    def forget(self) -> None:
        self._note.unlink(missing_ok=True)
        _sweep_file(self._id).unlink(missing_ok=True)

    def start(self, end: object) -> concurrent.futures.Future[None]:
        """Return the attempt for one end of the job or sweep. A failed attempt is replaced, if another could help."""
        with self._lock:
            attempt = self._attempt
            error = attempt.exception() if attempt and attempt.done() else None
            has_failed = error is not None and not isinstance(error, Incomplete)
            if attempt is None or has_failed or end != self._end:
                attempt = concurrent.futures.Future()
                threading.Thread(target=self._run, args=(attempt,), name="consort-files", daemon=True).start()
                self._attempt = attempt
                self._end = end
            return attempt

    def wait(self, end: object, timeout: float | None, known_warnings: list[str]) -> None:
        """Wait for the files, and show the program's messages in the caller's thread, and so in its cell."""
        with self._lock:
            self._waiters += 1
        try:
            self.start(end).result(timeout)
        except concurrent.futures.TimeoutError:
            raise concurrent.futures.TimeoutError(f"{self._id} has ended, and its files are still arriving") from None
        finally:
            with self._lock:
                self._waiters -= 1
                messages = self._messages
                self._messages = []
            for line in messages:
                text = line.removeprefix(_program.WARNING)
                if text == line:
                    _program.show(line)
                elif text not in known_warnings:
                    warn([text])

    def _say(self, line: str) -> None:
        with self._lock:
            if self._waiters:
                self._messages.append(line)
                return
        _program.show(f"{self._id}: {line}")

    def _run(self, attempt: concurrent.futures.Future[None]) -> None:
        try:
            when_ready(self._deliver)
        except Exception as error:
            is_unnoticed = not self._waiters
            attempt.set_exception(error)
            if is_unnoticed:
                _program.show(f"The files of {self._id} have not arrived: {error}")
        else:
            attempt.set_result(None)

    def _deliver(self) -> Json:
        with turns.of(self._directory), turns.processes:
            if not self._is_sweep and not self._note.exists():  # another object or process was first
                return {}
            if self._is_sweep:
                remembered = _sweep_file(self._id)
                remembered.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
                remembered.write_text(json.dumps({"directory": self._directory}))
            anywhere = tempfile.gettempdir()  # the program knows the directory, and reports if it is gone
            return _program.call(self._connection, {"options": {"attach": [self._id]}}, anywhere, self._say)
