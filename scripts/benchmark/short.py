"""The work of "scripts/bench short" with dask-jobqueue. Prints when it began and how long it took, in ns."""

import importlib
import subprocess
import sys
import time


def main() -> None:
    """Run a program for each job, with one worker for each core."""
    folder, jobs, seconds, cores = sys.argv[1:]
    # Only the benchmark's own environment has these packages, and the type checker does not see it.
    jobqueue, distributed = importlib.import_module("dask_jobqueue"), importlib.import_module("distributed")
    with (
        jobqueue.SLURMCluster(
            cores=1,
            memory="900MiB",
            walltime="00:25:00",
            nanny=False,
            local_directory=folder,
            log_directory=folder,
            scheduler_options={"host": "127.0.0.1", "port": 0, "dashboard": False, "dashboard_address": "127.0.0.1:0"},
            worker_extra_args=["--host", "127.0.0.1", "--no-dashboard", "--dashboard-address", "127.0.0.1:0"],
        ) as cluster,
        distributed.Client(cluster) as client,
    ):
        begin = time.time_ns()
        cluster.scale(jobs=int(cores))
        client.gather(client.map(subprocess.check_call, [["sleep", seconds]] * int(jobs), pure=False))
        sys.stdout.write(f"{begin} {time.time_ns() - begin}\n")


main()
