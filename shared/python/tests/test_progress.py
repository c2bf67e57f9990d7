"""What a code reports about its progress, and the setting for more memory."""

import io
import time

from consort._progress import Progress, Status


class Terminal(io.StringIO):
    def isatty(self):
        return True


def test_progress_of_a_code(c):
    job = c["steps"]()
    try:
        while job.progress == (None, "") and not job.done():
            time.sleep(0.1)
        assert job.progress == (0.4, "fitting <b>")
        assert repr(job).endswith("40% fitting <b>>")
        assert '<progress value="40" max="100"></progress>' in job._status().html()
        assert "fitting &lt;b&gt;" in job._status().html()
    finally:
        job.abort()
    assert job.progress == (None, "")


def test_bar_comes_and_goes(monkeypatch):
    terminal = Terminal()
    monkeypatch.setattr("sys.stderr", terminal)
    monkeypatch.setattr("consort._progress._DELAY", 0)
    progress = Progress(unit="row")
    running = Status("job", "EXECUTING", "40% fitting", done=40, total=100, is_percent=True)
    queued = Status("job", "QUEUED")
    for status, start in (queued, "job"), (running, "|####      | job"), (queued, "job"):
        progress.show(status)
        progress._bar.refresh()
        assert terminal.getvalue().split("\r")[-1].startswith(f"{start}: {status.phase}")
    progress.close()


def test_more_memory(c):
    assert c["probe"](settings={"resource_more_memory": True}).wait().info["moreMemory"] is True
