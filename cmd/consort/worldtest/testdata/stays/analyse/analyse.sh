#!/bin/sh
find data -type f -exec cat {} + | wc -l >count.txt
