"""Makes a job public, after its owner has seen what that shows."""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING

from ._errors import ConsortError, printable
from ._http import Json, read_json

if TYPE_CHECKING:
    from ._http import Connection


def make_public(connection: Connection, target: str, request: Json, is_confirmed: bool) -> str:
    """Print the plan, ask unless it is confirmed, and return the identifier."""
    plan = connection.post(target + "/plan", request)
    print(_describe(plan), file=sys.stderr, flush=True)
    if not is_confirmed and not _ask():
        raise ConsortError("not confirmed, so nothing was made public; in a script, pass yes=True")

    shown = {"author": plan["result"]["author"], "title": plan["result"]["title"]}
    confirmed = {**request, **shown, "confirmation": plan["confirmation"]}
    return str(connection.send("PUT", target, read_json, json=confirmed)["identifier"])


def _describe(plan: Json) -> str:
    lines = ["Everybody will see this citation, and the jobs below:", "  " + plan["result"]["citation"]]
    for job in plan["jobs"]:
        lines += ["", f"{job['title']}: {job['code']}"]
        lines += ["  " + fact for fact in job.get("facts", [])]
        for file in job.get("files", []):
            kind = "PUBLIC FILE " if file["public"] else "private file"
            lines.append(f"  {kind}  {file['reference']} ({file['size']} bytes)")
    lines += ["", *plan["notes"]]
    return "\n".join(printable(line).replace("\n", "\\n") for line in lines)


def _ask() -> bool:
    try:
        return input("Make all this public? [y/N] ").strip().lower() in ("y", "yes")
    except (EOFError, NotImplementedError):  # a script without a terminal, or a notebook that runs unattended
        return False
