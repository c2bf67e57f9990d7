"""Compares docs/reference/python.md with the public names of the package."""

import concurrent.futures
import inspect
import re

import pytest
from conftest import REPOSITORY

import consort

PAGE = (REPOSITORY / "docs/reference/python.md").read_text()
SECTIONS = dict(re.findall(r"^## `(\w+)`\n(.*?)(?=^## )", PAGE, re.MULTILINE | re.DOTALL))


def written(name, function):
    """Return a function with its arguments and their defaults, as the page writes it."""
    signature = inspect.signature(function)
    arguments = [p.replace(annotation=p.empty) for p in signature.parameters.values() if p.name != "self"]
    return f"`{name}{inspect.Signature(arguments)}`".replace("'", '"')


def test_classes_and_functions():
    errors = re.findall(r"`(\w+)`", PAGE.split("\n## Errors\n")[1])
    assert set(consort.__all__) == set(SECTIONS) | set(errors) & set(consort.__all__)
    assert written("connect", consort.connect) in SECTIONS["connect"]


@pytest.mark.parametrize("name", [name for name in SECTIONS if name != "connect"])
def test_members(name):
    section = SECTIONS[name].replace("\n", " ")
    for member, value in inspect.getmembers(getattr(consort, name)):
        future = getattr(concurrent.futures.Future, member, None)
        if member.startswith("_") or value is future:
            continue
        wanted = written(member, value) if inspect.isfunction(value) else f"`{member}`"
        assert wanted in (SECTIONS["Job"] if future else section), f"the section {name} lacks {wanted}"
