"""Logins at archives, with which sites fetch inputs."""

from __future__ import annotations

import datetime
import getpass
from collections.abc import Iterable

from ._errors import warn
from ._http import Connection, Json, path, read_body, read_json


class Credentials:
    """Your logins at archives, as `client.credentials`. No method returns a secret."""

    def __init__(self, connection: Connection) -> None:
        self._connection = connection

    def add(
        self,
        name: str,
        *,
        prefix: str | Iterable[str],
        sites: str | Iterable[str],
        kind: str | None = None,
        secret: str | None = None,
        user: str | None = None,
        session: str | None = None,
        expires: datetime.date | None = None,
        endpoint: str | None = None,
        region: str | None = None,
        header: str | None = None,
        requester_pays: bool = False,
    ) -> Json:
        """Store a credential, or replace the one with this name.

        prefix: the addresses below which it is used, such as "https://archive.example.org/data/" or "s3://bucket/".
        sites: that may have it. Their administrators could read it.
        kind: "token", "cookie", "password" or "s3". Default: "s3" for s3://, otherwise "token".
        secret: the token, NAME=VALUE of a cookie, the password or the secret key. Default: you are asked for it, so
            that it is not in your notebook.
        user: your name for a password; for S3, the access key.
        session: the session token of temporary keys for S3.
        expires: when the secret ends; without a time zone, in UTC. Default: what a JSON Web Token says.
        endpoint, region: of the S3 server. Default: Amazon S3.
        header: for a token, such as "X-Api-Key" or "Authorization: Token". Default: "Authorization: Bearer".
        requester_pays: pay for downloads from an S3 bucket that demands it.
        """
        body = _secret(name, secret, user, session, expires)
        body.update(prefixes=_texts(prefix), sites=_texts(sites), kind=kind, endpoint=endpoint, region=region)
        body.update(header=header, requesterPays=requester_pays or None)
        return self._save("PUT", name, body)

    def renew(
        self,
        name: str,
        secret: str | None = None,
        *,
        user: str | None = None,
        session: str | None = None,
        expires: datetime.date | None = None,
    ) -> Json:
        """Replace the secret of a credential. Your jobs that are HELD because of it are queued again."""
        return self._save("PATCH", name, _secret(name, secret, user, session, expires))

    def set_sites(self, name: str, sites: str | Iterable[str]) -> Json:
        """Replace the sites that may have a credential. Their administrators could read it."""
        return self._save("PATCH", name, {"sites": _texts(sites)})

    def remove(self, name: str) -> None:
        """Remove a credential. It stays valid at its archive."""
        self._connection.send("DELETE", path("credentials", name), read_body)

    def all(self) -> list[Json]:
        """Return your credentials, as the JSON API describes them."""
        return list(self._connection.get(path("credentials"))["credentials"])

    def _save(self, method: str, name: str, body: Json) -> Json:
        given = {key: value for key, value in body.items() if value is not None}
        saved = self._connection.send(method, path("credentials", name), read_json, json=given)
        if saved.get("stillHeld"):
            warn([f"{saved['stillHeld']} jobs that waited for the credential could not be queued, and are still HELD"])
        return saved


def _texts(given: str | Iterable[str]) -> list[str]:
    return [given] if isinstance(given, str) else list(given)


def _secret(
    name: str, secret: str | None, user: str | None, session: str | None, expires: datetime.date | None
) -> Json:
    if secret is None:
        secret = getpass.getpass(f"Secret of the credential {name}: ")
    return {"secret": secret, "user": user, "sessionToken": session, "expires": expires and _time_text(expires)}


def _time_text(time: datetime.date) -> str:
    if not isinstance(time, datetime.datetime):
        time = datetime.datetime.combine(time, datetime.time())
    return time.replace(tzinfo=time.tzinfo or datetime.timezone.utc).isoformat()
