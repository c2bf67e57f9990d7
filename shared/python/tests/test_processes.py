"""Forks, pools of processes and pickles."""

import concurrent.futures
import contextlib
import multiprocessing
import os
import pickle
import subprocess
import sys
import threading

import pytest
from conftest import MINUTES, SERVER, TOKEN

import consort

# Python 3.12 warns of each fork in a program with threads.
pytestmark = pytest.mark.filterwarnings("ignore:.*fork:DeprecationWarning")
FORK = multiprocessing.get_context("fork")


def in_child(work):
    child = FORK.Process(target=work, daemon=True)
    child.start()
    child.join(MINUTES)
    status = child.exitcode
    child.kill()
    assert status == 0, "the child has failed or hangs"


def start(code, text):
    return code(text=text)


def read(result):
    return result.text()


def refuse(code):
    code(seconds="long")


def test_children_and_parent_have_their_own_connections(c):
    jobs = [c["probe"](text=str(n)).wait() for n in range(4)]
    together = FORK.Barrier(len(jobs) + 1)

    def read_often(n):
        together.wait(MINUTES)
        assert {jobs[n].info["id"] for _ in range(50)} == {jobs[n].id}
        assert str(n) in jobs[n]["answer"].text()

    children = [FORK.Process(target=read_often, args=(n,), daemon=True) for n in range(len(jobs))]
    for child in children:
        child.start()
    read_often(0)
    for child in children:
        child.join(MINUTES)
    assert [child.exitcode for child in children] == [0] * len(jobs)
    assert "after" in c["probe"](text="after")["answer"].text()


def test_fork_while_a_thread_holds_the_locks(c, endless):
    holds, may_end = threading.Event(), threading.Event()
    called = []
    endless.add_done_callback(called.append)

    def hold():
        with contextlib.ExitStack() as locks:
            for lock in (endless._lock, endless._condition, c._watcher._lock, c._connection._nodes._searching):
                locks.enter_context(lock)
            holds.set()
            may_end.wait()

    def work():
        assert threading.active_count() == 1, "the child polls jobs that it has not asked for"
        assert not c._connection._nodes.leave(c.server)
        new = c["probe"](text="child")
        consort.connect().job(endless.id).abort()  # so that only the child's watcher can notice it
        assert not concurrent.futures.wait([new, endless], MINUTES).not_done
        assert isinstance(endless.exception(), consort.Failed) and not called

    threading.Thread(target=hold).start()
    holds.wait()
    try:
        in_child(work)
    finally:
        may_end.set()
    assert isinstance(endless.exception(MINUTES), consort.Failed)


@pytest.mark.parametrize("method", ["fork", "spawn", "forkserver"])
def test_workers_take_and_return_objects(method, monkeypatch):
    monkeypatch.setenv("CONSORT_TOKEN", "not-the-token")
    code = consort.connect(token=TOKEN)["probe"]
    with multiprocessing.get_context(method).Pool(2) as pool:
        jobs = pool.starmap(start, [(code, f"text {n}") for n in range(3)])
        assert not concurrent.futures.wait(jobs, MINUTES).not_done
        assert all(job._client is code._client for job in jobs)
        texts = pool.map(read, [job["answer"] for job in jobs])
        assert [f"text {n}" in text for n, text in enumerate(texts)] == [True] * 3
        with pytest.raises(consort.Refused) as refusal:
            pool.apply(refuse, [code])
    assert refusal.value.status == 400 and "seconds" in refusal.value.errors


def test_pickles(c, name):
    code = c["probe"]
    code.sweep(name=name, each={"text": ["a", "b"]}).wait()
    with pytest.warns(consort.ConsortWarning, match="1 row that this submission does not include"):
        sweep = pickle.loads(pickle.dumps(code.sweep))(name=name, each={"text": ["b"]})
    job = sweep.job("b")
    data = pickle.dumps((c, c.credentials, code, sweep, sweep["answer"], job, job["answer"]))
    assert TOKEN.encode() not in data

    client, credentials, code, sweep, of_rows, job, result = pickle.loads(data)
    assert client is c and credentials.all() == c.credentials.all() and code.__doc__ == c["probe"].__doc__
    assert sweep.done() and [row["name"] for row in sweep.rows()] == ["b"] and list(of_rows.save("out")) == ["b"]
    assert job.done() and job.result() is job and result.job is job and "b" in result.text()


def test_pickle_in_another_program(c):
    data = pickle.dumps(c["probe"](text="kept"))
    program = """
import os, pickle, sys, consort
job = pickle.load(sys.stdin.buffer)
try:
    job.info
except consort.LoginError as error:
    print(error)
    consort.connect(token=os.environ["GIVEN"])
print(job["answer"].text())
"""
    others = {name: value for name, value in os.environ.items() if name != "CONSORT_TOKEN"}
    for variable in ("CONSORT_TOKEN", "GIVEN"):
        environment = {**others, variable: TOKEN}
        out = subprocess.check_output([sys.executable, "-c", program], input=data, env=environment).decode()
        assert "kept" in out and (f"call consort.connect({SERVER!r})" in out) == (variable == "GIVEN")


@pytest.mark.parametrize(
    "error",
    [
        consort.Failed("it failed", "j1", "ERROR", "no stars", "the log"),
        consort.Refused("no", 400, "invalid", {"x": "wrong"}),
        consort.Unreachable("silent"),
        consort.LoginError("who?"),
        consort.Damaged("short"),
    ],
)
def test_errors_can_be_pickled(error):
    copy = pickle.loads(pickle.dumps(error))
    assert (type(copy), str(copy), vars(copy)) == (type(error), str(error), vars(error))
