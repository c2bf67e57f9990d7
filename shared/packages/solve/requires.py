"""Asks a build backend what else it needs to build a wheel (PEP 517).

Arguments: the source directory, the file for the answer, the backend, and the entries of backend-path.
"""

import importlib
import os
import sys


def main(source: str, answer: str, backend_name: str, *paths: str) -> None:
    os.chdir(source)
    sys.path[:1] = [os.path.abspath(path) for path in paths]
    module, _, attributes = backend_name.partition(":")
    backend = importlib.import_module(module)
    for name in filter(None, attributes.split(".")):
        backend = getattr(backend, name)

    hook = getattr(backend, "get_requires_for_build_wheel", None)
    requirements = hook(None) if hook else []
    with open(answer, "w", encoding="utf-8") as file:
        file.writelines(f"{line}\n" for line in requirements)


if __name__ == "__main__":
    main(*sys.argv[1:])
