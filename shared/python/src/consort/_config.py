"""The files that the package shares with the command line: logins, the addresses of nodes, and notes on scripts."""

from __future__ import annotations

import codecs
import json
import os
import tempfile
from pathlib import Path
from typing import Any
from urllib.parse import quote_plus

from ._errors import LoginError


def _folder() -> Path:
    config = Path(os.environ.get("XDG_CONFIG_HOME", ""))
    return (config if config.is_absolute() else Path.home() / ".config") / "consort"


def nodes_file(server: str) -> Path:
    return _folder() / "nodes" / (quote_plus(server) + ".json")


def authority_file(server: str) -> Path:
    return _folder() / "authorities" / (quote_plus(server) + ".pem")


def undelivered_folder() -> Path:
    return _folder() / "undelivered"


def write_private(path: Path, content: object) -> None:
    """Replace a JSON file in one step. Only its owner can read it."""
    write_private_text(path, json.dumps(content, indent=2) + "\n")


def write_private_text(path: Path, text: str) -> None:
    _folder().mkdir(mode=0o700, parents=True, exist_ok=True)
    path.parent.mkdir(mode=0o700, exist_ok=True)
    descriptor, temporary = tempfile.mkstemp(dir=path.parent)
    with open(descriptor, "w", encoding="utf-8") as file:
        file.write(text)
        file.flush()
        os.fsync(descriptor)
    os.replace(temporary, path)


def read_secret(path: Path) -> str:
    if os.name == "posix" and path.stat().st_mode & 0o077:
        raise LoginError(
            f"other users can read the access token in {path}: run chmod 600 {path}, "
            "and ask for a new token if the machine is shared"
        )
    return decode(path.read_bytes())


def decode(data: bytes) -> str:
    is_wide = data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE))  # as PowerShell saves it
    return data.decode("utf-16" if is_wide else "utf-8-sig", errors="replace").strip()


def read_logins() -> dict[str, Any]:
    """Return the content of logins.json, with the keys "current" and "servers"."""
    path = _folder() / "logins.json"
    try:
        logins = json.loads(read_secret(path))
        return {**logins, "servers": {server: dict(login) for server, login in (logins.get("servers") or {}).items()}}
    except FileNotFoundError:
        return {"servers": {}}
    except (ValueError, TypeError, AttributeError) as error:
        raise LoginError(f"{path} is damaged ({error}): delete it, and log in again") from None


def token_of_environment() -> str:
    token, file = os.environ.get("CONSORT_TOKEN", ""), os.environ.get("CONSORT_TOKEN_FILE")
    if token or not file:
        return token
    try:
        token = read_secret(Path(file).expanduser())
    except OSError as error:
        raise LoginError(f"cannot read CONSORT_TOKEN_FILE: {error}") from None
    if not token:
        raise LoginError(f"CONSORT_TOKEN_FILE, {file}, is empty")
    return token


def saved_token(server: str) -> str:
    return str(read_logins()["servers"].get(server, {}).get("token", ""))


def save_login(server: str, login: dict[str, Any]) -> None:
    """Add a login. If the command line has a server, it keeps that server."""
    logins = read_logins()
    logins["servers"][server] = login
    logins["current"] = logins.get("current") or server
    write_private(_folder() / "logins.json", logins)
