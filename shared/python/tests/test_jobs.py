import concurrent.futures
import datetime
import inspect
import math
import os
import pydoc
import signal
import struct
import subprocess
import sys
import threading
from pathlib import Path

import pytest
from conftest import MINUTES, SUNSPOTS

import consort


def test_chain(c):
    job = c["periodogram"](series=SUNSPOTS, max_period=50)
    fold = c["fold"](series=job["cleaned"], period=11.0)

    assert len(fold["folded"].table()) == 309
    assert fold.info["inputs"][0]["fromJob"] == job.id
    table = job["periodogram"].table()
    assert table["period"].unit == "yr" and table["period"].max() == 50
    assert job.values["period"] == pytest.approx(11, abs=0.2) and job.units["period"] == "yr"
    assert job["peak"].table()["period"][0] == job.values["period"]
    assert len(job["cleaned"].table()) == 309
    assert "best period" in job["result"].text()
    assert job["summary"].url.endswith(f"{job.id}/results/summary")
    assert job["plot"].save(".") == Path("periodogram.svg")
    assert job["plot"].save("new/p.svg").read_bytes() == job["plot"].bytes()
    assert c.job(job.url).id == c.job(job["plot"].url).id == job.id
    with pytest.raises(KeyError, match="did you mean 'cleaned'"):
        job["clean"]


def test_public_result(c, monkeypatch, capsys):
    allowed = {"publicResults": True}
    operator = consort.connect(token=os.environ["CONSORT_OPERATOR_TOKEN"])
    operator._connection.send("PATCH", "/api/v1/groups/users", lambda answer: answer.content, json=allowed)
    first = c["periodogram"](series=SUNSPOTS, max_period=50)
    job = c["fold"](series=first["cleaned"], period=11.0)

    monkeypatch.setattr("builtins.input", lambda question: "n")
    with pytest.raises(consort.ConsortError, match="not confirmed"):
        job.make_public()
    assert f"private file  consort:{first.id}/cleaned" in capsys.readouterr().err

    identifier = job.make_public(author="A. Lovelace", files=f"consort:{first.id}/cleaned", yes=True)
    assert identifier.endswith(f"/id/job/{job.id}")
    assert c.job(identifier).id == job.id
    assert f"PUBLIC FILE   consort:{first.id}/cleaned" in capsys.readouterr().err
    with pytest.raises(consort.Refused, match="part of a public result"):
        first.delete()
    job.withdraw()
    first.delete()


def test_save_with_provenance(c):
    job = c["probe"]()
    name = f"{job.id}.prov.json"
    for _ in range(2):
        job["answer"].save("out/", provenance=True)
    assert job.info["results"][0]["sha256"] in Path("out", name).read_text()

    Path("out", name).write_text("mine")
    with pytest.raises(FileExistsError, match="prov.json .*replace=True"):
        job["answer"].save("out/", provenance=True)
    assert Path("out", name).read_text() == "mine"

    assert job["answer"].save(name, provenance=True, replace=True).read_bytes() == job["answer"].bytes()
    assert job.id in Path(f"{job.id}.prov-2.json").read_text()


def test_chain_needs_no_wait(c, endless):
    second = c["probe"](input=endless)
    assert second.phase == "QUEUED" and endless.id in repr(second)
    endless.abort()
    with pytest.raises(consort.Failed, match=endless.id):
        second.wait()


def test_returned_values(c):
    values = c["kinds"]().values
    assert math.isnan(values.pop("chi2"))
    assert values == {"flux": 2.5, "n": 9007199254740993, "good": True, "kind": "NaN", "none": None}


def test_settings_and_resources(c):
    settings = {"runid": "mine", "EXECUTIONDURATION": datetime.timedelta(minutes=5), "PRIORITY": -3}
    info = c["probe"](resource_memory="32 MiB", settings=settings).info
    got = info["runId"], info["runLimitSeconds"], info["priority"], info["resources"]["memoryBytes"]
    assert got == ("mine", 300, -3, 32 << 20)
    with pytest.warns(consort.ConsortWarning, match="time limit of") as caught:
        c["probe"](settings={"EXECUTIONDURATION": 100_000})
    assert caught[0].filename == __file__


def test_failure_has_cause_and_log(c):
    job = c["probe"](fail=True)
    with pytest.raises(consort.Failed, match=r"(?s)ERROR.*end of its stderr:\n  probe: failed, as asked") as caught:
        job["answer"].text()
    assert (caught.value.job, caught.value.phase) == (job.id, "ERROR")
    assert caught.value.cause == job.info["error"]["message"]
    assert job.log("stderr") == "probe: failed, as asked\n"
    assert job.results["answer"].text() == "done\n"
    assert isinstance(job.exception(MINUTES), consort.Failed)


