#!/bin/sh
grep -r . rows | sort >list
