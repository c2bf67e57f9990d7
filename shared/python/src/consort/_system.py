"""What differs on macOS and Windows. The command line has the same rules."""

from __future__ import annotations

import re
import sys

_NOT_ON_WINDOWS = re.compile(
    r'[\\:*?"<>|]|[. ]$'
    r"|^(CON|PRN|AUX|NUL|(COM|LPT)[0-9¹²³]|CONIN\$|CONOUT\$) *(\.|$)"  # devices
    r"|^[^. ]{1,6}~[0-9]{1,2}(\.[^.]{1,3})?$",  # the short names of other files
    re.IGNORECASE,
)


def is_possible(name: str, system: str = sys.platform) -> bool:
    """Return whether a file can have a name. On Windows, "ab:c" is a hidden part of the file "ab"."""
    return system != "win32" or not _NOT_ON_WINDOWS.search(name)


def skips(name: str, system: str = sys.platform) -> bool:
    """Return whether a file is no content of its folder, because Finder or Explorer write such files by themselves."""
    is_theirs = name == ".DS_Store" or name.startswith("._") or name.lower() in ("thumbs.db", "desktop.ini")
    return is_theirs and system in ("darwin", "win32")
