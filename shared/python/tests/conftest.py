"""The tests need a real coordinator. TestPythonClient in cmd/consort/worldtest starts one, and then runs them."""

import http.client
import http.server
import os
import re
import signal
import threading
import uuid
from pathlib import Path
from urllib.parse import urlsplit

import pytest

import consort

REPOSITORY = Path(__file__).resolve().parents[3]
SUNSPOTS = REPOSITORY / "examples/periodogram/sunspots.csv"
SERVER, TOKEN = os.environ["CONSORT_SERVER"], os.environ["CONSORT_TOKEN"]
MINUTES = 180  # seconds for what must happen soon, also on a busy machine


@pytest.fixture(autouse=True)
def own_folders(tmp_path, monkeypatch):
    (tmp_path / "config").mkdir()
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path / "config"))
    monkeypatch.chdir(tmp_path)


@pytest.fixture(autouse=True)
def deadline():
    """Fail a test that waits forever, at the line where it waits."""
    signal.signal(signal.SIGALRM, lambda *_: pytest.fail("the test has not ended in time"))
    signal.alarm(4 * MINUTES)
    yield
    signal.alarm(0)


@pytest.fixture
def c():
    return consort.connect()


@pytest.fixture
def name():
    return "t-" + uuid.uuid4().hex[:12]


@pytest.fixture
def endless(c):
    """A job that runs until the test ends it."""
    job = c["probe"](seconds=3600)
    yield job
    job.abort()


def recipe(heading, page="python.md"):
    """Return the first Python block below a heading of the manual, for the server of the tests."""
    section = (REPOSITORY / "docs/users" / page).read_text().split(f"## {heading}\n")[1]
    return re.search(r"```python\n(.*?)```", section, re.DOTALL)[1].replace("http://127.0.0.1:8080", SERVER)


class Proxy(http.server.ThreadingHTTPServer):
    """Another address of the coordinator, at which a test can damage answers."""

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Forward)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.requests = []  # method, path and headers
        self.change = lambda answer: None
        self.refusal = lambda method, size: None  # the status with which the proxy itself answers
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def stop(self):
        self.shutdown()
        self.server_close()

    def handle_error(self, request, address):
        """Clients may leave at any time."""


class Forward(http.server.BaseHTTPRequestHandler):
    def forward(self):
        self.server.requests.append((self.command, self.path, self.headers))
        body = self.rfile.read(int(self.headers["Content-Length"] or 0))
        if status := self.server.refusal(self.command, len(body)):
            self.send_error(status)
            return
        upstream = http.client.HTTPConnection(urlsplit(SERVER).netloc)
        upstream.request(self.command, self.path, body, self.headers)
        answer = upstream.getresponse()
        self.status, self.body, self.answer_headers = answer.status, answer.read(), answer.headers
        upstream.close()

        del self.answer_headers["Consort-Nodes"]
        self.cut = None  # after so many bytes of the body
        self.server.change(self)
        if self.status is None:
            return
        self.send_response_only(self.status)
        for header, value in self.answer_headers.items():
            if header.lower() not in ("content-length", "transfer-encoding", "connection"):
                self.send_header(header, value)
        self.send_header("Content-Length", str(len(self.body)))
        self.end_headers()
        self.wfile.write(self.body[: self.cut])

    do_GET = do_PATCH = do_POST = do_PUT = do_DELETE = forward


@pytest.fixture
def new_proxy():
    proxies = []
    yield lambda: proxies.append(Proxy()) or proxies[-1]
    for proxy in proxies:
        proxy.stop()


@pytest.fixture
def proxy(new_proxy):
    return new_proxy()
