package scripttest

import (
	"testing"

	"consort/shared/testenv"
)

// agedRuns makes directories whose order by age is neither that of their names nor that of their files.
const agedRuns = `mkdir -p runs/{m31,ngc253,abell2,empty}; echo unread >unread
	for run in 1-m31 2-ngc253 3-abell2; do echo $run >runs/${run#*-}/chain; touch -d 200${run%-*}-01-01 runs/${run#*-}/chain; done
	for run in 1-ngc253 2-abell2 3-empty 4-m31; do touch -d 200${run%-*}-06-01 runs/${run#*-}; done
	echo 'echo $(ls -t runs) + $(ls -tc runs) + $(ls -tc runs/*/chain | cut -d/ -f2)' >ages.sh
`

func TestOrderByAge(t *testing.T) {
	const order = "m31 empty abell2 ngc253 + m31 empty abell2 ngc253 + abell2 ngc253 m31"
	u := atDev(t)
	u.ok(agedRuns+"consort run sh ages.sh", order)
	u.ok("consort run --name rows --each n=1,2 sh -c 'sh ages.sh >ages.{n}'; cat rows/*/ages.2; rm -r rows", order)

	u.ok("consort run sh -c 'cat runs/m31/chain >copy'; echo edit >unread; consort status", "!unread")
	u.ok("echo edit >runs/m31/chain; consort status || true", "runs/m31/chain has changed")

	const once = "consort -q run --detach --key once sh ages.sh"
	first := u.ok(once)
	if again := u.ok("touch runs/ngc253; " + once); again != first {
		t.Errorf("--key after a change of a directory's time: got the job %s, want %s", again, first)
	}
	u.ok("consort run sh ages.sh", "ngc253 m31 empty abell2 +")
}

func TestMakeAfterBuildOnMac(t *testing.T) {
	testenv.Need(t, "make")
	testenv.Need(t, "cc")
	u := atDev(t)
	u.ok(`echo 'int puts(const char *); int main() { puts("on Linux"); }' >model.c; echo 'model: model.o' >Makefile
		touch -d 2001-01-01 model.c; printf '\xcf\xfa\xed\xfe' | tee model.o >model; chmod +x model`)
	u.want(125, "consort run ./model", "model was built for macOS")
	u.ok("consort run make model", "-o model", "!up to date")
	u.ok("consort run ./model", "on Linux")
}
