"""Sends new jobs and sweeps, with their files."""

from __future__ import annotations

import dataclasses
import itertools
from collections.abc import Iterable, Iterator
from pathlib import PurePosixPath

from . import _held, _resume
from ._errors import Refused, Unreachable, warn
from ._files import Content, Upload
from ._http import Connection, Json, new_key, path, read_json
from ._multipart import Multipart, content_type
from ._progress import Meter
from ._request import Item
from ._sweep import in_python, warn_of

_CHECKED_SIZE = 1 << 20  # bytes from which asking first is cheaper than sending in vain


def submit_job(connection: Connection, request: Json, values: dict[str, list[Item]]) -> Json:
    uploads = [(name, item) for name, items in values.items() for item in items if isinstance(item, Upload)]
    texts = {name: [item for item in items if isinstance(item, str)] for name, items in values.items()}
    request = {**request, "values": {name: given for name, given in texts.items() if given}, "run": True}
    if uploads:
        if len(Multipart(request, uploads)) >= _CHECKED_SIZE:
            _check_sizes(connection, request["definition"], uploads)
        uploads = _send_from(_resume.RESUMABLE_FROM, connection, uploads)
        job = _post_with_folders(connection, request, uploads)
    else:
        job = connection.post(path("jobs"), request, headers=new_key())
    warn(job.get("warnings") or [])
    return job


def _post_with_folders(connection: Connection, request: Json, uploads: list[tuple[str, Upload]]) -> Json:
    key, needed = new_key(), len(Multipart(request, uploads))
    holders: set[str] = set()
    for tries in itertools.count(1):
        sent = []
        for place, (name, upload) in enumerate(uploads):
            # After the first try, the names are this call's own: another submit may have released the files.
            holder = _held.holder_of(upload, place, "" if tries == 1 else str(key))
            sent.append((name, _held.send_folder(connection, request["definition"], upload, holder, needed)))
            if sent[-1][1] is not upload:
                holders.add(holder)
        try:
            job = _post_form(connection, request, sent, key)
            break
        except Refused as error:
            if holders and error.code == "files-gone" and tries < _resume.MAX_SENDINGS:
                continue
            warn(f"the upload is kept for a day; to free its space now: consort upload rm {h}" for h in holders)
            raise
    for holder in holders:
        _held.release(connection, holder)
    return job


def _post_form(connection: Connection, request: Json, uploads: list[tuple[str, Upload]], key: dict[str, str]) -> Json:
    """If a proxy refuses the request, all its files go as resumable uploads."""
    body = Multipart(request, uploads)
    try:
        with Meter("upload", len(body)) as meter:
            headers = {**key, "Content-Type": body.content_type}
            return connection.send("POST", path("jobs"), read_json, data=_Metered(body, meter), headers=headers)
    except (Refused, Unreachable) as error:
        if not _resume.needs_pieces(error, len(body)):
            raise
    body = Multipart(request, _send_from(1, connection, uploads))
    headers = {**key, "Content-Type": body.content_type}
    return _resume.send_any_size(connection, "POST", path("jobs"), body, body.request_size, headers=headers)


def _send_from(size: int, connection: Connection, uploads: list[tuple[str, Upload]]) -> list[tuple[str, Upload]]:
    """Send the files from a size on as resumable uploads."""
    uploads = list(uploads)
    unsent = {i: u.content for i, (_, u) in enumerate(uploads) if u.content is not None and not u.sent_as}
    large = {i: content for i, content in unsent.items() if content.size >= size}
    following = sum(map(len, large.values()))
    for i, content in large.items():
        name, upload = uploads[i]
        following -= content.size
        with Meter(upload.name, upload.size) as meter:
            sent_as = _resume.send(connection, upload.name, content_type(upload), content, meter.add, following)
        uploads[i] = name, dataclasses.replace(upload, sent_as=sent_as or "")
    return uploads


class _Metered:
    def __init__(self, body: Multipart, meter: Meter) -> None:
        self._body, self._meter, self._sent = body, meter, 0

    def __len__(self) -> int:
        return len(self._body)

    def __iter__(self) -> Iterator[bytes]:
        self._meter.add(-self._sent)  # of an earlier try
        self._sent = 0
        for chunk in self._body:
            yield chunk
            self._sent += len(chunk)
            self._meter.add(len(chunk))


def _check_sizes(connection: Connection, definition: str, uploads: list[tuple[str, Upload]]) -> None:
    """Raise the refusal of files that are too large. During the upload, it would look like a broken connection."""
    files = [
        {"input": name, "name": upload.name, "size": upload.size, "folder": upload.content is None}
        | {"largestFile": max(map(len, upload.members.values()), default=0)}
        for name, upload in uploads
    ]
    connection.post(path("uploads", "check"), {"definition": definition, "files": files})


class SweepFiles:
    """The files of a sweep. A request names them by their hashes, and only those that the server lacks are sent."""

    def __init__(self) -> None:
        self._uploads: dict[str, Upload] = {}
        self._copies: dict[str, int] = {}
        self._contents: dict[str, Content] = {}  # by SHA-256

    def texts(self, items: Iterable[Item]) -> list[str]:
        return [item if isinstance(item, str) else "@" + self._add(item) for item in items]

    def _add(self, upload: Upload) -> str:
        key = upload.path
        if self._uploads.get(key, upload) != upload:  # objects in memory all have the name of their input
            number = self._copies[key] = self._copies.get(key, 1) + 1
            name = PurePosixPath(key)
            key = str(name.with_name(f"{name.stem}-{number}{name.suffix}"))
        self._uploads[key] = upload
        return key

    def check_size(self, connection: Connection, definition: str) -> None:
        """Raise the refusal of a file that is too large for the server, before the file is read."""
        files = [(u.size, u.name) for u in self._uploads.values() if u.content is not None]
        files += [(content.size, name) for u in self._uploads.values() for name, content in u.members.items()]
        size, name = max(files, default=(0, ""))
        if size < _CHECKED_SIZE:
            return
        try:
            check = {"definition": definition, "files": [{"name": name, "size": size}]}
            connection.post(path("uploads", "check"), check)
        except Refused as error:
            if error.code == "too-large":  # the quota is checked later: the server may have the file already
                raise

    def describe(self) -> dict[str, Json]:
        return {key: self._describe(upload) for key, upload in self._uploads.items()}

    def _describe(self, upload: Upload) -> Json:
        if upload.content is not None:
            return self._file(upload.content)
        members = {name: {"size": 0} if name.endswith("/") else self._file(c) for name, c in upload.members.items()}
        return {"size": upload.size, "members": members}

    def _file(self, content: Content) -> Json:
        sha256 = content.sha256()
        self._contents[sha256] = content
        return {"sha256": sha256, "size": content.size}

    def send(self, connection: Connection, sweep: str) -> None:
        _held.send_for_sweep(connection, sweep, _held.missing(connection, sweep, self._contents))


def submit_sweep(connection: Connection, request: Json, files: SweepFiles) -> Json:
    files.check_size(connection, request["definition"])
    request = {**request, "files": files.describe()}
    if sum(file["size"] for file in request["files"].values()) >= _CHECKED_SIZE:
        _post_sweep(connection, {**request, "dryRun": True})
    files.send(connection, request["name"])
    change = _post_sweep(connection, request)
    warn_of(request["name"], change)
    return change


def _post_sweep(connection: Connection, request: Json) -> Json:
    try:  # a busy server needs minutes to check 100,000 rows, and is silent meanwhile
        return _resume.post_any_size(connection, path("sweeps"), request, timeout=(75, 600))
    except Refused as error:
        error.args = (in_python(str(error)),)
        raise
