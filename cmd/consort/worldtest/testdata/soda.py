"""Fetches cutouts with pyvo, from a row of an archive's table that has the descriptor of the recipe.

Arguments: the address of the server, the archive's image, and the descriptors of other codes.
"""

import io
import sys

import astropy.units as u
import pytest
import requests
from astropy.io import fits, votable
from astropy.wcs import WCS
from pyvo.dal import DALAccessError, TAPResults
from pyvo.dal.adhoc import SodaQuery
from pyvo.io import vosi

server, image = sys.argv[1:3]
for code in ["cutout", *sys.argv[3:]]:
    answer = requests.get(f"{server}/descriptor/{code}")
    answer.raise_for_status()
    votable.parse(io.BytesIO(answer.content), verify="exception")

answer = requests.get(server + "/vo/cutout/capabilities")
capabilities = vosi.parse_capabilities(io.BytesIO(answer.content), pedantic=True)
(soda,) = (c for c in capabilities if c.standardid == "ivo://ivoa.net/std/SODA#sync-1.0")
sync = soda.interfaces[0].accessurls[0].content

_, start, descriptor = requests.get(server + "/descriptor/cutout").text.partition('<RESOURCE type="meta"')
table = """<?xml version="1.0"?>
<VOTABLE version="1.4" xmlns="http://www.ivoa.net/xml/VOTable/v1.3"><RESOURCE type="results">
<INFO name="QUERY_STATUS" value="OK"/><TABLE>
<FIELD name="obs_publisher_did" ID="obs_publisher_did" datatype="char" arraysize="*"/>
<DATA><TABLEDATA><TR><TD>ivo://archive.example/obs?17</TD></TR></TABLEDATA></DATA></TABLE></RESOURCE>
"""
rows = TAPResults(votable.parse(io.BytesIO((table + start + descriptor).encode()), verify="exception"))
row, service = rows[0], next(rows.iter_adhocservices())
whole, whole_header = fits.getdata(image, header=True)


def check(stream, size):
    """The cutout has the pixels of the image, at the same places on the sky."""
    data, header = fits.getdata(io.BytesIO(stream.read()), header=True)
    assert data.shape == (size, size), f"got {data.shape}, want {size} pixels"
    x, y = (round(float(n)) for n in WCS(whole_header).world_to_pixel(WCS(header).pixel_to_world(0, 0)))
    assert (data == whole[y : y + size, x : x + size]).all(), f"the pixels are not those at {x}, {y}"
    assert abs(x + size / 2 - 50) <= 1 and abs(y + size / 2 - 50) <= 1, f"the corner is at {x}, {y}"


check(row.processed(circle=(202.47, 47.2, 0.01) * u.deg), 20)
check(SodaQuery.from_resource(row, service, circle=(202.47, 47.2, 0.005)).execute_stream(), 10)
query = SodaQuery(sync, id=row["obs_publisher_did"])
query.pos.add((202.47 * u.deg, 47.2 * u.deg, 54 * u.arcsec))
check(query.execute_stream(), 30)
check(row.processed(), 100)

for outside in (200, 47, 0.01), (22, -47, 0.01):
    assert row.processed(circle=outside).read() == b"", f"{outside} is outside the image, want no bytes"
for cut in {"band": (500, 600) * u.nm}, {"time": "55000 56000"}:
    with pytest.raises(DALAccessError, match="cannot make such a cut"):
        row.processed(circle=(202.47, 47.2, 0.01), **cut)
print("all is well")
