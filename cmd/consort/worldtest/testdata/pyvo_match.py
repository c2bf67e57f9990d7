"""Cross-matches two uploaded tables with pyvo, in each way that it has. Usage: pyvo_match.py SERVICE"""

import sys

from astropy.table import Table
from pyvo.dal import TAPService

service = TAPService(sys.argv[1])
columns = ["name", "ra", "dec"]
left = Table(rows=[("a", 10.5, -3.25), ("b", 11.5, 4.5), ("c", 12.0, 1.0)], names=columns)
right = Table(rows=[("x", 11.5001, 4.5), ("y", 50.0, 0.0), ("z", 10.5, -3.2501)], names=columns)


def check(way, result):
    got, want = [(row["left"], row["right"]) for row in result], [("a", "z"), ("b", "x")]
    assert got == want, f"{way}: got the pairs {got}, want {want}"


check("run_async", service.run_async("", uploads={"left": left, "right": right}))

job = service.submit_job("")
job.upload(left=left, right=right)
job.run().wait(timeout=120).raise_if_error()
check("upload", job.fetch_result())
print("all is well")
