#!/bin/bash
# submit: submit --wait -M "$CLUSTER" job
# want: status: 0
record
