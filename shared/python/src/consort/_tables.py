"""Reads results as tables of astropy, and writes tables for inputs."""

from __future__ import annotations

import contextlib
import csv
import functools
import gzip
import io
import itertools
import re
from collections.abc import Callable
from typing import Any

from ._errors import ConsortError, Refused, warn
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
_DELIMITERS = {"csv": ",", "tab-separated": "\t"}  # by what a content type has
_DELIMITED = ("ascii.basic", "ascii.csv", "ascii.no_header")  # formats for which the delimiter is still searched
_NO_NAMES = ("", "na", "n/a", "null", "none", "--")  # words for missing values
_NUMBER = re.compile(r"\s*[-+\u2212]?([.,]?\d[\d.,]*([ed][-+]?\d+)?|nan|inf)\s*", re.IGNORECASE)

# Formats that declare their columns, by their first bytes. astropy reads these, and keeps their metadata.
_DECLARED = re.compile(rb"SIMPLE  =|(\xef\xbb\xbf)?(\s*<(\?xml|!|(\w+:)?VOTABLE)|# %ECSV)")
_DECLARED_TEXT = {
    rb"#   1 \w": "sextractor",
    rb"#[KN] \w+ +[=A-Z]": "daophot",
    rb"\\begin\{tab": "latex",
    rb"\\begin\{deluxe": "aastex",
    rb"\\": "ipac",
    rb"(?s:.*)\nByte-by-byte Description": "cds",
}


def is_table(value: object) -> bool:
    return is_a(value, "astropy.table.Table") or is_a(value, "pandas.DataFrame")


def table_class() -> Any:
    module = load("astropy.table")
    if module is None:
        raise ImportError(
            "tables need astropy: pip install astropy. Without it, use save(), text() or a sweep's rows()"
        )
    return module.Table


def read_like_server(data: bytes, name: str, content_type: str, ask_server: Callable[[], Json]) -> Any:
    """Read a table. The server reads text whose layout must be found, so that a stack of it has the same rows."""
    head = data[: 1 << 16]
    with contextlib.suppress(OSError, EOFError):
        head = gzip.GzipFile(fileobj=io.BytesIO(data)).read(1 << 16)
    declared = next(({"format": "ascii." + f} for start, f in _DECLARED_TEXT.items() if re.match(start, head)), {})
    if declared or _DECLARED.match(head) or "header=absent" in content_type:
        with contextlib.suppress(ConsortError):  # the server also knows other encodings
            return read(data, name, content_type, **declared)
    try:
        found = ask_server()
    except Refused as refusal:  # the table is too large or irregular
        table = read(data, name, content_type)
        warn([f"{name}: astropy guessed the layout, because the server could not read the table: {refusal}"])
        return table
    if not found["columns"]:
        return read(data, name, content_type)

    table = _from_cells(found)
    if comments := re.findall(r"(?m)^#+ *(.*\S)", head.decode(errors="replace")):
        table.meta["comments"] = comments
    warn(f"{name}: {note}" for note in found.get("notes", []))
    return table


def _from_cells(found: Json) -> Any:
    module, table = load("astropy.table"), table_class()()
    for number, column in enumerate(found["columns"]):
        kind: type = {"whole": int, "number": float}.get(column["type"], str)
        cells = [row[number] for row in found["rows"]]
        values, mask = [kind(cell) if cell else kind() for cell in cells], [not cell for cell in cells]
        made = module.MaskedColumn(values, mask=mask) if any(mask) else module.Column(values)
        made.description = column.get("description")
        if column.get("unit"):
            made.unit = load("astropy.units").Unit(column["unit"], parse_strict="silent")
        table.add_column(made, name=column["name"], rename_duplicate=True)
    if table.colnames[0] == "col1" and table.colnames[1:2] not in ([], ["col2"]):
        table.rename_column("col1", "col0")  # astropy's name for the index that pandas and R write
    return table


def show_briefly(table: Any) -> None:
    """Let the table of a sweep print what varies and what was returned. It keeps all its columns and digits."""
    if "job" not in table.colnames:
        return
    hidden = [name for name in table.colnames[table.colnames.index("job") :] if not name.endswith("_unit")]
    if "phase" in table.colnames and all(table["phase"] == "COMPLETED"):
        hidden.append("phase")
    table.__class__ = _brief_table()
    table._hidden = [*hidden, "reason"]


