"""The entry to a server."""

from __future__ import annotations

import os
import re
import weakref
from collections.abc import Iterator
from pathlib import Path
from typing import Any, TypeVar

from . import _command, _script
from ._code import Code
from ._credentials import Credentials
from ._errors import Refused, suggestion, warn
from ._http import Connection, Json, path
from ._job import Job
from ._login import find_server, log_in
from ._sweep import Sweep
from ._task import Task
from ._watcher import Watcher

_FIRST_RETRY_SECONDS = 2  # a server that has never answered probably has another address

T = TypeVar("T", bound=Task)

# By the ids of their connections, so that one thread follows all jobs that are unpickled.
_clients: weakref.WeakValueDictionary[str, Client] = weakref.WeakValueDictionary()


def connect(
    server: str | None = None,
    *,
    token: str | None = None,
    login: bool = True,
    retry_for: float = 60,
    ca: str | os.PathLike[str] | None = None,
) -> Client:
    """Return a client for a server. Without a login, print an address, and wait until you confirm it in a browser.

    server: its URL. Default: CONSORT_SERVER, or the server of `consort login`, or your own `consort dev`.
    token: default: CONSORT_TOKEN, the content of CONSORT_TOKEN_FILE, or the saved login of the command line.
    login: with False, no login is started. Without a token, you are anonymous then.
    retry_for: seconds for which a request is repeated while no node answers.
    ca: the PEM file of the server's private certificate authority. It is remembered, as by `consort login --ca`.
    """
    ca_file = Path(ca).expanduser().absolute() if ca else None
    url, is_own = find_server(server)
    connection = Connection(url, min(retry_for, _FIRST_RETRY_SECONDS), ca=ca_file, is_own=is_own)
    log_in(connection, token, login)
    if ca_file:
        connection.remember_authority()
    connection.retry_for = retry_for
    connection.share_token()
    client = Client(connection)
    _script.resume(client)
    return client


class Client:
    """A server, as connect() returns it. `client["NAME"]` and `client["NAME@VERSION"]` are its codes."""

    def __init__(self, connection: Connection) -> None:
        self._connection, self._watcher = connection, Watcher(connection)
        self._definitions: dict[str, Json] = {}  # by name and version; a version never changes
        self.server = connection.server
        self.credentials = Credentials(connection)
        _clients[connection.id] = self

    def __reduce__(self) -> tuple[Any, ...]:
        return _unpickle, (self._connection,)

    def __getitem__(self, name: str) -> Code:
        try:
            published = self._connection.get(path("definitions", name))
        except Refused as error:
            is_script = "@" not in name and (re.search(r"[./]", name) or os.path.isfile(name))
            if is_script and error.status in (400, 404):
                raise KeyError(f"{self.server} has no code {name!r}; to run a script, use c.run({name!r})") from None
            if error.status != 404 or "@" in name:
                raise
            raise KeyError(f"{self.server} has no code {name!r}; {suggestion(name, self)}") from None
        warn(published[key] for key in ("notice", "closed") if published.get(key))
        definition = {**published["content"], "version": published["version"]}
        self._definitions[f"{published['name']}@{published['version']}"] = definition
        return Code(self, name, definition)

    def __iter__(self) -> Iterator[str]:
        return (code["name"] for code in self._connection.get(path("definitions"))["definitions"])

    def run(self, /, *command: object, **options: object) -> Any:
        """Start your own script as `consort run` does, and return its Job or Sweep without waiting for it.

            job = c.run("fit.py", "--steps", 1000, cores=8)
            scan = c.run("fit.py", "--a", "{a}", name="scan", each={"a": numpy.linspace(7, 10, 12)})

        command: the script and its arguments.
        options: those of `consort run --help`, such as memory="4GiB", only_failed=True or with_=["a.fits", "b.fits"].
            `each` takes a dictionary, and `rows` a table. With dry_run=True, the result is None.

        The script's files arrive in the current directory when the job has ended, and before wait() returns.
        """
        return _script.run(self, _command.request(command, options))

    def job(self, job: str) -> Job:
        """Return a job by its id, its identifier, or the address of its page."""
        address = re.search(r"/(?:jobs|public|id/job|rest/[^/]+|vo/[^/]+/async)/(j[0-9a-z]+)(?:[/?#]|$)", job.strip())
        return self._watched(Job(self, self._connection.get(path("jobs", address[1] if address else job.strip()))))

    def sweep(self, name: str) -> Sweep:
        """Return a sweep by its name, or by OWNER:NAME if it is shared with you."""
        return self._watched(Sweep(self, self._connection.get(path("sweeps", name))))

    def __repr__(self) -> str:
        return f"<Consort at {self.server}>"

    def _ipython_key_completions_(self) -> list[str]:
        return list(self)

    def _watched(self, task: T) -> T:
        self._watcher.add(task)
        return task

    def _outputs(self, version: str) -> list[Json]:
        if version not in self._definitions:
            self._definitions[version] = self._connection.get(path("definitions", version))["content"]
        return list(self._definitions[version]["outputs"] or [])


def _unpickle(connection: Connection) -> Client:
    return _clients.get(connection.id) or Client(connection)
