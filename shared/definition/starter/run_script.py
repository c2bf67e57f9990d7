"""Runs a Python script with the values of a job as its arguments.

usage: run_script.py SCRIPT [STYLE:FIELD:OPTION ...]

FIELD is a parameter or an input. OPTION is empty for a positional argument. The styles:

  value     --option=a, once for each value
  list      --option a b
  flag      --option, if the value is true, or as often as a number says
  switch    --option or --no-option
  required  a positional argument that is always there
  words     the values as they are, after all other arguments
  folder    no argument: OPTION is a folder that the script expects
"""

import json
import os
import re
import sys
from decimal import Decimal
from typing import Any


def read_json(variable: str) -> Any:
    with open(os.environ[variable], encoding="utf-8") as file:
        return json.load(file, parse_float=Decimal)


def texts(value: Any) -> Any:
    """Writes numbers without an exponent, because argparse takes -1e-05 for an option."""
    if isinstance(value, list):
        return [text for one in value for text in texts(one)]
    if value is None:
        return []
    return [format(value, "f") if isinstance(value, Decimal) else str(value)]


def option_words(style: str, option: str, value: Any) -> Any:
    if style == "flag":
        return [option] * int(value)
    if style == "switch":
        return [option if value else "--no-" + option[2:]]
    words = texts(value)
    if style == "value" or len(words) == 1:
        return [word for text in words for word in ([f"{option}={text}"] if text else [option, ""])]
    for text in words:
        if text.startswith("-") and not re.fullmatch(r"-(\d*\.?\d+( .*)?)?", text):
            sys.exit(f"the script would take the value {text!r} of {option} for an option")
    return [option, *words]


def main(script: str, *rules: str) -> None:
    values = read_json("CONSORT_PARAMS")
    for name, files in read_json("CONSORT_INPUTS").items():
        values[name] = [file["path"] for file in files or []]

    options: list[str] = []
    positional, rest, skipped = [], [], ""
    for style, field, option in (rule.split(":", 2) for rule in rules):
        words = texts(values.get(field))
        if style == "folder":
            os.makedirs(option, exist_ok=True)
        elif style == "words":
            rest += words
        elif option:
            options += option_words(style, option, values[field]) if words else []
        elif not words:
            skipped = field
        elif skipped and style != "required":
            sys.exit(f"{field} can only be set together with {skipped}, which comes before it")
        else:
            positional += words

    needs_mark = any(word.startswith("-") for word in positional) and not rest
    arguments = [*options, "--", *positional] if needs_mark else positional + options + rest
    os.execv(sys.executable, [sys.executable, "-B", script, *arguments])


if __name__ == "__main__":
    main(*sys.argv[1:])