def _short_number(x: object) -> str:
    if not isinstance(x, float):  # masked
        return str(x)
    return f"{x:.12g}" if 1e3 <= abs(x) < 1e10 else f"{x:.6g}"  # a Julian date needs its decimals


@functools.cache
def _brief_table() -> type:
    """Return a class of tables that changes only their printing. Formats and pprint_exclude_names would be written."""
    base = table_class()

    def brief(self: Any) -> Any:
        shown = base({n: self[n] for n in self.colnames if n not in vars(self).get("_hidden", ())})
        for column in shown.itercols():
            if vars(self).get("_hidden") and getattr(column, "dtype", None) == "float64" and not column.info.format:
                column.info.format = _short_number
        if "row" in shown.colnames and not shown["row"].info.format:
            shown["row"].info.format = lambda name: re.sub(r"(\.0*[1-9]\d{3})\d{4,}", r"\1…", str(name))
        return shown

    methods: Json = {
        name: lambda self, name=name: getattr(brief(self), name)() for name in ("__str__", "__repr__", "_repr_html_")
    }
    methods["__reduce_ex__"] = lambda self, _: (base, (base(self, copy=False),))
    return type("Table", (base,), methods)


def read(data: bytes, name: str, content_type: str = "", /, **options: Any) -> Any:
    """Read a table. Its first bytes give the format, because codes declare many tables as plain text."""
    notes: list[str] = []
    try:
        plain = gzip.decompress(data) if data.startswith(b"\x1f\x8b") else data
        source, found = _detect(plain, content_type, options, notes)
        keeps_layout = options.get("format", "ascii.basic") in _DELIMITED
        table = table_class().read(source, **({**found, **options} if keeps_layout else options))
    except (ValueError, OSError, IndexError, csv.Error) as error:
        reason = str(error).strip().partition("\n")[0] if data.strip() else "it is empty"
        raise ConsortError(
            f"cannot read {name} as a table: {reason}. Give options of Table.read, or use save()"
        ) from error
    if isinstance(source, list) and found["format"] != "ascii.ecsv" and "converters" not in options:
        notes += _numbers_as_text(table)
    warn(f"{name}: {note}" for note in notes)
    return table


def _detect(data: bytes, content_type: str, options: Json, notes: list[str]) -> tuple[Any, Json]:
    """Return what Table.read takes as a file, and the options for it."""
    if data.startswith(b"SIMPLE  ="):
        return io.BytesIO(data), {"format": "fits"}
    if data.lstrip(b"\xef\xbb\xbf \r\n").startswith(b"<"):
        return io.BytesIO(data), {"format": "votable", "use_names_over_ids": True}
    if not options.get("format", "ascii").startswith(("ascii", "csv")):
        return io.BytesIO(data), {}

    lines = re.split(r"\r\n?|\n", data.decode(options.get("encoding", "utf-8-sig")))
    if lines[0].startswith("# %ECSV"):
        return lines, {"format": "ascii.ecsv"}
    found = _layout(lines, content_type, options, notes)
    if "comment" not in options and options.get("format", "ascii.basic") in _DELIMITED:
        lines = _keep_rows_with_hash(lines, found)
    return lines, found


def _keep_rows_with_hash(lines: list[str], layout: Json) -> list[str]:
    """Quote the first cell of the rows that astropy would take for comments. The server has the same rule.

    Such a line follows the header and has all cells. With a blank after the #, only a number may follow.
    """
    delimiter = layout.get("delimiter", " ")[-1]

    def cells_of(line: str) -> list[str]:
        return next(csv.reader([line.strip(" ")], delimiter=delimiter, skipinitialspace=True))

    start = next((i for i, line in enumerate(lines) if line.strip() and line.lstrip()[0] != "#"), None)
    if start is None or layout["format"] == "ascii.no_header":
        return lines
    names = cells_of(lines[start])
    if layout["format"] == "ascii" and any(map(_is_number, names)):  # they are data
        return lines

    kept, is_in_quotes = lines[:start], False
    for line in lines[start:]:
        if not is_in_quotes and line.lstrip(" ").startswith("#"):
            cells, has_blank = cells_of(line), (line.strip() + " ").startswith("# ")
            if len(cells) == len(names) and (not has_blank or (delimiter != " " and _is_number(cells[0][1:]))):
                first, mark, rest = line.lstrip(" ").partition(delimiter)
                kept.append('"' + first.replace('"', '""') + '"' + mark + rest)
                continue
        else:
            is_in_quotes ^= line.count('"') % 2 == 1
        kept.append(line)
    return kept


