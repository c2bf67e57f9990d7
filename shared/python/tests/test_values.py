"""What the server has stored, and the code has got, for each kind of Python object."""

import datetime
import io
from pathlib import Path

import astropy.units as u
import numpy as np
import pytest
from astropy.coordinates import SkyCoord
from astropy.io import fits
from astropy.table import Column, Table
from astropy.time import Time, TimeDelta
from astropy.utils import iers

import consort

iers.conf.auto_download = False  # tests use no network
pytestmark = pytest.mark.filterwarnings("ignore:.*leap.second")

M31 = SkyCoord(10.5, 41.25, unit="deg")
PARIS = datetime.timezone(datetime.timedelta(hours=1))


@pytest.mark.parametrize(
    "cases",
    [
        {
            "radius": (0.5 * u.arcmin, ["30"]),
            "speed": (1100 * u.m / u.s, ["1.1"]),
            "exposure": (datetime.timedelta(hours=2), ["120"]),
            "size": (1.1 * u.kbyte, ["1100"]),
            "gain": (np.float32(0.1), ["0.1"]),
            "count": (np.int64(2**53 + 1), ["9007199254740993"]),
            "flag": (np.bool_(True), ["true"]),
            "start": (Time("2020-01-31T12:00:37.25", scale="tai"), ["2020-01-31T12:00:00.25"]),
            "ra": (M31.ra, ["00:42:00.00000000"]),
            "dec": (-0.5 * u.deg, ["-00:30:00.00000000"]),
            "centre": (M31, ["10.5 41.25"]),
            "plane": (SkyCoord(30, 2, unit="deg", frame="galactic"), ["30 2"]),
            "stars": (SkyCoord([1, 3], [2, 4], unit="deg"), ["1 2", "3 4"]),
            "cone": ((M31, 30 * u.arcmin), ["10.5 41.25 0.5"]),
            "band": ([4000, np.inf] * u.AA, ["400 +Inf"]),
            "words": (["a b", "é,\n"], ["a b", "é,\n"]),
            "name": ("M 31", ["M 31"]),
            "each": ("x", ["x"]),
            "lambda": (0.1 + 0.2, ["0.30000000000000004"]),
        },
        {
            "exposure": (TimeDelta(90, format="sec"), ["1.5"]),
            "gain": (np.array(2460000.123456789), ["2460000.123456789"]),
            "flag": (False, ["false"]),
            "start": (datetime.datetime(2026, 1, 31, 12, tzinfo=PARIS), ["2026-01-31T11:00:00"]),
            "stars": ((1, 2), ["1 2"]),
            "band": (Column([1, 2], unit="um"), ["1000 2000"]),
            "words": (np.array(["g", "r"]), ["g", "r"]),
        },
        {
            "exposure": (np.timedelta64(3, "h"), ["180"]),
            "start": (np.datetime64("2026-01-31"), ["2026-01-31"]),
            "stars": (np.array([[1, 2], [3, 4]]), ["1 2", "3 4"]),
            "words": ("one", ["one"]),
            "gain": (None, None),
        },
    ],
)
def test_parameters(c, cases):
    job = c["kinds"](params={name: given for name, (given, _) in cases.items()})
    stored = {p["name"]: p["values"] for p in job.info["parameters"]}
    assert {name: stored.get(name) or None for name in cases} == {name: want for name, (_, want) in cases.items()}


def test_other_frame_and_memory(c):
    info = c["kinds"](centre=M31.galactic, resource_memory=0.125 * u.GiB).info
    [centre] = [p["values"][0] for p in info["parameters"] if p["name"] == "centre"]
    assert [float(number) for number in centre.split()] == pytest.approx([10.5, 41.25], abs=1e-9)
    assert info["resources"]["memoryBytes"] == 128 << 20


@pytest.mark.parametrize(
    "given, error, message",
    [
        ({"gain": 2 * u.s}, ValueError, "gain has no unit"),
        ({"gain": 2 * u.percent}, ValueError, "gain has no unit"),
        ({"radius": 2 * u.s}, ValueError, "radius is in arcsec"),
        ({"gain": datetime.timedelta(1)}, ValueError, "gain has no unit"),
        ({"gain": Time("2020-01-01")}, TypeError, "time.mjd"),
        ({"radius": M31}, TypeError, "position.ra"),
        ({"gain": {"a": 1}}, TypeError, "gain: cannot send a dict"),
        ({"band": np.ma.array([1, 2], mask=[0, 1])}, ValueError, "masked"),
        ({"csv": 3.5}, TypeError, "csv: cannot send a float"),
        ({"count": 1.5}, consort.Refused, "count"),
        ({"gain": np.nan}, consort.Refused, "gain"),
        ({"gain": [1, 2]}, consort.Refused, "gain"),
        ({"csv": bytes(20 << 20)}, consort.Refused, "1 MiB"),
    ],
)
def test_refused(c, given, error, message):
    with pytest.raises(error, match=message):
        c["kinds"](**given)


def test_name_is_not_the_parameter(c, name):
    with pytest.warns(consort.ConsortWarning, match=r"params=\{'name'"):
        c["kinds"](name=name)


@pytest.mark.parametrize("is_named", [False, True])
def test_inputs(c, name, is_named):
    table = Table({"t": [1.5, 2.5] * u.d, "band": ["g", "r"]})
    for path in ("night/a/b.txt", "night/é " + "x" * 120, 'say "hi".txt', "empty"):
        Path(path).parent.mkdir(parents=True, exist_ok=True)
        Path(path).write_text(path * (path != "empty"))
    Path("night/void").mkdir()
    image = fits.HDUList([fits.PrimaryHDU(np.eye(2))])
    files = [Path("night"), 'say "hi".txt', "empty", table, image, io.BytesIO(b"\0\r\n")]

    with pytest.warns(consort.ConsortWarning, match="csv .* drops the units of t"):
        job = c["kinds"](
            name=name if is_named else None, params={"name": None}, votable=table, fits=table, csv=table, any=files
        )
    copy = job["copy"].save("out")

    for form, start in ("votable", b"<?xml"), ("fits", b"SIMPLE"), ("any/any.ecsv", b"# %ECSV"):
        assert (copy / form).read_bytes().startswith(start)
        got = job["copy"]["copy/" + form].table()
        assert list(got["t"]) == [1.5, 2.5] and got["t"].unit == u.d
    assert (copy / "csv").read_text() == "t,band\n1.5,g\n2.5,r\n"
    for path in ("night/a/b.txt", "night/é " + "x" * 120, 'say "hi".txt', "empty"):
        assert (copy / "any" / path).read_bytes() == Path(path).read_bytes()
    assert (copy / "any/night/void").is_dir()
    assert (copy / "any/any").read_bytes() == b"\0\r\n"
    assert fits.getdata(copy / "any/any.fits").tolist() == [[1, 0], [0, 1]]
