package scripttest

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"consort/shared/testenv"
)

// TestFilesGoAndComeBack checks the flags, the messages, and the agent's part. The cases of which files are sent and
// which come back are in the tables of package ownscript.
func TestFilesGoAndComeBack(t *testing.T) {
	u := atDev(t)
	u.ok(`mkdir raw ../data; printf 'raw/\n*.dat\n' >.gitignore; (umask 77; : >token)
		for f in 'a b.txt' raw/1 extra.dat big.log ../data/x; do echo "$f" >"$f"; done
		touch -d 2001-01-01 extra.dat; touch -d 2002-01-01 empty; cat >list.sh <<-'END'
		find . ../data ../../.config -printf "<%p>"; printf "[%s]" "$@"
		[ empty -nt extra.dat ] && [ empty -ot 'a b.txt' ] && echo 'in order'
		echo more >>empty; echo 1 | tee ../data/named >../data/other
	END`)
	const list = `consort run --token-file token --no-ignored --with ~/.config/consort/keys --with extra.dat --without '*.log' \
		list.sh ../data/x "$PWD/a b.txt" ~/study/data/named /no/such --help '' '{x}'`
	u.want(125, list,
		"<./a b.txt>", "<./extra.dat>", "<../data/x>", "<./raw>", "!<./raw/", "!<./.", "!<./big.log>", "!/token>", "!/ed25519.pem>",
		"[../data/x][a b.txt][../data/named][/no/such][--help][][{x}]", "in order", "Uploading 4 of 4 files",
		"runs at local, with 1 core, 2 GiB of memory and a time limit of 1 h", "Downloaded: ../data/named, empty\n",
		"outside the project: ../data/other")
	u.ok("rm ../data/named; echo '# edited' >>list.sh; "+tried(list)+" || cat empty", "would upload 1 of 5 files", "Paths rewritten", "more\nmore", "!in order")
	u.want(125, "truncate -s 101M cube; consort run list.sh", "cube", "--yes", "Nothing was uploaded")

	u.ok(`rm -r ./*; echo old | tee notes kept gone >helper.py; cat >job.sh <<-'END'
		mkdir -p deep/empty __pycache__; rm gone; touch -r kept "$TMPDIR/time"
		echo new | tee notes kept deep/file .bashrc helper.py json.py >__pycache__/x.pyc
		touch -r "$TMPDIR/time" kept; exit 7
	END`)
	job := u.ok("consort run -q --detach job.sh")
	u.want(7, "echo mine >notes; cd /; consort run --attach "+job,
		"hidden: .bashrc", "code: helper.py, json.py\n", `stay in your folder: "gone"`, "notes."+job)
	u.ok("test -d deep/empty; grep -r . .", "./notes:mine", "./kept:new", "./deep/file:new", "./helper.py:old", "!.pyc:")
	u.want(7, "consort run --fetch .bashrc --attach "+job, "Downloaded: .bashrc")
	u.ok(`consort run -d out sh -c 'cp kept a; cat a >kept'; grep -r . out`, "out/a:new", "out/kept:new", "!out/notes")
	u.ok(`touch -d 2001-01-01 out/a; consort run -d out --reuse sh -c 'cp kept a; cat a >kept'`,
		"reused from the identical job")
	u.ok("consort run -d out touch a", "but the job neither received nor wrote them: out/kept")
	u.ok("consort run -d out touch a", "!out/kept")
}

func TestRecordOfScript(t *testing.T) {
	u := atDev(t)
	first := u.ok("echo 1 >stars.dat; echo true >m.sh; consort run -q --detach --label x m.sh seed4711 stars.dat")
	sum := u.ok("sha256sum stars.dat")[:8]
	second := u.ok("echo 2 >stars.dat; consort run -q --detach m.sh seed2 stars.dat")
	u.ok("consort job wait "+first+" "+second+"; consort job get "+first, "m.sh seed4711 stars.dat")
	u.ok("consort prov show "+first, "m.sh seed4711", "./stars.dat", sum)
	u.ok("consort prov export "+first, "m.sh seed4711", sum)
	u.ok("consort prov export --format rocrate " + first + " >crate.zip")
	u.want(1, "consort prov diff "+first+" "+second, "seed4711", "./stars.dat")

	// In parallel tests, this process serves other accounts. So it needs the token.
	request, err := http.NewRequest(http.MethodGet, u.ok("echo $CONSORT_SERVER")+"/jobs/"+first, nil)
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("Authorization", "Bearer "+u.ok("cat ~/.local/state/consort/dev/coordinator/owner-token"))
	page, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer page.Body.Close()
	if text, _ := io.ReadAll(page.Body); !strings.Contains(string(text), "@1?from="+first) {
		t.Errorf("want a link that runs the job's own version again:\n%s", text)
	}
}

