"""What is sent for the cells of tables. These tests need no job."""

import io

import astropy.units as u
import numpy as np
import pandas as pd
import pytest
from astropy.coordinates import ICRS
from astropy.table import MaskedColumn, QTable
from astropy.time import Time

import consort
from consort._request import Fields

PARAMETERS = [
    {"name": "id", "type": "long"},
    {"name": "gain", "type": "double"},
    {"name": "limit", "type": "double", "unit": "mag"},
    {"name": "radius", "type": "double", "unit": "arcsec", "default": ["1.5"]},
    {"name": "text", "type": "string"},
    {"name": "centre", "type": "double", "arraysize": "2", "xtype": "point", "multiplicity": "1"},
]
INPUTS = [{"name": "data", "from": ["upload"]}, {"name": "source", "from": ["id"]}]
FIELDS = Fields({"name": "code", "inputs": INPUTS, "parameters": PARAMETERS, "resources": {}})
GAIA = "id,gain\n4295806720123456789,1.5\n,2.5\n"


@pytest.mark.parametrize("name", ["id", "text", "source"])
def test_rounded_identifier(name):
    for value in pd.read_csv(io.StringIO(GAIA)).iloc[0]["id"], 2.0**53, np.float32(2**24):
        with pytest.raises(ValueError, match=f'{name}: .*dtype="Int64"'):
            FIELDS.values({name: value})


def test_identifiers_in_rows():
    with pytest.raises(ValueError, match="Int64.*row 1 of rows"):
        FIELDS.rows(pd.read_csv(io.StringIO(GAIA)))
    exact = pd.DataFrame({"id": pd.array([4295806720123456789, None], dtype="Int64"), "gain": [1e300, 2.5]})
    assert FIELDS.rows(exact)[1] == [["4295806720123456789", "1e+300"], ["", "2.5"]]


def test_missing_values():
    times = Time(["2020-01-01", "2020-01-02"])
    times[0] = np.ma.masked
    for missing in times[0], pd.NaT, pd.NA, np.nan, np.datetime64("NaT", "s"):
        assert FIELDS.values({"text": missing}) == {}
        assert FIELDS.rows([{"text": missing, "data": missing}])[1] == [["", ""]]
    assert FIELDS.each("limit", [1, np.nan] * u.mag) == ["1.0", ""]
    assert FIELDS.each("text", pd.Series(["a", np.nan])) == ["a", ""]

    table = QTable({"radius": MaskedColumn([1, 2, 3], mask=[True, False, True], unit="arcsec")})
    with pytest.warns(consort.ConsortWarning, match="2 of 3 rows get a default .* radius in row 1") as caught:
        assert FIELDS.rows(table)[1] == [[""], ["2.0"], [""]]
    assert len(caught) == 1


def test_more_kinds_of_values():
    given = {"limit": 12 * u.ABmag, "centre": ICRS(10 * u.deg, 20 * u.deg), "text": np.bytes_(b"M 31")}
    assert FIELDS.values(given) == {"limit": ["12.0"], "centre": ["10.0 20.0"], "text": ["M 31"]}
    [upload] = FIELDS.values({"data": pd.DataFrame(np.ones((2, 2)))})["data"]
    assert upload.content.source.endswith(b"0 1\n1.0 1.0\n1.0 1.0\n")


def test_more_kinds_of_rows():
    records = np.array([(b"a", 0.1)], dtype=[("row", "S1"), ("gain", "f4")])
    frame = pd.DataFrame({"gain": np.float32([0.1])}, index=pd.Index(["a"], name="row"))
    for rows in records, records.view(np.recarray), frame, frame.astype("Float32"):
        assert FIELDS.rows(rows) == ({"columns": ["row", "gain"], "units": ["", ""]}, [["a", "0.1"]])
    with pytest.raises(TypeError, match="need the names of parameters"):
        FIELDS.rows(pd.DataFrame(np.ones((2, 2))))
