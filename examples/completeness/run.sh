#!/bin/sh
# usage: run.sh [FIELDS]
#
# An artificial star test: simulates some fields (default 12), makes a catalogue of each, and finds out down to which
# magnitude the catalogues are complete. The script prints the id of the last job, and ends at once.
#
# Set CONSORT_SERVER and CONSORT_TOKEN_FILE as for every consort command, and CONSORT if the program is not in the PATH.
set -eu
fields=${1:-12}
consort() { command "${CONSORT:-consort}" --quiet "$@"; }

consort sweep submit star-field --name fields --each "seed=1..$fields" -p stars=300 -p bright=16 -p faint=21 >&2
consort sweep submit source-catalogue --name detect --each image=sweep:fields/image >&2
consort job submit recovery -f stars=sweep:fields/stars -f catalogues=sweep:detect/catalogue
