"""Turns the arguments of run() into those of `consort run`. Only the program knows and checks the options."""

from __future__ import annotations

import csv
import datetime
import io
import json
import math
import numbers
import os
from collections.abc import Mapping, Sequence
from typing import Any

from . import _request, _tables, _values
from ._http import Json
from ._optional import is_a
from ._program import option_of
from ._result import Result
from ._sweep import SweepResult
from ._task import Task


def request(words: Sequence[object], options: Mapping[str, Any]) -> Json:
    call: Json = {"words": _words(words), "options": {}}
    for name, value in options.items():
        if name == "each" and isinstance(value, Mapping):
            call["options"][name] = [_each(key, values) for key, values in value.items()]
        elif name == "rows" and not isinstance(value, (str, os.PathLike, type(None))):
            call["table"] = _table(value)
        else:
            call["options"][option_of(name)] = _option(name, value)
    return call


def _is_list(value: object) -> bool:
    return _values.is_sequence(value) and not isinstance(value, Task) and not _tables.is_table(value)


def _words(value: object) -> list[str]:
    if _is_list(value):
        return [word for element in _values.elements(value) for word in _words(element)]
    return [_text("an argument of the script", value)]


def _text(name: str, value: Any) -> str:
    if is_a(value, "numpy.ndarray") and value.ndim == 0:
        value = value[()]
    if isinstance(value, os.PathLike):
        return os.path.expanduser(os.fsdecode(value))
    if isinstance(value, SweepResult):
        value.sweep._check_is_whole(name)
    if isinstance(value, (Result, SweepResult)):
        return value.reference

    if isinstance(value, Task):
        raise TypeError(f'{name}: choose a result of the job or sweep, such as job["files"]["chain.txt"]')
    if _values.is_missing(value):
        raise ValueError(f"{name} is None or masked")
    if _values.is_sequence(value):
        raise TypeError(f"{name} must be a number, a string or a path, not a {type(value).__name__}")
    if _values.is_duration(value) or is_a(value, "astropy.units.Quantity") and value.unit != "":
        raise ValueError(
            f"{name} is {value}, but a script declares no units; give a number in the unit that the script expects, "
            "such as x.to_value(UNIT) or x.total_seconds()"
        )
    if is_a(value, "astropy.time.Time") or _values._is_position(value):
        raise ValueError(
            f"{name} is a {type(value).__name__}, but a script declares no time scale or frame; give the numbers or "
            "the string that the script expects, such as t.tdb.mjd, t.isot or c.ra.deg"
        )
    if isinstance(value, datetime.date):  # with its time zone
        return value.isoformat()
    if isinstance(value, bool) or is_a(value, "numpy.bool_"):
        return str(value)
    return _values.text({"name": name}, value)


def _option(name: str, value: Any) -> list[str]:
    """Return a text for each time that an option is given."""
    if value is None:
        return []
    if isinstance(value, bool) or is_a(value, "numpy.bool_"):
        return [str(value).lower()]
    if isinstance(value, Task):
        return [value.id]
    if isinstance(value, Mapping):
        return [key if item is None else f"{key}={_text(f'{name}[{key!r}]', item)}" for key, item in value.items()]
    if _is_list(value):
        return [text for element in _values.elements(value) for text in _option(name, element)]
    return [_amount(name, value)]


def _amount(name: str, value: Any) -> str:
    """Return the text of a value for the program, which understands times and sizes."""
    is_quantity = is_a(value, "astropy.units.Quantity")
    if is_quantity and value.unit.is_equivalent("byte"):
        return f"{math.ceil(value.to_value('byte'))}B"
    if _values.is_duration(value) or is_quantity and value.unit.is_equivalent("s"):
        seconds = _values.text({"name": name, "unit": "s"}, value)
        return f"{math.ceil(float(seconds))}s"
    return _text(name, value)


def _each(name: str, values: Any) -> str:
    if isinstance(values, Result):
        return f"{name}=each:{values.reference.removeprefix('consort:')}"
    if isinstance(values, (str, os.PathLike, SweepResult)):
        return f"{name}={_cell(name, values)}"
    if not _is_list(values):
        raise TypeError(f"each[{name!r}] must be a list of values, or a string such as 'lin:7:10:12'")

    cells = [_cell(name, value) for value in _values.elements(values)]
    if not cells:
        raise ValueError(f"each[{name!r}] has no values")
    return f"{name}:={json.dumps(cells, ensure_ascii=False)}"


def _cell(name: str, value: object) -> str:
    if _values.is_missing(value) or _values.is_nan(value):
        return ""
    if isinstance(value, os.PathLike):
        return "@" + _text(name, value).replace(os.sep, "/")
    if isinstance(value, Result):
        raise TypeError(f"{name}: a row cannot have a single result; give a whole collection or a result of a sweep")
    return _amount(name, value) if name.startswith("resource_") else _text(name, value)


def _table(rows: object) -> str:
    """Return rows as ECSV, in which the program has nothing to guess. This needs no astropy."""
    header = []
    columns = []
    for key, column in _request.whole_columns(rows).items():
        name = str(key)
        has_unit = is_a(column, "astropy.table.Column") or is_a(column, "astropy.units.Quantity")
        unit = str(column.unit or "") if has_unit and not name.startswith("resource_") else ""
        values = _values.elements(column.value if unit else column)
        header.append({"name": name, "unit": unit, "datatype": _datatype(values)})
        columns.append([name, *(_cell(name, value) for value in values)])

    if not columns:
        raise ValueError("rows is empty")
    if len(set(map(len, columns))) > 1:
        raise ValueError("the columns of rows have different lengths")

    out = io.StringIO()
    out.write("# %ECSV 1.0\n# ---\n# delimiter: ','\n# datatype:\n")
    out.writelines(f"# - {json.dumps(column, ensure_ascii=False)}\n" for column in header)
    csv.writer(out, quoting=csv.QUOTE_ALL, lineterminator="\n").writerows(zip(*columns))
    return out.getvalue()


def _datatype(values: list[Any]) -> str:
    given = [value for value in values if not _values.is_missing(value)]
    if any(isinstance(value, bool) or not isinstance(value, numbers.Real) for value in given):
        return "string"
    return "int64" if all(isinstance(value, numbers.Integral) for value in given) else "float64"
