#!/bin/bash
# shellcheck disable=SC1091 # the test creates that file
#SBATCH -t 5
# in place: environments are not copied
# prepare: mkdir -p venv/bin; touch venv/pyvenv.cfg; echo 'export ACTIVE=yes' >venv/bin/activate
# want: "yes in run\n"
source venv/bin/activate
record
echo "$ACTIVE in $(basename "$PWD")"
