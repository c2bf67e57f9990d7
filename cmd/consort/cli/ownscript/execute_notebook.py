"""Executes the notebook NAME.ipynb in its directory, and saves it with its outputs as NAME.executed.ipynb."""

import asyncio
import importlib.util
import os
import re
import signal
import subprocess
import sys
import tempfile
from typing import Any, NoReturn


def fail(message: str) -> NoReturn:
    """Ends the job, and makes the message its reason."""
    with open(os.environ.get("CONSORT_ERROR_FILE", os.devnull), "w", encoding="utf-8") as file:
        file.write(message)
    sys.exit(message)


def require(module: str) -> None:
    if importlib.util.find_spec(module) is None:
        fail(
            f"A notebook needs the package {module}, which the job's Python lacks. List the notebook's dependencies in "
            "requirements.txt or environment.yml, or add --packages current; Consort then adds nbclient and ipykernel."
        )


def choose_kernel(manager: Any, metadata: Any, scratch: str) -> None:
    recorded = metadata.get("kernelspec", {})
    language = metadata.get("language_info", {}).get("name") or recorded.get("language") or "python"
    if language.lower().startswith("python"):
        require("ipykernel")
        manager.kernel_spec_manager.kernel_dirs = []  # leaves the kernel of this Python
        manager.kernel_name = "python3"
        if len(os.fsencode(scratch)) < 90:  # the path of a socket is limited
            manager.transport = "ipc"  # other jobs on the node could take a TCP port, or listen to it
            manager.ip = os.path.join(scratch, "kernel")
        return

    installed = manager.kernel_spec_manager.get_all_specs()
    spellings = {language.lower(), recorded.get("language", language).lower()}
    names = sorted(name for name, kernel in installed.items() if kernel["spec"]["language"].lower() in spellings)
    if not names:
        fail(
            f"The job has no Jupyter kernel for the language {language}. "
            "Add the kernel's package to environment.yml, such as r-irkernel for R."
        )
    manager.kernel_name = recorded["name"] if recorded.get("name") in names else names[0]


def show(message: Any) -> None:
    content = message["content"]
    if message["msg_type"] == "stream":
        print(content["text"], end="", file=sys.stderr if content["name"] == "stderr" else sys.stdout, flush=True)
    elif message["msg_type"] == "error":
        print(re.sub(r"\x1b\[[0-9;]*m", "", "\n".join(content["traceback"])), file=sys.stderr, flush=True)


def signals_reach_kernel() -> bool:
    """The kernel has its own process group, but Consort's first process in a container signals all processes."""
    try:
        with open("/proc/1/environ", "rb") as file:
            return b"CONSORT_LIFELINE=" in file.read()
    except OSError:
        return False


def forward_interrupt(client: Any) -> None:
    """Makes SIGINT interrupt the cell once. nbclient's own handler would kill the kernel while the cell saves."""
    sent: list[Any] = []

    def interrupt() -> None:
        if not sent and not signals_reach_kernel():
            sent.append(asyncio.ensure_future(client.km.interrupt_kernel()))

    def replace_handler(**_: Any) -> None:
        asyncio.get_running_loop().add_signal_handler(signal.SIGINT, interrupt)

    client.on_cell_start = replace_handler


def execute(path: str, scratch: str) -> None:
    import nbclient
    import nbformat

    notebook = nbformat.read(path, as_version=4)
    for cell in notebook.cells:
        if cell.cell_type == "code":  # after a failure, the later cells must not show old results
            cell.outputs = []
            cell.execution_count = None

    client = nbclient.NotebookClient(notebook, timeout=None, startup_timeout=600, record_timing=False)
    client.km = client.create_kernel_manager()
    choose_kernel(client.km, notebook.metadata, scratch)
    record = client.process_message

    def show_and_record(message: Any, *place: Any) -> Any:
        # begin sys.exit: IPython treats the call as a mistake, with a traceback and a warning
        content = message["content"]
        if content.get("ename") == "SystemExit":
            return None
        if content.get("name") == "stderr":
            content["text"] = re.sub(r".*UserWarning: To exit: use 'exit'.*\n.*\n", "", content["text"])
            if not content["text"]:
                return None
        # end sys.exit
        show(message)
        return record(message, *place)

    client.process_message = show_and_record
    forward_interrupt(client)

    # The kernel's own streams repeat what subprocesses of cells print, so they only matter after a crash.
    with tempfile.TemporaryFile() as log:
        try:
            client.execute(stdout=log, stderr=subprocess.STDOUT)
        except nbclient.exceptions.CellExecutionError as error:
            # begin sys.exit: the kernel reports the argument only as a text
            if error.ename == "SystemExit":
                if error.evalue in ("", "None", "False"):
                    sys.exit(0)
                if re.fullmatch(r"-?[0-9]+", error.evalue):
                    sys.exit(int(error.evalue))
                fail(error.evalue)
            # end sys.exit
            if error.ename == "KeyboardInterrupt":
                fail("The notebook was interrupted.")
            fail(f"{error.ename}: {error.evalue}")
        except AssertionError:  # after a signal, nbclient stops the kernel twice
            fail("The notebook was interrupted.")
        except RuntimeError as error:
            log.seek(max(0, log.seek(0, os.SEEK_END) - 10_000))
            sys.stderr.write(log.read().decode(errors="replace"))
            fail(f"The kernel of the notebook has stopped: {error}")
        finally:
            save(nbformat.writes(notebook), os.path.splitext(path)[0] + ".executed.ipynb")


def save(text: str, path: str) -> None:
    # Warnings name a cell by a temporary path, which would make the results of two runs differ.
    text = re.sub(re.escape(tempfile.gettempdir()) + r"/ipykernel_\d+/", "ipykernel/", text)
    with open(path, "w", encoding="utf-8") as file:
        print(text, file=file)


def main(path: str) -> None:
    require("nbclient")
    os.chdir(os.path.dirname(path) or ".")
    os.environ["PWD"] = os.getcwd()
    os.environ.setdefault("PYDEVD_DISABLE_FILE_VALIDATION", "1")  # ipykernel's debugger warns of frozen modules

    with tempfile.TemporaryDirectory() as scratch:
        os.environ["JUPYTER_RUNTIME_DIR"] = scratch
        if not os.path.isdir(os.path.expanduser("~/.ipython")):  # new files in the home directory count as results
            os.environ.setdefault("IPYTHONDIR", scratch)
        execute(os.path.basename(path), scratch)


if __name__ == "__main__":
    main(sys.argv[1])
