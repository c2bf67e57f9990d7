"""Turns the arguments of a call into the values, settings and files of a request."""

from __future__ import annotations

import math
import numbers
import re
from collections.abc import Mapping, Sequence
from typing import Any, Union

from . import _files, _tables, _values
from ._errors import suggestion, warn
from ._files import Upload
from ._http import Json
from ._job import Job
from ._optional import is_a
from ._result import Result
from ._sweep import Sweep, SweepResult

Item = Union[str, Upload]

_REFERENCE = re.compile(r"\s*(consort:|sweep:|[a-z][a-z0-9+.-]+://)", re.IGNORECASE)
_SIZES = ("resource_memory", "resource_scratch")
_SETTING_UNITS = {"EXECUTIONDURATION": "s"}


class Fields:
    """The inputs, parameters and resources of a code."""

    def __init__(self, definition: Json) -> None:
        self._code = definition["name"]
        self.inputs: list[Json] = definition["inputs"] or []
        self.parameters: list[Json] = definition["parameters"] or []
        self.resources: list[Json] = [
            {**limits, "name": "resource_" + key, "type": "size" if "resource_" + key in _SIZES else "int"}
            for key, limits in definition["resources"].items()
            if isinstance(limits, dict)
        ]
        self._all = {spec["name"].lower(): spec for spec in self.inputs + self.parameters + self.resources}

    def __contains__(self, name: str) -> bool:
        return name.lower() in self._all

    def find(self, name: str) -> Json:
        if name not in self:
            known = [spec["name"] for spec in self._all.values()]
            raise TypeError(f"{self._code} has no parameter or input {name!r}; {suggestion(name, known)}")
        return self._all[name.lower()]

    def values(self, *groups: Mapping[str, object]) -> dict[str, list[Item]]:
        values: dict[str, list[Item]] = {}
        for name, value in (pair for group in groups for pair in group.items()):
            spec = self.find(name)
            if spec["name"] in values:
                raise TypeError(f"{spec['name']} is given twice")
            values[spec["name"]] = _items(spec, value)
        return {name: items for name, items in values.items() if items}

    def each(self, name: str, values: Any) -> Json | list[Item]:
        """Return the values of the rows for one name, or what the server expands."""
        spec = self.find(name)
        if isinstance(values, Sweep):
            values = values["result"]
        if isinstance(values, Result):
            return {"text": "each:" + values.reference.removeprefix("consort:")}
        if isinstance(values, SweepResult):
            return {"text": values.reference, "where": values.sweep._where}
        if isinstance(values, str) and ("from" not in spec or values.startswith(("sweep:", "each:"))):
            return {"text": values} if values else []
        if not _values.is_sequence(values) or _files.is_one_file(values) or isinstance(values, Job):
            raise TypeError(f"each[{name!r}] must be a list of values, such as sorted(Path().glob('*.fits')) for files")
        return [line[0] for line in _lines([spec], [_values.elements(values)], f"each[{name!r}]")]

    def rows(self, table: Any) -> tuple[Json, list[list[Item]]]:
        """Return the description and the cells of a table, a dictionary of columns, or a list of dictionaries."""
        split = {name: _cells_and_unit(column) for name, column in whole_columns(table).items()}
        columns = {name: cells for name, (cells, _) in split.items()}
        if len({len(column) for column in columns.values()}) > 1:
            raise ValueError("the columns of rows have different lengths")
        if unnamed := [name for name in columns if not isinstance(name, str)]:
            raise TypeError(f"the columns of rows need the names of parameters or inputs, not {unnamed[0]!r}")
        specs = [self._spec(name) for name in columns]
        units = [unit for _, unit in split.values()]
        return {"columns": list(columns), "units": units}, _lines(specs, list(columns.values()), "rows")

    def catalogue(self, table: Any, chosen: Mapping[str, str], keep: Sequence[str]) -> tuple[Json, list[list[Item]]]:
        """Return the description and the cells of a table of which the server takes only some columns."""
        columns = {str(name): column for name, column in whole_columns(table).items()}
        for name in [*filter(None, chosen.values()), *keep]:
            if name not in columns:
                raise KeyError(f"rows has no column {name!r}; {suggestion(name, columns)}")
        # A chosen column is sent under a name of its own, because it is converted to the unit of its parameter.
        sent = {f"{to}={name}": (self._spec(to), columns[name]) for to, name in chosen.items() if name}
        targets, units, others = {to.lower() for to in chosen}, {}, []
        for name, column in columns.items():
            is_known = name in self or name.lower() == "row"
            is_used = is_known and name.lower() not in targets and name not in chosen.values()
            if is_used or not chosen and name not in keep:
                sent[name] = self._spec(name), column
            elif name in keep:
                units[name] = str(getattr(column, "unit", None) or "")
                sent[name] = {"name": name}, column.value if units[name] else column
            elif name not in chosen.values():
                others.append(name)
        split = {name: _cells_and_unit(column) for name, (_, column) in sent.items()}
        cells = [column for column, _ in split.values()]
        if len(set(map(len, cells))) > 1:
            raise ValueError("the columns of rows have different lengths")
        return {
            "columns": list(sent),
            "units": [units.get(name, split[name][1]) for name in sent],
            "text": [name for name in units if any(isinstance(cell, (str, bytes)) for cell in split[name][0])],
            "column": {to: name and f"{to}={name}" for to, name in chosen.items()},
            "keep": [name for name in keep if chosen.get(name) != name],
            "others": others,
        }, _lines([{**spec, "default": None} if chosen else spec for spec, _ in sent.values()], cells, "rows")

    def _spec(self, column: str) -> Json:
        return {"name": column} if column.lower() == "row" else self.find(column)


