"""Lost answers, failed nodes and damaged downloads. A proxy in front of the real coordinator causes them."""

import concurrent.futures
import json
import signal
import threading
from pathlib import Path

import pytest
import requests
from conftest import MINUTES, SERVER, TOKEN

import consort
from consort import _download, _nodes


def jobs_with_label(label):
    headers = {"Authorization": "Bearer " + TOKEN}
    return requests.get(SERVER + "/api/v1/jobs", {"label": label}, headers=headers).json()["jobs"]


def test_lost_answers_give_one_job(proxy, name):
    faults = [("status", None), ("cut", 10), ("status", 503), ("status", 408)]
    proxy.change = lambda answer: answer.path == "/api/v1/jobs" and faults and setattr(answer, *faults.pop())
    job = consort.connect(proxy.url)["probe"](input=b"data", settings={"RUNID": name})
    assert not faults
    assert job["answer"].text() == "done\ndata"
    assert [listed["id"] for listed in jobs_with_label(name)] == [job.id]


def test_change_to_another_node(new_proxy, monkeypatch):
    monkeypatch.setattr(_nodes, "_PROBE_SECONDS", MINUTES)
    first, second, foreign = new_proxy(), new_proxy(), new_proxy()
    first.change = lambda answer: answer.answer_headers.add_header("Consort-Nodes", f"{second.url} {foreign.url}")
    foreign.change = lambda answer: answer.answer_headers.replace_header("Consort-Cluster", "other")
    job = consort.connect(first.url)["probe"](text="x")
    first.change = lambda answer: setattr(answer, "status", None)

    assert job["answer"].text() == "done\nx\n"
    assert consort.connect(first.url).job(job.id).phase == "COMPLETED"  # a new client finds the nodes in their file
    assert {(path, headers["Authorization"]) for _, path, headers in foreign.requests} == {("/readyz", None)}
    [file] = Path("config/consort/nodes").iterdir()
    assert file.name == f"http%3A%2F%2F127.0.0.1%3A{first.server_port}.json"  # as the command line names it
    assert json.loads(file.read_text())["nodes"] == sorted([second.url, foreign.url])


@pytest.mark.parametrize(
    "node, server, want",
    [
        ("https://b.example", "https://a.example", True),
        ("http://b.example", "https://a.example", False),
        ("http://b.example", "http://localhost:8080", False),
        ("http://[::1]:1", "http://a.example", False),
        ("https://user@b.example", "https://a.example", False),
    ],
)
def test_token_stays_as_safe(node, server, want):
    assert _nodes.is_as_safe(node, server) == want


def test_wait_outlasts_an_outage(proxy, endless):
    job = consort.connect(proxy.url, retry_for=0).job(endless.id)
    proxy.change = lambda answer: setattr(answer, "status", 503)
    endless.abort()
    for seconds in (1.5, 10, MINUTES):  # a busy machine needs longer for the first answer
        with pytest.raises(concurrent.futures.TimeoutError) as raised:
            job.wait(seconds)
        if "503" in str(raised.value):
            break
    raised.match("503.*trying again")
    assert not job.done()
    proxy.change = lambda answer: None
    with pytest.raises(consort.Failed, match="ABORTED"):
        job.wait()


def test_download_waits_for_a_result_on_its_way(proxy, capsys):
    job = consort.connect(proxy.url, retry_for=0)["probe"](text="x")
    job.wait()
    left = [3]

    def on_its_way(answer):
        if "/results/answer" in answer.path and left[0]:
            left[0] -= 1
            answer.status, answer.body = 503, b'{"code": "on-its-way", "detail": "it is on its way; try again later"}'

    proxy.change = on_its_way
    assert job["answer"].text() == "done\nx\n"
    assert left == [0]
    assert capsys.readouterr().err.count("Waiting: it is on its way.\n") == 1


def test_submit_waits_for_room(proxy, capsys):
    code = consort.connect(proxy.url, retry_for=0)["probe"]
    left = [3]

    def no_room(answer):
        if answer.path.endswith("/jobs") and left[0]:
            left[0] -= 1
            answer.status, answer.body = 503, b'{"code": "no-room", "detail": "the disk is full; try again later"}'

    proxy.change = no_room
    code(text="x").wait()
    assert left == [0]
    assert capsys.readouterr().err.count("Waiting: the disk is full.\n") == 1


