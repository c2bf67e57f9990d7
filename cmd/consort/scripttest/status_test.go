package scripttest

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	"consort/shared/testenv"
)

// inProject returns the user in a new directory, for a subtest.
func inProject(t *testing.T, u user) *user {
	u.T = t
	u.home = newUser(t).home
	return &u
}

// update checks the output of "consort status", pastes its commands, and expects that nothing is left to do.
func (u *user) update(before string, words ...string) {
	u.Helper()
	u.ok(before+`
		consort status; eval "$(consort status --check 2>&1 | sed -n 's/^  //p')"; consort status --check`, append(words, "To update")...)
}

func TestStatus(t *testing.T) {
	u := atDev(t)
	u.followPage("docs/users/status.md")
	for name, test := range map[string]func(*user){
		"sweep": statusOfSweep, "options": statusWithOptions, "references": statusWithReferences,
		"links": linksOfFiles, "names": namesOfFiles, "refused": refusedSources, "updates": statusWithUpdates,
		"branches": statusOnBranches, "make": statusWithMake, "harmless": statusAfterHarmlessChanges,
		"clean": statusAfterCleaning,
	} {
		t.Run(name, func(t *testing.T) {
			testenv.SoakExcept(t, name, "sweep", "references", "make", "harmless", "clean")
			test(inProject(t, *u))
		})
	}
}

func statusOfSweep(u *user) {
	const sweep = `consort run -q --name scan --each 'f=@data/*.dat' `
	u.ok(`mkdir data; echo 1 >data/a.dat; echo 2 >data/b.dat; echo k >k.par; echo n >notes.md
		echo 'cat k.par $1 >y.out' >row.sh; echo 'cat scan/*/y.out >sum.txt' >sum.sh`)
	u.update(sweep+`--detach row.sh {f}`, "sweep scan", "scan/ (2 files)")
	u.ok(sweep + `row.sh {f}; consort run -q sum.sh; echo m >notes.md; consort status --check`)
	u.ok("consort prov show sum.txt", "sweep scan")
	u.update(`echo 3 >data/a.dat`, "data/a.dat has changed", "needs scan/", "--replace")
	u.update(`echo j >k.par; `+sweep+`--only-failed row.sh {f}`, "k.par has changed")
	u.ok("paste -s -d, sum.txt", "j,3,j,2")
}

func statusWithUpdates(u *user) {
	u.update(`echo 1 >g.dat; echo 2 >r.dat; echo 'cat $1.dat >>t.csv' >add.sh; consort run -q add.sh g; consort run -q add.sh r
		echo 3 >g.dat; consort status; rm t.csv`, "before g.dat changed", "use them again: t.csv", "add.sh g &&")
	u.ok("paste -s -d, t.csv", "3,2")

	u.ok(`echo 'rm -rf c.zarr; mkdir c.zarr; for f in .zarray $(cat n.cfg); do echo x >c.zarr/$f; done' >w.sh
		echo 0 1 >n.cfg; consort run -q w.sh; echo 0 >n.cfg; consort run -q w.sh`)
	u.update("true", "c.zarr/1 has data from before n.cfg changed", "!is missing") // a removed file counts as read
}

// statusWithMake has a rule for b.txt that omits a prerequisite.
func statusWithMake(u *user) {
	testenv.Need(u.T, "make")
	u.ok(`echo 1 >calib.txt; printf 'all: a.txt b.txt\na.txt: calib.txt\n\tcp calib.txt $@\nb.txt:\n\tcp calib.txt $@\n' >Makefile
		consort run -q make; consort run -q make; consort status --check`, "!left over")
	u.want(1, "echo 2 >calib.txt; consort run -q make; consort status --check",
		"calib.txt has changed", "use them again: b.txt.", "make -B", "consort status --accept b.txt")
	u.ok("consort status --check --accept b.txt", "!Warning")
	u.want(1, "echo 3 >calib.txt; consort run -q make; consort status --check", "use them again: b.txt.")
	u.ok("consort run -q make -B; consort status --check; cat b.txt", "\n3")

	u.ok(`echo 4 >calib.txt; job=$(consort run --detach make -B); echo 5 >calib.txt; consort run --attach $job; cat b.txt`, "\n4")
	u.update(`test a.txt -ot calib.txt`, "calib.txt has changed", "!Warning")
	u.ok("cat b.txt", "5")
}

