"""Sends the files of a sweep or of a large folder by their hashes. The server holds them under a name."""

from __future__ import annotations

import contextlib
import dataclasses
import hashlib
import itertools
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from . import _resume
from ._errors import ConsortError, Refused, Unreachable, warn
from ._files import Content, Upload
from ._http import Connection, path, read_body
from ._multipart import tar
from ._progress import Meter

_FILES_AT_ONCE = 5000  # in one question
_PARALLEL_UPLOADS = 8
_BATCH_BYTES, _BATCH_FILES = 8 << 20, 1000  # small files of a folder are sent together, until one of these is reached
_KIND = "application/octet-stream"

Files = dict[str, Content]  # by SHA-256
_Advance = Callable[[int], None]


def missing(connection: Connection, holder: str, files: Files) -> Files:
    asked = [{"sha256": sha256, "size": content.size} for sha256, content in files.items()]
    lacking = {}
    for first in range(0, len(asked), _FILES_AT_ONCE):
        some = {"files": asked[first : first + _FILES_AT_ONCE]}
        for file in _resume.post_any_size(connection, path("sweeps", holder, "missing"), some)["files"] or []:
            lacking[file["sha256"]] = files[file["sha256"]]
    return lacking


def _send_resumably(
    connection: Connection, holder: str, sha256: str, content: Content, advance: _Advance, following: int
) -> bool:
    name = sha256 if isinstance(content.source, bytes) else content.source.name
    if sent_as := _resume.send(connection, name, _KIND, content, advance, following):
        connection.send("PUT", path("sweeps", holder, "files", sha256), read_body, params={"upload": sent_as})
    return bool(sent_as)


def _headers(following: int) -> dict[str, str]:
    """The server accepts a file only if the bytes that follow it fit too."""
    return {"Content-Type": _KIND, "Upload-Following": str(following)}


def _send_file(
    connection: Connection, holder: str, sha256: str, content: Content, advance: _Advance, following: int
) -> None:
    try:
        target = path("sweeps", holder, "files", sha256)
        connection.send("PUT", target, read_body, data=content, headers=_headers(following))
        advance(content.size)
    except (Refused, Unreachable) as error:
        is_too_large = _resume.needs_pieces(error, content.size)
        if not is_too_large or not _send_resumably(connection, holder, sha256, content, advance, following):
            raise


def _send_large(connection: Connection, holder: str, files: Files, meter: Meter) -> Files:
    """Return the files that are left. The others are sent in this thread, so that Ctrl-C ends them."""
    small = {sha256: content for sha256, content in files.items() if content.size < _resume.RESUMABLE_FROM}
    following = sum(map(len, files.values()))
    for sha256, content in files.items():
        if sha256 in small:
            continue
        following -= content.size
        if not _send_resumably(connection, holder, sha256, content, meter.add, following):
            _send_file(connection, holder, sha256, content, meter.add, following)
    return small


def send_for_sweep(connection: Connection, sweep: str, files: Files) -> None:
    def put(sha256: str, following: int) -> int:
        _send_file(connection, sweep, sha256, files[sha256], lambda _: None, following)
        return files[sha256].size

    with Meter("upload", sum(map(len, files.values()))) as meter, contextlib.ExitStack() as stack:
        small = _send_large(connection, sweep, files, meter)
        senders = ThreadPoolExecutor(_PARALLEL_UPLOADS)
        stack.callback(senders.shutdown, wait=False, cancel_futures=True)  # Ctrl-C must not wait for all files
        total = sum(map(len, small.values()))
        following = [total - begun for begun in itertools.accumulate(map(len, small.values()))]
        for size in senders.map(put, small, following):
            meter.add(size)


def send_folder(connection: Connection, definition: str, folder: Upload, holder: str, needed: int) -> Upload:
    """Send the files of a large folder, by the rules of shared/userapi/folder.go. The job needs `needed` bytes."""
    if folder.content is not None or folder.size + 512 * len(folder.members) < _resume.RESUMABLE_FROM:
        return folder
    sums = {name: content.sha256() for name, content in folder.members.items() if not name.endswith("/")}
    lines = "".join(f"{sums.get(name, '-')} {content.size} {name}\n" for name, content in folder.members.items())
    try:
        _send_batch(connection, holder, {})  # a proxy may refuse its method
        files = missing(connection, holder, {sha256: folder.members[name] for name, sha256 in sums.items()})
        size = sum(map(len, files.values()))
        _check_room(connection, definition, needed + size)  # the files count until the job has the folder
    except Refused as error:
        if error.code != "over-limit" and error.status != 405:
            raise
        release(connection, holder)
        why = "resuming needs twice its size in quota" if error.code == "over-limit" else "a proxy refuses PUT"
        warn([f"{folder.name} is uploaded in one request, which cannot be resumed: {why}"])
        return folder

    with Meter(folder.name, size) as meter:
        batch: Files = {}
        small = _send_large(connection, holder, files, meter)
        following = sum(map(len, small.values()))
        for sha256, content in small.items():
            batch[sha256] = content
            following -= content.size
            if len(batch) == _BATCH_FILES or sum(map(len, batch.values())) >= _BATCH_BYTES:
                meter.add(_send_batch(connection, holder, batch, following))
                batch = {}
        meter.add(_send_batch(connection, holder, batch))
    return dataclasses.replace(folder, sent_as=f"folder:{holder}\n{lines}")


def _check_room(connection: Connection, definition: str, size: int) -> None:
    try:
        connection.post(path("uploads", "check"), {"definition": definition, "files": [{"name": "", "size": size}]})
    except Refused as error:
        if error.code == "over-limit":
            raise


def _send_batch(connection: Connection, holder: str, files: Files, following: int = 0) -> int:
    data = b"".join(piece if isinstance(piece, bytes) else b"".join(piece) for piece in tar(files))
    target = path("sweeps", holder, "files")
    _resume.send_any_size(connection, "PUT", target, Content(data, len(data)), headers=_headers(following))
    return sum(map(len, files.values()))


def holder_of(folder: Upload, place: int, salt: str) -> str:
    """Return a name that is the same for the same call, also after a change of the folder."""
    return "folder-" + hashlib.sha256(f"{folder.path} {place}{salt}".encode()).hexdigest()[:16]


def release(connection: Connection, holder: str) -> None:
    with contextlib.suppress(ConsortError):  # or the files expire
        connection.delete(path("sweeps", holder, "files"))
