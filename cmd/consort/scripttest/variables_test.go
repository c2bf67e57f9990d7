package scripttest

import (
	"net/http"
	"strings"
	"testing"

	"consort/coordinator/coordtest"
	"consort/shared/testenv"
	"consort/shared/userapi"
)

func TestVariablesOfScript(t *testing.T) {
	u := atDev(t)
	u.ok(`export A=$'it\'s {x} "$HOME" \\ é\n\e=' E=; consort run --env A --env E --env "B=$A" sh -c 'printenv A E B >got'
		printenv A E A | cmp - got`, "!Warning")
	u.ok(`mkdir lib; echo found >lib/m; PYTHONPATH=$PWD/lib consort run sh -c 'cd /; cat $PYTHONPATH/m'`, "found")

	const scan = `consort run --name scan --each a=1,2 --env N=n{a} --env BAND sh -c 'echo $N $BAND >out'`
	u.ok("BAND=r "+scan+"; cat scan/*/out", "n1 r\nn2 r")
	u.want(125, "BAND=g "+scan, "has changed: the variable BAND\n")

	u.want(127, "consort run sh -c 'PATH=/none; pdflatex paper'", "TeX is missing", `usetex"] = False`)

	u.ok(`mkdir -p ~/a:b/lib ~/a:b/run; cd ~/a:b; echo found >lib/m; git init -q; git add .; cd run
		PYTHONPATH=../lib consort run sh -c 'cd /; cat ${PYTHONPATH%%:*}/m'`, "found\n", "!Warning")
}

func TestOnlyOwnerSeesVariables(t *testing.T) {
	f := newFederation(t)
	u := f.alice
	f.allow("--scripts --key " + u.ok("consort key"))
	u.until("consort run --dry-run true")

	const run = "TOKEN=hush-hush consort -q run --detach --secret TOKEN --env "
	red := u.ok(run + "'BAND=PLANTED {x}' sh -c 'echo 1 >out'")
	green := u.ok(run + "BAND=green sh -c 'echo 1 >out'")
	for _, job := range []string{red, green} {
		u.ok("consort job wait " + job + "; consort job share --user bob " + job)
	}

	u.ok("consort job get "+red, "BAND='PLANTED {x}'", "!hush-hush")
	u.ok("consort prov show "+green, "BAND=green", "!hush-hush")
	u.want(1, "consort prov diff "+red+" "+green, "variable", "BAND", "PLANTED {x}", "green", "!hush-hush")
	page := f.Do(coordtest.Request{Method: http.MethodGet, Path: "/jobs/" + red, Token: coordtest.Alice})
	if !strings.Contains(string(page.Body), plantedKey) {
		t.Errorf("the owner got the page %s, want the value of BAND in it", page.Body)
	}

	f.wantNoKey(coordtest.Alice, f.View(red).URL+"/provjson")
	for _, token := range []string{coordtest.Bob, coordtest.Operator} {
		for _, path := range []string{"/jobs/" + red, "/api/v1/jobs/" + red, "/api/v1/provenance/diff?a=" + red + "&b=" + green} {
			if status := f.wantNoKey(token, path); status != http.StatusOK {
				t.Errorf("%s: another reader got the status %d, want an answer to search", path, status)
			}
		}
	}

	u.ok("consort run --name scan --each b=g,r --env BAND={b} true")
	var table struct{ Rows []userapi.SweepRow }
	f.JSON(coordtest.Alice, "/sweeps/scan/rows", &table)
	u.ok("consort job get "+table.Rows[1].Job, "BAND=r")
}

