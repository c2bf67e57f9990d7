"""Sends a large file with the tus protocol, by the rules of shared/userapi/resume.go."""

from __future__ import annotations

import base64
import contextlib
import hashlib
import json
import tempfile
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, Protocol

from ._errors import ConsortError, Refused, Unreachable, warn
from ._files import Content
from ._http import Connection, Json, new_key, path, read_body, read_json

RESUMABLE_FROM = 32 << 20  # bytes
MAX_SENDINGS = 3  # of what another request has used or released meanwhile

_FIRST_PIECE, _SMALLEST_PIECE, _LARGEST_PIECE = 1 << 20, 64 << 10, 256 << 20
_OUTAGE_SECONDS = 300.0  # for which an upload is retried while it does not advance
_AWAY_SECONDS = 120.0  # for which the coordinator with the first part may be away
_MAX_BEGINNINGS = 4
_TUS = {"Tus-Resumable": "1.0.0"}


def send(
    connection: Connection, name: str, kind: str, content: Content, advance: Callable[[int], None], following: int
) -> str | None:
    """Return the id of a complete upload of a file, or None if the file must be sent in one request.

    An earlier upload of the same file is continued. `advance` gets each change of the bytes that are sent.
    `following` is the size of the job's files that are sent next, for which the server reserves room too.
    """
    sender = _Sender(connection, name, kind, content, advance)
    sender.headers["Upload-Following"] = str(following)
    try:
        sender.begin()
    except Refused as error:
        if error.code != "over-limit":  # a file that the user has already needs no space
            raise
        why = "your quota has no space for it as a new file"
        warn([f"{name} is uploaded in one request, which cannot be resumed: {why}"])
        return None
    return sender.run()


def needs_pieces(error: Refused | Unreachable, length: int) -> bool:
    """Return whether a proxy may have refused a request for its size. Some close the connection without an answer."""
    return length > _SMALLEST_PIECE and not error.code and (isinstance(error, Unreachable) or error.status == 413)


def send_any_size(
    connection: Connection, method: str, target: str, body: Body, private: int = 1, **options: Any
) -> Json:
    """Send a request that can be too large for a proxy. Its body then goes as an upload.

    The first `private` bytes stay in the request: they may have secrets, and uploads are stored without encryption.
    """
    try:
        return connection.send(method, target, read_json, data=body, **options)
    except (Refused, Unreachable) as error:
        if not needs_pieces(error, len(body)):
            raise
    for _ in range(MAX_SENDINGS - 1):
        try:
            return _send_with_upload(connection, method, target, body, private, options)
        except Refused as error:
            if error.code != "files-gone":
                raise
    return _send_with_upload(connection, method, target, body, private, options)


def _send_with_upload(
    connection: Connection, method: str, target: str, body: Body, private: int, options: Json
) -> Json:
    with tempfile.TemporaryDirectory(prefix="consort-request-") as folder:
        start, rest = b"", Path(folder, "body")
        with rest.open("wb") as file:
            for chunk in body:
                kept = private - len(start)
                start += chunk[:kept]
                file.write(chunk[kept:])
        sender = _Sender(connection, rest.parent.name, "", Content(rest, len(body) - len(start)), lambda _: None)
        sender.begin()
        sent_as = sender.run()
    options["headers"] = {**options.get("headers", {}), "Consort-Rest-Of-Body": sent_as}
    try:
        return connection.send(method, target, read_json, data=start, **options)
    except Refused:
        with contextlib.suppress(ConsortError):  # the request may not have got far enough to delete it
            connection.delete(path("uploads", sent_as))
        raise


def post_any_size(connection: Connection, target: str, request: Json, **options: Any) -> Json:
    """Like send_any_size, for JSON. Only its values may have secrets."""
    start = {key: request[key] for key in request.keys() & {"values"}}
    text = json.dumps(start | request).encode()
    headers = {**new_key(), "Content-Type": "application/json"}
    body = Content(text, len(text))
    return send_any_size(connection, "POST", target, body, len(json.dumps(start)), headers=headers, **options)


class Body(Protocol):
    """Bytes with a length, which can be read again."""

    def __len__(self) -> int: ...

    def __iter__(self) -> Iterator[bytes]: ...


