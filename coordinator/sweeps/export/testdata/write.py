"""Writes a catalogue in each format into a folder, and the values of a fit in each format."""

import sys

from astropy.table import Table

catalogue = Table({"id": [5853498713190525696, 2], "flux": [1.5, 2.25]}, units={"flux": "mJy"})
fit = Table({"period": [11.25], "stars": [3], "good": [True]}, units={"period": "d"})
for name, table in ("catalogue", catalogue), ("fit", fit):
    table.write(f"{sys.argv[1]}/{name}.fits")
    table.write(f"{sys.argv[1]}/{name}.ecsv")
    table.write(f"{sys.argv[1]}/{name}.vot", format="votable", tabledata_format="binary2")
