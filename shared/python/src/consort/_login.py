"""Finds the user's token as the command line does, or gets one through a browser."""

from __future__ import annotations

import contextlib
import hashlib
import os
import secrets
import socket
import sys
import time
import webbrowser
from datetime import datetime, timedelta, timezone

from . import _config, _listener
from ._errors import LoginError, Refused, Unreachable, printable, warn
from ._http import Connection, Json, path

_DAYS = 90
_POLL_SECONDS = 2


def find_server(server: str | None) -> tuple[str, bool]:
    """Return the URL, and whether it must be a program of this account: it was one at the login, or none is named."""
    server = server or os.environ.get("CONSORT_SERVER") or _config.read_logins().get("current")
    if not server:
        return "http://127.0.0.1:8080", True
    server = server.strip().rstrip("/")
    try:
        return server, bool(_config.read_logins()["servers"].get(server, {}).get("own"))
    except (LoginError, OSError):  # it is reported if the saved token is needed
        return server, False


def log_in(connection: Connection, token: str | None, may_ask: bool) -> None:
    """Give the connection a token that works, if the server needs one."""
    given = (token or _config.token_of_environment()).strip()
    connection.token = given or _config.saved_token(connection.server)
    if not all("!" <= character <= "~" for character in connection.token):
        raise LoginError("the token contains spaces, line breaks or characters that are not ASCII; copy it again")

    had_login = bool(connection.token)
    if had_login:
        try:
            with contextlib.suppress(Refused):  # the token is valid, but not for its account
                connection.get(path("account"))
            return
        except LoginError:
            if given or not may_ask:
                raise
        connection.token = ""
    if may_ask:
        _log_in_by_browser(connection, had_login)


def _log_in_by_browser(connection: Connection, had_login: bool) -> None:
    """Make a token, and wait until the user has confirmed it. The address that the user opens has only its hash."""
    token = secrets.token_hex(20)
    request = {"sha256": hashlib.sha256(token.encode()).hexdigest(), "scope": "all", "days": _DAYS}
    page = connection.post(path("login"), {**request, "machine": socket.gethostname() or "an unknown machine"})
    if not page.get("url"):  # the server has no users
        return
    if page.get("optional") and not had_login:  # a user whose login has ended must not silently become the owner
        return

    _show(page)
    connection.token = token
    user = _wait_for_user(connection, page["seconds"])
    expires = datetime.now(timezone.utc) + timedelta(days=_DAYS)
    login: Json = {"user": user, "token": token, "expires": f"{expires:%Y-%m-%dT%H:%M:%SZ}"}
    if _listener.is_own(connection.server):
        login["own"] = True
    try:
        _config.save_login(connection.server, login)
    except OSError as error:
        warn([f"the login cannot be saved, so it lasts only until this program ends: {error}"])
    print(printable(f"You are logged in to {connection.server} as {user}."), file=sys.stderr)


def _show(page: Json) -> None:
    text = f"Open this URL in a browser, on any machine:\n\n  {page['url']}\n\nCompare the code: {page['code']}"
    print(printable(text), file=sys.stderr, flush=True)
    has_screen = sys.platform in ("darwin", "win32") or os.environ.get("DISPLAY") or os.environ.get("WAYLAND_DISPLAY")
    if has_screen and not os.environ.get("SSH_CONNECTION") and page["url"].startswith(("http://", "https://")):
        webbrowser.open(page["url"])


def _wait_for_user(connection: Connection, seconds: float) -> str:
    deadline = time.monotonic() + seconds
    while time.monotonic() < deadline:
        time.sleep(_POLL_SECONDS)
        with contextlib.suppress(LoginError, Unreachable):
            return str(connection.get(path("account"))["name"])
    raise LoginError("the login was not confirmed in time; call consort.connect() again")
