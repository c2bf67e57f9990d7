"""Libraries that the package uses if they are there. It imports none of them just to look at a value."""

from __future__ import annotations

import importlib
import sys
from typing import Any


def is_a(value: object, kind: str) -> bool:
    """Return whether a value is of a class such as "astropy.units.Quantity"."""
    module, _, name = kind.rpartition(".")
    return isinstance(value, getattr(sys.modules.get(module), name, ()))


def load(module: str) -> Any:
    """Return a module, or None if it is not installed."""
    try:
        return importlib.import_module(module)
    except ImportError:
        return None


def in_notebook() -> bool:
    ipython = sys.modules.get("IPython")
    return ipython is not None and hasattr(ipython.get_ipython(), "kernel")
