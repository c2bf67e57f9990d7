#!/bin/sh
jq -n "$1 * $1" >out.txt
