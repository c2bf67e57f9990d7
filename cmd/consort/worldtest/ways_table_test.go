package worldtest

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"consort/agent/batch"
	"consort/agent/jobfile"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// way is a way that a job can take.
type way struct {
	name       string // also that of its site
	needsSlurm bool
	site       waySite
	keys       string // that the definitions have in addition

	submit    func(*wayRun) (ids []string)        // one job for each task
	meanwhile func(w *wayRun, ids []string)       // after the start of the site; may be nil
	happened  func(*wayRun, []*userapi.Job) error // checks that the jobs really took this way
}

func (w way) codeName(c *randomCode) string {
	if w.keys == "" {
		return c.name
	}
	return c.name + "-" + w.name
}

var (
	alone  = way{name: "alone", submit: submitUnequal, happened: ranAlone}
	reused = way{name: "reused", submit: submitWith("--reuse"), happened: eachJob(reusesItsOwn)}
)

// otherWays run at the same time. Where the batch job is not the subject, the site packs, as most sites do.
var otherWays = []way{
	{name: "array", needsSlurm: true, submit: submitWith(), happened: formedArray},
	{
		name: "packed", needsSlurm: true, site: waySite{packs: true, partition: "narrow"},
		submit: submitWith(), happened: sharedRunner,
	},
	{
		name: "whole-node", needsSlurm: true, site: waySite{packs: true, partition: "whole"},
		submit: submitWith(), meanwhile: awaitLanes, happened: sharedRunner,
	},
	{name: "row", site: waySite{packs: true}, submit: submitRows, happened: eachJob(isRow)},
	{name: "script", site: waySite{packs: true}, submit: submitScripts, happened: eachJob(isScript)},
	{name: "chain", site: waySite{packs: true}, submit: submitSteps, happened: eachJob(hasInputsOfJob)},
	{
		name: "parts", submit: submitWith(), meanwhile: stopFirstParts, happened: eachJob(continued),
		keys: `run.environment.PAUSES = "yes"
checkpoint = { files = ["state", "report", "output.txt"], signal = "USR1", notice = "10s", exit = 85 }`,
	},
	{name: "stays", site: waySite{packs: true, keeps: true}, submit: submitSteps, happened: eachJob(stayed)},
	{name: "second-site", site: waySite{partition: "low"}, submit: submitAfterFirstSite, happened: eachJob(changedSite)},
	{name: "moved", needsSlurm: true, site: waySite{packs: true}, submit: submitAtBusySite, happened: eachJob(hasMoved)},
}

func submitWith(flags ...string) func(*wayRun) []string {
	return func(w *wayRun) (ids []string) {
		for _, k := range w.tasks {
			ids = append(ids, w.submitJob(k, k.uploads(), flags...))
		}
		return ids
	}
}

// submitUnequal gives each job another run limit, so that they form no array.
func submitUnequal(w *wayRun) (ids []string) {
	for i, k := range w.tasks {
		ids = append(ids, w.submitJob(k, k.uploads(), "--duration", fmt.Sprint(601+i, "s")))
	}
	return ids
}

// submitRows makes a sweep with one row for each task. It is submitted again with the same request, which must keep
// the row, and with the other requests to the code, which must be refused.
func submitRows(w *wayRun) (ids []string) {
	for i, k := range w.tasks {
		name := fmt.Sprint("sweep", i)
		submit := func(status int, k *task) {
			flags := w.flags(k, k.uploads())
			flags[len(flags)-2] = "--each"
			w.cli(status, append([]string{"sweep", "submit", "--name", name}, flags...)...)
		}
		submit(0, k)
		id := w.jobOfRow(name)
		for _, other := range w.tasks {
			if other.code == k.code && other != k {
				submit(1, other)
			}
		}
		if submit(0, k); w.jobOfRow(name) != id {
			w.Errorf("the same submit of %v has replaced its job", k)
		}
		ids = append(ids, id)
	}
	return ids
}

func (w *wayRun) jobOfRow(sweep string) (id string) {
	eventually(w, "the row has a job", func() error {
		for row, err := range w.client.SweepRows(w.Context(), sweep, nil) {
			if id = row.Job; err != nil || id != "" {
				return err
			}
		}
		return errors.New("it has none")
	})
	return id
}

// relayCode makes a result of each file in a folder.
const relayCode = `format = 2
name = "relay"
version = "1"
title = "Passes files on"
duration = { default = "10m" }
input = [{ name = "given" }]
output = [{ name = "files", main = true, file = "out/*/*", multiplicity = "*", stay = true }]
run.command = ["cp", "-R", "given", "out"]
resources.memory = "50 MiB"
`

// submitAfterRelay submits a job at a site whose results are the files of all tasks, and jobs that wait for these.
func (w *wayRun) submitAfterRelay(site string) (ids []string) {
	dir := w.TempDir()
	for i, k := range w.tasks {
		for _, path := range k.paths {
			if err := os.CopyFS(filepath.Join(dir, fmt.Sprint(i)), os.DirFS(filepath.Dir(path))); err != nil {
				w.Fatal(err)
			}
		}
	}
	relay := w.consort("job", "submit", "relay", "--site", site, "-f", "given=@"+dir)

	for i, k := range w.tasks {
		var files []string
		for _, path := range k.paths {
			files = append(files, fmt.Sprintf("consort:%s/files/out/%d/%s", relay, i, filepath.Base(path)))
		}
		ids = append(ids, w.submitJob(k, files))
		w.wantIn(w.job(userapi.Ref{ID: ids[i]}).Reason, relay)
	}
	return ids
}

