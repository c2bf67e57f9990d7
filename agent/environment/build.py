"""Builds the source archives of an installation without a network, for the running Python. install.sh installs them."""

from __future__ import annotations

import json
import os
import re
import subprocess
import sys
import zipfile
from pathlib import Path

BUILD_FAILED = 65
TMP = Path(__file__).resolve().parent
OFFLINE = ["--no-index", "--no-deps", "--no-cache-dir", "--disable-pip-version-check"]
INSTALL = ["-m", "pip", "install", "--quiet", "--no-compile", "--no-warn-script-location", *OFFLINE]

# Python looks in the script's directory first, where the job's copy of the project has the sources of the package.
FINDER = """\
import os
import sys
from importlib.machinery import PathFinder


class Finder:
    @staticmethod
    def find_spec(name, path=None, target=None):
        return PathFinder.find_spec(name, [os.path.dirname(__file__)]) if name in {names} else None


sys.meta_path.insert(0, Finder)
"""


def build_variables(venv: Path) -> dict[str, str]:
    """Let a build find the locked compilers, and the libraries of the environment."""
    prefix = sys.prefix
    return {
        **os.environ,
        "PATH": f"{venv}/bin:{TMP}/compilers/bin:{prefix}/bin:{os.environ['PATH']}",
        "CC": "gcc",
        "CXX": "g++",
        "FC": "gfortran",
        "CPATH": f"{prefix}/include",
        "LIBRARY_PATH": f"{prefix}/lib",
        "LDFLAGS": f"-L{prefix}/lib -Wl,-rpath,{prefix}/lib -Wl,-rpath-link,{prefix}/lib",
        "LD_RUN_PATH": f"{prefix}/lib",
        "PKG_CONFIG_PATH": f"{prefix}/lib/pkgconfig:{prefix}/share/pkgconfig",
        "CMAKE_PREFIX_PATH": prefix,
        "CONDA_PREFIX": prefix,
        "PIP_NO_INDEX": "1",
    }


def first_error(log: str) -> str:
    """Return the compiler's first error, or else the last exception of the build script."""
    lines = [line.strip() for line in log.splitlines()]
    of_compiler = [line for line in lines if re.search(r":\d+: (fatal )?error:|^Error:|cannot find -l", line)]
    of_script = [line for line in lines if re.match(r"\w+Error:|error: (?!subprocess|metadata|failed-)", line)]
    return (of_compiler[:1] + of_script[-1:] + ["the log has the messages of the build"])[0]


def build(name: str, archive: str, variables: dict[str, str], wheels: Path) -> Path:
    """Return the wheel of an archive. Each archive has its own build requirements, which no job sees."""
    venv = TMP / "venvs" / name
    python = str(venv / "bin" / "python")
    subprocess.run([sys.executable, "-m", "venv", str(venv)], check=True)
    requirements = sorted(map(str, (TMP / "requirements" / name).glob("*.whl")))
    if requirements:
        subprocess.run([python, *INSTALL, *requirements], check=True)

    print(f"consort: building {archive}", flush=True)
    command = [python, "-m", "pip", "wheel", "--no-build-isolation", "--use-pep517", *OFFLINE]
    result = subprocess.run(
        [*command, "--wheel-dir", str(wheels), str(TMP / "files" / archive)],
        env={**build_variables(venv), **variables},
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        errors="replace",
        check=False,
    )
    print(result.stdout, flush=True)
    if result.returncode != 0:
        print(f"cannot build {archive}: {first_error(result.stdout)}")
        was_killed = result.returncode < 0 or "Killed signal" in result.stdout
        sys.exit(1 if was_killed else BUILD_FAILED)
    return next(wheels.glob("*.whl"))


def compiled_names(wheel: Path) -> set[str]:
    """Return the top-level modules and packages that contain compiled code."""
    with zipfile.ZipFile(wheel) as files:
        return {re.split(r"[/.]", path)[0] for path in files.namelist() if path.endswith(".so")}


def main() -> None:
    for entry in json.loads((TMP / "builds.json").read_text()):
        wheels = TMP / "wheels" / entry["layer"]
        wheel = build(entry["name"], entry["file"], entry["variables"], wheels)
        compiled = compiled_names(wheel)
        if entry["isOwn"] and compiled:
            more = wheels / "more"  # for the layer's site-packages
            more.mkdir()
            finder = "_consort_compiled_" + re.sub(r"\W", "_", entry["name"])
            (more / f"{finder}.py").write_text(FINDER.format(names=sorted(compiled)))
            (more / f"{finder}.pth").write_text(f"import {finder}\n")


if __name__ == "__main__":
    main()
