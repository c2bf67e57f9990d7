"""Runs a line of the shell in HyperQueue: LINE ROWS SLOTS. Prints the wall time and the CPU time in nanoseconds."""

import os
import sys
import time

from hyperqueue import Client, Job, LocalCluster
from hyperqueue.cluster import WorkerConfig

line, rows, slots = sys.argv[1], int(sys.argv[2]), int(sys.argv[3])


def run(client: Client, line: str, folders: list[str]) -> None:
    job = Job()
    for folder in folders:
        os.mkdir(folder)
        job.program(["/bin/sh", "-c", line], cwd=os.path.abspath(folder), stdout="stdout", stderr="stderr")
    client.wait_for_jobs([client.submit(job)])


def cpu() -> float:
    """Server and worker are threads of this process, and the tasks are its children."""
    return sum(os.times()[:4])


with LocalCluster(os.path.abspath("server"), WorkerConfig(cores=slots)) as cluster:
    client = cluster.client()
    run(client, "true", ["first"])  # waits for the worker

    begin, before = time.monotonic(), cpu()
    run(client, line, [str(row) for row in range(rows)])
    print("nanoseconds:", round((time.monotonic() - begin) * 1e9), round((cpu() - before) * 1e9))