def _layout(lines: list[str], content_type: str, options: Json, notes: list[str]) -> Json:
    """Return the options for text: what separates the cells, and whether the first line has names."""
    rows = list(itertools.islice((line for line in lines if line.strip() and line.lstrip()[0] != "#"), 20)) or [""]
    found = max("\t;,", key=lambda mark: _evenness(rows, mark))
    declared = next((mark for kind, mark in _DELIMITERS.items() if kind in content_type.lower()), None)
    delimiter = options.get("delimiter") or (found if found in rows[0] else None)
    if delimiter is None and declared and not (len(words := rows[-1].split()) > 1 and all(map(_is_number, words))):
        delimiter = declared  # one column
    if delimiter is None:
        return {"format": "ascii"}

    first, *others = (next(csv.reader([row], delimiter=delimiter[-1], skipinitialspace=True)) for row in rows)
    numbers = [_is_number(cell) for cell in first]
    may_be_names = [i for i, cell in enumerate(first) if not numbers[i] and cell.strip().lower() not in _NO_NAMES]
    has_header = not any(numbers) or any(_are_numbers(others, i) for i in may_be_names)
    if "header=absent" in content_type:
        has_header, may_be_names = False, []
    is_chosen = options.keys() & {"format", "names", "header_start", "data_start"}
    if not has_header and delimiter != ";" and any(line.lstrip().startswith("#") for line in lines[:20]):
        return {"format": "ascii"}  # astropy finds names in comments, too
    if not has_header and may_be_names and not is_chosen:
        if declared:
            notes.append('its first line is read as names; if it is data, add format="ascii.no_header"')
            has_header = True
        else:
            notes.append('its first line is read as data; if it has the names, add format="ascii.csv"')
    with_names = "ascii.tab" if delimiter == "\t" else "ascii.basic"  # which would lose an empty last cell
    return {"format": with_names if has_header else "ascii.no_header", "delimiter": delimiter, "guess": False}


def _evenness(rows: list[str], mark: str) -> tuple[bool, int]:
    """Rank a delimiter: first by whether all lines have it equally often. A comma can be a decimal one."""
    counts = [re.sub('"[^"]*"', "", row).count(mark) for row in rows]
    is_even = min(counts) == max(counts) > 0
    return is_even, 0 if is_even else counts[0]


def _is_number(cell: str) -> bool:
    return bool(_NUMBER.fullmatch(cell))


def _are_numbers(rows: list[list[str]], column: int) -> bool:
    cells = [row[column] for row in rows if len(row) > column and row[column].strip()]
    return bool(cells) and all(map(_is_number, cells))


def _numbers_as_text(table: Any) -> list[str]:
    """Return a note if columns are text, although most of their cells look like numbers."""
    names = []
    for column in table.itercols():
        cells = [cell for cell in column[:1000].tolist() if cell] if column.dtype.kind == "U" else []
        if cells and 2 * sum(map(_is_number, cells)) >= len(cells):
            names.append(column.name)
    causes = "decimal commas, a line of units (skip it with data_start=), or words for missing values (fill_values=)"
    return [f"the columns {', '.join(names)} are text, not numbers; look for {causes}"] if names else []


def write(spec: Json, table: Any) -> tuple[bytes, str]:
    """Return a table in the format that an input declares, and the ending of that format."""
    if is_a(table, "pandas.DataFrame"):
        table = table_class().from_pandas(table.rename(columns=str), index=any(table.index.names))
    form, ending = _format(spec)
    if not form.startswith("ascii"):
        table.write(binary := io.BytesIO(), format=form)
        return binary.getvalue(), ending

    with_units = [name for name in table.colnames if getattr(table[name], "unit", None)]
    if with_units and form != "ascii.ecsv":
        warn([f"{spec['name']} is uploaded as {ending}, which drops the units of {', '.join(with_units)}"])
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
    raise TypeError(f"{spec['name']} takes {', '.join(types)}, which is not a table format; give a file")
