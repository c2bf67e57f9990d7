"""What jobs and sweeps have in common: they can be waited for, shown, and used as futures."""

from __future__ import annotations

import concurrent.futures
import contextlib
import dataclasses
import math
import threading
import time
from collections.abc import Iterator
from typing import TYPE_CHECKING, Any, TypeVar

from . import _fork
from ._delivery import Delivery
from ._errors import ConsortError, Refused, Unreachable, suggestion, warn
from ._http import Json, path, read_body, read_json
from ._optional import in_notebook
from ._progress import Output, Progress, Status

if TYPE_CHECKING:
    from ._client import Client

_POLL_SECONDS = 10  # the reason why a job waits can change without a new version
_OUTAGE_SECONDS = 300  # for which a wait continues without an answer
_LEAST_GAP = 0.1  # seconds between two requests of a wait

Self = TypeVar("Self", bound="Task")


class Task(concurrent.futures.Future[Any]):
    """A job or a sweep. As a future, its result is the task itself."""

    _kind: str  # its routes, and its pages

    def __init__(self, client: Client, info: Json) -> None:
        super().__init__()
        self._client, self._connection, self._info = client, client._connection, info
        self._outputs: list[Output] = []
        self._lock = threading.RLock()
        self._is_settled = self._is_cancelled = self._has_shown_end = False
        self._awaits_watcher = False
        self.id: str = info["id"]
        self._delivery = Delivery.find(self._connection, self.id)
        if not self._delivery and info.get("counts") and not self._has_ended():
            self._delivery = Delivery.again(self._connection, self.id)
        self._awaits_files = False  # it has ended, and the delivery will end the future
        _fork.register(self)

    @property
    def _condition(self) -> threading.Condition:
        """Each use of a future begins here. After a fork or from a pickle, the first use makes the client follow it.

        Otherwise each worker of a pool would poll all jobs of its parent.
        """
        if self._awaits_watcher:
            self._awaits_watcher = False
            self._client._watched(self)
        return self._future_condition

    @_condition.setter
    def _condition(self, condition: threading.Condition) -> None:
        self._future_condition = condition

    def _after_fork(self) -> None:
        self._lock, self._condition, self._awaits_watcher = threading.RLock(), threading.Condition(), False
        vars(self).update(_waiters=[], _done_callbacks=[], _outputs=[])  # they are the parent's
        self._awaits_files = False
        self._is_settled = self.done()  # a thread of the parent may have been about to end the future
        self._awaits_watcher = not self._is_settled

    def _arguments(self) -> tuple[Any, ...]:
        """Return the arguments of __init__ for a copy."""
        return self._client, self._info

    def __reduce__(self) -> tuple[Any, ...]:
        kept = {"_is_cancelled": self._is_cancelled, "_has_shown_end": self._has_shown_end, "_awaits_watcher": True}
        return type(self), self._arguments(), kept

    @property
    def url(self) -> str:
        """The address of its page."""
        return f"{self._connection.server}/{self._kind}/{self.id}"

    @property
    def info(self) -> Json:
        """All that the JSON API says about it at the moment."""
        self._refresh()
        return self._info

    @property
    def phase(self) -> str:
        """Such as QUEUED, EXECUTING, COMPLETED, ERROR or ABORTED."""
        return str(self.info["phase"])

    def wait(self: Self, timeout: float | None = None) -> Self:
        """Wait for the end, and raise Failed unless it has completed. Ctrl-C and the timeout end only the wait."""
        self._wait_for_end(timeout)
        if not self._has_completed():
            raise self._failure()
        return self

    def result(self: Self, timeout: float | None = None) -> Self:
        """The same as wait(), under its name in concurrent.futures."""
        if self.cancelled():
            raise concurrent.futures.CancelledError
        if self.done() and not self._has_ended():  # it was deleted, or the login has ended
            super().result()
        return self.wait(timeout)

    def running(self) -> bool:
        return bool(self._info["phase"] == "EXECUTING")

    def abort(self) -> None:
        """End it at the server, unless it has ended."""
        try:
            self._connection.send("POST", self._path("abort"), read_body)
        except Refused as error:
            if error.code != "illegal-phase":
                raise
        self._refresh()

    def cancel(self) -> bool:
        """Abort it, also while it runs. Return whether that has ended it."""
        if not self.done():
            self._is_cancelled = True
            self.abort()
            self._wait_for_end(with_files=False)
            concurrent.futures.wait([self])  # another thread may be ending the future at this moment
        return self.cancelled()

    def delete(self) -> None:
        """Delete it at the server, with its files."""
        self._connection.delete(self._path())
        if self._delivery:
            self._delivery.forget()
        self._settle(ConsortError(f"{self._status().title} was deleted"))

    def __iter__(self) -> Iterator[str]:
        """Return the names of the results."""
        return iter(self._ipython_key_completions_())

    def __repr__(self) -> str:
        return f"<{self._status()}>"

    def _ipython_display_(self) -> None:
        if not in_notebook():
            print(repr(self))
            return
        with self._lock:
            self._outputs.append(Output(self._status()))

    def _ipython_key_completions_(self) -> list[str]:
        return [output["name"] for output in self._declared_results()]

    def _declared_results(self) -> list[Json]:
        return self._client._outputs(f"{self._info['definition']}@{self._info['definitionVersion']}")

    def _result_name(self, name: str) -> str:
        names = list(self)
        if name in names:
            return name
        if name == "result" and (main := [output for output in self._declared_results() if output.get("main")]):
            return str(main[0]["name"])
        raise KeyError(f"{self._code_name()} has no result {name!r}; {suggestion(name, names)}")

    def _code_name(self) -> str:
        """Return the name that people know. The stored name of a script is NAME--OWNER."""
        return str(self._info.get("script") or self._info["definition"].partition("--")[0])

    def _status(self) -> Status:
        raise NotImplementedError

    def _has_ended(self) -> bool:
        raise NotImplementedError

    def _has_completed(self) -> bool:
        return bool(self._info["phase"] == "COMPLETED")

    def _failure(self) -> ConsortError:
        raise NotImplementedError

    def _path(self, *parts: str) -> str:
        return path(self._kind, self.id, *parts)

    def _query(self) -> Json:
        return {}

    def _refresh(self, wait: int = 0, retry_for: float | None = None) -> None:
        """Read the state. With `wait`, the server answers when it has changed, or after so many seconds."""
        version = self._info["version"]  # first, because another thread may see the end at any time
        query = self._query() | ({"wait": wait, "version": version} if wait and not self._has_ended() else {})
        timeout = (10, wait + 30)
        self._update(self._connection.send("GET", self._path(), read_json, retry_for, params=query, timeout=timeout))

    def _update(self, info: Json) -> None:
        with self._lock:
            if info["version"] >= self._info["version"]:  # the answers for two threads can overtake each other
                self._info = info
            for output in self._outputs:
                output.show(self._status())
        if self._has_ended() and self._needs_watcher():
            self._conclude(self._outcome())

    def _needs_watcher(self) -> bool:
        return not self._is_settled and not self._awaits_files

    def _outcome(self) -> ConsortError | None:
        return None if self._has_completed() else self._failure()

    def _end(self) -> object:
        """Return a value that changes if the task runs and ends again."""
        return [self._info.get(key) for key in ("phase", "ended", "counts")]

    def _conclude(self, error: Exception | None) -> None:
        """End the future when the files of a script have arrived. A cancelled future does not wait for them."""
        if self._delivery:
            attempt = self._delivery.start(self._end())
            attempt.add_done_callback(lambda _: self._settle(attempt.exception() or error))
            self._awaits_files = True
        if not self._delivery or self._was_cancelled():
            self._settle(error)

    def _was_cancelled(self) -> bool:
        return self._is_cancelled and self._info["phase"] == "ABORTED"

    def _settle(self, error: BaseException | None) -> None:
        """End the future, once."""
        with self._lock:
            if self._is_settled:
                return
            self._is_settled = True
        if self._was_cancelled():
            super().cancel()
            self.set_running_or_notify_cancel()
        elif error:
            self.set_exception(error)
        else:
            self.set_result(self)

    def _wait_for_end(self, timeout: float | None = None, with_files: bool = True) -> None:
        deadline = math.inf if timeout is None else time.monotonic() + timeout
        if not self._has_completed():  # a held job, or a sweep that has failed, may be running again
            with contextlib.closing(Progress(unit="row")) as progress:
                self._poll(progress, deadline)
        if self._delivery and with_files:
            left = None if deadline == math.inf else max(0, deadline - time.monotonic())
            self._delivery.wait(self._end(), left, self._info.get("notes", []))
            if not self._is_settled:
                self._settle(self._outcome())
        if not self._has_shown_end:
            self._has_shown_end = True
            for output in self._outputs:  # programs that execute notebooks drop what arrives between two cells
                output.show(self._status(), again=True)
            warn(f"{self._status().title}: {note}" for note in self._info.get("notes", []))

    def _poll(self, progress: Progress, deadline: float) -> None:
        last_answer, wait, is_shown = time.monotonic(), 0, False
        while True:
            try:
                self._refresh(wait, retry_for=0)
                status, last_answer, pause = self._status(), time.monotonic(), _LEAST_GAP
            except Unreachable as error:
                if time.monotonic() - last_answer > max(_OUTAGE_SECONDS, self._connection.retry_for):
                    raise
                status, pause = dataclasses.replace(self._status(), detail=f"{error}; trying again"), 1

            if is_shown or not status.has_ended:
                is_shown = True
                progress.show(status)
            if status.has_ended:
                return
            if (left := deadline - time.monotonic()) <= 0:
                raise concurrent.futures.TimeoutError(f"{status}. It continues on the server.")
            time.sleep(min(left, pause))
            wait = int(min(left, _POLL_SECONDS))
