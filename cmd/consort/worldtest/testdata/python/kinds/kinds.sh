#!/bin/sh
set -eu
mkdir -p in
cp -RL in copy
chmod -R u+w copy
echo '{"flux": 2.5, "n": 9007199254740993, "chi2": NaN, "good": true, "kind": "NaN", "none": null}' >fit.json
