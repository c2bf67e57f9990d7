package receive

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"consort/cmd/consort/cli/history"
	"consort/cmd/consort/cli/project"
	"consort/shared/atomicfile"
	"consort/shared/delivery"
	"consort/shared/filelist"
	"consort/shared/siteapi"
)

// Products remembers which job has produced each file that was delivered for one project. The record is outside the
// project, so that neither a job nor a clone can bring one. Callers must still compare the content of a file.
type Products struct {
	productRecord // as it was read
	added         productRecord
	file          string
}

// productRecord is the content of the file.
type productRecord struct {
	Project string `json:"project"`
	history.Produced
}

func newRecord(top string) productRecord {
	return productRecord{
		top, history.Produced{Files: map[string]history.ProducedFile{}, Outdated: map[string]history.Outdated{}, FirstRuns: map[string]time.Time{},
			Routine: map[string]delivery.Backup{}},
	}
}

func (r *productRecord) add(more productRecord) {
	maps.Copy(r.Files, more.Files)
	maps.Copy(r.Outdated, more.Outdated)
	maps.Copy(r.FirstRuns, more.FirstRuns)
	maps.Copy(r.Routine, more.Routine)
}

// OpenProducts reads the record of the project from a directory with the client's state. After an error, the record
// begins anew.
func (o *Origin) OpenProducts(stateDir string) error {
	top := o.Local(o.Top())
	o.Products = Products{productRecord: newRecord(top), added: newRecord(top)}
	if stateDir == "" {
		return nil
	}
	o.Products.file = filepath.Join(stateDir, "produced", filelist.Hash([]byte(top))[:32]+".json")
	if err := o.Products.read(o.Products.file); err != nil {
		return fmt.Errorf("cannot read which files earlier jobs have produced: %s: %w", o.Products.file, err)
	}
	return nil
}

// read leaves the record as it is if the file is missing or damaged.
func (r *productRecord) read(file string) error {
	var stored productRecord
	text, err := os.ReadFile(file)
	if err == nil {
		err = json.Unmarshal(text, &stored)
	}
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		r.add(stored)
		return nil
	}
	return err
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

// noteProducts adds the files of a delivery that have got their own names. It also remembers the code that a job has
// rebuilt in vain, so that the next job does not run it unnoticed.
func (o *Origin) noteProducts(d *delivery.Delivery, report Report, hasCompleted bool) {
	r := &o.Products
	if o.IsRepeatable && hasCompleted && r.FirstRuns[o.CommandID].IsZero() {
		r.added.FirstRuns[o.CommandID] = o.Started
	}
	for p, backup := range report.Routine {
		r.added.Routine[delivery.WithoutLinks(filepath.Join(d.Dir, p))] = backup
	}

	for _, w := range report.Withheld {
		if w.Why == WhyCode && w.localSHA256 != "" {
			r.added.Outdated[w.Local] = history.Outdated{SHA256: w.localSHA256, Job: w.job, Path: w.Path}
		}
	}

	for f, outcome := range report.Placed {
		local := filepath.Join(d.Dir, f.Path)
		if !o.mayBeProduct(local) || outcome == delivery.Identical && (f.IsRepeat || project.IsLocalCode(local)) {
			continue // a server could echo the user's own script, and then replace it
		}
		resolved := delivery.WithoutLinks(local)
		known := r.Files[resolved]
		isNew := outcome == delivery.Written && f.Change != siteapi.PassedOn && f.SHA256 != o.Sent[o.Shown(local)]
		r.added.Files[resolved] = history.ProducedFile{
			SHA256: f.SHA256, Size: f.Size, Federation: o.Federation, Job: f.Source.(Source).Job,
			Command: o.CommandID, Main: o.Main, Since: cmp.Or(known.Since, time.Now()),
			IsWritten: isNew || known.IsWritten && known.SHA256 == f.SHA256,
		}
	}
}

// SaveProducts adds the delivered files to the record, and forgets those that no longer exist. Then it removes the
// routine backups that have a successor.
func (o *Origin) SaveProducts(ctx context.Context) error {
	r := &o.Products
	if r.file == "" || len(r.added.Files)+len(r.added.Outdated)+len(r.added.FirstRuns)+len(r.added.Routine) == 0 {
		return nil
	}
	endTurn, err := delivery.TakeTurn(ctx, filepath.Dir(r.file), nil) // for the parallel steps of a pipeline
	if err != nil {
		return err
	}
	record := newRecord(r.Project)
	_ = record.read(r.file) // OpenProducts has reported a damaged record
	maps.DeleteFunc(record.Files, func(local string, _ history.ProducedFile) bool { return delivery.IsGone(local) })
	maps.DeleteFunc(record.Outdated, func(local string, _ history.Outdated) bool { return delivery.IsGone(local) })
	maps.DeleteFunc(record.Routine, func(_ string, b delivery.Backup) bool { return delivery.IsGone(b.Path) })
	earlier := maps.Clone(record.Routine)
	record.add(r.added)

	text, _ := json.Marshal(record) // it has only texts, numbers and times
	err = atomicfile.Write(r.file, text, 0o600)
	endTurn()

	for unit, latest := range r.added.Routine {
		if backup, found := earlier[unit]; err == nil && found && backup.Path != latest.Path {
			_ = backup.RemoveIfUnchanged(ctx) // what stays only takes space
		}
	}
	return err
}

// noting guards the records of an Origin, because the rows of a sweep are delivered in parallel.
var noting sync.Mutex

// noteOutputs adds the files of a delivery to Origin.Step. isWhole is false if the delivery has failed.
func (o *Origin) noteOutputs(d *delivery.Delivery, report delivery.Report, isWhole bool) {
	if o.Step == nil {
		return
	}
	job := d.Job
	for _, f := range d.Files {
		outcome, isInPlace := report.Placed[f]
		if !isInPlace && !isWhole || f.IsRepeat && outcome != delivery.Written {
			continue
		}
		source := f.Source.(Source)
		job = source.Job
		resolved := delivery.WithoutLinks(filepath.Join(d.Dir, f.Path))
		content := history.Content{SHA256: f.SHA256, Size: f.Size}
		o.Step.Add(resolved, history.Output{Content: content, Job: job, Result: source.Name()})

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