func submitSteps(w *wayRun) []string { return w.submitAfterRelay(w.way.name) }

// submitAfterFirstSite gives the jobs inputs that have stayed at another site.
func submitAfterFirstSite(w *wayRun) []string {
	w.enrol("first-site", waySite{keeps: true})
	defer w.start("first-site")
	return w.submitAfterRelay("first-site")
}

// submitAtBusySite lets the jobs wait in the batch queue of a site that never starts them.
func submitAtBusySite(w *wayRun) []string {
	w.enrol("busy", waySite{packs: true, options: []string{startsLate}})
	ids := submitWith("--site", "busy")(w)
	w.start("busy")
	for _, id := range ids {
		w.awaitQueue(userapi.Ref{ID: id}, "busy")
	}
	return ids
}

// awaitLanes waits for the folder of a runner that runs attempts side by side.
func awaitLanes(w *wayRun, _ []string) {
	eventually(w, "the site has a runner for a whole node", func() error {
		if found, _ := filepath.Glob(filepath.Join(w.workFolder(w.way.name), "packs", "consort-node-*")); found == nil {
			return errors.New("it has none")
		}
		return nil
	})
}

// stopFirstParts does what the end of the wall time would do, when a code is in its middle. Jobs start in any order.
func stopFirstParts(w *wayRun, ids []string) {
	ids = slices.Clone(ids)
	eventually(w, "all codes have reached their middle", func() error {
		ids = slices.DeleteFunc(ids, func(id string) bool {
			dir := filepath.Join(w.workFolder(w.way.name), id+"-1")
			_, _ = jobfile.Refresh(filepath.Join(dir, "work"))
			_, err := os.Stat(filepath.Join(dir, "work", "ready"))
			return err == nil && batch.RequestNotice(filepath.Join(dir, "meta"), batch.NoticeWallTime) == nil ||
				uws.Phase(w.job(userapi.Ref{ID: id}).Phase).Final()
		})
		if len(ids) > 0 {
			return fmt.Errorf("%q have not", ids)
		}
		return nil
	})
}

// eachJob returns a check that all jobs must pass. problem returns "" or what is wrong.
func eachJob(problem func(*wayRun, *task, *userapi.Job) string) func(*wayRun, []*userapi.Job) error {
	return func(w *wayRun, jobs []*userapi.Job) (err error) {
		for i, j := range jobs {
			if text := problem(w, w.tasks[i], j); text != "" {
				err = errors.Join(err, fmt.Errorf("job %s, %v: %s", j.ID, w.tasks[i], text))
			}
		}
		return err
	}
}

func unless(isRight bool, format string, args ...any) string {
	if isRight {
		return ""
	}
	return fmt.Sprintf(format, args...)
}

func reusesItsOwn(_ *wayRun, k *task, j *userapi.Job) string {
	return unless(j.ReusedFrom == k.alone, "it reuses %q, want %s, the only job with its request", j.ReusedFrom, k.alone)
}

func isRow(_ *wayRun, _ *task, j *userapi.Job) string {
	return unless(j.Sweep != "", "it has no sweep")
}

func continued(_ *wayRun, _ *task, j *userapi.Job) string {
	return unless(lastAttempt(j).Continues != 0, "none of its attempts had a checkpoint: %+v", j.Attempts)
}

func hasInputsOfJob(_ *wayRun, _ *task, j *userapi.Job) string {
	return unless(j.Inputs[0].FromJob != "", "its inputs are no results: %+v", j.Inputs)
}

func (w *wayRun) relayOf(j *userapi.Job) *userapi.Job {
	return w.job(userapi.Ref{ID: j.Inputs[0].FromJob})
}

func stayed(w *wayRun, _ *task, j *userapi.Job) string {
	return unless(w.relayOf(j).Results[0].Stay != nil && j.Results[0].Stay != nil, "its inputs or its results were sent")
}

func changedSite(w *wayRun, _ *task, j *userapi.Job) string {
	return unless(lastAttempt(j).Site != lastAttempt(w.relayOf(j)).Site, "it ran at the site of its inputs")
}

func hasMoved(_ *wayRun, _ *task, j *userapi.Job) string {
	return unless(j.Attempts[0].Move != nil, "its first attempt did not end with a move: %+v", j.Attempts)
}

func lastAttempt(j *userapi.Job) userapi.Attempt { return j.Attempts[len(j.Attempts)-1] }

func batchIDs(jobs []*userapi.Job) (ids []string) {
	for _, j := range jobs {
		ids = append(ids, lastAttempt(j).BatchID)
	}
	slices.Sort(ids)
	return ids
}

func formedArray(_ *wayRun, jobs []*userapi.Job) error {
	if ids := batchIDs(jobs); !strings.Contains(strings.Join(ids, " "), "_") {
		return fmt.Errorf("the batch ids are %q, want members of an array", ids)
	}
	return nil
}

func sharedRunner(_ *wayRun, jobs []*userapi.Job) error {
	if ids := batchIDs(jobs); len(slices.Compact(slices.Clone(ids))) == len(ids) {
		return fmt.Errorf("the batch ids are %q, want one of them twice", ids)
	}
	return nil
}

func ranAlone(w *wayRun, jobs []*userapi.Job) error {
	if w.round.cluster != nil && (formedArray(w, jobs) == nil || sharedRunner(w, jobs) == nil) {
		return fmt.Errorf("the batch ids are %q, want a batch job for each job", batchIDs(jobs))
	}
	return nil
}
