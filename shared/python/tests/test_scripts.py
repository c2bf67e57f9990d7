"""c.run, with the real program."""

import concurrent.futures
import datetime
import os
import re
import shutil
import signal
import ssl
import sys
import time
from pathlib import Path

import astropy.units as u
import nbformat
import numpy
import pandas
import pytest
from astropy.table import QTable
from astropy.time import Time
from conftest import MINUTES, REPOSITORY, SERVER, TOKEN
from test_manual import execute, result, run

import consort

PROGRAM = os.environ["CONSORT_PROGRAM"]
ECHO = 'printf "%s\\n" "$@" >out.txt'


@pytest.fixture(autouse=True)
def project(own_folders, tmp_path, monkeypatch):
    """A working directory, and the key that the site trusts."""
    shutil.copytree(os.environ["CONSORT_TEST_CONFIG"], tmp_path / "config", dirs_exist_ok=True)
    (tmp_path / "project").mkdir()
    monkeypatch.chdir(tmp_path / "project")
    script(ECHO)
    return tmp_path / "project"


@pytest.fixture
def gate(tmp_path):
    """The script runs until this file exists."""
    script(f"{ECHO}; echo '<svg/>' >trace.svg; echo begun; until [ -e {tmp_path}/gate ]; do sleep 0.1; done")
    yield tmp_path / "gate"
    (tmp_path / "gate").touch()


def script(text):
    Path("fit.sh").write_text(f"#!/bin/sh\n{text}\n")


def until(condition):
    while not condition():  # the fixture deadline ends this
        time.sleep(0.05)


def is_delivered():
    return Path("out.txt").exists() and not any(Path("../config/consort/undelivered").iterdir())


def outputs(folder):
    return sorted(path.read_text().splitlines() for path in Path(folder).glob("*/out.txt"))


def test_job(c, project, gate, monkeypatch):
    monkeypatch.setenv("CONSORT_SERVER", "not the client's")
    monkeypatch.setenv("CONSORT_TOKEN", "not-the-clients")
    words = ["--cores", 0.1 + 0.2, numpy.float32(0.1), numpy.arange(2), "a b,c:d", Path("x"), -1e-300]
    job = c.run("fit.sh", *words, memory=256 * u.MiB, duration=datetime.timedelta(hours=2), env={"A": 1}, site=None)
    assert repr(job).startswith("<fit.sh job ")
    assert (job.info["runLimitSeconds"], job.info["resources"]["memoryBytes"]) == (7200, 256 << 20)

    os.chdir("..")
    gate.touch()
    concurrent.futures.wait([job], MINUTES)
    wanted = ["--cores", "0.30000000000000004", "0.1", "0", "1", "a b,c:d", "x", "-1e-300"]
    assert (project / "out.txt").read_text().splitlines() == wanted

    (project / "out.txt").unlink()
    c.job(job.id).wait()
    assert not (project / "out.txt").exists(), "the files were delivered twice"

    os.chdir(project)
    script('cat "$1" >copy.txt')
    c.run("fit.sh", job["files"]["out.txt"], after=job, checkpoint=["*.h5", "*.pkl"]).wait()
    assert Path("copy.txt").read_text().splitlines() == wanted


def test_failure_and_withheld_files(c, capsys):
    Path("open.ipynb").write_text("mine")
    script("echo half >out.txt; echo theirs >open.ipynb; echo x >.state; echo diverged >&2; exit 3")
    job = c.run("fit.sh")
    with pytest.raises(consort.Failed, match="diverged"):
        job.result()
    assert (Path("out.txt").read_text(), Path("open.ipynb").read_text()) == ("half\n", "mine")
    assert "Not downloaded, because it is hidden: .state" in capsys.readouterr().err

    assert c.run(attach=job, fetch=".state").id == job.id
    assert Path(".state").exists()


def test_withheld_output_raises(c):
    script("echo 'SLOPE = 3' >params.py")
    job = c.run("fit.sh")
    for _ in range(2):
        with pytest.raises(consort.Incomplete, match="params.py"):
            job.wait()
    c.run(attach=job, fetch="params.py").wait()
    assert Path("params.py").exists()


def test_failed_delivery_is_repeated(c, gate):
    job = c.run("fit.sh", "a", dir="results")
    Path("results").write_text("in the way")
    gate.touch()
    with pytest.raises(consort.ConsortError, match="results"):
        job.wait()
    Path("results").unlink()
    job.wait()
    assert Path("results/out.txt").read_text() == "a\n"


def test_abort(c, gate):
    job = c.run("fit.sh", "a")
    until(job.log)
    job.abort()
    with pytest.raises(consort.Failed):
        job.wait()
    assert Path("out.txt").read_text() == "a\n"


