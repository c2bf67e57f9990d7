"""Sends requests. All of them are safe to repeat, so each is repeated after a temporary error, also at another node."""

from __future__ import annotations

import itertools
import random
import re
import sys
import time
import uuid
import weakref
from collections.abc import Callable, Iterator
from multiprocessing.reduction import ForkingPickler
from pathlib import Path
from typing import Any, TypeVar
from urllib.parse import quote, urlsplit

import requests

from . import _authority, _config, _fork, _listener
from ._errors import ConsortError, LoginError, Refused, Unreachable, warn
from ._nodes import NODES_HEADER, Nodes

API = "/api/v1"
_NEEDED_LEVEL = 15  # of the server's program; see NeededLevel in shared/userapi
_CONNECT_SECONDS = 10
_STALL_SECONDS = 75  # without any data
_TEMPORARY = (408, 429, 502, 503, 504)

Json = dict[str, Any]
T = TypeVar("T")


def path(*parts: str) -> str:
    """Return a path of the JSON API."""
    return API + "".join("/" + quote(part, safe="") for part in parts)


def new_key() -> dict[str, str]:
    """Return the header that makes a request safe to repeat."""
    return {"Idempotency-Key": uuid.uuid4().hex}


class Temporary(Unreachable):
    """An error after which another try makes sense, not before so many seconds."""

    def __init__(self, message: str, seconds: float = 0, is_of_node: bool = True, code: str = "") -> None:
        super().__init__(message)
        self.seconds, self.is_of_node, self.code = seconds, is_of_node, code


class Waiting(Temporary):
    """A wait without a time limit: for a result that its site is sending, or for room at the server."""


# By their ids. An object that comes back from another process finds the connection, and so the token, that it had.
_connections: weakref.WeakValueDictionary[str, Connection] = weakref.WeakValueDictionary()
_last_tokens: dict[str, str] = {}  # of connect(), by server
_sessions_of_parents: list[requests.Session] = []  # closing one can need a lock of a thread that the child lacks


