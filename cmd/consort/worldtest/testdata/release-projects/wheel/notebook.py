"""Starts a job and leaves without its files, or delivers those of earlier processes, as after a kernel's restart."""

import os
import sys
import time
from pathlib import Path

import consort

client = consort.connect()
if sys.argv[1] == "start":
    client.run("fit.sh", sys.argv[2], memory="100MiB", site="oslo")
    os._exit(0)

while os.listdir(Path.home() / ".config" / "consort" / "undelivered"):
    time.sleep(0.05)
