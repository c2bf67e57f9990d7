"""Any account can listen on a free port of this machine. This module finds out which one does, as the client does."""

from __future__ import annotations

import contextlib
import ipaddress
import os
import socket
import struct
from collections.abc import Callable
from typing import Any
from urllib.parse import urlsplit

from requests.adapters import HTTPAdapter
from urllib3 import HTTPConnectionPool
from urllib3.connection import HTTPConnection

from ._errors import Unreachable

_TABLE = "/proc/net/tcp"
_FIRST_USER = 1000  # only an administrator starts programs with lower ids


def is_own(server: str) -> bool:
    """Return whether a program of this account listens at a URL. Only Linux tells."""
    url = urlsplit(server)
    if url.scheme != "http" or not os.path.exists(_TABLE):
        return False
    with contextlib.suppress(OSError), socket.create_connection((url.hostname, url.port or 80), 1) as connection:
        return _account_behind(connection) == os.geteuid()
    return False


def own_adapter(server: str, has_token: Callable[[], bool]) -> HTTPAdapter:
    """Return an adapter that checks each new connection, because the server can end while a program waits.

    With a token, it also accepts a service that an administrator has started.
    """

    class Checked(HTTPConnection):  # type: ignore[misc, unused-ignore]
        def connect(self) -> None:
            super().connect()
            if not os.path.exists(_TABLE):
                return
            account = _account_behind(self.sock)
            if account != os.geteuid() and (account is None or account >= _FIRST_USER or not has_token()):
                self.close()
                raise Unreachable(
                    f"cannot trust {server}: the program at this address does not belong to your account; name your "
                    "server, as in consort.connect(URL). To use this one all the same, run: consort login " + server
                )

    class Pool(HTTPConnectionPool):  # type: ignore[misc, unused-ignore]
        ConnectionCls: Any = Checked

    adapter = HTTPAdapter()
    adapter.poolmanager.pool_classes_by_scheme = {"http": Pool}
    return adapter


def _account_behind(connection: Any) -> int | None:
    """Return the account of the socket that listens at the other end, or None if this machine has none."""
    host, port = connection.getpeername()[:2]
    ip = ipaddress.ip_address(host)
    if not ip.is_loopback:
        return None

    # The kernel chooses in this order.
    choices = [ip.packed, bytes(16)]
    if ip.version == 4:
        choices[1:1] = [bytes(10) + b"\xff\xff" + ip.packed, bytes(4)]
    for packed in choices:
        address = "".join(f"{word:08X}" for (word,) in struct.iter_unpack("=I", packed)) + f":{port:04X}"
        table = _TABLE if len(packed) == 4 else _TABLE + "6"
        with contextlib.suppress(FileNotFoundError), open(table, encoding="ascii") as lines:
            for columns in map(str.split, lines):
                if columns[1] == address and columns[3] == "0A":  # it listens
                    return int(columns[7])
    return None
