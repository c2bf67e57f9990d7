"""Calls the program consort, which selects, locks, signs and delivers the files of scripts.

The other side is cmd/consort/cli/run_python.go.
"""

from __future__ import annotations

import contextlib
import json
import keyword
import os
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path

from ._errors import ConsortError, Incomplete, LoginError, Refused, Unreachable, printable, suggestion
from ._http import Connection, Json

WARNING = "Warning: "

_COMMAND = "__python-run"
_LONGEST_RETRY = 86400  # seconds; JSON has no infinity


class NotYet(ConsortError):
    """The files of a job are not at the server yet."""


def show(line: str) -> None:
    print(printable(line), file=sys.stderr, flush=True)


def call(connection: Connection, request: Json, directory: str, say: Callable[[str], None]) -> Json:
    """Run the program in a directory, pass each of its messages to `say`, and return its answer."""
    program = _find(connection.server)
    login = {
        "server": connection.server,
        "token": connection.current_token(),
        "own": connection.is_own,
        "authorities": connection.authorities(),
        "retrySeconds": min(connection.retry_for, _LONGEST_RETRY),
    }
    data = json.dumps(request | login, ensure_ascii=False).encode()
    status, output = _execute(program, data, directory, say)

    try:
        answer: Json = json.loads(output)
    except ValueError:
        problem = f"{program} exited with status {status} and returned no result"
        raise ConsortError(f"{problem}. {_how_to_install(connection.server)}") from None
    if "error" in answer:
        raise _error(request, answer)
    return answer


def _find(server: str) -> str:
    """Return the path of the program. The PATH of a kernel often lacks the folder that the installer uses."""
    if chosen := os.environ.get("CONSORT_PROGRAM"):
        found = shutil.which(os.path.expanduser(chosen))
        problem = f"CONSORT_PROGRAM is {chosen}, which is not a program"
    else:
        folders = [*os.get_exec_path(), str(Path.home() / ".local" / "bin")]
        found = shutil.which("consort", path=os.pathsep.join(folders))
        problem = "it is neither in PATH nor in ~/.local/bin"

    if not found:
        raise ConsortError(f"scripts need the program consort, but {problem}. {_how_to_install(server)}")
    return os.path.abspath(found)


def _how_to_install(server: str) -> str:
    ways = f"Download the program from {server}/programs"
    if sys.platform != "win32":
        ways += f", or run:\n  curl -fsS {server}/client/install.sh | sh"
    return ways + "\nTo use a program in another folder, set CONSORT_PROGRAM to its path."


def _execute(program: str, data: bytes, directory: str, say: Callable[[str], None]) -> tuple[int, bytes]:
    with tempfile.TemporaryFile() as output:
        process = subprocess.Popen(
            [program, _COMMAND],
            cwd=directory,
            stdin=subprocess.PIPE,
            stdout=output,
            stderr=subprocess.PIPE,
            start_new_session=True,  # Jupyter sends its signals to the kernel's whole process group
        )
        assert process.stdin and process.stderr
        try:
            with contextlib.suppress(OSError), process.stdin:  # its answer says why it has ended
                process.stdin.write(data)
            for line in process.stderr:
                say(line.decode(errors="replace").rstrip())
        except BaseException:
            process.terminate()
            raise
        finally:
            process.stderr.close()
            process.wait()

        output.seek(0)
        return process.returncode, output.read()


def option_of(name: str) -> str:
    return name.removesuffix("_").replace("_", "-")


def _keyword_of(option: str) -> str:
    return option + "_" if keyword.iskeyword(option) else option.replace("-", "_")


def _error(request: Json, answer: Json) -> Exception:
    known = answer["options"]
    for option in request["options"]:
        if option not in known:
            name = _keyword_of(option)
            return TypeError(
                f"run() has no option {name!r}; {suggestion(name, map(_keyword_of, known), most=len(known))}\n"
                f'An argument of the script is written as in a shell: run(SCRIPT, "--{option}", VALUE)'
            )

    message = answer["error"]
    named = [option for option in known if re.search(rf"--{option}(?![\w-])", message)]
    if named:
        message += "\nIn Python, these options are keywords of run(): " + ", ".join(map(_keyword_of, named))

    kinds: dict[str, type[Exception]] = {
        "later": NotYet,
        "usage": TypeError,
        "unreachable": Unreachable,
        "incomplete": Incomplete,
    }
    if answer.get("kind") in kinds:
        return kinds[answer["kind"]](message)
    problem = answer.get("problem")
    if not problem:
        return ConsortError(message)
    if problem["status"] == 401:
        return LoginError(message)
    errors = {error["name"]: error["message"] for error in problem.get("errors") or []}
    return Refused(message, problem["status"], problem.get("code", ""), errors)
