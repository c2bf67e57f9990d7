package receive_test

import (
	"cmp"
	"errors"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"consort/cmd/consort/cli/ownscript"
	"consort/shared/delivery"
	"consort/shared/filestamp"
	"consort/shared/userapi"
)

// run delivers a job that has received the project as it is now, and returns the backups that were announced.
func (p *testProject) run(id, phase string, outputs map[string]string) []string {
	p.Helper()
	origin := p.submit(ownscript.Command{})
	job := &userapi.Job{Attempts: []userapi.Attempt{{CollectsAll: true}}}
	job.ID, job.Phase = id, phase
	report, err := deliverStored(p.Context(), origin, job, outputs)
	if err = errors.Join(err, origin.Save(p.Context())); err != nil {
		p.Fatal(err)
	}
	return report.Paths[delivery.BackedUp]
}

// wantBackups compares the files in the backup, which are written as PATH:CONTENT.
func (p *testProject) wantBackups(want string) {
	p.Helper()
	list := exec.Command("sh", "-c", "grep -r '' * | LC_ALL=C sort | xargs")
	list.Dir = filepath.Join(p.dir, delivery.ReplacedDir)
	if got, err := list.Output(); strings.TrimSpace(string(got)) != want {
		p.Errorf("the backup has %q (%v), want %q", got, err, want)
	}
}

func TestTwentyRunsLeaveOneBackup(t *testing.T) {
	p := newProject(t, "git init -q; printf '*.pdf\\nchain\\n' >.gitignore; touch paper.pdf")
	for n := 1; n <= 20; n++ {
		run := strconv.Itoa(n)
		outputs := map[string]string{"chain": run, "z/.zarray": "m", "z/0": run, "c.db": "db", "c.db-wal": run}
		if announced := p.run("j"+run, "COMPLETED", outputs); announced != nil {
			t.Fatalf("run %d has announced %v, want only routine backups", n, announced)
		}
	}
	p.wantBackups("j20/c.db-wal:19 j20/c.db:db j20/chain:19 j20/z/.zarray:m j20/z/0:19")
	p.shell("[ $(ls .consort-replaced) = j20 ]")
}

func TestOnlyRoutineBackupsGo(t *testing.T) {
	for _, c := range []struct {
		name, before, second, afterThird, want string
	}{
		{name: "user's version", before: "printf mine >a", want: "j1/a:mine j4/a:3"},
		{name: "user's version, written again", before: "printf 1 >a", want: "j2/a:1 j4/a:3"},
		{name: "failed job", second: "ERROR", want: "j2/a:1 j4/a:3"},
		{name: "edited output", afterThird: "printf mine >a", want: "j3/a:2 j4/a:mine"},
		{name: "edited backup", afterThird: "printf mine >.consort-replaced/j3/a", want: "j3/a:mine j4/a:3"},
		{name: "file next to a backup", afterThird: "printf mine >.consort-replaced/j3/b", want: "j3/b:mine j4/a:3"},
		{name: "lost record", afterThird: "rm -r ~/state", want: "j3/a:2 j4/a:3"},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := newProject(t, c.before)
			p.run("j1", "COMPLETED", map[string]string{"a": "1"})
			p.run("j2", cmp.Or(c.second, "COMPLETED"), map[string]string{"a": "2"})
			p.run("j3", "COMPLETED", map[string]string{"a": "3"})
			p.shell(c.afterThird)
			p.run("j4", "COMPLETED", map[string]string{"a": "4"})
			p.wantBackups(c.want)
		})
	}
}

func TestDatasetIsWithheldAsAWhole(t *testing.T) {
	p := newProject(t, "mkdir -p out/z ../big; printf old >out/z/.zarray; ln -s ../../../big out/z/c")
	job := &userapi.Job{Attempts: []userapi.Attempt{{CollectsAll: true}}}
	job.ID = "j1"
	origin := p.submit(ownscript.Command{Results: "out"})
	report, err := deliverStored(p.Context(), origin, job, map[string]string{"z/.zarray": "new", "z/c/0": "1"})
	if err != nil || len(report.Withheld) != 1 || report.Withheld[0].Path != "z" {
		t.Errorf("withheld: %v (%v), want the store z", report.Withheld, err)
	}
	p.shell("grep -q old out/z/.zarray; [ -L out/z/c ]")
}

func TestRenameDuringTheJob(t *testing.T) {
	p := newProject(t, ":")
	if filestamp.Identity(p.dir) == "" {
		t.Skip("the file system has no birth times")
	}
	origin := p.submit(ownscript.Command{})
	p.shell("mv ../work ../paper")
	job := new(userapi.Job)
	job.ID = "j1"
	if _, err := deliverStored(p.Context(), origin, job, map[string]string{"a": "1"}); err == nil || !delivery.IsGone(p.dir) {
		t.Errorf("the delivery has returned %v, want an error and no directory with the old name", err)
	}
}
