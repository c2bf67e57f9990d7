#!/bin/sh -e
seq 3 >count.out
