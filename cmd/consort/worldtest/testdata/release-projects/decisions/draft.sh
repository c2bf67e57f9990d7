#!/bin/sh -e
cat draft.par >draft.out
