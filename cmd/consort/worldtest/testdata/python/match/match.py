"""Pairs the rows of two VOTables, with the columns name, ra and dec, that are less than an arcsecond apart."""

import math
import sys
from xml.etree import ElementTree


def rows(path):
    cells = ([cell.text for cell in row] for row in ElementTree.parse(path).iterfind(".//{*}TR"))
    return [(name, (float(ra), float(dec))) for name, ra, dec in cells]


pairs = "".join(
    f"<TR><TD>{left}</TD><TD>{right}</TD></TR>"
    for left, here in rows(sys.argv[1])
    for right, there in rows(sys.argv[2])
    if math.dist(here, there) < 1 / 3600
)
with open("pairs.vot", "w") as file:
    file.write(f"""<VOTABLE version="1.4" xmlns="http://www.ivoa.net/xml/VOTable/v1.3"><RESOURCE type="results"><TABLE>
<FIELD name="left" datatype="char" arraysize="*"/><FIELD name="right" datatype="char" arraysize="*"/>
<DATA><TABLEDATA>{pairs}</TABLEDATA></DATA></TABLE></RESOURCE></VOTABLE>""")
