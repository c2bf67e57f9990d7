#!/bin/bash
# want: hello\n3.1\n
module load solver
record
greet
echo "$SOLVER_VERSION"
