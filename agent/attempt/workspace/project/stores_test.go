package project

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"consort/agent/attempt/job/jobtest"
	"consort/agent/attempt/workspace/workspacetest"
)

func TestTasksFillStoreAtSite(t *testing.T) {
	const (
		create   = "mkdir z; echo m >z/.zarray; "
		group    = "mkdir -p z/$a; echo g >z/.zgroup; echo m >z/$a/.zarray; echo $a >z/$a/0"
		table    = "mkdir z; echo t | tee z/table.dat z/table.info; "
		conflict = `different versions of "z/0"`
		whole    = "other metadata or another version"
	)
	given := []string{"z/.zarray", "m", "z/0", "old", "z/1", "old"}
	type task struct {
		array, command string // a job without an array is no task
		files          []string
	}
	for name, c := range map[string]struct {
		tasks                 []task
		want, backup, failure string
	}{
		"each task creates the store": {
			tasks: []task{{"s1", create + "echo a >z/0", nil}, {"s1", create + "echo b >z/1", nil}},
			want:  ".zarray:m 0:a 1:b",
		},
		"each task adds an array": {
			tasks: []task{{"s1", "a=x; " + group, nil}, {"s1", "a=y; " + group, nil}},
			want:  ".zgroup:g x/.zarray:m x/0:x y/.zarray:m y/0:y",
		},
		"received store": {
			tasks: []task{{"s1", "echo a >z/0", given}, {"s1", "echo b >z/1", given}},
			want:  ".zarray:m 0:a 1:b", backup: "j1/z/1:old",
		},
		"removed chunks": {
			tasks: []task{{"s1", "rm z/0", given}, {"s1", "rm z/1", given}, {"s1", "echo c >z/2", given}},
			want:  ".zarray:m 2:c", backup: "j1/z/1:old",
		},
		"chunks of an earlier array": {
			tasks: []task{{"s1", create + "echo a >z/0", nil}, {"s2", create + "echo b >z/1", nil}, {"s2", create + "echo c >z/2", nil}},
			want:  ".zarray:m 1:b 2:c", backup: "j1/z/.zarray:m j1/z/0:a",
		},
		"another job has replaced the store": {
			tasks: []task{{"s1", create, nil}, {"", create + "echo b >z/1", nil}, {"s1", create + "echo c >z/2", nil}},
			want:  ".zarray:m 2:c", backup: "j2/z/.zarray:m j2/z/1:b",
		},
		"another version was submitted": {
			tasks: []task{{"s1", "echo a >z/0", given}, {"s1", "echo c >z/2", given[:2]}},
			want:  ".zarray:m 0:a 1:old", backup: "j1-own/z/2:c", failure: whole,
		},
		"changed metadata": {
			tasks: []task{{"s1", "echo a >z/0", given[:2]}, {"s1", "echo n >z/.zarray; echo b >z/1", given[:2]}},
			want:  ".zarray:m 0:a", backup: "j1-own/z/.zarray:n j1-own/z/1:b", failure: whole,
		},
		"failed task": {
			tasks: []task{{"s1", "echo a >z/0", given}, {"s1", "rm z/0; echo n >z/.zarray; echo b >z/1 # fails", given}},
			want:  ".zarray:m 0:a 1:old", backup: "j1-own/z/.zarray:n j1-own/z/1:b",
		},
		"first task fails": {
			tasks: []task{{"s1", create + "echo a >z/0 # fails", nil}, {"s1", create + "echo b >z/1", nil}},
			want:  ".zarray:m 1:b", backup: "j0-own/z/.zarray:m j0-own/z/0:a",
		},
		"table": {
			tasks: []task{{"s1", table + "echo a >z/0", nil}, {"s1", table, nil}},
			want:  "table.dat:t table.info:t", backup: "j1/z/0:a j1/z/table.dat:t j1/z/table.info:t",
		},
		"two tasks write one file": {
			tasks: []task{{"s1", "mkdir z; echo a >z/f", nil}, {"s1", "mkdir z; echo b >z/f", nil}},
			want:  "f:b", backup: "j1/z/f:a", failure: `different versions of "z/f"`,
		},
		"two tasks write the same": {
			tasks: []task{{"s1", "mkdir z; echo a >z/f", nil}, {"s1", "mkdir z; echo a >z/f", nil}},
			want:  "f:a",
		},
		"a later array writes that file": {
			tasks: []task{{"s1", "mkdir z; echo a >z/f", nil}, {"s2", "mkdir z; echo b >z/f", nil}},
			want:  "f:b", backup: "j1/z/f:a",
		},
		"two tasks write one chunk": {
			tasks: []task{{"s1", "echo a >z/0", given}, {"s1", "echo b >z/0", given}},
			want:  ".zarray:m 0:a 1:old", backup: "j1-own/z/0:b", failure: conflict,
		},
		"a written chunk is removed": {
			tasks: []task{{"s1", "echo a >z/0", given}, {"s1", "rm z/0", given}},
			want:  ".zarray:m 0:a 1:old", failure: conflict,
		},
		"a removed chunk is written": {
			tasks: []task{{"s1", "rm z/0", given}, {"s1", "echo b >z/0", given}},
			want:  ".zarray:m 1:old", backup: "j1-own/z/0:b", failure: conflict,
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir, failures := t.TempDir(), ""
			for i, task := range c.tasks {
				j := jobtest.New(t)
				j.Lease.Job = fmt.Sprint("j", i)
				j.Lease.Sweep = task.array
				if task.array != "" {
					j.Lease.Row = fmt.Sprint(i)
				}
				text := fmt.Sprintf("script.site = { name = 'tycho.ada', results = %q }\n", dir)
				if task.array != "" {
					text += "run.environment.SLURM_ARRAY_JOB_ID = '7'"
				}
				b := workspacetest.Script(t, j, task.command, text, withNewlines(task.files)...)
				e := workspacetest.Run(t, workspacetest.Prepare(t, newCopy(j), b))
				e.Facts.ExitCode = new(strings.Count(task.command, "# fails"))
				for range 2 { // as after a restart of the agent
					workspacetest.WantOutputs(t, newCopy(j), b, e)
				}
				if e.Lack != nil {
					failures += e.Lack.Error()
				}
			}
			if !strings.Contains(failures, c.failure) || c.failure == "" && failures != "" {
				t.Errorf("got the failures %q, want %q", failures, c.failure)
			}

			wantFiles(t, dir+"/z", c.want)
			wantFiles(t, dir+"/.consort-replaced", c.backup)
		})
	}
}

// withNewlines gives pairs of path and content the content that echo would write.
func withNewlines(files []string) (pairs []string) {
	for i := 0; i < len(files); i += 2 {
		pairs = append(pairs, files[i], files[i+1]+"\n")
	}
	return pairs
}

// wantFiles compares all files below a directory, which are written as PATH:CONTENT.
func wantFiles(t *testing.T, dir, want string) {
	t.Helper()
	const list = `[ ! -d "$0" ] || { cd "$0"; grep -r --exclude .gitignore '' . | cut -c3- | LC_ALL=C sort | xargs; }`
	out, err := exec.Command("sh", "-c", list, dir).Output()
	if got := strings.TrimSpace(string(out)); err != nil || got != want {
		t.Errorf("%s has %q (%v), want %q", dir, got, err, want)
	}
}
