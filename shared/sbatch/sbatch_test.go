package sbatch

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"
)

func TestParse(t *testing.T) {
	for script, want := range map[string]string{
		"#!/bin/sh\n\n# x\n#SBATCH -N2 -n 8\t--mem 4G # c\n##SBATCH -a 1": "[--nodes=2 --ntasks=8 --mem=4G]",
		`#SBATCH -J "a #b" -C 'x|y' --exclusive --tasks-per-node=4`:       "[--job-name=a #b --constraint=x|y --exclusive --ntasks-per-node=4]",
		"#SBATCH --part=gpu --gres=gpu:a100:2#two":                        "[--partition=gpu --gres=gpu:a100:2]",
		"#SBATCH -t 1\ncat <<'END'\n#SBATCH -a 1\nEND":                    "[--time=1]",
		"text = \"\"\"\n#SBATCH -a 1\n\"\"\"":                             "[]",
		"set -e\n#SBATCH -t 1":                                            "line 2: sbatch would ignore",
		" #SBATCH -t 1":                                                   "line 1: sbatch would ignore",
		"\n#SBATCH -a 1-9":                                                "line 2: #SBATCH --array: write an array as a sweep",
		"#SBATCH --nt=2":                                                  "unknown or ambiguous",
		"#SBATCH -Z":                                                      "unknown or ambiguous",
		"#SBATCH hetjob":                                                  "is no option",
		"#SBATCH --mem":                                                   "needs a value",
		"#SBATCH -J 'a":                                                   "not closed",
	} {
		if got := fmt.Sprint(Parse(script)); !strings.Contains(got, want) || want[0] == '[' && !strings.HasSuffix(got, "<nil>") {
			t.Errorf("%q gives %s, want %s", script, got, want)
		}
	}
}

func TestValues(t *testing.T) {
	for text, want := range map[string]int64{
		"5": 300, "5:01": 360, "2:00:00": 7200, "1-2": 93600, "0-1:30": 5400, "1-0:0:60": 86460, "UNLIMITED": 0, "2h": 0,
	} {
		if got := Seconds(text); got != want {
			t.Errorf("--time=%s is %d s, want %d", text, got, want)
		}
	}
	for text, want := range map[string]int64{"500": 500, "2gb": 2048, "1T": 1 << 20, "100K": 1, "1.5G": 0} {
		if got := MiB(text); got != want {
			t.Errorf("--mem=%s is %d MiB, want %d", text, got, want)
		}
	}
	word, unknown := FileName("%x-%5j%%%q $it's %02a", "fit", []string{"SLURM_ARRAY_TASK_ID=7"})
	name, _ := exec.Command("sh", "-c", "SLURM_JOB_ID=42; printf %s "+word).Output()
	if string(name) != "fit-00042% $it's 07" || unknown != "%q" {
		t.Errorf("got %q and %q, want fit-00042%% $it's 07 and %%q", name, unknown)
	}
}
