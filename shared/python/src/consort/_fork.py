"""Keeps objects usable in the child of a fork.

The child has only the thread that forked. A lock that another thread held stays locked, and sockets still belong to the
parent. So each object with locks, threads or sockets is registered here, and replaces them in the child.
"""

from __future__ import annotations

import os
import weakref
from typing import Protocol


class Renewable(Protocol):
    def _after_fork(self) -> None:
        """Replace locks, threads and sockets. This must not wait, start a thread or use the network."""


_registered: weakref.WeakSet[Renewable] = weakref.WeakSet()


def register(owner: Renewable) -> None:
    _registered.add(owner)


def _renew_all() -> None:
    for owner in list(_registered):
        owner._after_fork()


if hasattr(os, "register_at_fork"):  # Windows has no fork
    os.register_at_fork(after_in_child=_renew_all)