func TestManyFilesAndALostOne(t *testing.T) {
	u := atDev(t)
	u.ok(`mkdir data; for n in $(seq 400); do echo $n >data/$n; done; echo 'cat data/* | wc -l' >count.sh; consort run count.sh`, "\n400")
	u.want(125, `find ~/.local/state/consort/dev -name "*$(sha256sum data/7 | cut -c 9-64)" -delete
		echo >>count.sh; `+tried("consort run count.sh"), "would upload 1 of 401", "--resend")
	u.ok("consort run --resend count.sh", "\n400")
}

func TestExitStatus(t *testing.T) {
	u := atDev(t)
	u.ok(`echo 'eval "$1"' >do.sh; consort run do.sh 'echo out; echo err >&2' 2>&1 >log | tail -1; cat log`, "err\nout")
	u.want(3, `consort run do.sh 'exit 3'`)
	u.want(127, `consort run do.sh no-such-program`)
	u.want(139, `consort run do.sh 'kill -SEGV $$'`, "SIGSEGV")
	u.want(125, `consort run --duration 1s do.sh 'echo >partial; sleep 600'`, "--duration", "Downloaded: partial")
	u.want(125, `consort run no-such-program`, "could not be started")
	u.want(125, `consort run --no-such-flag do.sh`)
	u.want(125, `consort run --memory much do.sh`, "must be a size")
	u.want(125, `HOME=$PWD/.other consort run do.sh`, "does not allow this user's scripts", "Nothing was uploaded")
}

func TestLiveLogAndCtrlC(t *testing.T) {
	testenv.Need(t, "script")
	u := atDev(t)
	const interrupt = `: >../seen; after() { until grep -q "$1" ../seen; do sleep 0.05; done; }
		{ after begun; printf '\003'; after Abort; echo $answer; after consort:; } |
		script -qefc 'exec consort run long.sh' ../seen`
	u.ok("echo 'echo >partial; echo begun; sleep 600' >long.sh")
	u.want(125, "answer=n; "+interrupt, "continues", "--attach")
	u.ok("consort job abort $(consort job ls | grep EXECUTING | cut -d' ' -f1)")
	u.want(125, "answer=y; "+interrupt, "ABORTED", "Downloaded: partial")
}

// TestSameFolderAsHere runs the scripts of testdata twice at a site, and twice on this machine.
func TestSameFolderAsHere(t *testing.T) {
	testenv.Soak(t)
	testenv.Need(t, "cc")
	u := atDev(t, testenv.NeedChannel(t)...)
	u.ok(`cp -r ` + testenv.DependOn(testenv.RepositoryPath("cmd/consort/scripttest/testdata")) + `/* .
		cp environment.yml plot; cp environment.yml fit; cc -o model/orbit model/orbit.c -lm; cp -r . ../here`)
	for _, c := range []struct{ dir, here, script, words string }{
		{"plot", "python ", "plot.py --out plot.png", "plot.png"},
		{"fit", "python ", "fit.py config.yaml", "chain.h5"},
		{"model", "", "./model.sh input.par", "runs.log"},
	} {
		for range 2 {
			there := u.ok("cd "+c.dir+"; consort run "+c.script, c.words)
			here := u.ok(`PATH=$(echo ~/.local/state/consort/dev/agent/packages/*/*/env/bin):$PATH
				cd ../here/` + c.dir + "; PYTHONDONTWRITEBYTECODE=1 " + c.here + c.script + " 2>/dev/null")
			if !strings.Contains(there, here) {
				t.Errorf("want %q in the log of %s", here, c.script)
			}
			u.ok("diff -r -x .consort-replaced . ../here")
		}
	}
	u.ok("cd fit; echo >>fit.py; "+tried("consort run fit.py config.yaml"), "60 steps", "would upload 1 of", "!Choosing")
}
