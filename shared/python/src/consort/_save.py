"""Writes results into folders. Small files are downloaded in parallel, because each one costs a round trip."""

from __future__ import annotations

import hashlib
import os
import threading
from collections import Counter, deque
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple, TypeVar
from weakref import WeakValueDictionary

import requests

from . import _access, _download
from ._errors import ConsortError, printable
from ._http import Connection, Json, path, read_body

_PARALLEL_REQUESTS = 8
_LARGEST_PARALLEL = 1 << 20  # bytes
_MAX_PROVENANCE_STARTS = 100  # of ProvSAP

_claims: WeakValueDictionary[Path, threading.Lock] = WeakValueDictionary()
_claims_guard = threading.Lock()

T = TypeVar("T")
R = TypeVar("R")


class Wanted(NamedTuple):
    job: str
    result: Json
    folder: Path


class _File(NamedTuple):
    of: Wanted
    info: Json
    place: Path

    def is_quick(self) -> bool:
        """Other files are downloaded by the calling thread, so that Ctrl-C ends them."""
        return bool(self.info["size"] <= _LARGEST_PARALLEL) and not self.of.result.get("stay")


def target_of(job: str, file: Json) -> str:
    """Return the path of a file at any node. Its URL can have a common name of the nodes, which may have failed."""
    start, middle, end = file["url"].partition(f"/{job}/results/")
    return str(start[start.rindex("/rest/") :] + middle + end)


def save_all(connection: Connection, results: Sequence[Wanted], replace: bool) -> list[Path]:
    """Return for each result the path of its file, or of the folder that has the collection."""

    def save(file: _File) -> None:
        with _claim(file.place):
            _download.save(connection, target_of(file.of.job, file.info), file.info, file.place, replace)

    plans = _in_parallel(lambda wanted: _plan(connection, wanted), results)
    files = [file for _, planned in plans for file in planned]
    similar = Counter(_download.folded(file.place) for file in files)

    quick = []
    saved: dict[str, Path] = {}
    for file in files:
        if file.is_quick() and similar[_download.folded(file.place)] == 1:
            quick.append(file)
        else:
            _download.reserve(file.place, saved)  # needs the earlier files with similar names on the disk
            save(file)
    _in_parallel(save, quick)
    return [root for root, _ in plans]


def save_provenance(connection: Connection, info: Json, folder: Path, results: Sequence[Path], replace: bool) -> None:
    """Write the provenance of a job into a folder. It never takes the place of one of the saved results."""
    job = info["id"]

    def read(answer: requests.Response) -> bytes:
        if answer.headers.get("Consort-Query-Status"):
            raise ConsortError(
                f"the provenance of job {job} is not saved, because it has more jobs than one document can have; "
                f"save a part with: consort prov export {job} --depth STEPS"
            )
        return read_body(answer)

    starts = [f"job:{job}", *(f"consort:{job}/{result['id']}" for result in info["results"])]
    direction = "BACK"
    if len(starts) > _MAX_PROVENANCE_STARTS:  # then the document also has the jobs that have used the results
        starts, direction = starts[:1], "BOTH"
    query = {"ID": starts, "RESPONSEFORMAT": "PROV-JSON", "DEPTH": "ALL", "DIRECTION": direction}
    document = connection.send("GET", "/provsap", read, params=query)

    taken = {_download.folded(result) for result in results}
    place, number = _download.below(folder, f"{job}.prov.json"), 1
    while _download.folded(place) in taken:
        number += 1
        place = folder / f"{job}.prov-{number}.json"

    with _claim(place):
        if place.is_file() and place.stat().st_size == len(document) and place.read_bytes() == document:
            return
        if not replace and os.path.lexists(place):
            raise FileExistsError(
                printable(f"{place} exists with other content; use replace=True or another directory")
            )
        folder.mkdir(parents=True, exist_ok=True)
        part = _download.part_path(place, hashlib.sha256(document).hexdigest())
        part.write_bytes(document)
        _access.copy(place, part)
        part.replace(place)


def _plan(connection: Connection, wanted: Wanted) -> tuple[Path, list[_File]]:
    """Return the path of a result and its files, and create its empty folders."""
    job, result, folder = wanted
    if not result.get("collection"):
        name = result.get("fileName") or result.get("path") or result["id"]
        place = _download.below(folder, name.rpartition("/")[2])
        return place, [_File(wanted, result, place)]

    root = folder
    files = []
    for page in connection.pages(path("jobs", job, "results", result["id"], "members")):
        root = _download.below(folder, page["root"]) if page.get("root") else root
        for empty in page.get("folders", []):
            _download.below(folder, empty).mkdir(parents=True, exist_ok=True)
        for member in page["members"]:
            files.append(_File(wanted, member, _download.below(folder, member["path"])))
    return root, files


def _in_parallel(work: Callable[[T], R], items: Sequence[T]) -> list[R]:
    """Unlike a ThreadPoolExecutor, this lets Python exit at once after Ctrl-C."""
    if len(items) < 2 or not threading.main_thread().is_alive():  # no thread starts while Python exits
        return [work(item) for item in items]

    waiting = deque(range(len(items)))
    results: dict[int, R] = {}
    errors: dict[int, BaseException] = {}

    def serve() -> None:
        while not errors:
            try:
                i = waiting.popleft()
            except IndexError:
                return
            try:
                results[i] = work(items[i])
            except BaseException as error:
                errors[i] = error

    threads = [threading.Thread(target=serve, daemon=True) for _ in items[:_PARALLEL_REQUESTS]]
    try:
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
    finally:
        waiting.clear()

    if errors:
        raise errors[min(errors)]
    return [results[i] for i in range(len(items))]


@contextmanager
def _claim(place: Path) -> Iterator[None]:
    """Wait until no other thread saves this file. A download can outlive the call that Ctrl-C has interrupted."""
    with _claims_guard:
        lock = _claims.setdefault(place.absolute(), threading.Lock())
    with lock:
        yield
