#!/usr/bin/env python3
#SBATCH -c 2
# want: "2\n"
import os
import subprocess

subprocess.run(["record"], check=True)
print(os.environ["SLURM_CPUS_PER_TASK"])
