#!/bin/sh
set -e
dd if=/dev/zero of=/dev/null bs=80M count=1
echo "$CONSORT_MEMORY_MB" >memory.txt
