package steps

import (
	"errors"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"consort/agent/attempt/job"
	"consort/agent/attempt/job/jobtest"
	"consort/agent/attempt/jobdir"
	"consort/agent/attempt/launch"
	"consort/agent/attempt/workspace"
	"consort/agent/batch"
	"consort/shared/definition"
	"consort/shared/siteapi"
	"consort/shared/testenv"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(testenv.Main(m)) }

func newEnded(t *testing.T) *workspace.Ended {
	return &workspace.Ended{OnDisk: workspace.OnDisk{Job: jobtest.New(t)}}
}

// judge judges a published code that the wrapper has started.
func judge(t *testing.T, e *workspace.Ended, end batch.Record, d *definition.Definition) error {
	e.End = end
	return New(e.Job, nil, nil).Judge(t.Context(), &definition.Bundle{Definition: d}, launch.Plan{}, e)
}

func TestFailureOf(t *testing.T) {
	d := &definition.Definition{Run: definition.Run{Exit: definition.Exit{OK: []int{0, 3}, User: []int{2},
		Transient: []int{75}}}}
	exited := func(code, signal int) batch.Record {
		return batch.Record{Ended: true, Cause: batch.Exited, ExitCode: code, Signal: signal}
	}
	for _, c := range []struct {
		end     batch.Record
		class   definition.Class
		message string
	}{
		{exited(0, 0), "", ""},
		{exited(3, 0), "", ""},
		{exited(1, 0), "definition", "exit code 1"},
		{exited(2, 0), "user", "exit code 2"},
		{exited(75, 0), "site-transient", "exit code 75"},
		{exited(0, 9), "definition", "SIGKILL"},
		{batch.Record{Ended: true, Cause: batch.OverRunLimit}, definition.ClassRunLimit, "limit of 1m0s"},
		{batch.Record{Ended: true, Cause: batch.Cancelled, Reason: "by root"}, "site-config", "by root"},
		{batch.Record{Ended: true, Cause: batch.OutOfMemory}, "definition", "64 MiB"},
		{batch.Record{Ended: true, Cause: batch.NodeFailed}, "site-transient", "machine"},
		{batch.Record{Ended: true, Cause: batch.NeverStarts, Reason: "AssocMaxCpuPerJobLimit"}, "site-config",
			"size of the job: the batch system"},
		{batch.Record{Ended: true, Cause: batch.Preempted}, "preempted", "another one"},
		{batch.Record{Ended: true, Cause: batch.Unknown}, "site-transient", "unknown reason"},
		{batch.Record{Ended: true, Cause: "new"}, "site-transient", "unknown reason"},
	} {
		a := newEnded(t)
		jobtest.MarkStarted(t, a.Job)
		err := judge(t, a, c.end, d)
		var f *job.Failure
		if c.class == "" {
			if err != nil {
				t.Errorf("%+v: %v", c.end, err)
			}
			continue
		}
		if !errors.As(err, &f) || f.Class != c.class || !strings.Contains(f.Message, c.message) {
			t.Errorf("%+v: got %+v, want %s %q", c.end, f, c.class, c.message)
		}
	}
}

// TestOutputsNotOnDisk: the code was successful, but its outputs could not be written to disk.
func TestOutputsNotOnDisk(t *testing.T) {
	a := newEnded(t)
	jobtest.Write(t, a.Dir.MetaFile(batch.ExitFile),
		"consort-exit 1\njob j1\nepoch 1\nid -\nhost n1\npid 5\nboot -\nstatus 0\nerror sync\ncause -\n"+
			strings.Repeat("0m0.010000s 0m0.000000s\n", 2)+"done\n")
	err := judge(t, a, batch.Record{Ended: true, Cause: batch.Exited},
		&definition.Definition{Run: definition.Run{Exit: definition.Exit{OK: []int{0}}}})
	var f *job.Failure
	if !errors.As(err, &f) || f.Class != "site-transient" ||
		!strings.Contains(f.Message, "could not be written to the site's disk") {
		t.Errorf("got %v", err)
	}
}

// TestCodeThatNeverRan: what ends a batch job before the start of its code is a fault of the site.
func TestCodeThatNeverRan(t *testing.T) {
	plain := &definition.Definition{Run: definition.Run{Exit: definition.Exit{OK: []int{0}}}}
	inParts := new(*plain)
	inParts.Checkpoint = &definition.Checkpoint{Signal: "USR1", Files: []string{"state"}, Exit: 85}
	timeout, saved := batch.Record{Cause: batch.OverRunLimit}, batch.Record{Cause: batch.Exited, ExitCode: 85}

	for name, c := range map[string]struct {
		d                          *definition.Definition
		end                        batch.Record
		started, launches, adopted bool
		want                       definition.Class
	}{
		"the sandbox of a part hangs": {inParts, timeout, false, false, false, definition.ClassSiteTransient},
		"the module of a part hangs":  {inParts, timeout, true, true, false, definition.ClassSiteTransient},
		"the sandbox of a job hangs":  {plain, timeout, false, false, false, definition.ClassSiteTransient},
		"the module of a job hangs":   {plain, timeout, true, true, false, definition.ClassSiteTransient},
		"the code of a job hangs":     {plain, timeout, true, false, false, definition.ClassRunLimit},
		"a part without its folder":   {inParts, saved, false, false, true, definition.ClassLost},
	} {
		a := newEnded(t)
		a.Part, a.IsAdopted = workspace.Part{Limit: 9 * time.Second, End: batch.NoticeWallTime}, c.adopted
		if c.started {
			jobtest.MarkStarted(t, a.Job)
		}
		if c.launches {
			jobtest.Write(t, a.Dir.MetaFile(jobdir.LaunchFile), "the code has not started\n")
		}
		if got, _ := errors.AsType[*job.Failure](judge(t, a, c.end, c.d)); got == nil || got.Class != c.want {
			t.Errorf("%s: got %#v, want the class %s", name, got, c.want)
		}
	}
}

// TestUnknownEndOfAdoptedJob: if it is not known how an adopted job ended, the attempt fails as lost.
func TestUnknownEndOfAdoptedJob(t *testing.T) {
	a := newEnded(t)
	a.IsAdopted = true
	var failure *job.Failure
	err := judge(t, a, batch.Record{Ended: true, Cause: batch.Unknown}, &definition.Definition{})
	if !errors.As(err, &failure) || failure.Class != "lost" {
		t.Errorf("got %v", err)
	}
}

func TestFailuresHaveCodeAndReleasedWords(t *testing.T) {
	a := newEnded(t)
	jobtest.MarkStarted(t, a.Job)
	endedBy := func(cause batch.Cause, reason string) error {
		return judge(t, a, batch.Record{Ended: true, Cause: cause, Reason: reason}, &definition.Definition{})
	}

	for want, err := range map[string]error{
		"":                      endedBy(batch.NodeFailed, ""),
		siteapi.FailureMemory:   endedBy(batch.OutOfMemory, ""),
		siteapi.FailureRunLimit: endedBy(batch.OverRunLimit, ""),
		siteapi.FailureJobSize:  endedBy(batch.NeverStarts, "AssocMaxCpuPerJobLimit"),
		siteapi.FailureSoftware: a.SoftwareFailure("no module"),
	} {
		f, ok := errors.AsType[*job.Failure](err)
		if !ok || f.Code != want || siteapi.FailureCode("", f.Message, a.Site) != want {
			t.Errorf("got %#v, want a failure with the code %q and its frozen words", err, want)
		}
	}
}
