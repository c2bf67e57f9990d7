package scripttest

import (
	"testing"

	"consort/shared/filestamp"
)

func TestProjectsAndTheirRecords(t *testing.T) {
	u := atDev(t)
	if filestamp.Identity(u.home) == "" {
		t.Skip("the file system has no birth times")
	}
	t.Run("rename", func(t *testing.T) { renamedProject(inProject(t, *u)) })
	t.Run("sweep", func(t *testing.T) { sweepOfTwoProjects(inProject(t, *u)) })
}

func renamedProject(u *user) {
	u.ok(`mkdir a; cd a; git init -q; echo '*.txt' >.gitignore; echo 1 >d.dat
		echo 'cp d.dat fit.txt' >fit.sh; echo 'cp fit.txt fig.txt' >plot.sh
		consort run -q --reuse fit.sh; consort run -q --detach plot.sh >../job; cd ..; mv a paper; cp -a paper a`)
	u.want(1, "cd a; consort status --check", "no record", "--moved-from")

	u.ok("consort run --attach $(cat job); cat paper/fig.txt; [ ! -e a/fig.txt ]")
	u.ok("cd paper; consort status --check; consort run --reuse fit.sh", "fig.txt", "reuse")
	u.update("cd paper; echo 2 >d.dat", "d.dat has changed", "needs fit.txt")

	u.ok("cp -a paper disk; rm -rf paper; cd disk; consort status --check --moved-from ../paper; consort run -q plot.sh")
	u.ok("mkdir k; cd k; consort run -q --key one sh -c 'echo 1 >f'; cp -a . ../k2; cd ../k2; rm f; consort run -q --key one sh -c 'echo 1 >f'")
	u.ok("cd k; consort status --check; cd ../k2; consort status --check")
	u.want(1, "cd disk; consort status --moved-from ../paper", "no record of a project")
}

func sweepOfTwoProjects(u *user) {
	const scan, plot = "--name stars --each s=1,2 row.sh {s}", `consort run -q sh -c 'cat "$@" >fig.txt' sh `
	u.ok(`for p in a b; do mkdir $p; echo star $p >$p/d.dat; echo 'cat d.dat >out' >$p/row.sh; done
		cd a; consort run -q ` + scan)
	u.want(125, "cd b; consort run "+scan, "in use in another project", "work/a", "another name")
	u.ok("cd b; "+plot+"sweep:stars/files; cat fig.txt; rm fig.txt", "star a")
	u.ok("cd b; consort run -q --replace "+scan, "work/a")

	u.want(125, "cd a; "+plot+"sweep:stars/files", "another project has replaced", "work/b")
	u.want(125, "cd a; consort run "+scan, "another name", "!--only-failed", "!--without")
	u.want(125, "cd a; consort run --attach stars", "another project has replaced")
	u.want(125, "cd a; consort run --only-failed "+scan, "have replaced yours")
	u.want(125, "cd a; consort run --without d.dat "+scan, "another name")
	u.want(1, "cd a; consort prov show sweep:stars", "another project has replaced")
	u.ok("cd a; id=$(consort prov show sweep:stars 2>&1 | grep -o 'sweep:s[0-9a-z]\\{9,\\}'); "+plot+"$id/files; cat fig.txt", "star b")
	u.ok("cd b; "+plot+"sweep:stars/files; cat fig.txt", "star b")
	u.ok("cd a; consort run -q --replace "+scan+"; "+plot+"sweep:stars/files; cat fig.txt", "star a", "!star b")

	// No row reads the file in which the projects differ.
	u.ok("cp -r a c; touch a/cfg; cd a; consort run -q --replace " + scan)
	u.want(125, "mv a a2; cd c; rm -r stars; echo other >cfg; consort run "+scan, "work/a2", "has changed: cfg")
}
