package worldtest

import (
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"

	"consort/shared/testenv"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// TestCompleteness runs the example with a sweep, a step for each row and a job that gathers, with the real codes.
//
// The test is not parallel, because the site must install packages within waitLimit.
func TestCompleteness(t *testing.T) {
	testenv.Soak(t)
	testenv.Need(t, "astmkprof", "astarithmetic", "asttable")
	const example = "../../../examples/completeness"
	u := newDev(t, "", pipeline, example).userIn(t)
	id := strings.TrimSpace(u.command(0, "sh", filepath.Join(example, "run.sh"), "3"))
	last := userapi.Ref{Definition: "recovery", ID: id}
	u.wait(last, uws.Completed)

	// Lists of stars that came in another order than their catalogues would match only by chance.
	results := u.readResults(last)
	var limits struct {
		Fields, Stars int
		M50           float64
	}
	if err := json.Unmarshal([]byte(results["limits"]), &limits); err != nil ||
		limits.Fields != 3 || limits.Stars != 900 || limits.M50 < 18.5 || limits.M50 > 20 {
		t.Errorf("got %+v, %v; want 900 stars in 3 fields, and half of them found at about 19 mag:\n%s", limits, err,
			results["curve"])
	}

	jobs := 0
	for _, n := range u.readLineage(id).Nodes {
		if n.Job != nil {
			jobs++
		}
	}
	if jobs != 7 {
		t.Errorf("the lineage has %d jobs, want 3 simulations, 3 catalogues and the last job", jobs)
	}
	u.readProvenance(last)
	u.consort(0, "prov", "verify", id)
	u.consort(0, "prov", "export", id, "--format", "rocrate", "--to", filepath.Join(t.TempDir(), "crate.zip"))
	u.consort(0, "prov", "rerun", id, "--wait")
}
