"""Run astronomy codes on the clusters of a Consort server.

    import consort
    c = consort.connect("https://consort.example.org")
    job = c["periodogram"](series="sunspots.csv", max_period=50)
    job["periodogram"].table()
    c.run("fit.py", "--steps", 1000, cores=8).wait()

The manual is at /help/users/python on each server. Only the names of this module are public.
"""

from ._client import Client, connect
from ._code import Code
from ._credentials import Credentials
from ._errors import ConsortError, ConsortWarning, Damaged, Failed, Incomplete, LoginError, Refused, Unreachable
from ._job import Job
from ._result import Result
from ._running import Snapshot
from ._sweep import Sweep, SweepResult

__all__ = [
    "Client",
    "Code",
    "ConsortError",
    "ConsortWarning",
    "Credentials",
    "Damaged",
    "Failed",
    "Incomplete",
    "Job",
    "LoginError",
    "Refused",
    "Result",
    "Snapshot",
    "Sweep",
    "SweepResult",
    "Unreachable",
    "connect",
]
