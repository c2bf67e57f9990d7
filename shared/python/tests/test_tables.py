"""Results as tables, in the ways in which codes write text."""

import gzip
import json
from pathlib import Path

import pytest

import consort
from consort import _tables


@pytest.mark.parametrize(
    "data",
    [
        b"time,flux\n1.5,2\n3,\n",
        b"\xef\xbb\xbftime;flux\r\n1.5;2\r\n3;\r\n",
        b'# a comment; or two\n\n"time", "flux"\n1.5, 2\n3,\n',
        b"time\tflux\n1.5\t2\n3\t4\n",
        b"time,flux,\n1.5,2,\n3,4,\n",
        b"# time flux\n1.5 2\n3 4\n",
        b"#   1 time  Time\n#   2 flux  Flux\n 1.5 2\n 3 4\n",
        gzip.compress(b"time flux\n1.5 2\n3 4", mtime=0),
    ],
)
def test_text(data):
    table = _tables.read(data, "it")
    assert list(table["time"]) == [1.5, 3] and table["flux"][0] == 2


@pytest.mark.parametrize("case", json.loads((Path(__file__).parents[2] / "table/testdata/layouts.json").read_text()))
def test_layouts_of_the_server(case):
    """TestLayoutsOfPython in shared/table has the same cases."""
    table = _tables.read(case["text"].encode(), "it")
    assert case["names"] in (None, table.colnames)
    assert [["" if cell is None else str(cell) for cell in row] for row in table.as_array().tolist()] == case["rows"]


def test_without_header():
    assert list(_tables.read(b"1.5,2\n3,4\n", "it", names=["a", "b"])["a"]) == [1.5, 3]
    assert list(_tables.read(b"1.5;2\n3;4\n", "it")["col2"]) == [2, 4]


@pytest.mark.parametrize("data", [b"", b"\x89PNG\r\n", b"a,b\n1,2,3\n", b"<svg></svg>"])
def test_no_table(data):
    with pytest.raises(consort.ConsortError, match="cannot read it as a table"):
        _tables.read(data, "it")


def test_numbers_as_names():
    table = _tables.read(b"name,3.6,4.5\n6,1,2\n7,3,4\n", "it")
    assert table.colnames == ["name", "3.6", "4.5"] and len(table) == 2
    with pytest.warns(consort.ConsortWarning, match="first line is read as names"):
        assert _tables.read(b"name,3.6,4.5\nM 31,1,2\n", "it", "text/csv").colnames == ["name", "3.6", "4.5"]
    with pytest.warns(consort.ConsortWarning, match="first line is read as data"):
        assert len(_tables.read(b"M 32,3.6,4.5\nM 31,1,2\n", "it", "text/plain")) == 2


def test_one_column():
    assert list(_tables.read(b"target name\nM 31\nM 33\n", "it", "text/csv")["target name"]) == ["M 31", "M 33"]


@pytest.mark.parametrize("data", [b"1,5;2,25\n3,5;4,25\n", b"a;b\n1,5;2,25\n", b"a,b\nd,Jy\n1,2\n3,4\n"])
def test_numbers_that_stay_text(data):
    with pytest.warns(consort.ConsortWarning, match="are text, not numbers"):
        assert len(_tables.read(data, "it").colnames) == 2


def test_advice_keeps_the_delimiter():
    assert _tables.read(b"name;1;2\nM33;3;4", "it", format="ascii.csv").colnames == ["name", "1", "2"]
    for data in b"M 31\t1\t2\nM 33\t3\t4", b"M 31,1,2\nM 33,3,4":
        assert list(_tables.read(data, "it", format="ascii.no_header")[0]) == ["M 31", 1, 2]


def test_missing_cells():
    assert len(_tables.read(b"1,NA\n2,3\n4,5", "it", "text/csv", converters={})) == 3
    assert len(_tables.read(b"a,b\nc,d", "it", "text/csv; header=absent")) == 2
    assert _tables.read(b"a\tb\tc\n1\t2\t\n3\t4\t5", "it")["c"].tolist() == [None, 5]
    assert list(_tables.read(b"flux density\n1.5\n2.5", "it", "text/csv")["flux density"]) == [1.5, 2.5]


@pytest.mark.filterwarnings("ignore::consort.ConsortWarning")
def test_results_are_read_by_the_server(c):
    texts = {}
    for encoding in ("utf-8-sig", "utf-16", "cp1252"):
        for separator in ",;\t":
            for end in ("\n", "\r\n", "\r"):
                lines = [("étoile", "flux"), ("#1", "1.5"), ("Bételgeuse", "")]
                texts[f"{len(texts)}.csv"] = "".join(separator.join(line) + end for line in lines).encode(encoding)
    for file, data in texts.items():
        Path(file).write_bytes(data)
    results = c["kinds"](any=list(map(Path, texts)))["copy"].files()
    assert len(results) == len(texts)
    for file, result in results.items():
        table = result.table()
        assert table.colnames == ["étoile", "flux"], texts[Path(file).name]
        assert table.as_array().tolist() == [("#1", 1.5), ("Bételgeuse", None)], texts[Path(file).name]
