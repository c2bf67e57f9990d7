package cli

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"consort/cmd/consort/cli/news"
	"consort/cmd/consort/cli/project"
	"consort/cmd/consort/cli/receive"
	"consort/shared/definition"
	"consort/shared/delivery"
	"consort/shared/filelist"
	"consort/shared/lazyregexp"
	"consort/shared/script"
	"consort/shared/siteapi"
	"consort/shared/sweep"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// scriptFiles downloads the files of a script's jobs, and reports what package delivery has done with them.
type scriptFiles struct {
	*scriptRun
	origin *receive.Origin

	mu       sync.Mutex
	said     map[fileTopic][]string // paths by what is said about them
	withheld []receive.Withheld

	firstFailed *userapi.Job // of the rows
}

// fileTopic is the beginning of a line that lists files.
type fileTopic struct {
	text      string
	isWarning bool // the line is printed even with --quiet
	isFact    bool // the line is printed only for paths that are new to the user
	isLoss    bool // the user does not get these outputs, so the command fails
}

func factTopic(text string) fileTopic { return fileTopic{text: "Warning: " + text, isFact: true} }

func warningTopic(text string) fileTopic { return fileTopic{text: "Warning: " + text, isWarning: true} }

func lossTopic(text string) fileTopic {
	return fileTopic{text: "Warning: " + text, isWarning: true, isLoss: true}
}

// errIncomplete is the error of a command whose jobs have completed, but whose user has not got their results.
var errIncomplete = errors.New("the results are incomplete")

// checkLosses fails if outputs are missing or wrong. finish has said why.
func (f *scriptFiles) checkLosses() error {
	var paths []string
	for topic := range f.said {
		if topic.isLoss {
			paths = append(paths, f.said[topic]...)
		}
	}
	if paths == nil {
		return nil
	}
	slices.Sort(paths)
	return fmt.Errorf("%w; see the messages about %s", errIncomplete, safeLine(project.Some(slices.Compact(paths))))
}

func (f *scriptFiles) say(topic fileTopic, local string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.said[topic] = append(f.said[topic], f.origin.Shown(local))
}

// finish records and reports the delivered files, also after Ctrl-C.
func (f *scriptFiles) finish(ctx context.Context) {
	if err := f.origin.Save(context.WithoutCancel(ctx)); err != nil {
		f.insist("Warning: cannot record which files come from %s, so later jobs will not get the outputs that git "+
			"ignores: %v", f.origin.Step.ID, err)
	}

	written := topicOf(delivery.Written)
	identical := topicOf(delivery.Identical)
	byText := func(a, b fileTopic) int { return strings.Compare(a.text, b.text) }
	for _, topic := range slices.SortedFunc(maps.Keys(f.said), byText) {
		paths := f.pathsOf(topic)
		switch {
		case topic == identical && f.said[written] != nil: // they share a line
		case topic == written && f.said[identical] != nil:
			f.notify("%s: %s; %s: %s", topic.text, project.Some(paths), delivery.Identical, project.Some(f.pathsOf(identical)))
		case topic == topicOf(delivery.Removed) && len(paths) > 1:
			f.notify("%s: %s", topic.text, filesSummary(paths))
		case topic.isFact:
			f.news.Say(news.Topic{Text: topic.text, IsUrgent: true, IsAside: true}, paths...)
		case topic.isWarning:
			f.insist("%s: %s", topic.text, project.Some(paths))
		default:
			f.notify("%s: %s", topic.text, project.Some(paths))
		}
	}
}

func (f *scriptFiles) pathsOf(topic fileTopic) []string {
	return slices.Compact(slices.SortedFunc(slices.Values(f.said[topic]), sweep.CompareNames)) // tasks can share files
}

// insist prints a line even with --quiet, because it is about files that are missing, cut or out of date.
func (a *App) insist(format string, args ...any) {
	a.printMessage(safeLine(fmt.Sprintf(format, args...)))
}

// topicOf returns the beginning of the line that lists the files with an outcome.
func topicOf(o delivery.Outcome) fileTopic {
	text := o.String()
	switch o {
	case delivery.BesideEdited, delivery.BesideProtected:
		return lossTopic(text)
	case delivery.KeptChanged:
		return warningTopic(text)
	case delivery.Leftover:
		return factTopic(text)
	}
	return fileTopic{text: strings.ToUpper(text[:1]) + text[1:]}
}