func TestSecretOfScript(t *testing.T) {
	u := atDev(t, "TOKEN=hush-hush 'a' $b\n\xff")
	const run = `consort run --key once --secret TOKEN sh -c 'printenv TOKEN | cksum >sum'`
	u.ok(run + "; printenv TOKEN | cksum | cmp - sum; " + run)
	u.want(125, "TOKEN=other "+run, "key")
	u.ok(`consort run --secret TOKEN sh -c 'cd "${CONSORT_PARAMS%/*}"; echo "<$(grep -rl "${TOKEN%% *}" .)>"'`, "<./secrets.json>")

	job := u.ok(`TOKEN=hush-hush consort -q run --detach --secret TOKEN sh -c 'echo "bad token $TOKEN" >&2; exit 3'`)
	u.want(3, "consort run --attach "+job)
	u.ok("consort job get -o json "+job+"; consort prov export --to - "+job, "bad token …", "!hush-hush", "!signed-secret")
	u.want(1, "consort job submit --like "+job, "consort run --secret")
	u.want(1, "consort job submit -p secret_TOKEN=bare --like "+job, "consort run --secret")

	u.want(3, export+"sum; consort reproduce --site local -y ~/s.crate.zip", "give your own with --secret TOKEN")
	u.ok("consort reproduce --site local -y --secret TOKEN ~/s.crate.zip", "identical")

	u.want(125, "TOKEN=hush-hush consort run --dry-run --name a --secret TOKEN --each t=a,hush-hush echo {t}", "also in the values of t")

	scan := func(rows string) string {
		return `consort run --name scan --secret TOKEN --each n=` + rows + ` sh -c 'test ${#TOKEN} = $0' {n}`
	}
	u.want(1, "TOKEN=a "+scan("1,2"))
	u.ok("consort sweep retry scan; consort sweep wait scan || consort sweep get scan", "exit code 1")
	u.ok("TOKEN=ab "+scan("1,2"), "new jobs for 1 row")
	u.ok("TOKEN=hush-hush "+scan("1,2,9"), "new jobs for 1 row")
	u.ok(scan("1,2,9")+"; consort sweep table scan --to t.ecsv; consort sweep get -o json scan", "nothing is missing", "!signed-secret")
	u.want(1, "grep -rlE 'hush-hush|signed-secret' . ~/.config")
}

func TestNotebookRuns(t *testing.T) {
	testenv.Need(t, "/usr/bin/python3")
	u := atDev(t)
	u.ok(`mkdir nb; echo 'slope = 42' >nb/model.py; cp ` + testdata("analysis.ipynb") + ` nb`)

	u.want(1, "consort run nb/analysis.ipynb", "slope 42 in nb", "KeyError", "Downloaded: nb/analysis.executed.ipynb\n")
	u.ok("cat nb/analysis.executed.ipynb", "slope 42 in nb", "KeyError", "my-env", "!stale")

	u.ok("consort run --env BAND=r nb/analysis.ipynb; cmp nb/analysis.ipynb "+testdata("analysis.ipynb"),
		"band r", "!home directory", "!Debugger")
	u.ok(export+"nb/analysis.executed.ipynb; consort reproduce --site local -y ~/s.crate.zip", "analysis.executed.ipynb is the same")

	const exits = `echo '{"nbformat": 4, "nbformat_minor": 4, "metadata": {}, "cells": [{"cell_type": "code", "metadata": {},
		"outputs": [], "execution_count": null, "source": "import os, sys; sys.exit(int(os.environ[\"N\"]))"}]}' >e.ipynb; `
	u.ok(exits+"consort run --env N=0 e.ipynb", "!SystemExit", "!To exit")
	u.ok("sed -i 's/null/7/' e.ipynb; consort status --check")
	u.want(3, "consort run --env N=3 e.ipynb")
}

func TestProgressBarOnTerminal(t *testing.T) {
	testenv.Need(t, "script")
	u := atDev(t)
	u.ok(`cat >bar.sh <<-'END'
		printf '\r\033[32m1%%\r2%%\033]0;title\007' >&2
	END
	script -qec 'consort run bar.sh' /dev/null`, "\r\x1b[32m1%\r2%^[]0;title^G\x1b[0m\r\n")
}
