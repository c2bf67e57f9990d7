import concurrent.futures
from pathlib import Path

import astropy.units as u
import pandas
import pytest
from astropy.table import MaskedColumn, Table
from conftest import MINUTES, SUNSPOTS

import consort


def test_table_and_second_run(c, name):
    def cell(client, values, **more):
        return client["periodogram"].sweep(name=name, series=SUNSPOTS, each={"oversampling": values}, **more)

    sweep = cell(c, range(1, 3))
    first = sweep.table()
    assert list(first["oversampling"]) == [1, 2] and first["period"].unit == u.yr
    assert sweep.job(2).values["period"] == first["period"][1]

    assert list(cell(consort.connect(), "1..3").table()["job"][:2]) == list(first["job"])
    assert len(sweep.table()) == 2 and len(c.sweep(name).table("oversampling>2")) == 1
    with pytest.raises(consort.Refused, match="max_period.*replace=True"):
        cell(c, "1..3", max_period=50)

    assert list(sweep["peak"].table()["row"]) == ["1", "2"]
    sweep = c.sweep(name)
    assert list(sweep["peak"].table()["row"]) == ["1", "2", "3"]
    assert sweep["result"].save("out")["3"] == Path("out/3/summary.txt")
    assert "best period" in Path("out/3/summary.txt").read_text()
    Path("out/3/summary.txt").write_text("mine")
    with pytest.raises(FileExistsError):
        sweep["result"].save("out")
    assert "best period" in sweep["result"].save("out", replace=True)["3"].read_text()
    assert len(Table.read(sweep.save("scan.fits"))) == 3


@pytest.mark.filterwarnings("ignore:.*get a default")
def test_files_rows_and_chains(c, name):
    for night in "ab":
        Path(f"{night}.txt").write_text(night)
    probe = c["probe"]
    first = probe.sweep(name=name, each={"input": sorted(Path().glob("*.txt"))})
    second = probe.sweep(name=name + "-2", each={"input": first["answer"]})
    gathered = c["kinds"](any=second["answer"])
    assert [file.text() for file in gathered["copy"].files().values()] == ["done\ndone\na", "done\ndone\nb"]

    seconds = MaskedColumn([1, 0], mask=[False, True], unit="ms")
    rows = Table({"row": ["M 31", "M 33"], "text": [b"x,y", b"z"], "seconds": seconds, "input": ["a.txt", "b.txt"]})
    by_table = probe.sweep(name=name + "-3", rows=rows)
    assert concurrent.futures.wait([by_table], MINUTES).done == {by_table}
    assert by_table.job("M 31")["answer"].text() == "done\nx,y\na"
    assert [row["cells"].get("seconds") for row in by_table.rows()][0] == "0.001"

    in_memory = probe.sweep(name=name + "-4", rows=[{"input": b"1"}, {"input": b"2", "text": "t"}])
    assert [path.read_text() for path in in_memory["answer"].save("out").values()] == ["done\n1", "done\nt\n2"]


@pytest.mark.filterwarnings("ignore:.*get a default")
def test_pandas(c, name):
    frame = pandas.DataFrame({"time": [1.5, 2.5], "n": [1, 2]})
    rows = pandas.DataFrame({"text": ["a", None], "seconds": [None, 0.0]})
    sweep = c["probe"].sweep(name=name, input=frame, rows=rows)
    first, second = (path.read_text() for path in sweep["answer"].save("out").values())
    assert first.startswith("done\na\n# %ECSV") and second.startswith("done\n# %ECSV")
    assert second.endswith("time n\n1.5 1\n2.5 2\n")


def test_failed_rows(c, name):
    sweep = c["probe"].sweep(name=name, each={"fail": [False, True]})
    with pytest.raises(consort.Failed, match=r"(?s)1 of 2 completed, 1 failed.*row true.*probe: failed, as asked"):
        sweep.table()
    assert list(sweep.table(partial=True)["phase"]) == ["COMPLETED", "ERROR"]
    with pytest.warns(consort.ConsortWarning, match="missing .* such as true"):
        assert list(sweep["answer"].partial().save("out")) == ["false"]
    sweep.delete()
    with pytest.raises(consort.Refused):
        c.sweep(name)


def test_cancel(c, name):
    sweep = c["probe"].sweep(name=name, each={"seconds": [60, 59] * u.min})
    assert sweep.cancel() and sweep.info["counts"]["aborted"] == 2