def test_sweep_again(c, name):
    def scan(values, **options):
        return c.run("fit.sh", "{a}", name=name, each={"a": values}, **options)

    values = ["1,2", "lin:1:2:3", '-x "é"']
    Path("open.ipynb").write_text("first")
    first = scan(values).wait()
    assert repr(first).startswith("<fit.sh sweep ")
    assert outputs(name) == sorted([value] for value in values)

    Path("open.ipynb").write_text("saved again")
    with pytest.warns(consort.ConsortWarning, match="such rows stay"):
        table = scan(["1,2", "1..3"], only_failed=False).table()
    assert list(table["a"]) == ["1,2", "1..3"] and table["job"][0] == first.rows()[0]["job"]
    assert len(outputs(name)) == 4
    assert "up to date" in run(PROGRAM, "status").stdout

    shutil.rmtree(name)
    run(PROGRAM, "run", "--attach", name)
    assert len(outputs(name)) == 4

    script("true")
    with pytest.raises(consort.ConsortError, match=r"(?s)has changed: fit.sh.*only_failed, replace"):
        scan(values)


def test_output_of_a_trial_job_is_no_edit(c, name):
    def scan():
        return c.run("fit.sh", "{a}", name=name, each={"a": [1]}).wait()

    script("mkdir -p figs; echo $1 >figs/trace.txt")
    scan()
    c.run("fit.sh", 2).wait()
    with pytest.warns(consort.ConsortWarning, match="created without these files"):
        scan()

    Path("figs/trace.txt").write_text("edited")
    with pytest.raises(consort.ConsortError, match="has changed"):
        scan()


def test_retry_of_rows(c, name, tmp_path):
    Path("a,b.txt").write_text("data\n")
    script(f'test -e {tmp_path}/mended && cat "$1" >out.txt')
    sweep = c.run("fit.sh", "{f}", name=name, each={"f": [Path("a,b.txt").absolute()]})
    assert isinstance(sweep.exception(MINUTES), consort.Failed)
    (tmp_path / "mended").touch()
    c.sweep(name).retry().wait()
    assert outputs(name) == [["data"]]


@pytest.mark.parametrize("kind", [pandas.DataFrame, QTable])
def test_rows(c, name, kind):
    columns = {"t": ['#a, "b"'], "id": [2**62 + 1], "x": [0.1 + 0.2], "kept": ["007"]}
    if kind is QTable:
        columns["x"] *= u.deg
    table = c.run("fit.sh", "{t}", "{id}", "{x}", name=name, rows=kind(columns)).table()
    assert outputs(name) == [['#a, "b"', str(2**62 + 1), "0.30000000000000004"]]
    assert (table["kept"][0], table["x"].unit) == ("007", u.deg if kind is QTable else None)


def test_dry_run_with_more_values_than_a_command_line_holds(c, capsys):
    with pytest.warns(consort.ConsortWarning, match="matches no file"):
        each = {"a": numpy.linspace(7, 10, 8000)}
        assert c.run("fit.sh", "{a}", name="many", each=each, without="nothing", dry_run=True) is None
    assert "8000 rows" in capsys.readouterr().err


@pytest.mark.parametrize(
    "words, options, error, text",
    [
        ([], {"core": 8}, TypeError, "no option 'core'; did you mean 'cores'"),
        ([], {"token": "x"}, TypeError, "no option 'token'"),
        ([], {"cores": [1, 2]}, TypeError, "takes one value"),
        ([], {"abort_on_exit": True}, TypeError, "finally"),
        ([], {"with_": "absent"}, consort.ConsortError, "no such file"),
        ([], {"cores": "many"}, consort.ConsortError, "many"),
        ([3 * u.deg], {}, ValueError, "to_value"),
        ([Time(59000.5, format="mjd", scale="tdb")], {}, ValueError, "time scale"),
        ([None], {}, ValueError, "None"),
        (["{a}"], {"each": {"a": [1]}}, TypeError, "needs a name"),
        (["{a}"], {"name": "n", "each": {"a": [1, None]}}, consort.ConsortError, "no value in row 2"),
    ],
)
def test_mistakes(c, words, options, error, text):
    with pytest.raises(error, match=text):
        c.run("fit.sh", *words, **options)


def test_advice(c, monkeypatch, tmp_path):
    for path in ("fit.py", "scripts/fit.py"):
        with pytest.raises(KeyError, match="c.run"):
            c[path]

    old = tmp_path / "old"  # a program that does not know the command
    old.write_text(f"#!/bin/sh\nexec {PROGRAM} unknown\n")
    old.chmod(0o755)
    monkeypatch.setenv("PATH", "")
    for program, text in (("", "neither in PATH"), (old, "returned no result")):
        monkeypatch.setenv("CONSORT_PROGRAM", str(program))
        with pytest.raises(consort.ConsortError, match=f"(?s){text}.*{SERVER}/client/install.sh"):
            c.run("fit.sh")


def test_restart(gate):
    ended = run(sys.executable, "-c", "import consort; consort.connect().run('fit.sh', 'a')")
    assert "consort run --attach j" in ended.stderr
    gate.touch()
    consort.connect()
    until(is_delivered)


