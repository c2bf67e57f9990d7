#!/bin/bash
# submit: SEED=42 submit --wait --export=SEED,TITLE='a b' job
# want: plain a b 42
"${SLURM_CONF%/*}/record"
echo "${COLOUR-plain} $TITLE $SEED"
