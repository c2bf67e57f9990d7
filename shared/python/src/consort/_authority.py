"""A server's private certificate authority, which is saved in the file that `consort login --ca` writes too."""

from __future__ import annotations

import re
import ssl
from pathlib import Path
from typing import Any

import requests
from requests.adapters import HTTPAdapter
from urllib3.util.ssl_ import create_urllib3_context

from . import _config

_CERTIFICATE = re.compile(r"-----BEGIN CERTIFICATE-----[A-Za-z0-9+/=\s]+-----END CERTIFICATE-----")


def saved_file(server: str) -> Path | None:
    path = _config.authority_file(server)
    return path if path.is_file() else None


def save(server: str, certificates: str) -> Path:
    path = _config.authority_file(server)
    _config.write_private_text(path, certificates)
    return path


def read(path: Path) -> str:
    """Return the certificates of a PEM or DER file in PEM format, without any private key that the file contains."""
    data = path.read_bytes()
    blocks = _CERTIFICATE.findall(_config.decode(data).replace("\r", "")) or [ssl.DER_cert_to_PEM_cert(data).strip()]
    certificates = "\n".join(blocks) + "\n"
    try:
        ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).load_verify_locations(cadata=certificates)
    except ssl.SSLError:
        raise ValueError(f"{path} contains no certificate in PEM or DER format") from None
    return certificates


def new_session(certificates: str) -> requests.Session:
    """Return a session that trusts these certificates, in addition to the authorities that requests trusts."""
    session = requests.Session()
    if certificates:
        session.mount("https://", _Adapter(certificates))
    return session


class _Adapter(HTTPAdapter):  # type: ignore[misc, unused-ignore]
    def __init__(self, certificates: str) -> None:
        super().__init__()
        self._context = create_urllib3_context()
        # As in Go, a trusted certificate need not be a root. Python 3.9 has no name for this flag of OpenSSL.
        self._context.verify_flags |= getattr(ssl, "VERIFY_X509_PARTIAL_CHAIN", 0x80000)
        self._context.load_verify_locations(requests.utils.DEFAULT_CA_BUNDLE_PATH, cadata=certificates)

    def cert_verify(self, conn: Any, url: str, verify: Any, cert: Any) -> None:
        """Give the context to each pool of connections, also behind a proxy. urllib3 adds REQUESTS_CA_BUNDLE to it."""
        super().cert_verify(conn, url, verify, cert)  # type: ignore[no-untyped-call, unused-ignore]
        conn.conn_kw["ssl_context"] = self._context
