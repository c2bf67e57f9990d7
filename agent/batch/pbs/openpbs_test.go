package pbs

import (
	"reflect"
	"regexp"
	"strings"
	"testing"

	"consort/agent/batch"
	"consort/agent/batch/outlook"
	"consort/shared/siteapi"
)

// TestNodesOfOpenPBS: testdata/node-23.06 is the real output of pbsnodes -av in OpenPBS 23.06. The other cases are this
// text with the lines that the same server has printed in those states; their remaining lines were not recorded.
func TestNodesOfOpenPBS(t *testing.T) {
	const assigned = "resources_assigned.ncpus = "
	for name, c := range map[string]struct {
		lines       []string // replace those with the same key; a key alone removes its line
		cores, idle int
	}{
		"partly used": {nil, 16, 10},
		"full":        {[]string{"state = job-busy", assigned + "16"}, 16, 0},
		"exclusive":   {[]string{"state = job-exclusive", assigned + "1", "jobs = 2.node1/0"}, 16, 0},
		"offline":     {[]string{"state = offline", assigned + "0", "jobs", "comment = disk repair"}, 0, 0},
		"reservation": {[]string{assigned + "12", "jobs", "resv = R3.node1"}, 16, 4},
		"no contact": {
			[]string{"state = state-unknown,down", assigned + "0", "jobs", "resources_available.ncpus"}, 0, 0,
		},
	} {
		s := useSamples(t, "'pbsnodes -av') printf '%s' '"+withLines(sample(t, "node-23.06"), c.lines)+"' ;;")
		capacity, err := s.Capacity(t.Context())
		if p := capacity.Partition("workq"); err != nil || p.Cores != c.cores || (p.Unavailable == "") != (c.cores > 0) {
			t.Errorf("%s: %+v, %v; want %d cores, and a problem only without any", name, p, err, c.cores)
		}

		var want []siteapi.NodeKind
		if c.idle > 0 {
			want = []siteapi.NodeKind{{Count: 1, Cores: c.idle, MemoryBytes: 56 << 30}}
		}
		idle, err := s.Idle(t.Context())
		parts, isKnown := idle["workq"]
		got := outlook.Merge(parts)
		if err != nil || !isKnown || len(got)+len(want) > 0 && !reflect.DeepEqual(got, want) {
			t.Errorf("%s: idle are %+v, %v; want %+v", name, idle, err, want)
		}
	}
}

func withLines(node string, lines []string) string {
	for _, line := range lines {
		key, _, hasValue := strings.Cut(line, " = ")
		node = regexp.MustCompile(`(?m)^ +`+regexp.QuoteMeta(key)+` = .*\n`).ReplaceAllString(node, "")
		if hasValue {
			node = strings.TrimSuffix(node, "\n") + "     " + line + "\n\n"
		}
	}
	return node
}

// TestCommentsOfOpenPBS: the comments are real, from qstat -f of OpenPBS 23.06. So are the state and the substate of the
// job that was deleted while it waited, and that it has no Exit_status. Id and name are invented.
func TestCommentsOfOpenPBS(t *testing.T) {
	const noNodes, atLimit = "Not enough free nodes available", "User has reached server running job limit."
	for _, c := range []struct {
		lines  string
		state  batch.State
		reason string
		cause  batch.Cause
	}{
		{"job_state = Q\n    comment = Not Running: " + noNodes, batch.Queued, noNodes, ""},
		{"job_state = Q\n    comment = Not Running: " + atLimit, batch.Queued, atLimit, ""},
		{"job_state = F\n    comment = Not Running: " + noNodes + " and terminated\n    substate = 91",
			batch.Ended, "", batch.Cancelled},
	} {
		j := parseJobs("Job Id: 4.node1\n    Job_Name = job4\n    " + c.lines + "\n\n")[0]
		s, r := j.status(), j.record()
		if s.State != c.state || s.Reason != c.reason || r.Cause != c.cause || !r.Start.IsZero() {
			t.Errorf("%q: %+v and %+v, want the state %s, the reason %q, the cause %q and no start",
				c.lines, s, r, c.state, c.reason, c.cause)
		}
	}
}
