#!/bin/sh -e
cat figure.out >paper.out
