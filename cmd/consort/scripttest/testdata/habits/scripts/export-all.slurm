#!/bin/bash
#SBATCH --export=ALL,STEPS=10,SEED
# submit: SEED=42 submit --wait job
# want: red 10 42
record
echo "$COLOUR $STEPS $SEED"
