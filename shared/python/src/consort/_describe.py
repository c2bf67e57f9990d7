"""The signature and the help of a code, from its definition."""

from __future__ import annotations

import keyword
import textwrap
from inspect import Parameter, Signature
from typing import Any

from ._errors import printable
from ._http import Json
from ._request import Fields

# The arguments of the client itself. The form of a code has this list too, in codeform/python.go.
OWN_ARGUMENTS = ("name", "each", "rows", "params", "settings", "replace", "reuse", "allow_retracted")

_TYPES: dict[str, Any] = {"float": float, "double": float, "int": int, "long": int, "boolean": bool}


def _is_keyword_argument(name: str) -> bool:
    return name.isidentifier() and not keyword.iskeyword(name) and name not in OWN_ARGUMENTS


def _specs(fields: Fields) -> list[Json]:
    return fields.inputs + fields.parameters + [spec for spec in fields.resources if spec["min"] != spec["max"]]


def signature(fields: Fields, own: Signature, may_vary: bool) -> Signature:
    """Return the signature of a method, with the fields in place of its **values."""
    arguments = [_argument(spec, may_vary) for spec in _specs(fields) if _is_keyword_argument(spec["name"])]
    kept = [p.replace(annotation=Parameter.empty) for p in own.parameters.values() if p.kind == Parameter.KEYWORD_ONLY]
    return Signature(arguments + [p for p in kept if all(p.name != field.name for field in arguments)])


def _argument(spec: Json, may_vary: bool) -> Parameter:
    kind = _TYPES.get(spec["type"], str) if "type" in spec and not spec.get("arraysize") else Parameter.empty
    default = _default(spec)
    if default is None and spec.get("required") and not may_vary:
        default = Parameter.empty
    return Parameter(spec["name"], Parameter.KEYWORD_ONLY, default=default, annotation=kind)


def _default(spec: Json) -> Any:
    default = spec.get("default")
    if not isinstance(default, list):
        return default
    kind = str if spec.get("arraysize") else _TYPES.get(spec["type"], str)
    values = [text == "true" if kind is bool else kind(text) for text in default]
    return values[0] if len(values) == 1 else values


def help_text(definition: Json, fields: Fields) -> str:
    """Return a docstring in the style of NumPy."""
    lines = [f"{definition['title']} ({definition['name']} {definition['version']})", ""]
    lines += [*_wrap(definition.get("description", ""), ""), "", "Parameters", "----------"]
    for spec in _specs(fields):
        name = spec["name"] if _is_keyword_argument(spec["name"]) else f"params={{{spec['name']!r}: ...}}"
        lines += [f"{name} : {', '.join(_facts(spec))}", *_description(spec)]
    lines += ["", "Results", "-------"]
    for output in definition["outputs"] or []:
        lines += [f"{output['name']} : {output['content_type']}", *_description(output)]
    return printable("\n".join(lines))


def _facts(spec: Json) -> list[str]:
    facts = [spec["type"] + (f"[{spec['arraysize']}]" if spec.get("arraysize") else "") if "type" in spec else "file"]
    facts += spec.get("content_type", [])
    labels = {"xtype": "", "unit": "in ", "min": "at least ", "max": "at most ", "pattern": "like "}
    facts += [f"{label}{spec[key]}" for key, label in labels.items() if spec.get(key) not in (None, "")]
    if spec.get("options"):
        facts.append("one of " + " ".join(repr(option["value"]) for option in spec["options"]))
    if spec.get("multiplicity", "1") not in ("1", "0..1"):
        facts.append(f"a list of {spec['multiplicity']}")
    if _default(spec) is not None:
        return [*facts, f"default {_default(spec)!r}"]
    return [*facts, "required" if spec.get("required") else "optional"]


def _description(spec: Json) -> list[str]:
    return _wrap(spec.get("description") or spec.get("title", ""), "    ")


def _wrap(text: str, indent: str) -> list[str]:
    return [indent + line for paragraph in text.splitlines() for line in textwrap.wrap(paragraph, 110) or [""]]