func statusAfterCleaning(u *user) {
	testenv.Need(u.T, "make")
	u.ok(`printf '#!/bin/sh\ncat a.dat\n' >m.c; echo 1 >a.dat
		printf 'model: m.o\n\tcp m.o model; chmod +x model\nm.o: m.c\n\tcp m.c m.o\nclean:\n\trm -f m.o model\n' >Makefile
		consort run -q make model; consort run -q ./model >out.txt; rm m.o; consort status --check --ignore m.o`)
	u.ok(`consort run -q make clean; consort status --check`, "out.txt", "!Warning")
	u.update(`echo 'echo 2' >>m.c`, "model has data from before m.c changed", "!Warning")
	u.ok(`consort run -q --reuse ./model >b.dat; consort status --check; paste -s -d, out.txt`, "1,2", "!Hint")
	u.ok(`consort run -q --name kk --each k=1,x test {k} = 1 || consort status`, "failed: sweep kk")
}

func statusAfterHarmlessChanges(u *user) {
	u.ok(`echo 1 >d.dat; echo 'sed s/^/x/ d.dat >mid.txt' >a.sh; echo 'rev mid.txt >fig.txt' >b.sh
		consort run -q a.sh; consort run -q b.sh; cp a.sh .ran; consort prov show mid.txt -o json >.before`)
	u.want(1, "echo '# remark' >>a.sh; consort status --check", "a.sh has changed")
	u.want(1, "echo n >notes.md; consort status --accept a.sh --accept notes.md", "notes.md: no job")
	u.ok("consort status --accept a.sh; consort status --check; consort prov show mid.txt -o json | cmp - .before")
	u.ok(`consort crate fig.txt --yes --to .c.zip; python3 -m zipfile -e .c.zip .c; cmp .ran "$(find .c -name a.sh)"`)

	u.ok("rm mid.txt; consort status --check", "!mid.txt")
	u.want(1, "echo 2 >e.dat; consort status --check", "may be out of date: e.dat is new", "--ignore e.dat")
	u.ok("consort status --check --ignore e.dat", "!Hint")
	u.update("echo '# more' >>a.sh", "a.sh has changed", "needs mid.txt")
}

func statusOnBranches(u *user) {
	const commit = "git add .; git -c user.name=A -c user.email=a@example.org commit -qm step\n"
	u.want(1, "consort status --check", "no record")
	u.ok(`echo 'echo $1 >chain.txt' >fit.sh; echo 'rev chain.txt >fig.txt; echo done' >plot.sh
		consort run -q fit.sh A; git init -q; ` + commit + "consort run -q plot.sh; " + commit)
	u.ok("consort prov cite fig.txt", "Some of the scripts were run from git commit")

	u.ok("git checkout -qb other; consort run -q fit.sh B; consort run -q plot.sh; " + commit)
	u.ok("git checkout -q -; consort status --check", "fit.sh A", "!fit.sh B")
	u.ok("git checkout -q other; touch run.log; consort run -q plot.sh | tee run.log; consort status --check", "fit.sh B")

	u.ok("consort run -q date +%N | cat >chain.txt; consort run -q plot.sh; consort prov cite fig.txt", "a step is missing")
}

func statusWithOptions(u *user) {
	u.ok(`git init -q; mkdir 'a b' other; cd 'a b'; echo 1 >in.dat; echo 'cat in.dat >log; echo "$1" >out.txt' >fit.sh
		S=hush consort run -q --key one --secret S --cores 1 fit.sh $'it\'s\n\e[1m'; ! grep -r hush ~/.config/consort/records`)
	u.update(`export S=hush; echo 2 >'a b/in.dat'; cd other`, "../a b/in.dat has changed", "--cores 1", "!--key", "!\x1b")
	u.ok(`cat 'a b/out.txt'`, "it's\n\x1b[1m")
	u.want(7, "consort status --check --server "+closedServer(), "up to date", "were not checked")
}

// closedServer returns the URL of a server that has stopped.
func closedServer() string {
	server := httptest.NewServer(nil)
	server.Close()
	return server.URL
}

func statusWithReferences(u *user) {
	u.update(`echo 1 >in.dat; echo '{ sed s/^/x/ in.dat; date +%N; } >a.out' >a.sh; echo 'sed s/^/y/ $1 >b.out' >b.sh
		job=$(consort run -q --detach a.sh); consort job wait $job; consort run -q b.sh consort:$job/files/a.out`,
		"not downloaded", "--attach")
	u.update(`echo flawed >in.dat`, "needs the results of a.sh") // its retraction must not hit the files of other subtests
	u.ok("cat b.out", "yxflawed")
	u.update(`consort prov retract a.out --reason wrong --yes`, "out of date: a.out is retracted")
	u.want(1, `consort prov retract in.dat --reason wrong --yes; consort status --check`, "out of date: in.dat is retracted", "!To update", "!Warning", "!To update")
}

