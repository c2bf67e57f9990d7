"""Shows state and progress: as HTML in a notebook, and with tqdm in a terminal."""

from __future__ import annotations

import html
import time
from dataclasses import dataclass
from typing import Any

from ._errors import printable
from ._optional import in_notebook, load

_DELAY = 1  # seconds before a bar appears
_NO_BAR, _PERCENT_BAR = "{desc} [{elapsed}]", "|{bar:10}| {desc} [{elapsed}]"


@dataclass
class Status:
    title: str
    phase: str
    detail: str = ""
    url: str = ""
    done: int = 0
    total: int = 0  # 0: the progress is not known
    has_ended: bool = False
    is_percent: bool = False  # the detail has the amount, and a rate would say nothing

    def __str__(self) -> str:
        return printable(f"{self.title}: {self.phase}" + (f", {self.detail}" if self.detail else ""))

    def html(self) -> str:
        title = html.escape(self.title)
        if self.url:
            title = f'<a href="{html.escape(self.url)}" target="_blank">{title}</a>'
        bar = "" if self.has_ended else "<progress></progress>"
        if self.total:
            bar = f'<progress value="{self.done}" max="{self.total}"></progress>'
        return f"<div>{title} <b>{html.escape(self.phase)}</b> {bar} {html.escape(self.detail)}</div>"


class Output:
    """A status in the output of a notebook's cell, which can be changed later."""

    def __init__(self, status: Status) -> None:
        self._shown = status
        self._handle = load("IPython.display").display(self._forms(status), raw=True, display_id=True)

    @staticmethod
    def _forms(status: Status) -> dict[str, str]:
        return {"text/plain": str(status), "text/html": status.html()}

    def show(self, status: Status, again: bool = False) -> None:
        if again or status != self._shown:
            self._shown = status
            self._handle.update(self._forms(status), raw=True)


class Progress:
    """The status of something that the program waits for."""

    def __init__(self, **bar_options: object) -> None:
        self._options = bar_options
        self._output: Output | None = None
        self._bar: Any = None

    def show(self, status: Status) -> None:
        if self._output:
            self._output.show(status)
        elif in_notebook():
            self._output = Output(status)
        elif tqdm := load("tqdm"):
            if self._bar is None:  # with disable=None, it writes only to a terminal
                is_counted = status.total and not status.is_percent
                options = self._options if is_counted else {"bar_format": _NO_BAR, "miniters": 0}
                self._bar = tqdm.tqdm(
                    total=status.total, initial=status.done, disable=None, leave=False, delay=_DELAY, **options
                )
            if status.is_percent or getattr(self._bar, "bar_format", None) == _PERCENT_BAR:  # it comes and goes
                self._bar.total, self._bar.bar_format = status.total, _PERCENT_BAR if status.is_percent else _NO_BAR
            self._bar.set_description_str(str(status).replace("\n", " "), refresh=False)
            self._bar.update(status.done - self._bar.n)

    def close(self) -> None:
        if self._bar is not None:
            self._bar.close()


class Meter:
    """The progress of a transfer, which is shown if it takes a while."""

    def __init__(self, title: str, total: int, done: int = 0) -> None:
        self._title, self._total, self._done = title, total, done
        self._progress = Progress(unit="B", unit_scale=True)
        self._next, self._is_shown = time.monotonic() + _DELAY, False

    def add(self, count: int) -> None:
        self._done += count
        if time.monotonic() > self._next or self._is_shown and self._done == self._total:
            self._next, self._is_shown = time.monotonic() + 0.2, True
            amount = f"{self._done / 1e6:.1f} of {self._total / 1e6:.1f} MB"
            self._progress.show(Status(self._title, amount, done=self._done, total=self._total))

    def __enter__(self) -> Meter:
        return self

    def __exit__(self, *_: object) -> None:
        self._progress.close()