@pytest.mark.parametrize(
    "given, error, message",
    [
        ({"each": {"seconds": 3}}, TypeError, "must be a list"),
        ({"each": {"input": "*.fits"}}, TypeError, "glob"),
        ({"each": {"seconds": []}}, ValueError, "no values"),
        ({"each": {"seconds": [1, -1]}}, consort.Refused, "seconds"),
        ({"rows": {"text": ["a"], "seconds": [1, 2]}}, ValueError, "different lengths"),
        ({"rows": "rows.csv"}, TypeError, "must be a table"),
        ({}, consort.Refused, "nothing varies"),
    ],
)
def test_refused(c, name, given, error, message):
    with pytest.raises(error, match=message):
        c["probe"].sweep(name=name, **given)


@pytest.mark.filterwarnings("ignore:.*such rows stay in the sweep", "ignore:.*has no row for")
def test_call_has_only_its_rows(c, name):
    def cell(*rows):
        known = {"a": {}, "b": {}, "bad": {"fail": True}, "endless": {"seconds": 3600}}
        lines = [{"row": row, "text": row, "fail": False, "seconds": 0, **known[row]} for row in rows]
        return c["probe"].sweep(name=name, rows=lines)

    with pytest.raises(consort.Failed, match="1 of 2 completed"):
        cell("a", "bad").table()
    cell("endless")
    sweep = cell("b", "a")
    assert list(sweep.table()["row"]) == ["b", "a"] and sweep.result(MINUTES).phase == "COMPLETED"
    assert set(sweep["answer"].save("out")) == {"a", "b"} and len(c.sweep(name).rows()) == 4

    after = c["probe"].sweep(name=name + "-2", each={"input": sweep["answer"]})
    assert list(after.table()["row"]) == ["b", "a"] and after.job("b")["answer"].text() == "done\ndone\nb\n"
    with pytest.raises(ValueError, match="also has rows of other calls"):
        c["kinds"](any=sweep["answer"])
    with pytest.raises(consort.Refused, match="so a single job cannot use the same name"):
        c["probe"](name=name)
    c.sweep(name).abort()


def test_catalogue_pause_and_table_as_input(c, name):
    stars = Table({"id": [4472832130942575872, 7], "r": [1, 2] * u.arcmin, "G": [8.2, 9] * u.mag, "other": [0, 1]})
    with pytest.warns(consort.ConsortWarning, match="left out: other"), pytest.warns(match="name= is an argument"):
        sweep = c["kinds"].sweep(name=name, rows=stars, columns={"row": "id", "radius": "r"}, keep=["G"], parallel=1)
    figure = c["kinds"](any=sweep.as_table())
    sweep.pause()
    assert sweep.info["paused"]
    table = sweep.resume().table()
    assert list(table["row"]) == ["4472832130942575872", "7"] and list(table["radius"]) == [60, 120]
    assert table["G"].unit == u.mag and "copy_url" in table.colnames
    assert "radius" in str(table) and "copy_url" not in table._repr_html_()
    (given,) = figure["copy"].files().values()
    assert list(given.table()["flux"]) == [2.5, 2.5]


def test_split_and_retry(c, name):
    Path("a.csv").write_bytes(Path(SUNSPOTS).read_bytes())
    Path("b.csv").write_bytes(Path(SUNSPOTS).read_bytes())
    files = c["kinds"](any=[Path("a.csv"), Path("b.csv")])["copy"]
    sweep = c["periodogram"].sweep(name=name, each={"series": files}, min_period=50, max_period=20)
    with pytest.raises(consort.Failed):
        sweep.wait()
    table = sweep.retry(params={"min_period": 2}).table()
    assert list(table["row"]) == ["a", "b"] and list(table["period"].round()) == [11, 11]


@pytest.mark.filterwarnings("ignore:name= is an argument")
def test_kept_text_and_units_that_astropy_lacks(c, name):
    stars = Table({"t": [1.0, 2.0], "KOI": ["10.10", "10.1"]}, units={"t": "minutes"})
    table = c["kinds"].sweep(name=name, rows=stars, columns={"exposure": "t"}, keep=["KOI"]).table()
    assert list(table["exposure"]) == [1, 2] and list(table["KOI"]) == ["10.10", "10.1"]
    stars["t"].unit = "hours"
    with pytest.raises(consort.Refused, match="hours"):
        c["kinds"].sweep(name=name, rows=stars, columns={"exposure": "t"})
