#!/bin/bash
#SBATCH --account=script
# want: Account=radio
record