def settings(given: Mapping[str, object] | None) -> dict[str, list[str]]:
    named = {name.upper(): value for name, value in (given or {}).items() if value is not None}
    return {name: _values.texts({"name": name, "unit": _SETTING_UNITS.get(name)}, named[name]) for name in named}


def _cells_and_unit(column: Any) -> tuple[list[Any], str]:
    """Return the cells of a column, and its unit if only the server may know it, such as "h:m:s"."""
    unit = column.unit if is_a(column, "astropy.table.Column") else None
    if unit is not None and (is_a(unit, "astropy.units.UnrecognizedUnit") or column.dtype.kind in "SU"):
        return list(column), str(unit)
    return _values.elements(column), ""


def whole_columns(table: Any) -> dict[str, Any]:
    if is_a(table, "pandas.DataFrame"):
        has_names = any(str(name).lower() == "row" for name in table.index.names)
        table = dict((table.reset_index([n for n in table.index.names if n]) if has_names else table).items())
    elif is_a(table, "numpy.ndarray") and table.dtype.names:
        table = {name: table[name] for name in table.dtype.names}
    if _tables.is_table(table):
        table = table.columns
    if isinstance(table, Mapping) and all(map(_values.is_sequence, table.values())):
        return dict(table)
    lines: list[Any] = list(table) if _values.is_sequence(table) else [None]
    if all(isinstance(line, Mapping) for line in lines):
        return {name: [line.get(name) for line in lines] for name in {name: None for line in lines for name in line}}
    raise TypeError("rows must be a table, a dictionary of columns or a list of dictionaries")


def _lines(specs: list[Json], columns: list[list[Any]], argument: str) -> list[list[Item]]:
    """Return the cells of each row. An empty cell is not given; there is one warning for all that get a default."""
    lines: list[list[Item]] = []
    defaults: dict[int, str] = {}  # by row: the first name that gets one
    for number, values in enumerate(zip(*columns), 1):
        lines.append([])
        for spec, value in zip(specs, values):
            is_empty = _values.is_missing(value) or _values.is_nan(value)
            if is_empty and spec.get("default") not in (None, "", []):
                defaults.setdefault(number, spec["name"])
            try:
                lines[-1].append("" if is_empty else _cell(spec, value))
            except (TypeError, ValueError) as error:
                error.args = (f"{error} (row {number} of {argument})",)
                raise
    if defaults:
        count, (number, name) = f"{len(defaults)} of {len(lines)}", min(defaults.items())
        warn([f"{argument}: {count} rows get a default for a missing value, such as {name} in row {number}"])
    return lines


def _cell(spec: Json, value: object) -> Item:
    items = _items(spec, value)
    if len(items) > 1:
        raise ValueError(f"{spec['name']}: a row can have only one value of it, not {len(items)}")
    return items[0] if items else ""


def _items(spec: Json, value: Any) -> list[Item]:
    if spec["name"] in _SIZES and is_a(value, "astropy.units.Quantity"):
        return [f"{math.ceil(float(text))} B" for text in _values.texts({**spec, "unit": "byte"}, value)]
    if "from" not in spec:
        return list(_values.texts(spec, value))
    if isinstance(value, (Job, Sweep)):
        value = value["result"]
    if isinstance(value, SweepResult):
        value.sweep._check_is_whole(spec["name"])
    if isinstance(value, (Result, SweepResult)):
        return [value.reference]
    if _values.is_missing(value) or _values.is_nan(value):
        return []
    if is_a(value, "numpy.bytes_"):  # a text of a FITS table, not the content of a file
        value = value.decode()
    if "id" in spec["from"] and isinstance(value, numbers.Real) and not isinstance(value, bool):
        [value] = _values.texts({"name": spec["name"], "type": "long"}, value)
        return [value.removesuffix(".0")]
    if isinstance(value, (str, int)) and (value == "" or _REFERENCE.match(str(value)) or "id" in spec["from"]):
        return [str(value)]
    if _values.is_sequence(value) and not _files.is_one_file(value) and not isinstance(value, bytearray):
        return [item for element in _values.elements(value) for item in _items(spec, element)]
    return [_files.upload(spec, value)]