def test_interrupt_during_the_submission(proxy):
    def interrupt(answer):
        if answer.command == "POST" and answer.path.startswith("/rest/"):
            os.kill(os.getpid(), signal.SIGINT)

    proxy.change = interrupt
    before = signal.signal(signal.SIGINT, signal.default_int_handler)  # a shell's background job ignores the signal
    with pytest.raises(KeyboardInterrupt):
        consort.connect(proxy.url).run("fit.sh", "a")
    signal.signal(signal.SIGINT, before)
    until(is_delivered)


@pytest.fixture
def secure(proxy, tmp_path):
    """The proxy with a certificate of a private authority: its URL, and the authority's PEM file."""
    pem = str(tmp_path / "authority.pem")
    options = "-x509 -newkey ed25519 -nodes -subj /CN=test -addext subjectAltName=IP:127.0.0.1".split()
    run("openssl", "req", *options, "-keyout", pem + ".key", "-out", pem)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(pem, pem + ".key")
    proxy.socket = context.wrap_socket(proxy.socket, server_side=True)
    return proxy.url.replace("http:", "https:"), pem


def test_private_authority(proxy, secure, monkeypatch):
    url, pem = secure
    monkeypatch.setenv("REQUESTS_CA_BUNDLE", pem)
    consort.connect(url, token=TOKEN).run("fit.sh", dry_run=True)
    assert any(headers["User-Agent"].startswith("consort/") for _, _, headers in proxy.requests)


@pytest.mark.parametrize("form", ["PEM", "DER"])
def test_authority_is_remembered(secure, form):
    url, pem = secure
    with pytest.raises(consort.Unreachable, match="ca=FILE"):
        consort.connect(url, token=TOKEN)
    with pytest.raises(ValueError, match="contains no certificate"):
        consort.connect(url, token=TOKEN, ca=pem + ".key")

    run("openssl", "x509", "-in", pem, "-outform", form, "-out", pem + ".crt")
    consort.connect(url, token=TOKEN, ca=pem + ".crt").run("fit.sh", dry_run=True)
    os.remove(pem + ".crt")
    consort.connect(url, token=TOKEN).run("fit.sh", dry_run=True)
    run(PROGRAM, "job", "ls", "--server", url, "--token", TOKEN)  # the command line reads the same file


def test_example_notebook():
    text = (REPOSITORY / "docs/users/python-scripts.ipynb").read_text().replace("http://127.0.0.1:8080", SERVER)
    Path("python-scripts.ipynb").write_text(text)
    cells = execute(nbformat.reads(text, 4))
    assert "best a" in result(cells[3])["text/plain"]
    assert "Table length=4" in result(cells[4])["text/html"]
    assert len(list(Path("scan").glob("*/summary.txt"))) == 4


def test_running_job(proxy, c, gate):
    job = c.run("fit.sh", "a", memory="256MiB")
    until(job.log)
    assert {path: file["size"] for path, file in job.files().items()} == {"out.txt": 2, "trace.svg": 7}
    assert job.use()["requestedMemoryBytes"] == 256 << 20
    assert 'src="data:image/svg+xml;base64,' in job.snapshot("trace.svg")._repr_html_()
    with pytest.raises(consort.Refused, match="absent"):
        job.snapshot("absent")

    snapshot = job.snapshot(Path("out.txt"))
    assert [snapshot.save().name for _ in range(2)] == ["out.txt", "out-2.txt"]
    report = run(PROGRAM, "run", "--dry-run", "fit.sh").stderr
    assert re.search(f"Not uploaded.*snapshots-{job.id}", report), "a later job would get the snapshots"
    assert snapshot.bytes() == snapshot.save("new/name").read_bytes() == b"a\n"
    with pytest.raises(FileExistsError):
        snapshot.save("fit.sh")

    through_proxy = consort.connect(proxy.url).job(job.id)
    proxy.change = lambda answer: answer.answer_headers.add_header("Consort-Changed", "1")
    with pytest.warns(consort.ConsortWarning, match="inconsistent"):
        through_proxy.snapshot("out.txt")

    gate.touch()
    concurrent.futures.wait([job, through_proxy], MINUTES)
    with pytest.raises(consort.Refused) as refusal:
        job.files()
    assert refusal.value.status == 409


def test_ignored_files_need_a_decision(c, project):
    (project / ".gitignore").write_text("*.dat\n")
    (project / "a.dat").write_text("flux\n")
    with pytest.raises(consort.ConsortError, match=re.escape('with_ignored=["*.dat"]')):
        c.run("true")

    c.run("sh", "-c", "cat *.dat >out.txt", with_ignored=["*.dat"]).wait()
    assert (project / "out.txt").read_text() == "flux\n"
    c.run("sh", "-c", "test ! -e a.dat", no_ignored=True).wait()
