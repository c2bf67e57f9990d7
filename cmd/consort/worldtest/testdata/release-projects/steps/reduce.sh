#!/bin/sh -e
sed 's/^/flux of /' raw.dat >flux.out