func linksOfFiles(u *user) {
	published := u.ok(`mkdir a b; job=$(consort job submit -q probe -p text=linked --wait); here=$PWD
		cd /; consort job results get -q $job result -d $here/b/got >/dev/null; echo $job`)
	u.ok(`cd a; echo 'echo x=41 >gen.py; echo made >made.txt' >gen.sh; consort run -q --fetch gen.py gen.sh
		mv made.txt moved.txt; cd ../b; echo 'cat "$@" got/* >all.txt' >all.sh; consort run -q all.sh ../a/gen.py ../a/moved.txt`)
	u.ok("consort prov lineage b/all.txt", published, "files/gen.py", "files/made.txt")
	u.ok("cd b; consort status", "downloaded", "../a/gen.py")

	u.update("cd b; rm got/*", "consort job results get "+published+" result -d got")

	// A link is no privilege.
	u.ok(`cd b; echo got >.gitignore; consort run -q --no-ignored sh -c 'test -z "$(ls got)"'`)
	u.ok(`cd a; consort run sh -c 'echo x=42 >gen.py' 2>&1 | grep 'Not downloaded'; cat gen.py`, "x=41")
}

func namesOfFiles(u *user) {
	jobs := strings.Fields(u.ok(`echo raw >raw.txt; echo 'tr r R <raw.txt >figure.txt' >plot.sh
		for dir in . . other; do job=$(consort run -q --detach -d $dir plot.sh); consort run -q --attach $job; echo $job; done`))
	for _, command := range []string{"show", "lineage", "verify -o json"} {
		u.ok("consort prov "+command+" figure.txt", jobs[1], "!"+jobs[2]+"/")
	}
	u.ok("consort prov lineage raw.txt --forth", jobs...)
	u.want(1, "cp figure.txt copy.txt; consort prov cite copy.txt", "several jobs", jobs[1], jobs[2])

	const withoutRecord = "XDG_CONFIG_HOME=$PWD/.none consort prov "
	u.ok(withoutRecord+"cite figure.txt", "with this name: "+jobs[2]+" (plot.sh")
	u.want(1, withoutRecord+"cite copy.txt", jobs...)
	u.ok(withoutRecord+"lineage copy.txt", append(jobs, "3 of 3 candidates")...)
	u.want(1, withoutRecord+"retract figure.txt --reason wrong --yes", "nothing was changed")

	u.want(1, "echo more >>figure.txt; consort prov show figure.txt", "has changed since job "+jobs[1])
	u.want(1, "consort job rm "+jobs[2]+"; consort prov show other/figure.txt", jobs[2]+", which was deleted")
}

func refusedSources(u *user) {
	server, err := url.Parse(u.ok("echo $CONSORT_SERVER"))
	if err != nil {
		u.Fatal(err)
	}
	forward := &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(server) }}

	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/sources") {
			w.WriteHeader(http.StatusRequestEntityTooLarge)
			return
		}
		forward.ServeHTTP(w, r)
	}))
	u.Cleanup(proxy.Close)
	// This process also serves the accounts of other tests, so "consort dev" may not take it for its owner.
	u.want(125, "consort run -q --token-file ~/.local/state/consort/dev/coordinator/owner-token --server "+proxy.URL+" echo it ran",
		"!it ran")
}

func TestStatusWithUnknownReads(t *testing.T) {
	needTracing(t)
	t.Parallel()
	u := newSiteOwner(t)
	u.ok("mkdir ~/jobs")
	u.enrolOwnSite("--batch local --work ~/jobs/work")
	u.startOwnSite("unshare -m sh -ec 'mount -t tmpfs -o noatime,noexec,size=20G tmpfs ~/jobs; exec " + runOwnAgent + "'") // no watcher either

	const run = "consort run -q --memory 200MiB "
	u.ok(`mkdir data; echo 1 >data/a.dat; echo n >notes.md
		echo 'sort -r data/*.dat >fit.txt' >fit.sh; echo 'cat fit.txt >plot.txt' >plot.sh`)
	u.ok(run+"fit.sh; "+run+"plot.sh; consort status --check", "up to date")
	u.ok("consort prov show plot.txt", "reads were not observed")
	u.update("echo m >notes.md", "unknown: notes.md has changed")

	// The fit has received the old plot. So the commands are due once more, and then nothing changes any more.
	u.want(1, "echo 2 >data/b.dat; consort status; "+run+"fit.sh; "+run+"plot.sh; consort status --check",
		"data/b.dat is new", "unknown: plot.txt has changed")
	u.update("true", "unknown: plot.txt has changed")
}
