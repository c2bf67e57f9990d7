"""Large files. A proxy in front of the real coordinator loses answers; the tests make smaller files count as large."""

import hashlib
import os
from pathlib import Path

import pytest

import consort
from consort import _held, _resume


@pytest.fixture
def cube(monkeypatch):
    monkeypatch.setattr(_resume, "RESUMABLE_FROM", 1 << 20)
    path = Path("cube.fits")
    path.write_bytes(os.urandom(3 << 20))
    return path


def offsets(proxy):
    return [int(headers["Upload-Offset"]) for method, _, headers in proxy.requests if method == "PATCH"]


def check_answer(job, cube):
    assert hashlib.sha256(job["answer"].bytes()).digest() == hashlib.sha256(b"done\n" + cube.read_bytes()).digest()


def test_another_client_continues(proxy, cube, monkeypatch):
    monkeypatch.setattr(_resume, "_OUTAGE_SECONDS", 0)
    proxy.change = lambda answer: answer.command == "PATCH" and setattr(answer, "status", None)
    with pytest.raises(consort.Unreachable, match="to continue the upload of cube.fits"):
        consort.connect(proxy.url)["probe"](input=cube)

    proxy.change = lambda answer: None
    check_answer(consort.connect(proxy.url)["probe"](input=cube), cube)
    assert offsets(proxy) == [0, 1 << 20, 2 << 20]


def test_begins_again_if_the_node_stays_away(proxy, cube, monkeypatch):
    monkeypatch.setattr(_resume, "_AWAY_SECONDS", 0)

    def away(answer):
        if answer.command == "PATCH" and len(offsets(proxy)) == 1:
            answer.status, answer.body = 503, b'{"code": "upload-away", "detail": "away"}'

    proxy.change = away
    with pytest.warns(consort.ConsortWarning, match="restarts from the beginning.*is unreachable"):
        job = consort.connect(proxy.url)["probe"](input=cube)
    check_answer(job, cube)
    assert offsets(proxy) == [0, 0, 1 << 20]


def test_file_of_a_sweep(proxy, cube, name):
    sweep = consort.connect(proxy.url)["probe"].sweep(name=name, each={"input": [cube]})
    sweep.wait()
    assert offsets(proxy) == [0, 1 << 20]


def write_folder(*sizes):
    Path("night/empty").mkdir(parents=True)
    for number, size in enumerate(sizes):
        Path(f"night/frame {number}").write_bytes(os.urandom(size))
    return Path("night")


def input_of(c, job):
    return c._connection.get(f"/api/v1/jobs/{job.id}")["inputs"][0]


def test_strict_proxy(c, proxy, name):
    proxy.refusal = lambda method, size: 413 if size > 100_000 else 405 if method == "PATCH" else None
    probe, folder = consort.connect(proxy.url)["probe"], write_folder(300_000, 200_000, *[0] * 1000)
    check_answer(probe(input=folder / "frame 0"), folder / "frame 0")
    assert input_of(c, probe(input=folder))["files"] == 1002
    probe.sweep(name=name, each={"input": [folder]}, text="in the request").abort()
    assert {target for _, target, headers in proxy.requests if headers["Consort-Rest-Of-Body"]} == {
        "/api/v1/jobs",
        "/api/v1/sweeps",
    }


def test_folder_behind_proxy_without_put(c, proxy, monkeypatch):
    monkeypatch.setattr(_resume, "RESUMABLE_FROM", 1 << 20)
    proxy.refusal = lambda method, size: 405 if method == "PUT" else None
    with pytest.warns(Warning, match="a proxy refuses PUT"):
        job = consort.connect(proxy.url)["probe"](input=write_folder(1 << 20, 300_000))
    assert input_of(c, job)["files"] == 2


def test_folder_continues(c, proxy, monkeypatch):
    folder = write_folder(1 << 20, 300_000, 0, 200_000)
    whole = input_of(c, c["probe"](input=folder))
    monkeypatch.setattr(_resume, "RESUMABLE_FROM", 1 << 20)
    monkeypatch.setattr(_held, "_BATCH_BYTES", 100_000)
    proxy.refusal = lambda method, size: 500 if 200_000 < size < 300_000 else None
    with pytest.raises(consort.Refused):
        consort.connect(proxy.url)["probe"](input=folder)

    proxy.refusal = lambda method, size: 500 if size > 300_000 else None
    assert input_of(c, consort.connect(proxy.url)["probe"](input=folder))["sha256"] == whole["sha256"]
