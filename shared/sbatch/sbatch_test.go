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
		"set -e\n#SBATCH -t 1":                                            "[] [] [2]",
		" #SBATCH -t 1":                                                   "[] [] [1]",
		"\n#SBATCH -a 1-9":                                                "[--array=1-9]",
		"#SBATCH --nt=2":                                                  "[--nt=2]",
		"#SBATCH -Z":                                                      "has no option",
		"#SBATCH -n1\n#SBATCH hetjob\n#SBATCH -n2":                        "[--ntasks=1 : --ntasks=2]",
		`#SBATCH --constraint="" -Osn3 -koff \`:                           "[--constraint= --overcommit --oversubscribe --ntasks=3 --no-kill=off]",
		"#SBATCH --image a:b --fast -n 1":                                 "[--image=a:b --fast --ntasks=1]",
		"#PBS -l nodes=2\ndate\n#PBS -N a":                                "[] [#PBS -l nodes=2 #PBS -N a]",
		"#SBATCH -n 1 two":                                                "is not an option",
		"#SBATCH --mem":                                                   "needs a value",
		"#SBATCH -J 'a":                                                   "not closed",
	} {
		if got := fmt.Sprint(Parse(script)); !strings.Contains(got, want) || want[0] == '[' && !strings.HasSuffix(got, "<nil>") {
			t.Errorf("%q gives %s, want %s", script, got, want)
		}
	}
}

func newRequest(script, variable, arguments string) Request {
	header, _ := Parse(script)
	options, _, _ := ParseArguments(strings.Fields(arguments), nil)
	given, value, _ := strings.Cut(variable, "=")
	getenv := func(name string) string { return map[string]string{given: value}[name] }
	return Request{Header: header, Getenv: getenv, Arguments: options}
}

func TestJobName(t *testing.T) {
	for _, c := range []struct{ script, variable, arguments, want string }{
		{"#SBATCH -t 1", "", "", ""},
		{"#SBATCH -J a\n#SBATCH hetjob\n#SBATCH -J b", "", "", "a"},
		{"#BSUB -J b\n#PBS -N p\n#SBATCH -J a", "", "", "b"},
		{"#BSUB -n 1\n#PBS -N p\n#SBATCH -J a", "", "", "a"},
		{"#PBS -l nodes=1 -N 'p q' # -N r\n#SBATCH -J a", "", "", "p q"},
		{"#PBS -Np\n#PBS -J 1-3", "", "", "p"},
		{"#PBS -VN p", "", "", "p"},
		{"#PBS --job_name=p", "", "", "p"},
		{"#PBS -N -Nx", "", "", "-Nx"},
		{"#PBS -N p\n#SBATCH -J a", "", "--ignore-pbs", "a"},
		{"#PBS -N p\n#SBATCH -J a", "SBATCH_IGNORE_PBS=1", "", "a"},
		{"#PBS -N p\n#SBATCH -J a", "SBATCH_IGNORE_PBS=0", "", "p"},
		{"#PBS -N p", "SBATCH_JOB_NAME=v", "", "v"},
		{"#PBS -N p", "SBATCH_JOB_NAME=v", "-J c", "c"},
	} {
		if got := newRequest(c.script, c.variable, c.arguments).JobName(); got != c.want {
			t.Errorf("%+v gives the name %q, want %q", c, got, c.want)
		}
	}
}

func TestJobNames(t *testing.T) {
	for _, c := range []struct{ script, arguments, want string }{
		{"#SBATCH -t 1", "", "[usual]"},
		{"#SBATCH -J a\n#SBATCH hetjob\n#SBATCH -n 1", "", "[a]"},
		{"#SBATCH -n 1\n#SBATCH hetjob\n#SBATCH -J b", "", "[usual b]"},
		{"#SBATCH -J a\n#SBATCH hetjob\n#SBATCH -J b", "-n1 : -J c : -J a", "[a c]"},
		{"#SBATCH -J a\n#SBATCH hetjob\n#SBATCH -J b", "-J c", "[c]"},
	} {
		if got := fmt.Sprint(newRequest(c.script, "", c.arguments).JobNames("usual")); got != c.want {
			t.Errorf("%+v gives the names %s, want %s", c, got, c.want)
		}
	}
}

func TestOptionsOfQueue(t *testing.T) {
	const singleton, none = "true --dependency=singleton", "false "
	for _, c := range []struct{ script, arguments, want string }{
		{"#SBATCH -d afterany:1,SINGLETON", "", "true --dependency=afterany:1"},
		{"#SBATCH -d singleton?afterok:1", "", singleton},
		{"#SBATCH -d singleton", "-d afterok:1", "false --dependency=afterok:1"},
		{"#SBATCH -d singleton\n#SBATCH hetjob\n#SBATCH -d afterany:1", "", singleton},
		{"#SBATCH -n 1\n#SBATCH hetjob\n#SBATCH -d singleton", "-d afterany:1", "false --dependency=afterany:1"},
		{"", "-n1 : -d singleton", singleton},
		{"#PBS -W depend=singleton", "", singleton},
		{"#PBS -W depend=singleton", "--ignore-pbs", none},
		{"#SBATCH -H", "", "false --hold"},
		{"#PBS -Vh", "", "false --hold"},
	} {
		r := newRequest(c.script, "", c.arguments)
		if got := fmt.Sprint(r.IsSingleton(), " ", r.QueueOption()); got != c.want {
			t.Errorf("%+v gives %q, want %q", c, got, c.want)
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

func TestParseArguments(t *testing.T) {
	for line, want := range map[string]string{
		"-t 5 --site a -W job -n 1": "[--time=5 --site=a --wait] [job -n 1]",
		"--fast job":                "[--fast] [job]",
		"-n1 : -n2 -- -job":         "[--ntasks=1 : --ntasks=2] [-job]",
		"--exclusive job":           "[--exclusive] [job]",
		"--time":                    "--time: it needs a value",
	} {
		got := fmt.Sprint(ParseArguments(strings.Fields(line), map[string]bool{"site": true}))
		if !strings.Contains(got, want) {
			t.Errorf("%q gives %s, want %s", line, got, want)
		}
	}
}

func TestParseArray(t *testing.T) {
	for text, want := range map[string]string{
		"0-3": "{[0 1 2 3] 1 0}", "7,1,01-2%2": "{[1 2 7] 1 2}", "0-9:4": "{[0 4 8] 4 0}", "[1-2]%0": "{[1 2] 1 0}",
		"3-1": "expected", "1-2:0": "expected", "1-$N": "expected", "1%": "expected", ",": "expected", "1-999999999": "at most 10",
	} {
		if got := fmt.Sprint(ParseArray(text, 10)); !strings.Contains(got, want) {
			t.Errorf("--array=%s gives %s, want %s", text, got, want)
		}
	}
}

func TestTaskOptions(t *testing.T) {
	h, _ := Parse("#SBATCH -o %A_%3a-%j-%%a -J %a --mail-type=END")
	for index, want := range map[string]string{
		"7": "[--output=12_007-%j-%%a --job-name=%a]",
		"9": "[--output=12_009-%j-%%a --job-name=%a --mail-type=END]",
	} {
		if got := fmt.Sprint(Task{Array: "12", Index: index, Last: "9"}.Options(h.Options)); got != want {
			t.Errorf("task %s has %s, want %s", index, got, want)
		}
	}
}

func TestSplitDependency(t *testing.T) {
	sweepOf := func(id string) string { return map[string]string{"1234567890": "scan"}[id] }
	for text, want := range map[string]string{
		"afterok:12_3?after:4+5":   "afterok:12_3?after:4+5[]",
		"afterok:a:12,singleton":   "afterok:12,singleton[afterok:a]",
		"a":                        "[afterany:a]",
		"afterok:a?afternotok:b":   "[afterok:a?afternotok:b]",
		"afterok:a?afterok:12":     "name either only Consort jobs",
		"afterok:1234567890_2:a_*": "[afterok:scan_2 afterok:a]",
		"afterok:0174":             "use the full id",
		"afterok:":                 "missing",

		"afterok:32_[1-3,7]":           "afterok:32_[1-3,7][]",
		"afterok:32_[1,3]:a":           "afterok:32_1,afterok:32_3[afterok:a]",
		"afterok:a_b_[0-4:2]":          "[afterok:a_b_0 afterok:a_b_2 afterok:a_b_4]",
		"afterok:1234567890_[1-2]":     "[afterok:scan_1 afterok:scan_2]",
		"afterok:a_[1,2]?afternotok:b": "[afterok:a_1?afterok:a_2?afternotok:b]",
		"afterok:32_[3-1]":             "32_[3-1]: expected task numbers",
	} {
		if got := fmt.Sprint(SplitDependency(text, sweepOf)); !strings.Contains(got, want) {
			t.Errorf("--dependency=%s gives %s, want %s", text, got, want)
		}
	}
}

func TestTaskList(t *testing.T) {
	for _, want := range []string{"0", "1-500", "0-6:2", "0,4,6", "1-2,4-10:3,99", "1,7-8"} {
		a, err := ParseArray(want, 1000)
		if got := TaskList(a.Tasks); got != want || err != nil {
			t.Errorf("the tasks %v are written as %s (%v), want %s", a.Tasks, got, err, want)
		}
	}
}

func TestConditionsOfRange(t *testing.T) {
	const want = "[afterok:32_1 afterok:32_3 afterok:9 singleton]"
	if got := fmt.Sprint(Conditions("afterok:32_[1,3]:9,singleton")); got != want {
		t.Errorf("the conditions are %s, want %s", got, want)
	}
}
