#!/bin/sh -e
sed 's/^/plot of /' chain.out >figure.out
