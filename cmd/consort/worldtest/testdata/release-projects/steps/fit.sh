#!/bin/sh -e
cat flux.out model.par >chain.out
