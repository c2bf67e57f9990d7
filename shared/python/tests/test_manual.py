"""Runs the notebook and the Python recipes of the manual, and installs the package in both ways."""

import os
import random
import re
import shutil
import subprocess
import sys
from pathlib import Path

import nbclient
import nbformat
import pytest
import requests
from conftest import MINUTES, REPOSITORY, SERVER, SUNSPOTS, Forward, Proxy, recipe
from traitlets.config import Config

import consort

ROWS = int(os.environ.get("CONSORT_NOTEBOOK_ROWS", "3"))  # the notebook has 200


def run(*argv, **environment):
    done = subprocess.run(argv, env={**os.environ, **environment}, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr
    return done


def execute(notebook):
    config = Config(KernelManager={"transport": "ipc", "ip": "kernel"})  # other tests could take its free ports
    nbclient.NotebookClient(notebook, config=config, startup_timeout=MINUTES, iopub_timeout=MINUTES).execute()
    return [cell.outputs for cell in notebook.cells if cell.cell_type == "code"]


def result(outputs):
    [found] = [output.data for output in outputs if output.output_type == "execute_result"]
    return found


def test_notebook(c, tmp_path, monkeypatch):
    """The kernel has no package consort: the notebook installs it from the server."""
    text = (REPOSITORY / "docs/users/python.ipynb").read_text().replace("http://127.0.0.1:8080", SERVER)
    whole, short = "log:2:64:200", f"log:2:64:{ROWS}"
    assert text.count(whole) == 1
    notebook = nbformat.reads(text.replace(whole, short), 4)
    cells = [cell for cell in notebook.cells if cell.cell_type == "code"]
    assert len(cells[0].source.splitlines()) <= 5
    assert cells[0].source + "\n" == recipe("From nothing to a table").replace(whole, short)

    shutil.copytree(SUNSPOTS.parent, "examples/periodogram")
    Path("packages").mkdir()
    monkeypatch.setenv("PYTHONPATH", str(tmp_path / "packages"))
    monkeypatch.setenv("PIP_TARGET", str(tmp_path / "packages"))
    monkeypatch.setenv("PIP_NO_DEPS", "1")
    cells[0].source = cells[0].source.replace(" astropy", "")  # the machine has it, and tests use no network
    completions = """
from IPython.core.completer import provisionalcompleter
with provisionalcompleter():
    for typed in ['c["per', 'job["cle', 'code(overs']:
        print(*[found.text for found in get_ipython().Completer.completions(typed, len(typed))])
"""
    notebook.cells.append(nbformat.v4.new_code_cell(completions))
    outputs = execute(notebook)

    table = c.sweep("periods").table()
    assert len(table) == ROWS and all(table["period"] > 0)
    assert f"Table length={ROWS}" in result(outputs[0])["text/html"]
    shown = "\n".join(output.get("data", {}).get("text/html", "") for cell in outputs[1:] for output in cell)
    assert f'<progress value="{ROWS}" max="{ROWS}">' in shown
    assert re.search(r"periodogram job j\w+</a> <b>COMPLETED</b>", shown), "the state of the job was not updated"
    assert 'src="data:image/svg+xml;base64,' in shown
    assert set("".join(output.text for output in outputs[-1]).split()) >= {"periodogram", "cleaned", "oversampling="}

    again = cells[0].source.partition("\n")[2] + "['job'].tolist()"  # in a new kernel, without pip
    [found] = execute(nbformat.v4.new_notebook(cells=[nbformat.v4.new_code_cell(again)]))
    assert re.findall(r"j\w+", result(found)["text/plain"]) == list(table["job"])


def test_install_from_git_and_use_with_requests_only(tmp_path):
    shutil.copytree(REPOSITORY / "shared/python", "clone/shared/python")
    for arguments in ("init -q", "add .", "-c user.name=test -c user.email=test@example.org commit -q -m all"):
        run("git", "-C", "clone", *arguments.split())
    source = f"git+file://{tmp_path}/clone#subdirectory=shared/python"
    run(sys.executable, "-m", "pip", "install", "--no-build-isolation", "--no-deps", "--target", "packages", source)

    files = {path.name for path in (REPOSITORY / "shared/python/src/consort").glob("*.*")}
    assert {path.name for path in Path("packages/consort").glob("*.*")} == files
    program = """
import sys
sys.modules.update(astropy=None, numpy=None, tqdm=None)  # importing them fails
import consort
sweep = consort.connect()["probe"].sweep(name="plain", each={"text": ["a"]})
print(sweep.save("plain.csv").read_text(), sweep.job("a")["answer"].text())
try:
    sweep.table()
except ImportError as error:
    print(error)
"""
    out = run(sys.executable, "-c", program, PYTHONPATH="packages").stdout
    assert "a,a,COMPLETED" in out and "done\na\n" in out and "pip install astropy" in out


def test_wheel_needs_no_login():
    command = requests.get(SERVER + "/python").text
    assert command.strip() in recipe("From nothing to a table")
    other = requests.get(SERVER + "/python/consort_client-0.1-py3-none-any.whl")
    assert other.status_code == 404 and command.strip() in other.text


def test_address_of_a_released_wheel_and_upgrade():
    install = [sys.executable, "-m", "pip", "install", "--no-deps", "--upgrade", "--target", "packages"]
    program = "import consort; print(consort.connect()['probe'](text='ran')['answer'].text(), consort.__file__)"
    current = requests.get(SERVER + "/python").text.split()[-1]
    for address in (SERVER + "/python/consort_client-1.7-py3-none-any.whl", current):
        version = address.split("-")[-4]
        assert f"-{version}" in run(*install, address).stdout.split("Successfully installed")[1]
        out = run(sys.executable, "-c", program, PYTHONPATH="packages").stdout
        assert "ran" in out and "packages/consort" in out


def test_older_server_names_its_package(proxy: Proxy) -> None:
    wheel = "/python/consort_client-1.7-py3-none-any.whl"

    def as_older_server(answer: Forward) -> None:
        if answer.path == "/api/v1/version":
            answer.body = b'{"version": "ebcfe110"}'
        elif answer.path == "/python":
            answer.body = f"pip install http://inner.example{wheel}\n".encode()

    proxy.change = as_older_server
    with pytest.raises(consort.ConsortError, match="'ebcfe110', which is too old") as refusal:
        consort.connect(proxy.url)
    assert [target for _, target, _ in proxy.requests] == ["/api/v1/version", "/python"]

    command = str(refusal.value).splitlines()[-1].split()
    assert command == ["pip", "install", proxy.url + wheel]
    run(sys.executable, "-m", "venv", "--without-pip", "own")
    pip = [sys.executable, "-m", "pip", "--python", "own/bin/python"]
    run(*pip, "install", "--no-deps", requests.get(SERVER + "/python").text.split()[-1])
    assert "Successfully installed consort-client-1.7" in run(*pip, *command[1:], "--no-deps").stdout.replace("_", "-")


def test_level_is_checked_once(proxy: Proxy) -> None:
    assert "probe" in list(consort.connect(proxy.url))
    assert [target for _, target, _ in proxy.requests].count("/api/v1/version") == 1


def test_pyvo():
    shutil.copytree(SUNSPOTS.parent, "examples/periodogram")
    Path("netrc").write_text("default login anonymous password guest\n")
    done = run(sys.executable, "-c", recipe("pyvo"), NETRC="netrc")
    assert done.stderr == ""
    assert all(word in done.stdout for word in ("cycle", "best period", "frequency")), done.stdout


def test_snakemake(c):
    Path("Snakefile").write_text(recipe("Loops and conditions", "chains.md"))
    Path("data").mkdir()
    shutil.copy(SUNSPOTS, "data")
    noise = random.Random(1)
    Path("data/noise.csv").write_text("time,flux\n" + "".join(f"{t},{noise.random()}\n" for t in range(100)))

    run(sys.executable, "-m", "snakemake", "--cores", "2")
    assert sorted(path.name for path in Path("out").iterdir()) == ["noise.json", "sunspots.json", "sunspots.svg"]
    assert "<svg" in Path("out/sunspots.svg").read_text()
    assert [c.sweep(f"sunspots-{n}").phase for n in (1, 2, 4)] == ["COMPLETED"] * 3, "the loop has not repeated"
