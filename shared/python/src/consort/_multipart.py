"""The body of a job with files. It is read from the disk while it is sent, and anew for each try."""

from __future__ import annotations

import json
import mimetypes
import tarfile
import uuid
from collections.abc import Iterable, Iterator

from ._files import Content, Upload
from ._http import Json

_FOLDER_TYPE = "application/vnd.consort.folder+tar"
_UPLOAD_TYPE = "application/vnd.consort.upload"


class Multipart:
    def __init__(self, request: Json, uploads: list[tuple[str, Upload]]) -> None:
        boundary = uuid.uuid4().hex
        self.content_type = "multipart/form-data; boundary=" + boundary
        start = f"--{boundary}\r\nContent-Disposition: form-data; name="
        self._pieces: list[bytes | Content] = [
            f'{start}"request"\r\nContent-Type: application/json\r\n\r\n{json.dumps(request)}\r\n'.encode()
        ]
        self.request_size = len(self._pieces[0])
        for name, upload in uploads:
            file_name = upload.name.replace("\\", "\\\\").replace('"', '\\"')
            head = f'{start}"{name}"; filename="{file_name}"\r\nContent-Type: {content_type(upload)}\r\n\r\n'
            self._pieces += [head.encode(), *_body(upload), b"\r\n"]
        self._pieces.append(f"--{boundary}--\r\n".encode())

    def __len__(self) -> int:
        return sum(map(len, self._pieces))

    def __iter__(self) -> Iterator[bytes]:
        for piece in self._pieces:
            yield from [piece] if isinstance(piece, bytes) else piece


def _body(upload: Upload) -> Iterable[bytes | Content]:
    if upload.sent_as:
        return [upload.sent_as.encode()]
    return tar(upload.members) if upload.content is None else [upload.content]


def content_type(upload: Upload) -> str:
    if upload.sent_as:
        return _UPLOAD_TYPE
    if upload.content is None:
        return _FOLDER_TYPE
    kind, compression = mimetypes.guess_type(upload.name)
    return kind if kind and not compression else "application/octet-stream"


def tar(members: dict[str, Content]) -> Iterator[bytes | Content]:
    for path, content in members.items():
        header = tarfile.TarInfo(path)
        header.size, header.type = content.size, tarfile.DIRTYPE if path.endswith("/") else tarfile.REGTYPE
        yield header.tobuf(encoding="utf-8")
        yield content
        yield bytes(-content.size % tarfile.BLOCKSIZE)
    yield bytes(2 * tarfile.BLOCKSIZE)
