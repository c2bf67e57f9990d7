package scripttest

import (
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"consort/shared/meter"
	"consort/shared/testenv"
)

// TestMemoryOfProvenance requests the provenance of a job that has read and written almost the most files. The small
// versions are TestMemoryOfAFile in shared/prov and TestMemory in shared/prov/picture.
func TestMemoryOfProvenance(t *testing.T) {
	testenv.Soak(t)
	u := newUser(t)
	var job string
	t.Run("job", func(t *testing.T) {
		u := *u
		u.T = t
		u.startDev("")
		u.until("consort site ls | grep -q online")
		u.ok(`mkdir data out; seq 99000 | awk '{f = "data/frame-" $1 ".txt"; print >f; close(f)}'`)
		u.ok(`cat >run.sh <<'END'
find data -type f | xargs cat | awk '{f = "out/calibrated-" $1 ".txt"; print "c" $1 >f; close(f)}'
END`)
		job = strings.TrimSpace(u.ok(submitStep + "--yes --with data run.sh 2>/dev/null"))
		u.ok("consort job wait " + job)
	})

	// A collector that stops the world reports exactly what is in use.
	u.startDevOf("env GOGC=20 GODEBUG=gctrace=1,gcstoptheworld=1 consort", "2>~/collections")
	u.ok("curl -fsS -o /dev/null $CONSORT_SERVER/jobs/" + job) // fills the cache of lists, which has its own limit
	idle, _ := u.heapInUse()
	document := "api/v1/jobs/" + job + "/provenance?format="
	query := "'provsap?DIRECTION=BOTH&MEMBERS=true&ID='" + job
	for _, paths := range []string{
		document + "rocrate", document + `rocrate\&DATA=true`, document + "json", document + "xml", document + "n",
		document + "ttl", document + "jsonld", document + `vot\&MODEL=IVOA`, document + "png",
		document + `svg\&sweeps=false`, query, query + `\&RESPONSEFORMAT=PROV-SVG`, "prov/tables/entity?job=" + job,
		"jobs/" + job, "api/v1/provenance/lineage?id=" + job,
		document + "{rocrate,json,svg} " + query, // at once
	} {
		u.ok(`printf '%s\n' ` + paths + ` | xargs -P 4 -I @ curl -fsS -o /dev/null "$CONSORT_SERVER/@"`)
		_, most := u.heapInUse()
		t.Logf("the most so far: %d MiB", most-idle)
		if most-idle > meter.MaxMemory>>20 {
			t.Fatalf("%s needs %d MiB, want at most %d", paths, most-idle, meter.MaxMemory>>20)
		}
	}
}

// heapInUse returns the MiB after the last collection of the server, and the most after any.
func (u *user) heapInUse() (last, most int) {
	trace, err := os.ReadFile(u.home + "/collections")
	found := regexp.MustCompile(`->(\d+) MB, \d+ MB goal`).FindAllSubmatch(trace, -1)
	if found == nil {
		u.Fatalf("the server has logged no collection: %v", err)
	}
	for _, match := range found {
		last, _ = strconv.Atoi(string(match[1]))
		most = max(most, last)
	}
	return last, most
}