def test_mistakes_are_named(c):
    with pytest.raises(KeyError, match="did you mean 'periodogram'"):
        c["periodogramm"]
    code = c["periodogram"]
    with pytest.raises(TypeError, match="did you mean 'max_period'"):
        code(series=SUNSPOTS, maxperiod=3)
    with pytest.raises(TypeError, match="max_period is given twice"):
        code(max_period=3, params={"MAX_PERIOD": 4})
    with pytest.raises(FileNotFoundError, match="series: .*nothing.csv"):
        code(series="nothing.csv")
    with pytest.raises(consort.Refused) as caught:
        code(oversampling=1000)
    assert caught.value.code == "invalid" and set(caught.value.errors) == {"oversampling", "series"}


def test_signature_and_help(c):
    code = c["fold"]
    assert str(inspect.signature(code)).startswith("(*, series, period: float, epoch: float = None, bins: int = 10,")
    assert {"period", "each"} <= set(inspect.signature(code.sweep).parameters)
    text = pydoc.render_doc(code)
    assert "bins : int, at least 2, at most 200, default 10" in text and "Time of phase 0" in text
    assert "params={'lambda': ...} : double" in c["kinds"].__doc__


def test_futures(c, endless):
    jobs = [c["probe"](text=str(i), fail=i == 3) for i in range(5)]
    called = threading.Event()
    jobs[0].add_done_callback(lambda job: called.set())

    ended = set(concurrent.futures.as_completed(jobs, MINUTES))
    assert ended == set(jobs) and called.wait(MINUTES)
    assert [job.exception() is None for job in jobs] == [True, True, True, False, True]
    assert jobs[1].result()["answer"].text() == "done\n1\n" and not jobs[1].cancel()

    assert concurrent.futures.wait([endless], 0).not_done == {endless}
    with pytest.raises(concurrent.futures.TimeoutError, match="continues"):
        endless.result(0.1)
    assert endless.cancel() and endless.phase == "ABORTED"
    assert concurrent.futures.wait([endless], MINUTES).done == {endless}
    with pytest.raises(concurrent.futures.CancelledError):
        endless.result()


def test_future_of_a_deleted_job_ends(c):
    job = c["probe"](seconds=3600)
    consort.connect().job(job.id).delete()
    assert isinstance(job.exception(MINUTES), consort.ConsortError)
    with pytest.raises(consort.ConsortError):
        job.result()


def test_ctrl_c_ends_only_the_wait(proxy, endless):
    is_waiting, was_sent = threading.Event(), threading.Event()

    def hold(answer):
        if len(proxy.requests) >= 4:  # after the version, the account and the job
            is_waiting.set()
            was_sent.wait(MINUTES)

    proxy.change = hold
    program = f"""
import signal, consort
signal.signal(signal.SIGINT, signal.default_int_handler)  # a shell makes programs in the background ignore it
consort.connect({proxy.url!r}).job({endless.id!r}).wait()
"""
    with subprocess.Popen([sys.executable, "-c", program], stderr=subprocess.PIPE, text=True) as process:
        assert is_waiting.wait(MINUTES)
        process.send_signal(signal.SIGINT)
        was_sent.set()
        assert "KeyboardInterrupt" in process.communicate(timeout=MINUTES)[1]
    assert endless.phase in ("QUEUED", "EXECUTING")


def test_name_finds_the_job(c, name):
    data = Path("data.txt")
    data.write_text("one")
    first = c["probe"](name=name, input=data, seconds=0)
    assert first["answer"].text() == "done\none"

    probe = consort.connect()["probe"]  # as in a new kernel
    assert probe(name=name, input=data.absolute(), seconds=0.0).id == first.id
    with pytest.raises(consort.Refused, match="text.*replace=True"):
        probe(name=name, input=data, text="other")
    with pytest.raises(consort.Refused, match="probe"):
        c["kinds"](name=name, params={"name": None})
    data.write_text("two")
    with pytest.raises(consort.Refused, match="input.*replace=True"):
        probe(name=name, input=data)
    second = probe(name=name, input=data, replace=True)
    assert second["answer"].text() == "done\ntwo"

    second.delete()
    assert probe(name=name, input=data)["answer"].text() == "done\ntwo"


def test_named_chain_continues_after_a_failure(c, name):
    def cell():
        first = c["probe"](name=name, seconds=3600)
        return first, c["probe"](name=name + "-2", input=first["answer"])

    first, second = cell()
    assert [job.id for job in cell()] == [first.id, second.id]
    first.abort()
    assert isinstance(second.exception(MINUTES), consort.Failed)

    again, after = cell()
    assert again.id != first.id and after.phase == "QUEUED"
    assert after.info["inputs"][0]["fromJob"] == again.id
    assert [job.id for job in cell()] == [again.id, after.id]
    again.abort()


