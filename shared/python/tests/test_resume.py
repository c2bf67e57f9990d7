"""Large files. A proxy in front of the real coordinator loses answers; the tests make smaller files count as large."""

import hashlib
import os
from pathlib import Path

import pytest

import consort
from consort import _resume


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
    with pytest.warns(consort.ConsortWarning, match="begins again.*stays away"):
        job = consort.connect(proxy.url)["probe"](input=cube)
    check_answer(job, cube)
    assert offsets(proxy) == [0, 0, 1 << 20]


def test_file_of_a_sweep(proxy, cube, name):
    sweep = consort.connect(proxy.url)["probe"].sweep(name=name, each={"input": [cube]})
    sweep.wait()
    assert offsets(proxy) == [0, 1 << 20]
