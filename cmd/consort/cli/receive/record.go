package receive

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"consort/cmd/consort/cli/history"
	"consort/cmd/consort/cli/project"
	"consort/shared/delivery"
	"consort/shared/siteapi"
)

// Begin starts the step of a new command, whose line is given.
func (o *Origin) Begin(stateDir, line string) (err error) {
	top := o.Local(o.Top())
	o.Record, err = history.Open(stateDir, o.Here, top)
	o.Step = o.Record.NewStep(o.Here, top, o.Started)
	o.CommandID = o.Step.CommandID(line)
	o.Products = o.Record.Produced(top)
	return err
}

// Resume returns the origin that a step has kept. After an error, the origin lacks only the damaged steps.
func Resume(record *history.Record, step *history.Step) (*Origin, error) {
	o := &Origin{Record: record, Step: step, Sent: record.Sent(step.Request.Sent)}
	if err := json.Unmarshal(step.Request.Origin, o); err != nil {
		return nil, err
	}
	top := o.Local(o.Top())
	err := record.Include(top)
	o.Products = record.Produced(top)
	return o, err
}

// Keep puts the origin into its step, so that another command can take the job's files.
func (o *Origin) Keep() {
	o.Record.LoadInputs(o.Step)
	text, _ := json.Marshal(o) // it has only texts, numbers and times
	o.Step.Request = &history.Submission{Origin: text, Sent: history.SentList(o.Sent)}
}

// Save writes the step with the delivered files. Then it removes the steps and the routine backups that have successors.
func (o *Origin) Save(ctx context.Context) error {
	if err := o.Record.Save(o.Step); err != nil {
		return err
	}
	o.Record.RemoveOlderBackups(ctx, o.Step.Project, o.newBackups)
	o.Record.Prune(o.Step.Dir)
	return nil
}

// isProduct reports whether one of the user's jobs has delivered a content to a path.
func (o *Origin) isProduct(local, sha256 string) bool {
	if sha256 == "" || len(o.Products.Files) == 0 {
		return false
	}
	resolved := delivery.WithoutLinks(local)
	return o.Products.Files[resolved].SHA256 == sha256 && o.mayBeProduct(local) && o.mayBeProduct(resolved)
}

// mayBeProduct excludes the files that programs load without being asked.
func (o *Origin) mayBeProduct(local string) bool {
	p := strings.ToLower(o.Shown(local))
	return !project.IsLoadedUnasked(p) && !o.IsDependencyList(p)
}

// noting guards the records of an Origin, because the rows of a sweep are delivered in parallel.
var noting sync.Mutex

// noteOutputs adds the files of a delivery to Origin.Step. isWhole is false if the delivery has failed.
func (o *Origin) noteOutputs(d *delivery.Delivery, report delivery.Report, isWhole bool) {
	job := d.Job
	for _, f := range d.Files {
		outcome, isInPlace := report.Placed[f]
		if !isInPlace && !isWhole || f.IsRepeat && outcome != delivery.Written {
			continue
		}
		source := f.Source.(Source)
		job = source.Job
		local := filepath.Join(d.Dir, f.Path)
		resolved := delivery.WithoutLinks(local)
		content := history.Content{SHA256: f.SHA256, Size: f.Size}
		grant := o.grantFor(f, outcome, local, o.Products.Files[resolved])
		o.Step.Add(resolved, history.Output{Content: content, Job: job, Result: source.Name(), Grant: grant})

		if !isInPlace { // the user's version was kept, so its time says nothing about this content
			out := o.Step.Outputs[resolved]
			out.Content = content
			o.Step.Outputs[resolved] = out
		}
	}

	for _, p := range slices.Concat(d.Removed, report.Gone) {
		local := filepath.Join(d.Dir, p)
		if _, wasSent := o.Sent[p]; wasSent && d.Dir == o.Here && delivery.IsGone(local) {
			o.Step.Add(delivery.WithoutLinks(local), history.Output{Job: job})
		}
	}
}

// grantFor returns nil unless later jobs may receive and replace an output. known is what was at its path.
func (o *Origin) grantFor(f *delivery.File, outcome delivery.Outcome, local string, known history.ProducedFile) *history.Grant {
	isKnown := known.SHA256 == f.SHA256
	isEcho := outcome == delivery.Identical && project.IsLocalCode(local) // a server could then replace the user's script
	isPlaced := outcome == delivery.Written || outcome == delivery.Identical
	switch {
	case isPlaced && !isEcho && o.mayBeProduct(local):
		isNew := outcome == delivery.Written && f.Change != siteapi.PassedOn && f.SHA256 != o.Sent[o.Shown(local)]
		since := cmp.Or(known.Since, time.Now())
		return &history.Grant{Command: o.CommandID, Main: o.Main, Since: since, IsWritten: isNew || isKnown && known.IsWritten}
	case isKnown:
		return &known.Grant
	}
	return nil
}

// noteRest adds to Origin.Step what is not about one output. Code that a job has rebuilt in vain is noted so that the
// next job does not run the old version unnoticed.
func (o *Origin) noteRest(d *delivery.Delivery, report Report, hasCompleted bool) {
	own := &o.Step.Produced
	if o.IsRepeatable && hasCompleted {
		set(&own.FirstRuns, o.CommandID, cmp.Or(o.Products.FirstRuns[o.CommandID], o.Started))
	}
	for p, backup := range report.Routine {
		unit := delivery.WithoutLinks(filepath.Join(d.Dir, p))
		set(&own.Routine, unit, backup)
		set(&o.newBackups, unit, backup)
	}
	for _, w := range report.Withheld {
		if w.Why == WhyCode && w.localSHA256 != "" {
			set(&own.Outdated, w.Local, history.Outdated{SHA256: w.localSHA256, Job: w.job, Path: w.Path})
		}
	}
}

func set[V any](m *map[string]V, key string, value V) {
	if *m == nil {
		*m = map[string]V{}
	}
	(*m)[key] = value
}

// NoteFetchedRow adds the files of a row that an older client, or an interrupted command, has delivered into dir.
func (o *Origin) NoteFetchedRow(ctx context.Context, dir, job string) {
	row := delivery.ReadRowFolder(dir)
	if row.Job != job {
		return
	}

	noting.Lock()
	defer noting.Unlock()
	for below, sum := range row.Files {
		local := delivery.WithoutLinks(filepath.Join(dir, below))
		if _, isNoted := o.Step.Outputs[local]; isNoted || !filepath.IsLocal(below) {
			continue
		}
		if info, err := os.Stat(local); err == nil && o.hashOf(ctx, local) == sum {
			o.Step.Add(local, history.Output{Content: history.ContentOf(info, sum), Job: job})
		}
	}
}

// checkPlace keeps a delivery from creating the old directory of a project again, or from writing into its successor.
func (o *Origin) checkPlace(dir string) error {
	if o.Step.HasMoved() && history.IsWithin(dir, o.Step.Project) {
		return fmt.Errorf("the project is no longer in %s", o.Step.Project)
	}
	return nil
}
