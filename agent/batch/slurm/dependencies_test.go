package slurm

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"consort/agent/batch"
)

// TestForgottenDependencies has answers that a real Slurm gives only after minutes; see forgetsJobs in scripttest.
func TestForgottenDependencies(t *testing.T) {
	var accounting strings.Builder
	for _, job := range []string{"1|COMPLETED|0:0", "2|FAILED|1:0", "3_1|COMPLETED|0:0", "3_2|TIMEOUT|0:0", "5|FAILED|1:0",
		"7_2|COMPLETED|0:0"} {
		accounting.WriteString(job + "|100|200|node|00:01|||name\n")
	}
	bin := t.TempDir()
	for name, script := range map[string]string{
		"squeue": `case "$*" in *--jobs=*5*) echo 5 5; echo '5_[0-6:3] 5' ;; *--jobs=6*) exit 1 ;; *) echo 'Invalid job id specified' >&2; exit 1 ;; esac`,
		"sacct":  "echo '" + accounting.String() + `' | grep "^${1#--jobs=}[|_]"; true`,
	} {
		if err := os.WriteFile(filepath.Join(bin, name), []byte("#!/bin/sh\n"+script), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("PATH", bin+":"+os.Getenv("PATH"))

	const passes = "[] <nil>"
	for dependency, want := range map[string]string{
		"afterok:1:3_1,afternotok:2:3,after:2": passes,
		"afterany:4,singleton":                 "[afterany:4,singleton] <nil>",
		"afterok:5?afterok:1":                  passes,
		"afterok:1:5":                          "[afterok:5] <nil>", // Slurm still knows the job
		"afterok:5_[3,6]":                      "[afterok:5_[3,6]] <nil>",
		"aftercorr:3":                          passes,
		"afterok:6":                            batch.ErrBusy.Error(),
		"afterok:1:2":                          "afterok:2 cannot be satisfied: Slurm's job 2 did not complete",
		"afterok:3_*":                          "Slurm's job 3_2 did not complete",
		"afterok:3_[1-2]":                      "Slurm's job 3_2 did not complete",
		"afternotok:3_1":                       "no failure of Slurm's job 3_1",
		"afterok:2?after:5+10":                 "[after:5+10] <nil>",
		"afterok:2?afterok:3":                  "cannot be satisfied",
		"aftercorr:7":                          "does not show that the same task",
		"afterok:7":                            "lacks tasks that were cancelled",
		"afterok:4":                            "neither Slurm nor its accounting knows",
		"afternotok:4":                         "neither Slurm nor its accounting knows",
		"after:4":                              "neither Slurm nor its accounting knows",
	} {
		script := &batch.JobScript{Arguments: []string{"--dependency=" + dependency}, Tasks: "1"}
		remaining, err := New(Config{}).checkForgotten(t.Context(), script)
		if got := fmt.Sprintf("[%s] %v", remaining, err); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", dependency, got, want)
		}
	}
}
