package project

import (
	"strings"
	"testing"

	"consort/agent/attempt/job/jobtest"
	"consort/agent/attempt/workspace/workspacetest"
)

func TestOutputsThatFitTheLimits(t *testing.T) {
	for name, c := range map[string]struct {
		command, want, note string
		files               int
		bytes               int64
	}{
		"many files": {
			command: "echo 42 >z.txt; mkdir parts; cd parts; touch 1 2 3 4", files: 3,
			want: "parts/ parts/1 parts/2 z.txt", note: `"parts/3" and 1 more next to it`,
		},
		"large file": {
			command: "echo 42 >z.txt; mkdir snap; seq 99 >snap/a", bytes: 100, want: "z.txt", note: `"snap/a"`,
		},
		"dataset": {
			command: "echo 42 >z.txt; mkdir s; echo m >s/.zarray; seq 99 >s/0", bytes: 100, want: "z.txt", note: `"s"`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			j := jobtest.New(t)
			j.Lease.MaxFiles = c.files
			j.Lease.MaxBytes = c.bytes
			b := workspacetest.Script(t, j, c.command, "")
			e := workspacetest.Run(t, workspacetest.Prepare(t, newCopy(j), b))
			found, err := newCopy(j).Collect(t.Context(), b, e)
			if err != nil || e.CheckOutputLimits(found.Files) == nil {
				t.Fatalf("got %v (%v), want outputs over a limit", found.Files, err)
			}

			var got []string
			for _, f := range e.WithinLimits(b.Definition, found.Files) {
				got = append(got, f.Path)
			}
			if strings.Join(got, " ") != c.want || !strings.Contains(jobtest.Notes(j), c.note) || !e.LeftBehind {
				t.Errorf("got %q and the notes %q, want %s, and %s left behind", got, jobtest.Notes(j), c.want, c.note)
			}
		})
	}
}

func TestOutputInClosedDirectory(t *testing.T) {
	j := jobtest.New(t)
	b := workspacetest.Script(t, j, "mkdir -p results/plots; echo 2 >results/plots/a.txt; chmod 644 results/*", "")
	e := workspacetest.Run(t, workspacetest.Prepare(t, newCopy(j), b))
	workspacetest.WantOutputs(t, newCopy(j), b, e, "results/plots/a.txt", "2\n")
}
