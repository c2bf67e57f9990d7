"""Converts the date in a file to a modified Julian date."""

import json
import sys
from pathlib import Path

import erfa

mjd = float(erfa.cal2jd(*map(int, Path(sys.argv[1]).read_text().split("-")))[1])
Path("mjd.txt").write_text(f"{mjd}\n")
Path("values.json").write_text(json.dumps({"mjd": mjd}))
