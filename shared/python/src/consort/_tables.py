"""Reads results as tables of astropy, and writes tables for inputs."""

from __future__ import annotations

import gzip
import io
from typing import Any

from ._errors import ConsortError, warn
from ._http import Json
from ._optional import is_a, load

# The formats of astropy for inputs, with their ending, and what a content type or an ending has that means them.
_FORMATS = [
    ("ascii.ecsv", ".ecsv", ("ecsv",)),
    ("votable", ".vot", ("vot", "xml")),
    ("fits", ".fits", ("fit",)),
    ("ascii.csv", ".csv", ("csv",)),
    ("ascii.tab", ".tsv", ("tsv", "tab-separated")),
]


def is_table(value: object) -> bool:
    return is_a(value, "astropy.table.Table") or is_a(value, "pandas.DataFrame")


def table_class() -> Any:
    module = load("astropy.table")
    if module is None:
        raise ImportError(
            "tables need astropy: pip install astropy. Without it, use save(), text() or a sweep's rows()"
        )
    return module.Table


def read(data: bytes, name: str) -> Any:
    """Read a table. Its first bytes give the format, because codes declare many tables as plain text."""
    try:
        return _read(gzip.decompress(data) if data.startswith(b"\x1f\x8b") else data)
    except (ValueError, OSError) as error:
        reason = str(error).strip().partition("\n")[0]
        raise ConsortError(
            f"astropy cannot read {name} as a table ({reason}); use text(), bytes() or save()"
        ) from error


def _read(data: bytes) -> Any:
    table = table_class()
    if data.startswith(b"SIMPLE  ="):
        return table.read(io.BytesIO(data), format="fits")
    if data.lstrip(b"\xef\xbb\xbf \r\n").startswith(b"<"):
        return table.read(io.BytesIO(data), format="votable")
    lines = data.decode("utf-8-sig").replace("\r\n", "\n").split("\n")
    return table.read(lines, format="ascii.ecsv" if lines[0].startswith("# %ECSV") else "ascii")


def write(spec: Json, table: Any) -> tuple[bytes, str]:
    """Return a table in the format that an input declares, and the ending of that format."""
    if is_a(table, "pandas.DataFrame"):
        table = table_class().from_pandas(table, index=any(table.index.names))
    form, ending = _format(spec)
    if not form.startswith("ascii"):
        table.write(binary := io.BytesIO(), format=form)
        return binary.getvalue(), ending

    with_units = [name for name in table.colnames if getattr(table[name], "unit", None)]
    if with_units and form != "ascii.ecsv":
        warn([f"{spec['name']} is sent as {ending}, which has no units; they are lost for {', '.join(with_units)}"])
    table.write(text := io.StringIO(), format=form)
    return text.getvalue().encode(), ending


def _format(spec: Json) -> tuple[str, str]:
    types = spec.get("content_type", [])
    for hint in [*types, spec.get("file", "").partition(".")[2]]:
        for form, ending, words in _FORMATS:
            if any(word in hint.lower() for word in words):
                return form, ending
    if not types or any(kind.startswith(("text/", "*/", "application/octet-stream")) for kind in types):
        return _FORMATS[0][:2]
    raise TypeError(f"{spec['name']} takes {', '.join(types)}, which is no format of tables; give a file")