class Connection:
    """The way to one server, or to the nodes of its cluster. Threads can share it. Its pickle has no token."""

    def __init__(
        self, server: str, retry_for: float, known_as: str = "", ca: Path | None = None, is_own: bool = False
    ) -> None:
        url = urlsplit(server)
        if "@" in url.netloc:
            raise ValueError(f"the URL of server {url.hostname} contains a user name or password; use a token instead")
        if url.scheme not in ("http", "https") or not url.hostname or url.query or url.fragment:
            raise ValueError(f"server {server!r} is not a URL such as https://consort.example.org")
        self.server, self.retry_for, self.token = server, retry_for, ""
        self.is_own = is_own  # the server must be a program of this account
        self.id = known_as or uuid.uuid4().hex
        self._lacks_token = False  # it had one before it was pickled
        self._ca = ca or _authority.saved_file(server)
        self._authority = _authority.read(self._ca) if self._ca else ""
        self._nodes = Nodes(server, self._authority)
        self._checked: set[str] = set()  # the nodes that have the needed level
        self._overrides_patch = False  # a proxy refuses that method
        self._open_session()
        _connections[self.id] = self
        _fork.register(self)

    def _open_session(self) -> None:
        self._session = _authority.new_session(self._authority)
        if self.is_own:
            self._session.mount(self.server + "/", _listener.own_adapter(self.server, lambda: bool(self.token)))
        self._session.auth = self._authorize  # a plain header would be replaced by the password in ~/.netrc
        self._session.headers.update(
            {"User-Agent": "consort-python", "Accept": "*/*, application/problem+json", NODES_HEADER: "?"}
        )

    def _after_fork(self) -> None:
        _sessions_of_parents.append(self._session)
        self._open_session()

    def __reduce__(self) -> tuple[Any, ...]:
        token = None if self.token or self._lacks_token else ""
        return _unpickle, (self.id, self.server, self.retry_for, token, self.is_own)

    def _reduce_with_token(self) -> tuple[Any, ...]:
        if self._lacks_token:
            return self.__reduce__()
        return _unpickle, (self.id, self.server, self.retry_for, self.token, self.is_own)

    def share_token(self) -> None:
        """Let the objects of this server that are unpickled in this program use its token."""
        if self.token:
            _last_tokens[self.server] = self.token

    def _find_token(self) -> None:
        token = _last_tokens.get(self.server) or _config.token_of_environment() or _config.saved_token(self.server)
        if not token:
            raise LoginError(f"a pickle has no token; to use this object, call consort.connect({self.server!r}) first")
        self.token, self._lacks_token = token.strip(), False

    def current_token(self) -> str:
        if self._lacks_token:
            self._find_token()
        return self.token

    def authorities(self) -> list[str]:
        """Return the files with the certificate authorities that requests trusts."""
        if urlsplit(self.server).scheme != "https":
            return []
        chosen = self._session.merge_environment_settings(self.server, {}, None, None, None)["verify"]
        place = Path(chosen if isinstance(chosen, str) else requests.utils.DEFAULT_CA_BUNDLE_PATH).absolute()
        files = [file for file in place.iterdir() if file.is_file()] if place.is_dir() else [place]
        return [str(file) for file in [*files, self._ca] if file]

    def remember_authority(self) -> None:
        """Save the authority of connect(ca=…) for later programs, once a request has succeeded."""
        self.get(path("version"))
        try:
            self._ca = _authority.save(self.server, self._authority)
        except OSError as error:
            warn([f"cannot save the certificate authority, so other programs will need it again: {error}"])

    def _authorize(self, request: requests.PreparedRequest) -> requests.PreparedRequest:
        if self.current_token():
            request.headers["Authorization"] = "Bearer " + self.token
        return request

    def get(self, target: str, **query: object) -> Json:
        return self.send("GET", target, read_json, params=query)

    def post(self, target: str, body: object, **options: Any) -> Json:
        return self.send("POST", target, read_json, json=body, **options)

    def pages(self, target: str, **query: object) -> Iterator[Json]:
        page = self.get(target, **query)
        yield page
        while page.get("next"):
            page = self.get(target, **query, cursor=page["next"])
            yield page

    def delete(self, target: str) -> None:
        try:
            self.send("DELETE", target, read_body)
        except Refused as error:
            if error.status != 404:  # an earlier try may have deleted it
                raise

    def send(
        self,
        method: str,
        target: str,
        read: Callable[[requests.Response], T],
        retry_for: float | None = None,
        **options: Any,
    ) -> T:
        """Send a request with the options of requests, and return what `read` makes of the answer."""
        patience = self.retry_for if retry_for is None else retry_for
        first_error, is_announced = None, False
        for tries in itertools.count(1):
            node = self._nodes.current
            try:
                self._check_level(node)
                return self._send_once(method, node, target, read, options)
            except Waiting as error:
                if error.code == "no-room" and self._nodes.leave(node) and tries < len(self._nodes):
                    continue
                if not is_announced:
                    print(f"Waiting: {str(error).removesuffix('; try again later')}.", file=sys.stderr)
                first_error, is_announced, pause = None, True, error.seconds
            except Temporary as error:
                if error.is_of_node and self._nodes.leave(node) and tries < len(self._nodes):
                    continue
                first_error = first_error or time.monotonic()
                pause = max(error.seconds, min(3.0, 0.1 * 2.0 ** min(tries, 5)) * random.uniform(0.5, 1))
                if time.monotonic() + pause > first_error + patience:
                    final = Unreachable(str(error))
                    final.code = error.code
                    raise final from None
            time.sleep(pause)
        raise AssertionError("the loop has no end")

    def _check_level(self, node: str) -> None:
        """Refuse an older server, which would ignore a part of what is asked. During an upgrade, the nodes differ."""
        if node in self._checked:
            return
        found = self._send_once("GET", node, path("version"), read_json, {})
        if found.get("level", 0) < _NEEDED_LEVEL:
            raise ConsortError(
                f"the server {node} runs version {found.get('version')!r}, which is too old for this package. Ask the "
                f"operator to upgrade the server, or install the server's own package and restart Python:\n"
                f"  {self._install_command(node)}"
            )
        self._checked.add(node)

    def _install_command(self, node: str) -> str:
        """With the address of a wheel, pip also replaces a newer version."""
        try:
            page = self._send_once("GET", node, "/python", read_body, {})
        except Refused:
            page = b""
        wheel = re.search(r"/python/consort_client-[\w.-]+\.whl", page.decode(errors="replace"), re.ASCII)
        if not wheel:
            return f"see {node}/programs"
        authority = f'--cert "{self._ca}" ' if self._ca else ""
        return f"pip install {authority}{node}{wheel[0]}"

    def _send_once(
        self, method: str, node: str, target: str, read: Callable[[requests.Response], T], options: Json
    ) -> T:
        options = {"timeout": (_STALL_SECONDS if "data" in options else _CONNECT_SECONDS, _STALL_SECONDS), **options}
        if method == "PATCH" and self._overrides_patch:
            method, options["headers"] = "POST", {**options.get("headers", {}), "X-HTTP-Method-Override": method}
        try:
            with self._session.request(method, node + target, stream=True, allow_redirects=False, **options) as answer:
                if answer.status_code >= 300:
                    raise _problem(node, answer)
                self._nodes.learn(answer.headers)
                return read(answer)
        except Refused as error:
            if method != "PATCH" or error.code or error.status not in (400, 403, 405, 501):
                raise
            self._overrides_patch = True
            return self._send_once(method, node, target, read, options)
        except requests.RequestException as error:
            self._session.close()  # after a change of the network, each idle connection would cost another timeout
            cause = _root_cause(error)
            if "CERTIFICATE_VERIFY_FAILED" in cause and not self._nodes.leave(node):
                advice = "if the server uses a private certificate authority, pass its PEM file: connect(URL, ca=FILE)"
                if self._ca:
                    advice = f"check the server's name, and that {self._ca} is the right certificate authority"
                raise Unreachable(f"cannot trust {node}: {cause}; {advice}") from None
            raise Temporary(f"cannot reach {node}: {cause}") from None


