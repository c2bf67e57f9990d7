package slurm

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"consort/agent/batch"
	"consort/agent/batch/program"
)

func TestMessagesOfSbatch(t *testing.T) {
	const failed = "Batch job submission failed: "
	const limit = "; " + failed + "Job violates accounting/QOS policy (job submit limit, user's size and/or time limits)"
	for message, want := range map[string]error{
		"QOSMaxSubmitJobPerUserLimit" + limit:   batch.ErrBusy,
		"AssocMaxSubmitJobLimit" + limit:        batch.ErrBusy,
		"QOSMaxWallDurationPerJobLimit" + limit: batch.ErrRejected,
		"MaxSubmitJobsPerAccount" + limit:       batch.ErrBusy,
		"QOSMaxCpuPerJobLimit" + limit:          batch.ErrRejected,

		"Maintenance on Friday; " + failed + "Invalid generic resource (gres) specification": batch.ErrRejected,
		"--mem is disabled; connect to our portal; " + failed + "Unspecified error":          batch.ErrRejected,

		failed + "Required partition not available (inactive or drain)":            batch.ErrBusy,
		failed + "Protocol authentication error":                                   batch.ErrBusy,
		failed + "Invalid account or account/partition combination specified":      batch.ErrRejected,
		failed + "Requested node configuration is not available":                   batch.ErrRejected,
		failed + "Requested time limit is invalid (missing or exceeds some limit)": batch.ErrRejected,
		failed + "Socket timed out on send/recv operation":                         batch.ErrAmbiguous,
		failed + "Unable to contact slurm controller (connect failure)":            batch.ErrAmbiguous,
		failed + "Transport endpoint is not connected":                             batch.ErrAmbiguous,
		failed + "Zero Bytes were transmitted or received":                         batch.ErrAmbiguous,
	} {
		a := program.Answer{Message: message, Err: errors.New(message), Started: true, IsComplete: true}
		if err := submitError(a); !errors.Is(err, want) {
			t.Errorf("%v, want %v", err, want)
		}
	}
	if err := submitError(program.Answer{Out: "Thank you"}); !errors.Is(err, batch.ErrAmbiguous) {
		t.Error(err)
	}
}

// TestSubmittedID: scripts that sites have in place of sbatch print more than the id.
func TestSubmittedID(t *testing.T) {
	for out, want := range map[string]string{
		"7\n":                                 "7",
		"7;cluster\n":                         "7",
		"Project survey has 1200 h left\n7\n": "7",
		"1200 hours left\n7;cluster\nsee https://help.site/\n": "7",
		"":                        "",
		"Submitted batch job 7\n": "7",
		"1200\nSubmitted batch job 7 on cluster x\n":      "7",
		"\x1b[32mSubmitted batch job \x1b[1m7\x1b[0m\r\n": "7",
		"\x1b[1m7\x1b[0m\r\n":                             "7",
		"1200 hours left\n":                               "",
	} {
		if got := submittedID(out); got != want {
			t.Errorf("%q: id %q, want %q", out, got, want)
		}
		if err := submitError(program.Answer{Out: out}); (err == nil) != (want != "") {
			t.Errorf("%q: %v", out, err)
		}
	}
}

// TestAnswersOfScripts: invented scripts in place of sbatch use the other stream, or lose the exit code.
func TestAnswersOfScripts(t *testing.T) {
	dir := replay(t, linear)
	for script, want := range map[string]string{
		"echo 'sbatch: Submitted batch job 7' >&2":                      "7",
		"echo 'sbatch: warning: no time' >&2; echo '7;x' >&2":           "7",
		"echo 'Submitted batch job 7'; exit 1":                          "7",
		"echo Maintenance on Friday; echo 'Name a project' >&2; exit 1": "refused the job: sbatch: Name a project",
		"echo Connect; echo 'allocation failure: No' >&2; exit 1":       "refused the job: sbatch: allocation failure: No",
		"echo 7 >&2; exit 1": "refused the job: sbatch: 7",
		`printf '\033[31mName a project\033[0m\n'; exit 1`:              "refused the job: sbatch: Name a project",
		"echo 'sbatch: error: Batch job submission failed: Denied' >&2": "refused the job: sbatch: Batch job",
	} {
		writeFile(t, dir, "sbatch", "#!/bin/sh\n"+script)
		a := program.Runner{}.Run(t.Context(), program.Command{Name: "sbatch"})
		got := answeredID(a)
		if err := submitError(a); err != nil {
			got = err.Error()
		}
		if got != want && (want == "7" || !strings.Contains(got, want)) {
			t.Errorf("%s: got %q, want %q", script, got, want)
		}
	}
}

func TestOptions(t *testing.T) {
	spec := batch.Spec{Name: "a-1", Job: "a", Epoch: 1, Owner: "ann|\n", Dir: "/w/50%",
		Placement: batch.Placement{Partition: "p", QOS: "q", Options: []string{"--constraint=avx2"}}}
	got := options(spec)
	want := []string{"--propagate=NONE", "--constraint=avx2", "--partition=p", "--qos=q", "--parsable", "--no-requeue",
		"--export=ALL", "--job-name=a-1", "--comment=Consort job a, attempt 1, for ann__", "--chdir=/w/50%",
		"--output=/w/50%%/batch.log", "--open-mode=append"}
	if !slices.Equal(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
}

func TestWallTimeIsRoundedUp(t *testing.T) {
	for wall, want := range map[time.Duration]string{time.Second: "1", time.Minute: "1", 61 * time.Second: "2"} {
		if got := new(layout).wallTime(batch.Spec{WallTime: wall}); got != want {
			t.Errorf("%v: %q, want %q", wall, got, want)
		}
	}
}

func TestCheckOptions(t *testing.T) {
	good := []string{"--constraint=avx2", "--exclusive", "--exclusive=user", "--reservation=night", "--gres=gpu:1",
		"--licenses=idl:1", "--nice=100", "--wait-all-nodes=1"}
	if err := CheckOptions(good); err != nil {
		t.Error(err)
	}
	for _, bad := range []string{"", "--", "-J", "-Jx", "x.sh", "--constraint", "--constraint=", "--job-name=x", "--job=x",
		"--parsable", "--requeue", "--wrap=true", "--wra=true", "--array=1-9", "--arr=1-9", "--clusters=b", "-a1-9",
		"--hold", "--test-only", "--time=1", "--export=NONE", "--partition=x", "--comment=a\nb", "--Wrap=x"} {
		if err := CheckOptions([]string{"--exclusive", bad}); err == nil {
			t.Errorf("%q was accepted", bad)
		}
	}
}
