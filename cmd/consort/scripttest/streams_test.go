package scripttest

import (
	"testing"
)

// withModel begins a project whose script sorts its standard input. Git ignores both the input and the table.
func withModel(t *testing.T) (u *user, in string) {
	u = atDev(t)
	in = enter("paper")
	u.ok(in + `mkdir sub; printf 'pear\napple\n' >input.dat; echo '*.dat' >.gitignore
		echo sort >model.sh; echo 'cat -n table.dat >fig.txt' >plot.sh
		printf '[run]\nno_ignored = true\n' >consort.toml; ` + commitAll)
	return u, in
}

func TestStreamsAreInputAndOutput(t *testing.T) {
	u, in := withModel(t)
	const model = "consort run model.sh <input.dat >table.dat"
	u.ok(in+model+"; sort input.dat | cmp - table.dat", "!Warning")
	u.ok(in+"ln table.dat ~/same; "+model+"; test table.dat -ef ~/same; test ! -e .consort-replaced", "!Warning", "!table.dat")
	u.ok(in+"consort run plot.sh; cat fig.txt; consort status --check; consort prov show fig.txt", "2\tpear", "model.sh")

	u.want(1, in+"echo quince >>input.dat; consort status --check", "table.dat", "fig.txt", model)
	u.ok(in+`cd sub; consort status | grep -E '^ *\(cd ' >~/again; bash -e ~/again; cd ..; consort status --check; cat fig.txt`, "3\tquince")

	const reproduce = "; cd ~; rm -rf s-reproduced; consort reproduce --site local --yes s.crate.zip"
	u.ok(in+crateOf+"fig.txt; grep -ac 'table.dat' ~/s.crate.zip"+reproduce, "2 steps", "identical", "!author's copy", "!not compared")
	u.ok(in+crateOf+"table.dat"+reproduce+"; cmp s-reproduced/table.dat paper/table.dat", "identical", "!not compared")

	u.ok(in+`consort run sh -c 'date +%N; echo same >other' >run.log; `+crateOf+"other", "saved standard output")
	u.ok("cd ~; consort reproduce --site local --yes s.crate.zip", "other is the same; 1 other file is different: run.log")

	u.ok(in+"cd sub; consort run -d out sort -r <../input.dat >../up.dat; sort -r ../input.dat | cmp - ../up.dat; find .; consort prov show ../up.dat",
		"!Warning", "!out/")
}

func TestStdoutIsWhole(t *testing.T) {
	u, in := withModel(t)
	u.ok(in+`consort run sh -c 'head -c 70000000 /dev/urandom >r; sha256sum <r >sum; cat r; rm r' >big.dat
		sha256sum <big.dat | cmp - sum; rm big.dat`, "!Warning", "!missing")
	u.want(3, in+"consort run sh -c 'echo half; exit 3' >half.dat")
	u.ok(in+"cat half.dat; consort prov show half.dat", "half")
	u.ok(in+`consort run sh -c 'echo own >own.dat; echo printed' >own.dat; test "$(cat own.dat)" = own`, "written that file itself")

	// The first attempt loses its wrapper, as if its node had failed.
	u.ok(in + `echo 'if [ $CONSORT_EPOCH = 1 ]; then seq 100; until test -e '$HOME'/fail; do sleep 0.1; done; kill -9 $PPID; else echo second; fi' >flaky.sh
		(consort run flaky.sh >again.dat; touch ~/ended) >/dev/null 2>~/said &`)
	u.until(in + "grep -q 100 again.dat && touch ~/fail")
	u.until("test -e ~/ended")
	u.ok(in+`cat ~/said; test "$(cat again.dat)" = second`, "attempt 2")

	// The file is live, and an interrupted command says how to complete it.
	u.ok(in + `consort run sh -c 'echo early; until test -e '$HOME'/go; do sleep 0.1; done; echo late' >t.dat 2>~/said & echo $! >~/pid`)
	u.until(in + "grep -q early t.dat")
	u.ok("kill $(cat ~/pid)")
	u.until("grep -q -- '--attach j.* >t.dat' ~/said")
	const attach = "consort run --attach $(grep -o -- '--attach j[0-9a-z]*' ~/said | cut -d' ' -f2)"
	u.want(125, in+"touch ~/go; "+attach, "Complete it with")
	u.ok(in + "test $(cat t.dat) = early")
	u.ok(in+attach+" >t.dat; cat t.dat; consort prov show t.dat", "early\nlate\n", "!Warning")
}

