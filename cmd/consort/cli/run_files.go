package cli

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"consort/cmd/consort/cli/ownscript"
	"consort/shared/delivery"
	"consort/shared/script"
	"consort/shared/sweep"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// scriptFiles downloads the files of a script's jobs, and reports what package delivery has done with them.
type scriptFiles struct {
	*scriptRun
	origin *ownscript.Origin

	mu       sync.Mutex
	said     map[fileTopic][]string // paths by what is said about them
	withheld []ownscript.Withheld

	ownRows map[string]bool      // the jobs of the rows that the command names; nil stands for all
	array   *ownscript.ArrayRows // set while the tasks of an array are fetched
}

// fileTopic is the beginning of a line that lists files.
type fileTopic struct {
	text      string
	isWarning bool // the line is printed even with --quiet
}

func warningTopic(text string) fileTopic { return fileTopic{text: "Warning: " + text, isWarning: true} }

func (f *scriptFiles) say(topic fileTopic, local string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.said[topic] = append(f.said[topic], f.origin.Shown(local))
}

// finish records and reports the delivered files, also after Ctrl-C.
func (f *scriptFiles) finish(ctx context.Context) {
	if err := f.origin.SaveProducts(context.WithoutCancel(ctx)); err != nil {
		f.insist("Warning: later jobs will not get the outputs that git ignores, because the list of this job's "+
			"outputs could not be saved: %v", err)
	}
	if step := f.origin.Step; step != nil {
		f.saveStep(f.record, step)
		f.record.Prune(step.Dir)
	}

	byText := func(a, b fileTopic) int { return strings.Compare(a.text, b.text) }
	for _, topic := range slices.SortedFunc(maps.Keys(f.said), byText) {
		slices.SortFunc(f.said[topic], sweep.CompareNames)
		show := f.notify
		if topic.isWarning {
			show = f.insist
		}
		show("%s: %s", topic.text, ownscript.Some(slices.Compact(f.said[topic]))) // tasks can share files
	}
}

// insist prints a line even with --quiet, because it is about files that are missing, cut or out of date.
func (a *App) insist(format string, args ...any) {
	a.printMessage(safeLine(fmt.Sprintf(format, args...)))
}

// topicOf returns the beginning of the line that lists the files with an outcome.
func topicOf(o delivery.Outcome) fileTopic {
	text := o.String()
	switch o {
	case delivery.BesideEdited, delivery.BesideProtected, delivery.Leftover, delivery.KeptChanged:
		return warningTopic(text)
	}
	return fileTopic{text: strings.ToUpper(text[:1]) + text[1:]}
}

// fetch delivers the files of a job into dir.
func (f *scriptFiles) fetch(ctx context.Context, job *userapi.Job, dir string) error {
	if job.Phase == string(uws.Archived) {
		return nil
	}
	if allowedName(job.ID) != job.ID || strings.Contains(job.ID, `\`) {
		return fmt.Errorf("the server returned the invalid job id %q", job.ID)
	}
	outputs, err := f.list(ctx, job, dir)
	if err != nil {
		return err
	}

	folderOf := f.asked.Sweep
	if f.origin.IsArray {
		folderOf = ""
		outputs.Task = job.Row
		outputs.Array = f.array
	}
	report, withheld, err := f.origin.Deliver(ctx, dir, folderOf, outputs)
	for outcome, paths := range report {
		for _, p := range paths {
			f.say(topicOf(outcome), p)
		}
	}
	for _, w := range withheld {
		f.say(fileTopic{text: "Not downloaded, because " + w.Why}, w.Local)
	}

	f.mu.Lock()
	defer f.mu.Unlock()
	f.withheld = append(f.withheld, withheld...)
	return err
}

// list returns the outputs of a job, with names that are possible in dir. The members of its collection come first.
func (f *scriptFiles) list(ctx context.Context, job *userapi.Job, dir string) (ownscript.Outputs, error) {
	out := ownscript.Outputs{Job: job, Results: map[int]string{}}
	out.Download = func(string, map[int]string) error { return nil }
	if len(job.Results) == 0 {
		return out, nil
	}
	if err := os.MkdirAll(dir, 0o777); err != nil {
		return out, err
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return out, err
	}
	defer root.Close()

	names := newLocalNames(root, f.system, func(message string) { f.notifyLine("%s", message) })
	if findResult(job, script.FilesResult) != nil {
		for page, err := range f.c.MemberPages(ctx, job.ID, script.FilesResult) {
			if err != nil {
				return out, err
			}
			for _, stored := range page.Folders {
				out.Folders = append(out.Folders, names.folder("", stored))
			}
			for _, m := range page.Members {
				out.Results[len(out.Files)] = script.FilesResult + "/" + m.Path
				m.Path = names.file("", m.Path)
				out.Files = append(out.Files, m)
			}
		}
	}

	members := len(out.Files)
	values := f.origin.StoredValues() // a folder has all its files, so it can be a member
	if r := findResult(job, ownscript.ValuesResult); r != nil && !r.Collection && !names.taken[f.system.normalName(values)] {
		out.Results[members] = r.ID
		out.Files = append(out.Files,
			userapi.Member{Path: names.file("", values), URL: r.URL, SHA256: r.SHA256, Size: r.Size, Modified: r.Modified})
	}

	out.Download = func(staging string, wanted map[int]string) error {
		return f.download(ctx, &out, members, staging, wanted)
	}
	out.Waiting = func() {
		f.notify("Waiting for another download before saving files in %s. If you have suspended a consort command "+
			"in any directory, let it continue.", dir)
	}
	if f.stateDir() != "" {
		out.Turns = filepath.Join(f.stateDir(), "download-lock")
	}
	return out, nil
}

// download implements ownscript.Outputs.Download. Members that follow each other share their requests.
func (f *scriptFiles) download(ctx context.Context, out *ownscript.Outputs, members int, dir string, names map[int]string) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()

	shown := &resultDownload{meter: f.newMeter(), replace: true}
	defer shown.meter.clear()
	downloads := map[int]userapi.Download{}
	for i, name := range names {
		m := out.Files[i]
		shown.meter.total += m.Size
		downloads[i] = shown.download(name, m.URL, m.SHA256, m.Size)
	}

	run := userapi.MemberDownloads{Job: out.Job.ID, Result: script.FilesResult, Done: func(int, bool) {}}
	for i := 0; i <= members; i++ {
		if d, isWanted := downloads[i]; isWanted && i < members {
			run.Files = append(run.Files, d)
			continue
		}
		if err := f.c.DownloadMembers(ctx, root, run); err != nil {
			return err
		}
		run.Offset = i + 1
		run.Files = nil
	}
	if d, isWanted := downloads[members]; isWanted {
		_, err = f.c.Download(ctx, root, d)
	}
	return err
}
