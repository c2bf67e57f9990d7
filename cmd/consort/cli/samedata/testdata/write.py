"""Writes invented data in many formats, into one folder for each case of TestRealPrograms."""

import os
import tarfile
import time
from unittest import mock

import h5py
import numpy as np
import pandas as pd
import scipy.io
from astropy.io import fits
from astropy.table import Table
from matplotlib.figure import Figure


def write_tables(x: float, star: int) -> None:
    table = Table({"name": ["a", "b"], "id": [7, star], "flux": [np.nan, x]})
    for name in "t.ecsv", "t.fits.gz":
        table.write(name)
    for form in "tabledata", "binary", "binary2":
        table.write(f"t.{form}.vot", format="votable", tabledata_format=form)
    rows = table.as_array()
    frame = pd.DataFrame(rows)
    for name in "t.csv.zip", "t.csv.gz":
        frame.to_csv(name)
    np.save("t.npy", rows)
    np.savetxt("t.txt", [star, x])
    np.savez_compressed("t.npz", id=[star], flux=np.full(9000, x * 1j))

    image = fits.PrimaryHDU(np.full((100, 100), x))
    image.header["MEAN"] = x
    fits.HDUList([image, fits.ImageHDU(np.array([star]))]).writeto("t.image.fits", checksum=True)
    with h5py.File("t.h5", "w") as f:
        f.create_dataset("flux", data=[np.nan, x], track_times=True, compression=len(os.getcwd()) % 9)
        f.attrs["id"] = star
    with tarfile.open("t.tar.gz", "w:gz") as archive:
        archive.add("t.csv.zip")


def write_others(x: float) -> None:
    scipy.io.savemat("f.mat", {"x": x})
    figure = Figure(figsize=(1, 1))
    axes = figure.add_axes((0, 0, 1, 1), xticks=[], yticks=[])
    axes.imshow([[0, 1], [2, 3]])
    axes.scatter([0, x], [0, 1], s=[10, 20], hatch="/")
    axes.plot([0, x], "o")
    for form in "pdf", "svg", "png", "eps":
        figure.savefig(f"f.{form}")


def write_traps(x: float) -> None:
    virtual = h5py.VirtualLayout((2,), "f8")
    virtual[:] = h5py.VirtualSource(os.path.abspath("t.h5"), "flux", (2,))
    with h5py.File("virtual.h5", "w") as f:
        f.create_virtual_dataset("x", virtual)
    with h5py.File("storage.h5", "w") as f:
        f.create_dataset("x", (1,), "i1", external=[(os.path.abspath("t.txt"), 0, 1)])
    with h5py.File("plugin.h5", "w") as f:
        f.create_dataset("x", data=np.full(1000, x), compression="lzf")
    with h5py.File("name.h5", "w") as f:
        f[str(x)] = 1
    for name, value in {
        "link": h5py.ExternalLink(os.path.abspath("t.h5"), "flux"),
        "shape": np.zeros(int(x * 10)),
        "nan": np.nan if x > 0.3 else x,
        "long": np.longdouble(1 + x * 1e-9),
        "text": np.bytes_(f"a\0{x}"),
    }.items():
        with h5py.File(f"{name}.h5", "w") as f:
            f["x"] = value
    with open("twice.npz", "wb") as both:
        np.savez(both, x=x)
        np.savez(both, y=1)


def main() -> None:
    gaia = 5853498713190525696
    cases = [
        ("first", 0.25, 0),
        ("repeated", 0.25, 0),
        ("rounded", 0.25 + 1e-13, 0),
        ("changed", 0.75, 0),
        ("star", 0.25, 4096),
    ]
    for day, (name, x, offset) in enumerate(cases):
        os.mkdir(name)
        os.chdir(name)
        now = 1_800_000_000 + 86400 * day
        os.environ["SOURCE_DATE_EPOCH"] = str(now)
        with mock.patch("time.time", return_value=now), mock.patch("time.asctime", return_value=time.ctime(now)):
            write_tables(x, gaia + offset)
            write_others(x)
            write_traps(x)
        os.chdir("..")


main()