def test_huge_file_of_a_sweep_is_not_read(c, name):
    with open("huge.csv", "wb") as file:
        file.truncate(2 << 40)
    with pytest.raises(consort.Refused, match="huge.csv"):
        c["periodogram"].sweep(name=name, each={"series": [Path("huge.csv")]})


def test_rows_share_a_round_trip(proxy, name):
    sweep = consort.connect(proxy.url, retry_for=0)["probe"].sweep(name=name, each={"text": ["a", "b", "c"]})
    all_have_asked = threading.Barrier(3, timeout=MINUTES)
    proxy.change = lambda answer: "/results/answer" in answer.path and all_have_asked.wait()
    saved = sweep["answer"].save("out")
    assert [(row, path.read_text()) for row, path in saved.items()] == [(row, f"done\n{row}\n") for row in "abc"]


def test_no_server(proxy):
    proxy.change = lambda answer: setattr(answer, "body", b"<html>")
    with pytest.raises(consort.ConsortError, match="is it a Consort server"):
        consort.connect(proxy.url)
    proxy.change = lambda answer: setattr(answer, "status", None)
    with pytest.raises(consort.Unreachable, match="cannot reach " + proxy.url):
        consort.connect(proxy.url, retry_for=0)
    with pytest.raises(ValueError, match="not a URL"):
        consort.connect("consort.example.org")


def test_downloads(c, proxy):
    data = bytes(range(256)) * 1200
    job = c["probe"](input=data).wait()
    result, want = consort.connect(proxy.url, retry_for=0).job(job.id)["answer"], b"done\n" + data

    def ranges():
        found = [headers["Range"] for _, path, headers in proxy.requests if "/results/" in path]
        proxy.requests.clear()
        return found

    proxy.change = lambda answer: setattr(answer, "cut", 1 << 17)
    assert result.bytes() == want
    assert ranges() == [None, "bytes=131072-", "bytes=262144-"]

    proxy.change = lambda answer: setattr(answer, "cut", 0 if answer.headers["Range"] else 1 << 17)
    with pytest.raises(consort.Unreachable):
        result.save("out/a")
    [part] = Path("out").iterdir()
    assert part.suffix == ".part" and ranges() == [None, "bytes=131072-"]
    proxy.change = lambda answer: None
    assert result.save("out/a").read_bytes() == want and ranges() == ["bytes=131072-"]
    assert result.save("out/a") == Path("out/a") and ranges() == []

    Path("out/a").write_text("other")
    part.write_text("a wrong beginning")
    assert result.save("out/a").read_bytes() == want and ranges() == ["bytes=17-", None]

    proxy.change = lambda answer: setattr(answer, "body", answer.body.replace(b"done", b"gone"))
    with pytest.raises(consort.Damaged, match="SHA-256"):
        result.save("out/b")
    assert list(Path("out").iterdir()) == [Path("out/a")]


@pytest.mark.parametrize("path", ["../x", "/x", "a/../../x", ""])
def test_files_stay_in_their_folder(path):
    with pytest.raises(consort.ConsortError, match="outside"):
        _download.below(Path("out"), path)


def test_save_again_after_ctrl_c(proxy, name):
    sweep = consort.connect(proxy.url, retry_for=0)["probe"].sweep(name=name, each={"text": ["a", "b"]})
    main = threading.main_thread().ident
    both_have_asked = threading.Barrier(2, lambda: signal.pthread_kill(main, signal.SIGINT), MINUTES)
    is_repeated = threading.Event()

    def hold(answer):
        if "/results/answer" in answer.path and not is_repeated.is_set():
            both_have_asked.wait()
            is_repeated.wait(MINUTES)

    proxy.change = hold
    results = sweep["answer"]
    handler = signal.signal(signal.SIGINT, signal.default_int_handler)
    try:
        with pytest.raises(KeyboardInterrupt):
            results.save("out")
    finally:
        signal.signal(signal.SIGINT, handler)
    is_repeated.set()
    assert [path.read_text() for path in results.save("out").values()] == ["done\na\n", "done\nb\n"]
