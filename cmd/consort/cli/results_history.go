package cli

import (
	"context"
	"os"
	"path"
	"path/filepath"
	"slices"
	"time"

	"consort/cmd/consort/cli/history"
	"consort/cmd/consort/cli/receive"
	"consort/shared/delivery"
	"consort/shared/ids"
	"consort/shared/userapi"
)

// downloads records which job has produced each file that "results get" writes.
type downloads struct {
	app        *App
	record     *history.Record
	dir        string
	federation string
	steps      []*history.Step
}

// realPath returns an absolute path without symbolic links.
func realPath(path string) string {
	if resolved, err := filepath.EvalSymlinks(path); err == nil { // after a link, ".." leads elsewhere
		path = resolved
	}
	if !filepath.IsAbs(path) {
		here, _ := os.Getwd() // without it, no relative path can be opened
		path = filepath.Join(delivery.WithoutLinks(here), path)
	}
	return delivery.WithoutLinks(path)
}

func (a *App) recordDownloads(ctx context.Context, c *userapi.Client, dir string) *downloads {
	dir = realPath(dir)
	d := &downloads{app: a, dir: dir, record: a.openHistory(dir, dir)}
	if server, err := c.Version(ctx); err == nil { // otherwise the download reports the error
		d.federation = server.ClusterID
	}
	return d
}

// step returns the step for a job or sweep. words repeat the download within dir.
func (d *downloads) step(id, code, dir string, words ...string) *history.Step {
	dir = realPath(dir)
	name := id + " " + dir
	step := d.record.Step(name)
	if step == nil {
		step = &history.Step{
			Name: name, Kind: history.Download, ID: id, Title: ids.ShortName(code), Dir: dir, Words: words,
			First: time.Now(), Started: time.Now(), IsDelivered: true, Outputs: map[string]history.Output{},
		}
	}
	if !slices.Equal(step.Words, words) { // the download of all results repeats both commands
		step.Words = words[:slices.Index(words, "get")+2]
	}
	step.Federation = d.federation
	d.steps = append(d.steps, step)
	return step
}

// save also keeps the files of a download that has failed halfway.
func (d *downloads) save() {
	for _, step := range d.steps {
		for path, out := range step.Outputs {
			if made, _ := d.record.At(path); made.Job == out.Job && made.Step.Kind == history.Run { // that step knows more
				delete(step.Outputs, path)
			}
		}
		isValid := ids.ValidJob(step.ID) || ids.ValidSweep(step.ID) // status prints the id in commands
		if !isValid || len(step.Outputs) == 0 {
			continue
		}
		if err := d.record.Save(step); err != nil {
			d.app.insist("Warning: cannot record which files come from %s: %v", step.ID, err)
		}
	}
	d.record.Prune(d.dir)
}

// noter returns a function that adds a file of a job to the step, once the file is in dir.
func (f *resultDownload) noter(job *userapi.Job, dir string) func(*delivery.File) {
	isInput := map[string]bool{}
	for _, input := range job.Inputs {
		isInput[input.SHA256] = true
	}
	realDirs := map[string]string{} // a download has many files in few directories, and none of the files is a link

	return func(file *delivery.File) {
		parent, name := path.Split(file.Path)
		if realDirs[parent] == "" {
			realDirs[parent] = delivery.WithoutLinks(filepath.Join(dir, parent))
		}
		f.step.Add(filepath.Join(realDirs[parent], name), history.Output{
			Content: history.Content{SHA256: file.SHA256, Size: file.Size}, Job: job.ID,
			Result: file.Source.(receive.Source).Name(), IsCopy: isInput[file.SHA256],
		})
	}
}