// fetch delivers the files of a job into dir.
func (f *scriptFiles) fetch(ctx context.Context, job *userapi.Job, dir string) error {
	if job.Phase == string(uws.Archived) {
		return nil
	}
	outputs, err := f.list(ctx, job, dir)
	if err != nil {
		return err
	}
	report, err := f.origin.Deliver(ctx, f.newDelivery(ctx, job.ID, dir), f.asked.Sweep, outputs)
	f.sayReport(report)
	return err
}

// valuesBeside matches the other name of a values.json. Jobs that run at once all write that file, and each job keeps
// its own values as a result.
var valuesBeside = lazyregexp.New(`^values\.j\w+(-\d+)?\.json$`)

func (f *scriptFiles) sayReport(report receive.Report) {
	for outcome, paths := range report.Paths {
		for _, p := range paths {
			topic := topicOf(outcome)
			topic.isLoss = topic.isLoss && !valuesBeside.MatchString(filepath.Base(p))
			f.say(topic, p)
		}
	}
	for _, w := range report.Withheld {
		f.say(fileTopic{text: "Not downloaded, because " + w.Why, isWarning: true, isLoss: w.IsLoss()}, w.Local)
	}

	f.mu.Lock()
	defer f.mu.Unlock()
	for _, w := range report.Withheld {
		if w.Why != receive.WhyOptions {
			f.withheld = append(f.withheld, w)
		}
	}
}

// isAboutLoss reports whether a note of a job names outputs that are not hidden, and that the site has not collected.
// A pipe or a socket has no content to lose.
func (f *scriptFiles) isAboutLoss(note string) bool {
	if strings.HasPrefix(note, siteapi.LeftOutNotePrefix+definition.NoFile) {
		return false
	}
	return slices.ContainsFunc(leftOutBy(note, f.origin), func(p string) bool { return !filelist.IsHiddenOutput(p) })
}

// list returns the outputs of a job, with names that are possible in dir.
func (f *scriptFiles) list(ctx context.Context, job *userapi.Job, dir string) (receive.Outputs, error) {
	out := receive.Outputs{Job: job, IsIncomplete: slices.ContainsFunc(job.Notes, f.isAboutLoss)}
	if err := checkIDAsName(job.ID); err != nil || len(job.Results) == 0 {
		return out, err
	}
	names := newLocalNames(dir, f.system, func(message string) { f.notifyLine("%s", message) })
	if findResult(job, script.FilesResult) != nil {
		for page, err := range f.c.MemberPages(ctx, job.ID, script.FilesResult) {
			if err != nil {
				return out, err
			}
			for _, stored := range page.Folders {
				out.Folders = append(out.Folders, names.folder("", stored))
			}
			for _, m := range page.Members {
				file := receive.MemberFile(job.ID, script.FilesResult, len(out.Files), m, names.file("", m.Path))
				out.Files = append(out.Files, file)
			}
		}
	}

	values := f.origin.StoredValues() // a folder has all its files, so it can be a member
	if r := findResult(job, receive.ValuesResult); r != nil && !r.Collection && !names.taken[f.system.normalName(values)] {
		out.Files = append(out.Files, receive.ResultFile(job.ID, *r, names.file("", values)))
	}
	return out, nil
}

// checkIDAsName fails if the id of a job or a sweep cannot be a part of a file name.
func checkIDAsName(id string) error {
	if allowedName(id) != id || strings.Contains(id, `\`) {
		return fmt.Errorf("the server returned the invalid id %q", id)
	}
	return nil
}

// newDelivery returns a delivery that downloads its files from the server.
func (f *scriptFiles) newDelivery(ctx context.Context, id, dir string) *delivery.Delivery {
	d := &delivery.Delivery{Job: id, Dir: dir}
	d.Fetch = func(staging string, files []*delivery.File) error {
		shown := f.newMeter()
		defer shown.clear()
		for _, file := range files {
			shown.total += file.Size
		}
		return receive.Fetch(ctx, f.c, staging, files, shown.add)
	}
	d.Waiting = func() { f.notify(waitingForDownload, dir) }
	if f.stateDir() != "" {
		d.Turns = filepath.Join(f.stateDir(), "download-lock")
	}
	return d
}

const waitingForDownload = "Waiting for another download before saving files in %s. If you have suspended a consort " +
	"command in any directory, let it continue."
