"""Gives a new version of a file the access of the old one, by the rules of the Go package fileaccess."""

from __future__ import annotations

import contextlib
import errno
import os
import stat
from pathlib import Path

_POSIX_ACL = "system.posix_acl_access"
_NFS_ACL = "system.nfs4_acl"


def set_mode(path: Path, mode: int) -> None:
    """Set a mode, if the file system has modes."""
    with contextlib.suppress(OSError):
        path.chmod(mode)


def copy(old: Path, new: Path) -> None:
    """Give a private file the group, mode and ACL of another one. What cannot be copied makes the access narrower."""
    if os.name != "posix" or old.is_symlink() or not old.is_file():  # a link can lead into a private directory
        return
    info = old.stat()
    mode = info.st_mode & 0o777 | 0o200

    has_group = True
    try:
        os.chown(new, -1, info.st_gid)
    except OSError:  # the file's own group and all others get only the rights that both had
        has_group = False
        both = mode & (mode >> 3) & 0o007
        mode = mode & 0o700 | both << 3 | both
    if hasattr(os, "getxattr") and not all(_copy_acl(old, new, name, has_group) for name in (_POSIX_ACL, _NFS_ACL)):
        mode &= 0o700
    if stat.S_IMODE(new.stat().st_mode) != mode:  # it can change an NFS ACL
        set_mode(new, mode)


def _copy_acl(old: Path, new: Path, name: str, has_group: bool) -> bool:
    """Copy an ACL, or remove an inherited one. Return whether the old mode is safe to copy."""
    try:
        acl = _read_acl(old, name)
        if acl is not None and not has_group:  # the entry for the file's group would apply to another group
            return False
        if acl is not None:
            os.setxattr(new, name, acl)
        elif name == _POSIX_ACL and _read_acl(new, name) is not None:
            os.removexattr(new, name)
    except OSError:
        return False
    return True


def _read_acl(path: Path, name: str) -> bytes | None:
    try:
        return os.getxattr(path, name)
    except OSError as error:
        if error.errno in (errno.ENODATA, errno.ENOTSUP):
            return None
        raise
