"""Runs a notebook with the values of a job, and saves it with its outputs as executed.ipynb.

usage: run_notebook.py NOTEBOOK [FIELD=VARIABLE | FIELD:float ...]

A new cell after the cell of parameters sets the variables. Most have the name of their parameter or input.
FIELD=VARIABLE gives one another name. FIELD:float makes it a float also if its value is a whole number.
"""

import json
import os
import re
import sys
from typing import Any

import nbclient
import nbformat


def read_json(variable: str) -> dict[str, Any]:
    with open(os.environ[variable], encoding="utf-8") as file:
        return dict(json.load(file))


def find_parameters(cells: list[Any]) -> int:
    code = [(i, cell) for i, cell in enumerate(cells) if cell.cell_type == "code"]
    found = [i for i, cell in code if "parameters" in cell.metadata.get("tags", [])]
    found += [i for i, cell in code if re.match(r"(?i)\s*#\s*parameters\b", cell.source)]
    if not found:
        sys.exit('the notebook has no cell with the tag "parameters"')
    return found[0]


def main(path: str, *rules: str) -> None:
    values = read_json("CONSORT_PARAMS")
    for name, files in read_json("CONSORT_INPUTS").items():
        if files:
            values[name] = files[0]["path"] if len(files) == 1 else [file["path"] for file in files]
    for name, value in values.items():
        if f"{name}:float" in rules and value is not None:
            values[name] = [float(x) for x in value] if isinstance(value, list) else float(value)
    variables = dict(rule.split("=") for rule in rules if "=" in rule)
    lines = [f"{variables.get(name, name)} = {value!r}" for name, value in values.items()]
    if os.path.exists(os.environ.get("CONSORT_SECRETS", "")):  # their values must not be in the executed notebook
        read = "__import__('json').load(open(__import__('os').environ['CONSORT_SECRETS']))"
        lines += [f"{variables.get(name, name)} = {read}[{name!r}]" for name in read_json("CONSORT_SECRETS")]

    notebook = nbformat.read(path, as_version=4)
    for old in notebook.cells:
        if old.cell_type == "code":
            old.outputs, old.execution_count = [], None
    new = nbformat.v4.new_code_cell("\n".join(["# The values of this job", *lines]))
    if notebook.nbformat_minor < 5:
        new.pop("id", None)
    notebook.cells.insert(find_parameters(notebook.cells) + 1, new)
    try:
        nbclient.NotebookClient(notebook, kernel_name="python3", timeout=None).execute()
    except nbclient.exceptions.CellExecutionError as error:
        print(re.sub(r"\x1b\[[0-9;]*m", "", str(error)), file=sys.stderr)
        sys.exit(f"{error.ename}: {error.evalue}")
    finally:
        nbformat.write(notebook, "executed.ipynb")


if __name__ == "__main__":
    main(*sys.argv[1:])
