package scripttest

import (
	"testing"

	"consort/shared/testenv"
)

func TestRebuiltProgramWithDebugInformation(t *testing.T) {
	testenv.Need(t, "cc", "make")
	u := atDev(t)
	in := enter("debug")
	u.ok(in + `echo 'int main(){return __builtin_puts("1")<0;}' >m.c; printf 'm: m.c\n\tcc -g m.c -o m\n' >Makefile
		consort run make; consort run ./m >o.dat; cp m ~/first-m`)

	u.ok(in + `echo '// note' >>m.c; consort status --accept m.c; consort run make -B
		if cmp -s m ~/first-m; then exit 1; fi; consort status --check`)
	u.want(1, in+"sed -i s/1/2/ m.c; consort run make -B; consort status --check", "out of date: m has changed")
}

func TestRestoredFigureKeepsLaterResults(t *testing.T) {
	u := atDev(t)
	in := enter("restored")
	u.ok(in + `echo 'echo A >fig; echo A >mid' >sim.sh; echo 'cat mid >sum' >sum.sh
		consort run sim.sh; cp fig ~/old-fig; sed -i s/A/B/g sim.sh; consort run sim.sh; consort run sum.sh`)
	u.ok(in+"cp ~/old-fig fig; rm mid; consort status", "fig was edited", "!has changed")
}

func TestEmptyFileIsNoInput(t *testing.T) {
	u := atDev(t)
	in := enter("blank")
	u.ok(in + `touch notes.md options; echo 'cat options >out' >f.sh; consort run f.sh`)
	u.ok(in + "echo idea >notes.md; consort status --check")
	u.want(1, in+"echo fast >options; consort status --check", "out of date: options has changed")
}
