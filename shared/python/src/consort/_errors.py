"""The exceptions and warnings of the package."""

from __future__ import annotations

import difflib
import re
import sys
import warnings
from collections.abc import Iterable


def printable(text: str) -> str:
    """Replace the characters with which a text of a code or a server could control a terminal."""
    return re.sub(r"[\x00-\x08\x0b-\x1f\x7f-\x9f]", "\ufffd", text.replace("\r\n", "\n"))


class ConsortError(Exception):
    """The base of all errors of the server, the network and jobs."""

    def __init__(self, message: str) -> None:
        super().__init__(printable(message))


class Refused(ConsortError):
    """The server has refused a request. `code` is that of the JSON API; `errors` has a text for each wrong value."""

    def __init__(self, message: str, status: int = 0, code: str = "", errors: dict[str, str] | None = None) -> None:
        super().__init__(message)
        self.status, self.code, self.errors = status, code, errors or {}


class LoginError(ConsortError):
    """There is no valid login."""


class Unreachable(ConsortError):
    """No node has answered, or all were busy. A change may have taken effect all the same."""

    code = ""  # of the JSON API, if a node has answered


class Damaged(ConsortError):
    """A download has another size or SHA-256 than the server has announced."""


class Failed(ConsortError):
    """A job, or a row of a sweep, did not complete. `job` is its id, and `log` the end of what its code wrote."""

    def __init__(self, message: str, job: str = "", phase: str = "", cause: str = "", log: str = "") -> None:
        super().__init__(message)
        self.job, self.phase, self.cause, self.log = job, phase, cause, log


class Incomplete(ConsortError):
    """The jobs have completed, but some of their results are missing, were withheld, or contradict each other."""


class ConsortWarning(UserWarning):
    """Something was changed or left out, or may not be what you meant."""


def warn(notes: Iterable[str]) -> None:
    """Show notes as warnings about the line of the user's program that has called the package."""
    level, frame = 1, sys._getframe()
    while frame.f_back and frame.f_globals.get("__package__") == __package__:
        level, frame = level + 1, frame.f_back
    for note in notes:
        warnings.warn(printable(note), ConsortWarning, stacklevel=level)


def suggestion(name: str, known: Iterable[str], most: int = 30) -> str:
    """Return the end of a message about an unknown name."""
    names = list(known)
    similar = difflib.get_close_matches(name, names, n=1)
    return f"did you mean {similar[0]!r}?" if similar else "it has: " + (", ".join(names[:most]) or "none")
