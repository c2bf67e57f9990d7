"""Runs periodogram and fold on the sunspots with pyvo. Usage: pyvo_cluster.py TOKEN SERIES NODE NODE NODE"""

import re
import sys
from pathlib import Path

import requests
from pyvo.dal import AsyncTAPJob, DALQueryError

token, series, *nodes = sys.argv[1:]
session = requests.Session()
session.headers["Authorization"] = "Bearer " + token


def run(code, values, files=None):
    """Create a job at the first node, start it at the second, and return it as the third has it."""
    created = session.post(f"{nodes[0]}/rest/{code}", data=values, files=files, allow_redirects=False)
    assert created.status_code == 303, created.text
    path = f"/rest/{code}/" + created.headers["Location"].rpartition("/")[2]
    AsyncTAPJob(nodes[1] + path, session=session).run()
    job = AsyncTAPJob(nodes[2] + path, session=session)
    try:
        return job.wait(timeout=120)
    finally:
        job.raise_if_error()


sunspots = {"series": Path(series).read_bytes()}
job = run("periodogram", {}, sunspots)
summary = session.get(job.url + "/results/result").text
period = re.search(r"best period (1[01]\.\d+) yr", summary)
assert period, f"want a period of about 11 years, got: {summary}"

job = run("fold", {"period": period[1]}, sunspots)
table = job.fetch_result().to_table()
assert len(table) > 200, f"want a row for each year, got: {table}"
assert 0 <= table["phase"].min() < table["phase"].max() < 1, f"want phases from 0 to 1, got: {table}"

try:
    run("probe", {"seconds": 300, "EXECUTIONDURATION": 1})
    message = "no error"
except DALQueryError as error:
    message = str(error)
assert "limit" in message, f"want the time limit as the reason, got: {message}"
print("all is well")
