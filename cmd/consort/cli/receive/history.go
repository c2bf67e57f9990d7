package receive

import (
	"context"
	"os"
	"path/filepath"
	"slices"

	"consort/cmd/consort/cli/history"
	"consort/shared/delivery"
)

// noteOutputs adds the files of a delivery to Origin.Step. isWhole is false if the delivery has failed.
func (o *Origin) noteOutputs(d *delivery.Delivery, report delivery.Report, isWhole bool) {
	if o.Step == nil || o.Products == nil {
		return
	}
	o.Products.mu.Lock()
	defer o.Products.mu.Unlock()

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
		_, wasSent := o.Sent[p]
		if _, err := os.Lstat(local); err != nil && wasSent && d.Dir == o.Here {
			o.Step.Add(delivery.WithoutLinks(local), history.Output{Job: job})
		}
	}
}

// NoteFetchedRow adds the files of a row that an older client, or an interrupted command, has delivered into dir.
func (o *Origin) NoteFetchedRow(ctx context.Context, dir, job string) {
	row := ReadRowFolder(dir)
	if row.Job != job || o.Products == nil {
		return
	}

	o.Products.mu.Lock()
	defer o.Products.mu.Unlock()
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