def _unpickle(known_as: str, server: str, retry_for: float, token: str | None, is_own: bool = False) -> Connection:
    """Without a token, the first request looks for one: an error or a wait here would stop a pool of processes."""
    connection = _connections.get(known_as)
    if connection is None:
        connection = Connection(server, retry_for, known_as, is_own=is_own)
        connection._lacks_token = True
    if token is not None and connection._lacks_token:
        connection.token, connection._lacks_token = token, False
    return connection


# What multiprocessing pickles goes to the program's own workers. With the start method "spawn", they have no other way
# to a token that was given to connect().
ForkingPickler.register(Connection, Connection._reduce_with_token)


def _root_cause(error: BaseException) -> str:
    while not isinstance(error, TimeoutError) and (inner := error.__cause__ or error.__context__):
        error = inner
        if isinstance(error, OSError) and not isinstance(error, requests.RequestException):
            break
    return str(error) or type(error).__name__


def read_body(answer: requests.Response) -> bytes:
    body: bytes = answer.content
    if answer.raw.length_remaining:  # urllib3 before version 2 does not report it
        raise Temporary(f"the connection to {urlsplit(answer.url).netloc} broke")
    return body


def read_json(answer: requests.Response) -> Json:
    if not read_body(answer):
        return {}
    try:
        return dict(answer.json())
    except (ValueError, TypeError):
        kind = answer.headers.get("Content-Type")
        raise ConsortError(f"{answer.url} answered with {kind} instead of JSON: is it a Consort server?") from None


def _problem(node: str, answer: requests.Response) -> ConsortError:
    status = answer.status_code
    try:
        problem = dict(answer.json())
    except (ValueError, TypeError):
        problem = {}
    message = problem.get("detail") or f"{node} answered {status} {answer.reason}"

    if status in _TEMPORARY:
        seconds = re.fullmatch(r"[0-9]+", answer.headers.get("Retry-After", ""))
        kind = Waiting if problem.get("code") in ("on-its-way", "no-room") else Temporary
        return kind(message, int(seconds[0]) if seconds else 0, status != 429, problem.get("code", ""))
    if status < 400:
        return ConsortError(
            f"{node} redirects to {answer.headers.get('Location')}; connect to the server's own address"
        )
    if status == 401:
        return LoginError(f"{message}; to log in, call consort.connect() without a token, and without CONSORT_TOKEN")
    errors = {error["name"]: error["message"] for error in problem.get("errors") or []}
    return Refused(message, status, problem.get("code", ""), errors)
