package worldtest

import (
	"slices"
	"strings"
	"time"

	"github.com/google/go-cmp/cmp"
)

// projectStatus is what scripts get from "consort status -o json", without the sentences for people.
type projectStatus struct {
	UpToDate bool
	Commands []string
	Entries  []struct {
		Files             []string
		MadeBy, ID, State string
		Started           time.Time
	}
}

// status returns the status of the project, whose entries must have the given states.
func (w *scriptWork) status(wantStates ...string) (status projectStatus) {
	w.Helper()
	w.decode("consort status -o json", &status)

	var states []string
	for _, entry := range status.Entries {
		states = append(states, entry.State)
	}
	if !slices.Equal(states, wantStates) {
		w.Errorf("the status is %+v, want the states %q", status, wantStates)
	}
	return status
}

// threeSteps is a project in which each script reads the output of the one before. Git ignores the outputs, so only the
// client's records make them part of the project.
type threeSteps struct {
	jobs            []string
	current, edited projectStatus
}

func (c *threeSteps) store(w *scriptWork) []string {
	w.sh("git init -q; echo '*.out' >.gitignore; echo M31 >raw.dat; echo disk >model.par; echo idea >notes.md")
	for _, script := range []string{"reduce.sh", "fit.sh", "plot.sh"} {
		c.jobs = append(c.jobs, w.jobOf(runAtRome+"-o json "+script))
	}

	c.current = w.status("up to date", "up to date", "up to date")
	c.edited = statusWithOtherModel(w)
	return c.jobs[2:]
}

// statusWithOtherModel edits a file that only the second step has read, and then restores it.
func statusWithOtherModel(w *scriptWork) projectStatus {
	w.sh("echo bulge >model.par")
	status := w.status("up to date", "out of date", "out of date")
	w.sh("echo disk >model.par")
	return status
}

func (c *threeSteps) resume(w *scriptWork) {
	w.sh("echo 'another idea' >notes.md") // all steps have received this file, and none has read it
	if diff := cmp.Diff(c.current, w.status("up to date", "up to date", "up to date")); diff != "" {
		w.Errorf("the status of the project (-release +today):\n%s", diff)
	}
	if diff := cmp.Diff(c.edited, statusWithOtherModel(w)); diff != "" {
		w.Errorf("the status after an edit (-release +today):\n%s", diff)
	}

	next := w.jobOf(runAtRome + "-o json paper.sh")
	w.wantPrinted("cat paper.out", "plot of flux of M31\nplot of disk")
	w.status("up to date", "up to date", "up to date", "up to date")

	provenance := w.sh("consort prov export --back --depth all " + next)
	for _, job := range c.jobs {
		if !strings.Contains(provenance, job) {
			w.Errorf("the provenance of the next step lacks the job %s of the release:\n%s", job, provenance)
		}
	}
}
