package scripttest

import (
	"testing"

	"consort/shared/testenv"
)

// TestDevHidesProject has the server's data and the site's software in the project too.
func TestDevHidesProject(t *testing.T) {
	testenv.Need(t, "bwrap", "git")
	t.Parallel()
	u := newUser(t)
	u.ok(`cd ..; git init -q; mkdir -p .dev raw .venv/bin ~/disk; echo .dev >.gitignore
		echo calibrated >calib.txt; echo night >raw/a; echo big >work/b.big; echo linked >~/disk/c; ln -s ~/disk disk
		ln -s ~/study/calib.txt ~/shortcut; echo library >.venv/lib
		printf '#!/bin/sh\ncat %s/.venv/lib\n' $PWD >.venv/bin/tool; chmod +x .venv/bin/tool
		printf '[run]\nwithout = ["*.big", "disk"]\n' >consort.toml
		echo "cd $HOME; "'for f; do cat "$f"; done' >work/read.sh`)
	u.startDev("--data ~/study/.dev")
	u.until("consort site ls | grep -q online")

	const hint = "cannot see the original"
	u.ok("consort run -q cat ../calib.txt", "calibrated")
	u.ok(`echo "cat $HOME/study/calib.txt" >absolute.sh`)
	u.want(1, "consort run absolute.sh", "No such file", hint)
	u.want(1, "consort run -q read.sh shortcut", "No such file")
	u.want(1, "consort run read.sh missing", "!"+hint)
	u.ok("consort run -q --without calib.txt absolute.sh", "calibrated")
	u.ok("consort run -q --without ../raw read.sh study/raw/a study/work/b.big study/disk/c", "night", "big", "linked")
	u.want(1, "consort run -q --without ../.dev read.sh study/.dev/coordinator/owner-token", "No such file")

	u.ok(`consort run -q --name rows --without ../raw --each f=raw/a,calib.txt sh -c 'sh read.sh study/{f} >out 2>&1 || :'
		cat rows/*/out`, "night", "No such file", "!calibrated")

	u.ok(`printf '[software.own]\npath = ["%s"]\n' ~/study/.venv/bin >>../.dev/agent/policy.toml`)
	u.until("consort run --dry-run --software own tool")
	u.ok("consort run -q --software own tool", "library")
}
