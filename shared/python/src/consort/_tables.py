"""Reads results as tables of astropy, and writes tables for inputs."""

from __future__ import annotations

import gzip
import io
import re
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
_NUMBER = re.compile(r"\s*[-+]?\.?\d[\d.,]*([eEdD][-+]?\d+)?\s*")


def is_table(value: object) -> bool:
    return is_a(value, "astropy.table.Table") or is_a(value, "pandas.DataFrame")


def table_class() -> Any:
    module = load("astropy.table")
    if module is None:
        raise ImportError(
            "tables need astropy: pip install astropy. Without it, use save(), text() or a sweep's rows()"
        )
    return module.Table


def read(data: bytes, name: str, **options: Any) -> Any:
    """Read a table. Its first bytes give the format, because codes declare many tables as plain text."""
    try:
        source, found = _detect(gzip.decompress(data) if data.startswith(b"\x1f\x8b") else data, options)
        return table_class().read(source, **(options if "format" in options else {**found, **options}))
    except (ValueError, OSError, IndexError) as error:
        reason = str(error).strip().partition("\n")[0] if data.strip() else "it is empty"
        raise ConsortError(
            f"cannot read {name} as a table: {reason}. Give options of Table.read, or use save()"
        ) from error


def _detect(data: bytes, options: Json) -> tuple[Any, Json]:
    """Return what Table.read takes as a file, and the options for it."""
    if data.startswith(b"SIMPLE  ="):
        return io.BytesIO(data), {"format": "fits"}
    if data.lstrip(b"\xef\xbb\xbf \r\n").startswith(b"<"):
        return io.BytesIO(data), {"format": "votable"}
    if not options.get("format", "ascii").startswith(("ascii", "csv")):
        return io.BytesIO(data), {}

    lines = re.split(r"\r\n?|\n", data.decode(options.get("encoding", "utf-8-sig")))
    if lines[0].startswith("# %ECSV"):
        return lines, {"format": "ascii.ecsv"}
    first = next((line for line in lines if line.strip() and not line.lstrip().startswith("#")), "")
    delimiter = max(",;\t", key=first.count)
    has_header = not any(_NUMBER.fullmatch(cell) for cell in first.split(delimiter))
    if delimiter not in first or not has_header and delimiter != ";":  # astropy finds names in comments, too
        return lines, {"format": "ascii"}
    return lines, {"format": "ascii.basic" if has_header else "ascii.no_header", "delimiter": delimiter, "guess": False}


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
