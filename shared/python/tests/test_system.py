"""The rules for macOS and Windows."""

import functools

import pytest

import consort
from consort import _download, _files, _system


@pytest.mark.parametrize("name", ["12:30.fits", "a?", "nul.txt", "COM1", "a.", "a ", "SPECTR~1.FIT"])
def test_names_that_windows_forbids(name, monkeypatch, tmp_path):
    assert _download.below(tmp_path, name) == tmp_path / name
    monkeypatch.setattr(_system, "is_possible", functools.partial(_system.is_possible, system="win32"))
    assert _download.below(tmp_path, "console/a.fits") == tmp_path / "console/a.fits"
    with pytest.raises(consort.ConsortError, match="Windows cannot have"):
        _download.below(tmp_path, "out/" + name)


def test_two_names_of_one_file(tmp_path):
    saved = {}
    _download.reserve(tmp_path / "r.fits", saved).write_text("r")
    _download.reserve(tmp_path / "r.FITS", saved).write_text("another file")
    (tmp_path / "R.fits").symlink_to("r.fits")  # as on a disk that ignores case
    with pytest.raises(consort.ConsortError, match="the same file on this disk"):
        _download.reserve(tmp_path / "R.fits", saved)


def test_files_of_finder_are_not_sent(monkeypatch, tmp_path):
    folder = tmp_path / "in"
    folder.mkdir()
    for name in ("a", ".DS_Store"):
        (folder / name).write_text("x")
    assert sorted(_files._of_path("in", folder).members) == [".DS_Store", "a"]
    monkeypatch.setattr(_system, "skips", functools.partial(_system.skips, system="darwin"))
    with pytest.warns(consort.ConsortWarning, match="DS_Store"):
        assert list(_files._of_path("in", folder).members) == ["a"]
