package scripttest

import "testing"

func TestRestoredFigureKeepsLaterResults(t *testing.T) {
	u := atDev(t)
	in := enter("restored")
	u.ok(in + `echo 'echo A >fig; echo A >mid' >sim.sh; echo 'cat mid >sum' >sum.sh
		consort run sim.sh; cp fig ~/old-fig; sed -i s/A/B/g sim.sh; consort run sim.sh; consort run sum.sh`)
	u.ok(in+"cp ~/old-fig fig; rm mid; consort status | "+onlyStates, "fig out of date: sim.sh has changed", "sum up to date")
}

func TestEmptyFileIsNoInput(t *testing.T) {
	u := atDev(t)
	in := enter("blank")
	u.ok(in + `touch notes.md options; echo 'cat options >out' >f.sh; consort run f.sh`)
	u.ok(in + "echo idea >notes.md; consort status --check")
	u.want(1, in+"echo fast >options; consort status --check", "out of date: options has changed")
}
