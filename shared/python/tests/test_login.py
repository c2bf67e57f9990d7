"""The login is that of the command line, in both directions."""

import json
import os
import re
import socket
import subprocess
import sys
from pathlib import Path
from urllib.parse import parse_qsl, urlsplit

import pytest
import requests
from conftest import MINUTES, SERVER, TOKEN

import consort
from consort import _config, _login

LOGINS = Path("config/consort/logins.json")


@pytest.fixture(autouse=True)
def no_environment(monkeypatch):
    for variable in ("CONSORT_SERVER", "CONSORT_TOKEN", "DISPLAY", "WAYLAND_DISPLAY"):
        monkeypatch.delenv(variable, raising=False)


def command_line(*arguments, typed=None):
    argv = [os.environ["CONSORT_PROGRAM"], *arguments]
    return subprocess.run(argv, input=typed, text=True, check=True, stdout=subprocess.PIPE).stdout


def owner(client):
    return client["probe"]().info["owner"]


def test_uses_the_login_of_the_command_line():
    command_line("login", SERVER, "--password", typed=f"alice\n{TOKEN}\n")
    assert owner(consort.connect()) == "alice"
    LOGINS.chmod(0o644)
    with pytest.raises(consort.LoginError, match="chmod 600"):
        consort.connect()


def test_starts_a_login_when_the_saved_one_has_ended():
    other = {"user": "ada", "token": "t"}
    LOGINS.parent.mkdir(parents=True)
    LOGINS.touch(0o600)
    LOGINS.write_text(json.dumps({"servers": {SERVER: {"token": "ended"}, "https://other.example": other}}))

    program = f"import consort; print(consort.connect({SERVER + '/'!r})['probe']().info['owner'])"
    with subprocess.Popen(
        [sys.executable, "-c", program], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True
    ) as p:
        try:
            shown = "".join(p.stderr.readline() for _ in range(5))
            page, code = re.search(r"(?s)(http\S+).*code: (\S+)", shown).groups()
            browser = requests.Session()
            browser.headers["Origin"] = SERVER
            browser.post(SERVER + "/login", {"token": TOKEN}).raise_for_status()
            shown = browser.get(page).text
            assert code in shown and "consort.connect()" in shown
            browser.post(SERVER + "/login/program", dict(parse_qsl(urlsplit(page).query))).raise_for_status()
            assert p.communicate(timeout=MINUTES)[0] == "alice\n"
        finally:
            p.kill()

    assert "probe" in command_line("job", "ls")
    assert json.loads(LOGINS.read_text())["servers"]["https://other.example"] == other


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_token_file(monkeypatch, tmp_path, encoding):
    Path("token").touch(0o600)
    Path("token").write_text(TOKEN + "\r\n", encoding)
    Path("netrc").write_text("default login somebody password other\n")  # requests would prefer it
    monkeypatch.setenv("NETRC", str(tmp_path / "netrc"))
    monkeypatch.setenv("CONSORT_TOKEN_FILE", "token")
    assert "probe" in list(consort.connect(SERVER))


def test_no_valid_token():
    with pytest.raises(consort.LoginError):
        consort.connect(SERVER, token="wrong")
    with pytest.raises(consort.LoginError, match="copy it again"):
        consort.connect(SERVER, token="two\nlines")
    with pytest.raises(consort.LoginError):
        consort.connect(SERVER, login=False)["probe"]()
    assert not LOGINS.exists()


@pytest.mark.skipif(sys.platform != "linux" or os.geteuid() != 0, reason="it needs a second account")
def test_nothing_goes_to_the_port_of_another_account():
    _config.save_login(SERVER, {"token": TOKEN, "own": True})
    assert list(consort.connect())

    os.seteuid(65534)
    listener = socket.create_server(("127.0.0.1", 0))
    os.seteuid(0)
    server = f"http://127.0.0.1:{listener.getsockname()[1]}"
    _config.save_login(server, {"token": TOKEN, "own": True})
    with listener:
        with pytest.raises(consort.Unreachable, match="does not belong to your account"):
            consort.connect(server)
        with listener.accept()[0] as connection:
            assert connection.recv(1) == b""

    LOGINS.unlink()
    assert _login.find_server(None) == ("http://127.0.0.1:8080", True)
    assert _login.find_server("http://127.0.0.1:8080") == ("http://127.0.0.1:8080", False)


@pytest.mark.skipif(sys.platform != "linux", reason="consort dev runs only on Linux")
def test_the_owner_of_dev_needs_no_login_when_it_has_users(monkeypatch):
    monkeypatch.setattr(_login, "_wait_for_user", lambda *_: pytest.fail("connect() waits for a login, want none"))
    argv = [os.environ["CONSORT_PROGRAM"], "dev", "--data", "dev", "--http", "127.0.0.1:0", "--sftp", "127.0.0.1:0"]
    with subprocess.Popen(argv, stdout=subprocess.PIPE, text=True) as dev:
        try:
            server = re.search(r"http=(\S+)", dev.stdout.readline())[1]
            command_line("--server", server, "user", "add", "ada")
            assert consort.connect(server)["probe"].name == "probe"

            _config.save_login(server, {"user": "ada", "token": "ended"})
            monkeypatch.setattr(_login, "_wait_for_user", lambda *_: "ada")
            consort.connect(server)
            assert _config.saved_token(server) != "ended", "a login that has ended must be renewed"
        finally:
            dev.terminate()
