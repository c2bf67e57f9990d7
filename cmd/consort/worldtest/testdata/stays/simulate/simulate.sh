#!/bin/sh
# The tests search for the lines, so this file must not contain them.
set -eu
seq -f "voxel of $1 at %g" "$2" >cube.dat
mkdir -p snapshots/empty
seq -f "particle of $1 at %g" 3 | tee snapshots/a >snapshots/same-as-a
seq -f "particle of $1 at %g" 4 >snapshots/b
echo "done" >summary.txt