func TestOtherRedirectionsOnlyGetTheLog(t *testing.T) {
	u, in := withModel(t)
	const unused = "standard input is not passed"
	u.ok(in+`while read -r f; do consort run -q echo $f; done <input.dat >all.txt; cmp all.txt input.dat
		consort run -q echo a >>added.txt; consort run -q echo b >both.txt 2>&1; consort run -q --reuse echo c >reused.txt
		consort run -q -o json true >job.json; grep -q COMPLETED job.json
		mkfifo ~/idle; consort run -q true <>~/idle; consort status`,
		"!Warning", "!>all.txt", "!>added.txt", "!both.txt", "!>reused.txt", "!job.json")
	u.ok(in+`cat input.dat | while read -r f; do consort run -q echo $f; done 2>~/said | cmp - input.dat
		cat input.dat | while read -r f; do timeout 600 consort run -q echo $f; done 2>>~/said | cmp - input.dat
		test $(grep -c Warning ~/said) = 1; cat ~/said`, unused)
	u.ok(in+"echo 'consort run -q cat; true' >~/wrapper; echo 1 | bash ~/wrapper", unused, "</dev/null")
	u.ok(in+"seq 3 | { consort run -q wc; true; }", unused)
	u.ok(in+"seq 3 | { consort run -q sort </dev/null; true; }", "!Warning")
	u.want(125, in+"timeout 120 sh -c 'until test -e ~/ended; do sleep 0.1; done' | consort run -q sort 2> >(cat >&2; touch ~/ended)", unused)
	u.want(125, in+"cat input.dat | consort run -q model.sh", unused, "</dev/null", "!pear")
	u.want(125, in+"cp input.dat ~/outside; consort run -q model.sh <~/outside", unused, "!pear")
	u.want(125, in+"consort run -q --detach model.sh <input.dat", unused, "sh -c")
	u.ok(in+"{ consort run -q model.sh; cat; } <input.dat", "apple\npear\npear\napple")
}

// TestCommandsAroundStreams: --detach would give the id of the new job, but would not pass its input.
func TestCommandsAroundStreams(t *testing.T) {
	u, in := withModel(t)
	u.ok(in + `consort run model.sh <input.dat >table.dat 2>~/said
		consort run cp consort:$(grep -om1 'j0[0-9a-z]*' ~/said)/files/table.dat copy.txt; echo quince >>input.dat`)
	u.ok(in+"consort status", "consort run model.sh <input.dat >table.dat", "status again", "!--detach", "!consort run cp")
	u.ok(in+"consort run model.sh <input.dat >table.dat; consort status", "consort run cp")
}

func TestStatusVouchesOnlyForWholeCommands(t *testing.T) {
	u, in := withModel(t)
	u.ok(in + "consort run model.sh <input.dat >table.dat; consort run plot.sh; echo quince >>input.dat")
	u.want(1, in+"consort run true >>table.dat; consort status --check", "input.dat has changed")

	u.ok(in+"cp input.dat ~/outside; consort run model.sh <~/outside >lacking.txt || consort status", "is not passed", "!lacking.txt")
	u.want(125, in+"consort run --without '*.dat' model.sh <input.dat", "left out by --without")
}

func TestMessagesBeginALine(t *testing.T) {
	u := atDev(t)
	u.ok(`consort run sh -c 'printf open; touch a' >~/log 2>&1; cat ~/log`, "open\nDownloaded: a")
	u.ok(`consort run sh -c 'printf open; kill -SEGV $$' >~/log 2>&1 || cat ~/log`, "open\n", "!openconsort")
	u.ok(`consort run sh -c 'printf open; touch b' >~/out 2>~/log; cat ~/log ~/out; echo .`, "open.", "!\n\n")
	u.ok(`consort run -q printf open >~/log 2>&1; cat ~/log; echo .`, "open.")
}

func TestStdoutIsLiveAfterAGap(t *testing.T) {
	u, in := withModel(t)
	u.ok(in + `echo 'head -c 30000000 /dev/zero; echo last; timeout 120 sh -c "until test -e '$HOME'/go; do sleep 0.1; done"' >loud.sh
		(consort run loud.sh >t.dat; touch ~/ended) >/dev/null 2>~/said &`)
	u.until(in + "test -s t.dat && grep -q 't.dat has gaps until the job has ended' ~/said")
	u.ok("touch ~/go")
	u.until("test -e ~/ended")
	u.ok(in+"wc -c t.dat; cat ~/said", "30000005 t.dat", "!Warning")
}

func TestSharedStdoutIsReported(t *testing.T) {
	u, in := withModel(t)
	const said = " is not recorded as an output, because more than one process"
	u.ok(in + "for i in 1 2 3; do consort run echo $i; done >all.txt 2>~/said; grep -c 'all.txt" + said + "' ~/said | grep -x 1")

	u.ok(in + `(consort run sh -c 'echo early; until test -e '$HOME'/go; do sleep 0.1; done' >t.dat; touch ~/ended) >/dev/null 2>~/said &`)
	u.until(in + "grep -q early t.dat")
	u.ok(in + "echo other >>t.dat; touch ~/go")
	u.until("test -e ~/ended")
	u.ok("cat ~/said", "t.dat"+said)
}
