package main

import (
	"path/filepath"
	"regexp"
	"testing"
)

// TestFirstJobs runs a few real jobs through the built program, so that the quick tier notices broken wiring. The cases
// are in the slow packages worldtest and scripttest.
func TestFirstJobs(t *testing.T) {
	t.Parallel()
	dev := startDev(t)
	env := []string{"PATH=" + filepath.Join(dev.dir, "bin") + ":/usr/bin:/bin", "HOME=" + dev.dir}

	cases := []struct{ name, commands, want string }{
		{
			"a published code", `
			consort job submit periodogram -f series=@examples/periodogram/sunspots.csv --wait -d sunspots
			cat sunspots/summary.txt`,
			`best period +1[01]\.\d+ yr`,
		},
		{
			"a script", `
			mkdir project && cd project
			printf 'b\na\n' >names.txt
			echo 'sort names.txt >sorted.txt' >sort.sh
			consort run sort.sh
			cat sorted.txt`,
			`a\nb\n`,
		},
		{
			"a script that fails", `
			echo 'exit 3' >fail.sh
			consort run fail.sh
			echo "status $?"`,
			`status 3\n`,
		},
		{
			"a sweep", `
			echo 'echo $(($1 * $1)) >square.txt' >square.sh
			consort run --name squares --each n=4,5 square.sh {n}
			cat squares/4/square.txt squares/5/square.txt`,
			`16\n25\n`,
		},
	}

	sh := startShell(t, dev.dir, env, "sh", "-u")
	for _, c := range cases {
		t.Log(c.name)
		sh.run(t, []string{c.commands}, []snippet{{c.commands, regexp.MustCompile(c.want)}})
	}
}
