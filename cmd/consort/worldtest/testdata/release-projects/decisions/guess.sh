#!/bin/sh -e
[ -e cache.out ] || cat start.par >cache.out
cat cache.out >guess.out