def test_named_chain_does_not_keep_a_result_of_other_values(c, name):
    first = c["probe"](name=name, text="old").wait()
    assert "old" in c["probe"](name=name + "-2", input=first)["answer"].text()
    changed = c["probe"](name=name, text="new", replace=True)
    with pytest.raises(consort.Refused, match="replace=True"):
        c["probe"](name=name + "-2", input=changed)
    assert "new" in c["probe"](name=name + "-2", input=changed, replace=True)["answer"].text()


def test_collection(c):
    files = c["many"](n=3, size=7)["files"]
    assert c["probe"](input=files["out/000002.dat"])["answer"].text() == "done\n000002\n"
    assert list(files.files()) == [f"out/00000{i}.dat" for i in (1, 2, 3)]
    assert files["out/000003.dat"].text() == "000003\n"
    assert (files.save("here") / "out/000001.dat").read_text() == "000001\n"
    with pytest.raises(consort.ConsortError, match="is a collection"):
        files.bytes()
    (Path("here") / "out/000002.dat").write_text("mine")
    for result, folder in (files, "here"), (files["out/000002.dat"], "here/out"):
        with pytest.raises(FileExistsError, match="000002.dat .*replace=True"):
            result.save(folder)
    assert Path("here/out/000002.dat").read_text() == "mine"
    assert (files.save("here", replace=True) / "out/000002.dat").read_text() == "000002\n"
    assert files["out/000001.dat"].save("here/out/000002.dat").read_text() == "000001\n"


@pytest.mark.skipif(not hasattr(os, "setxattr"), reason="needs the ACLs of Linux")
def test_replaced_file_keeps_its_access(c):
    def readable_by(user):  # as after: chmod 600; setfacl -m u:USER:r
        entries = [(1, 6, -1), (2, 4, user), (4, 0, -1), (16, 4, -1), (32, 0, -1)]
        return struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *entry) for entry in entries)

    acl, result = "system.posix_acl_access", c["probe"]()["answer"]
    Path("shared").mkdir()
    with_acl, without = Path("shared/with"), Path("shared/without")
    for path in with_acl, without:
        path.write_text("old")
        path.chmod(0o640)
    os.setxattr(with_acl, acl, readable_by(4711))
    os.setxattr("shared", "system.posix_acl_default", readable_by(4712))

    for path in with_acl, without:
        assert result.save(path).read_text() != "old"
        assert path.stat().st_mode & 0o777 == 0o640
    assert os.getxattr(with_acl, acl) == readable_by(4711)
    assert acl not in os.listxattr(without)


def publish(version, script):
    Path(version).mkdir()
    Path(version, "run.sh").write_text(script)
    Path(version, "definition.toml").write_text(f"""
        format = 2
        name = "versions"
        version = "{version}"
        title = "A test"
        files = ["run.sh"]
        run = {{ command = ["/bin/sh", "{{script}}"], script = "run.sh" }}
        resources = {{ memory = {{ default = "64 MiB", min = "16 MiB", max = "1 GiB" }} }}
        output = [{{ name = "out", main = true, file = "out", content_type = "text/plain" }}]
    """)
    operator = ["--token", os.environ["CONSORT_OPERATOR_TOKEN"]]
    subprocess.run([os.environ["CONSORT_PROGRAM"], *operator, "definition", "publish", version], check=True)


def test_new_version(c, name):
    publish("1.0.0", "echo one >out")
    old = c["versions"]
    first = old(name=name)
    publish("2.0.0", "echo 'Error: bad chi2'; echo RuntimeWarning >&2; exit 2")
    assert old(name=name + "-2")["out"].text() == "one\n"
    with pytest.warns(consort.ConsortWarning, match="versions 1.0.0, and the newer version 2.0.0 .*replace=True"):
        assert c["versions"](name=name).id == first.id

    both = r"(?s)(code|status) 2\b.*its stdout:\n  Error: bad chi2\n.*its stderr:\n  RuntimeWarning"
    with pytest.raises(consort.Failed, match=both):
        c["versions"](name=name, replace=True).wait()


def test_no_part_of_a_path_is_dropped(c):
    job = c["probe"](text="a").wait()
    assert job["answer"]["folder/"]["a"].reference.endswith("/answer/folder/a")
    with pytest.raises(consort.Refused, match="selects nothing"):
        c["periodogram"](series=job["answer"]["a"])
