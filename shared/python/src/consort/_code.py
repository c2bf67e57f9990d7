"""A code of the server, which can be called like a function."""

from __future__ import annotations

import contextlib
import functools
import inspect
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any

from . import _describe, _request
from ._errors import Refused, printable, warn
from ._http import Json, path
from ._job import Job
from ._submit import SweepFiles, submit_job, submit_sweep
from ._sweep import Sweep, limits

if TYPE_CHECKING:
    from ._client import Client


class Code:
    """Call it to start a job, or call its sweep() for many jobs. help(code) describes its parameters."""

    def __init__(self, client: Client, reference: str, definition: Json) -> None:
        self._client, self._reference, self._fields = client, reference, _request.Fields(definition)
        self.definition = definition
        self.name: str = definition["name"]
        self.version: str = definition["version"]

        # Notebooks and help() read these, so each code has its own.
        self.__doc__ = _describe.help_text(definition, self._fields)
        self.__signature__ = _describe.signature(self._fields, inspect.signature(self.__call__), may_vary=False)
        sweep: Any = functools.partial(self.sweep)
        sweep.__signature__ = _describe.signature(self._fields, inspect.signature(self.sweep), may_vary=True)
        sweep.__doc__ = f"{inspect.getdoc(self.sweep)}\n\n{self.__doc__}"
        vars(self)["sweep"] = sweep

    def __call__(
        self,
        /,
        *,
        name: str | None = None,
        params: Mapping[str, object] | None = None,
        settings: Mapping[str, object] | None = None,
        replace: bool = False,
        reuse: bool = False,
        allow_retracted: bool = False,
        **values: object,
    ) -> Job:
        """Start a job, and return without waiting for it.

        name: a later call with this name returns the same job. It starts a new one if that job has failed, and is
            refused if the values differ, unless `replace` is true.
        params: values by any name, also by the names of these arguments.
        settings: by their fields of UWS, such as {"EXECUTIONDURATION": 3600, "RUNSITE": "paris"}.
        reuse: take the results of an earlier job that did the same, if there is one.
        allow_retracted: run even if an input was retracted.
        """
        self._warn_of_own_arguments(params, name=name, settings=settings, replace=replace, reuse=reuse)
        common: Json = {"reuse": reuse, "allowRetracted": allow_retracted, "settings": _request.settings(settings)}
        if name is not None:  # a sweep of one row: the server keeps its name, and compares its values
            request = {"name": name, "replace": replace, **common}
            return self._submit(request, [values, params or {}], {}, [{"row": "job"}]).job("job")
        if replace:
            raise TypeError("replace=True needs the name= of the job to replace")

        request = {"definition": f"{self.name}@{self.version}", **common}
        info = submit_job(self._client._connection, request, self._fields.values(values, params or {}))
        if info.get("newerVersion") and "@" not in self._reference:
            warn([f"this runs {self.name} {self.version}; for the newer {info['newerVersion']}, use c[{self.name!r}]"])
        return self._client._watched(Job(self._client, info))

    def sweep(
        self,
        /,
        *,
        name: str,
        each: Mapping[str, object] | None = None,
        rows: object = None,
        params: Mapping[str, object] | None = None,
        settings: Mapping[str, object] | None = None,
        replace: bool = False,
        reuse: bool = False,
        allow_retracted: bool = False,
        columns: Mapping[str, str] | None = None,
        keep: Sequence[str] | None = None,
        pair: bool | None = None,
        parallel: int | None = None,
        max_failures: int | None = None,
        **values: object,
    ) -> Sweep:
        """Start a job for each row, and return without waiting. A later call with the name does only what is missing.

        each: values by name, such as {"seed": range(50), "a": "lin:1:2:11"}. There is a row for each combination.
        rows: a table with a line for each row. A column "row" has their names.
        replace: rows whose values differ from those of an earlier call run again, also for another version of the code.
        columns: for a catalogue in `rows`, such as {"ra": "RA_ICRS", "row": "source_id"}. Unknown columns are left out.
        keep: columns of `rows` that go into the table of the sweep.
        pair: join the files or rows of several inputs in `each` by their names.
        parallel, max_failures: run at most so many rows at once; start no more after so many failures.
            If the code has a parameter with one of these five names, the argument sets it, unless `params` does.

        The sweep that is returned has only the rows of this call. client.sweep(name) has those of earlier calls, too.
        The other arguments are those of a single job, and apply to all rows.
        """
        self._warn_of_own_arguments(
            params, name=name, each=each, rows=rows, settings=settings, replace=replace, reuse=reuse
        )
        request = {"name": name, "replace": replace, "reuse": reuse, "settings": _request.settings(settings)}
        request["allowRetracted"] = allow_retracted
        own: Json = {"columns": columns, "keep": keep, "pair": pair, "parallel": parallel, "max_failures": max_failures}
        for argument, value in own.items():
            if value is not None and argument in self._fields and argument not in (params or {}):
                values[argument], own[argument] = value, None
        request |= limits(own["parallel"], own["max_failures"]) | ({"pair": True} if own["pair"] else {})
        kept = [own["keep"]] if isinstance(own["keep"], str) else own["keep"] or []
        if (kept or own["columns"]) and rows is None:
            raise TypeError("columns= and keep= need a table in rows=")
        sweep = self._submit(request, [values, params or {}], each or {}, rows, own["columns"], kept)
        return self._client._watched(sweep)

    def _changes(self, params: Mapping[str, object], settings: Mapping[str, object] | None) -> Json:
        """Return the values and settings of a retry. None takes a value away."""
        given = self._fields.values({name: value for name, value in params.items() if value is not None})
        values = {name: SweepFiles().texts(items) for name, items in given.items()}
        unset = {name: [""] for name, value in params.items() if value is None}
        return {"values": values | unset, "settings": _request.settings(settings)}

    def _submit(
        self,
        request: Json,
        fixed: list[Mapping[str, object]],
        each: Mapping[str, object],
        rows: object,
        chosen: Mapping[str, str] | None = None,
        keep: Sequence[str] = (),
    ) -> Sweep:
        files = SweepFiles()
        values = {name: files.texts(items) for name, items in self._fields.values(*fixed).items()}
        request = {**request, "definition": self._version_for(request), "values": values, "each": []}
        for name, given in each.items():
            varied = self._fields.each(name, given)
            if not varied:
                raise ValueError(f"each[{name!r}] has no values")
            choice = varied if isinstance(varied, dict) else {"values": files.texts(varied)}
            request["each"].append({"name": name, **choice})
        if rows is not None:
            is_catalogue = chosen or keep
            table, lines = self._fields.catalogue(rows, chosen or {}, keep) if is_catalogue else self._fields.rows(rows)
            request["rows"] = table | {"rows": [{"cells": files.texts(line)} for line in lines]}

        self._check_no_secret_varies([*each, *(chosen or ()), *request.get("rows", {}).get("columns", [])])
        change = submit_sweep(self._client._connection, request, files)
        info = change["sweep"]
        if info["definitionVersion"] != self.version and not info.get("newerVersion"):  # else the server has said so
            has = f"{info['name']} has version {info['definitionVersion']} of {self.name}"
            warn([f"{has}; to run it again with version {self.version}, add replace=True"])
        sweep = Sweep(self._client, info, change.get("where", ""))
        own = change["new"] + change["again"] + change["kept"]
        if own < info["counts"]["rows"]:  # it may have other rows
            sweep._refresh()
        is_selected = change.get("where") or change.get("rowsFollow")
        sweep._has_other_rows = not is_selected and own + change["replaced"] < info["counts"]["rows"]
        return sweep

    def _check_no_secret_varies(self, names: list[str]) -> None:
        """Behind a proxy, the server would refuse that only after an upload has stored the secrets."""
        secrets = {p["name"].lower() for p in self.definition.get("parameters") or [] if p.get("secret")}
        why = "a secret cannot vary, because the table would show it"
        for name in names:
            if name.strip().lower() in secrets:
                raise Refused(f"{name}: {why}", 400, "invalid", {name: why})

    def _version_for(self, request: Json) -> str:
        """Return the version of this object, unless a sweep with the name exists and is to keep its own."""
        if not request["replace"]:
            with contextlib.suppress(Refused):  # there is none; the submit reports other reasons
                self._client._connection.get(path("sweeps", request["name"]))
                return self._reference
        return f"{self.name}@{self.version}"

    def _warn_of_own_arguments(self, params: Mapping[str, object] | None, **own: object) -> None:
        passed = {name.lower() for name in params or {}}
        warn(
            f"{name}= is an argument of Consort; to set the parameter of {self.name}, write params={{{name!r}: ...}}"
            for name, value in own.items()
            if value is not None and value is not False and name in self._fields and name not in passed
        )

    def __reduce__(self) -> tuple[Any, ...]:
        return Code, (self._client, self._reference, self.definition)

    def __repr__(self) -> str:
        return printable(f"<code {self.name} {self.version}: {self.definition['title']}>")
