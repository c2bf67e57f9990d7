package receive

import (
	"cmp"
	"context"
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

// noteRest adds the first run, the routine backups and the withheld code to Origin.Step. The next job is warned if it gets
// the old version of such code.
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

// noteFetchedRow adds the files of a row that are in dir without a record, as after an interrupted command.
func (o *Origin) noteFetchedRow(ctx context.Context, dir, job string) {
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