class _Sender:
    def __init__(
        self, connection: Connection, name: str, kind: str, content: Content, advance: Callable[[int], None]
    ) -> None:
        self._connection, self._name, self._content, self._advance = connection, name, content, advance
        self._key = content.fingerprint(name)
        metadata = {"filename": name, "filetype": kind}
        self._metadata = ",".join(f"{key} {base64.b64encode(text.encode()).decode()}" for key, text in metadata.items())
        self.headers = dict(_TUS)
        self._id = ""
        self._upload: Json = {}  # empty: its offset must be read
        self._digest, self._hashed = hashlib.sha256(), 0
        self._shown = self._reached = self._beginnings = 0
        self._piece, self._piece_limit = _FIRST_PIECE, _LARGEST_PIECE
        self._failed_at = self._away_since = 0.0  # 0 while it advances
        self._problem = ""

    def begin(self) -> None:
        headers = {
            **self.headers,
            "Idempotency-Key": self._key,
            "Upload-Length": str(self._content.size),
            "Upload-Metadata": self._metadata,
        }
        self._id = self._connection.send("POST", path("uploads"), read_json, headers=headers)["id"]
        self._beginnings += 1

    def run(self) -> str:
        while True:
            try:
                if self._step():
                    return self._id
            except (Refused, Unreachable) as error:
                self._recover(error)
                time.sleep(min(5.0, 0.2 + (time.monotonic() - self._failed_at) / 2 if self._failed_at else 0))

    def _step(self) -> bool:
        """Send one request, and return whether the upload is complete and correct."""
        if not self._id:
            self.begin()
        elif self._upload.get("state") == "complete":
            return self._compare()
        elif self._upload and self._upload["offset"] < self._content.size:
            self._send_piece(self._upload["offset"])
        else:
            self._upload = self._connection.get(path("uploads", self._id), wait=20 if self._upload else 0)
            self._away_since = 0
            self._reach(self._upload["offset"])
            if (problem := self._upload.get("problem", "")) not in ("", self._problem):
                self._problem = problem
                warn([f"{self._name} has arrived; {problem}"])
        return False

    def _reach(self, offset: int) -> None:
        if offset > self._reached or offset == self._content.size:
            self._reached, self._failed_at = offset, 0
        self._upload["offset"] = offset
        self._show(offset)

    def _show(self, sent: int) -> None:
        self._advance(sent - self._shown)
        self._shown = sent

    def _read(self, start: int, end: int) -> Iterator[bytes]:
        """Return a part of the file, and hash each byte once."""
        for chunk in self._content.part(start, end):
            if start <= self._hashed < start + len(chunk):
                self._digest.update(memoryview(chunk)[self._hashed - start :])
                self._hashed = start + len(chunk)
            start += len(chunk)
            yield chunk

    def _hash_up_to(self, offset: int) -> None:
        for _ in self._read(self._hashed, max(offset, self._hashed)):
            pass

    def _send_piece(self, offset: int) -> None:
        self._hash_up_to(offset)
        length = min(self._piece, self._content.size - offset)

        def chunks() -> Iterator[bytes]:
            self._show(offset)
            for chunk in self._read(offset, offset + length):
                yield chunk
                self._show(self._shown + len(chunk))

        headers = {**self.headers, "Content-Type": "application/offset+octet-stream", "Upload-Offset": str(offset)}
        self._piece = min(_FIRST_PIECE, self._piece_limit)  # small after an error, so that a refusal can be read
        try:
            target, body = path("uploads", self._id), _Piece(length, chunks)
            self._connection.send("PATCH", target, read_body, retry_for=0, data=body, headers=headers)
        except (Refused, Unreachable) as error:
            if not needs_pieces(error, length):
                raise
            half = max(_SMALLEST_PIECE, length // 2)
            self._piece = min(self._piece, half)
            if isinstance(error, Unreachable):
                raise
            self._piece_limit, self._upload = half, {}
            return
        self._piece = min(4 * length, self._piece_limit)
        self._reach(offset + length)

    def _compare(self) -> bool:
        self._hash_up_to(self._content.size)
        if self._content.fingerprint(self._name) != self._key:
            self._connection.delete(path("uploads", self._id))
            raise ConsortError(f"{self._name} has changed during the upload; submit again")
        if self._upload["sha256"] == self._digest.hexdigest():
            return True
        self._begin_again("the uploaded data has a different SHA-256")
        return False

    def _begin_again(self, why: str) -> None:
        self._connection.delete(path("uploads", self._id))
        if self._beginnings >= _MAX_BEGINNINGS:
            raise ConsortError(f"the upload of {self._name} was started {self._beginnings} times; {why}")
        warn([f"the upload of {self._name} restarts from the beginning: {why}"])
        self._id, self._upload, self._digest, self._hashed = "", {}, hashlib.sha256(), 0
        self._reached, self._failed_at, self._away_since = 0, 0, 0

    def _recover(self, error: Refused | Unreachable) -> None:
        """Return if the upload can go on after an error."""
        now, self._upload = time.monotonic(), {}
        self._failed_at = self._failed_at or now
        if error.code == "upload-away":
            self._away_since = self._away_since or now
            if now - self._away_since >= _AWAY_SECONDS:
                return self._begin_again("the coordinator that holds the first part is unreachable or full")
        if isinstance(error, Refused):
            if error.status == 404 and self._id:
                return self._begin_again("the server no longer has the first part")
            if error.status not in (409, 423):
                raise error
        if now - self._failed_at >= _OUTAGE_SECONDS:
            raise Unreachable(f"{error}; submit again within a week to continue the upload of {self._name}") from None
        return None


class _Piece:
    """A body with a length, which can be read again."""

    def __init__(self, length: int, chunks: Callable[[], Iterator[bytes]]) -> None:
        self._length, self._chunks = length, chunks

    def __len__(self) -> int:
        return self._length

    def __iter__(self) -> Iterator[bytes]:
        return self._chunks()
