#!/bin/bash
set -e
mkdir -p out
"$(dirname "$0")/orbit" <"$1" >out/periods.txt
echo "ran $1" >>runs.log
wc -l runs.log
