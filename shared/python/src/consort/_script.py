"""Starts scripts, and follows those whose files have not arrived."""

from __future__ import annotations

import atexit
import contextlib
import os
import threading
import weakref
from typing import TYPE_CHECKING

from . import _delivery, _program
from ._errors import ConsortError, warn
from ._http import Json, path
from ._job import Job
from ._sweep import Sweep
from ._task import Task

if TYPE_CHECKING:
    from ._client import Client

_PATIENCE = 3  # seconds before run() says what it waits for

_started: weakref.WeakSet[Task] = weakref.WeakSet()


def run(client: Client, request: Json) -> Task | None:
    directory = os.getcwd()
    warnings: list[str] = []  # a filter can turn them into exceptions, which must not stop the program

    def say(line: str) -> None:
        if line.startswith(_program.WARNING):
            warnings.append(line.removeprefix(_program.WARNING))
        else:
            _program.show(line)

    def call() -> Json:
        turn = _delivery.turns.of(directory)
        if not turn.acquire(timeout=_PATIENCE):
            _program.show(f"Waiting until the files of other jobs have been transferred in {directory}.")
            turn.acquire()
        try:
            return _program.call(client._connection, request, directory, say)
        finally:
            turn.release()

    try:
        answer = _delivery.when_ready(call) if request["options"].get("attach") else call()
        task = _follow(client, answer, directory)
    except KeyboardInterrupt:  # the job may exist already
        resume(client)
        raise
    finally:
        warn(warnings)

    if task:
        _started.add(task)
    return task


def _follow(client: Client, started: Json, directory: str) -> Task | None:
    """Return the job or the sweep that an answer or a note of the program names. A dry run has neither."""
    connection = client._connection
    if started.get("job"):
        return client._watched(Job(client, connection.get(path("jobs", started["job"]))))
    if not started.get("sweep"):
        return None

    where = started.get("where", "")
    sweep = Sweep(client, connection.get(path("sweeps", started["sweep"]), where=where or None), where)
    sweep._has_other_rows = started.get("hasOtherRows", False)
    sweep._delivery = _delivery.Delivery(connection, sweep.id, directory, is_sweep=True)
    return client._watched(sweep)


def resume(client: Client) -> None:
    """Follow the scripts that an earlier process or an interrupted call has started in the working directory."""
    followed = {task.id for task in list(_started) if not task._is_settled}
    notes = [note for note in _delivery.undelivered(client.server) if (note["job"] or note["sweep"]) not in followed]

    def follow_all() -> None:
        for note in notes:
            with contextlib.suppress(ConsortError):  # it was deleted, or belongs to another login
                if task := _follow(client, note, note["directory"]):
                    _program.show(f"The files of {task._status().title} will arrive in {note['directory']}.")

    if notes:
        threading.Thread(target=follow_all, name="consort-resume", daemon=True).start()


@atexit.register
def _report_undelivered() -> None:
    if ids := sorted({task.id for task in list(_started) if not task._is_settled}):
        others = f" and {len(ids) - 1} more" if len(ids) > 1 else ""
        _program.show(
            f"Python ends before the files of {ids[0]}{others} have arrived. They arrive after the next "
            f"consort.connect() in their directory, or with: consort run --attach {ids[0]}"
        )
