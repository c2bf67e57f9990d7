package attempt

import (
	"context"
	"os"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"consort/agent/attempt/job"
	"consort/agent/attempt/jobdir"
	"consort/agent/attempt/observe"
	"consort/agent/batch"
	"consort/shared/definition"
	"consort/shared/script"
	"consort/shared/siteapi"
)

// maxObservation limits fetching and comparing the content of overwritten files. The rest may have been read.
const maxObservation = time.Minute

// storedMarks is the content of jobdir.MarksFile.
type storedMarks struct {
	Marks   observe.Marks   `json:"marks"`
	Start   string          `json:"start"`             // the script's working directory, in the attempt's folder
	Earlier *observe.Report `json:"earlier,omitempty"` // of the interrupted attempt that this one continues
}

// markFiles begins the observation of a script's reads. It must be the last step of the preparation that uses its files.
func (a *Attempt) markFiles(
	ctx context.Context, b *definition.Bundle, argv []string, site *job.Permission, earlier *observe.Report,
) error {
	s := b.Definition.Script
	if s == nil || a.rt.IgnoreReads || b.Definition.OwnSite().InPlace != nil {
		return nil
	}
	given, err := a.inputs.FolderOf(b)
	if err != nil {
		return err
	}
	root, err := a.Dir.OpenFolder(string(a.Dir))
	if err != nil {
		return err
	}
	defer root.Close()

	top := path.Join("work", scriptNest(s))
	start := path.Join(top, s.Directory)
	isArgument := pathsOfArguments(start, argv)
	sharesModules := sharesCompiledModules(b.Definition, site)

	index := given.Index(s.Directory)
	files := make([]observe.File, len(index))
	for _, f := range given {
		if i, isFile := slices.BinarySearch(index, f.Path); isFile {
			p := path.Join(top, script.ResultPath("", f.Path))
			files[i] = observe.File{
				Path: p, SHA256: f.SHA256, IsNamed: s.Named[f.Path] != "" || isArgument[p],
				MayBeCached: sharesModules && path.Ext(p) == ".py",
			}
		}
	}

	a.releaseFiles() // of an earlier preparation
	marks, held := observe.Mark(ctx, root, "meta", files)
	a.held = held
	return a.Dir.WriteOwn(jobdir.MarksFile, storedMarks{Marks: *marks, Start: start, Earlier: earlier})
}

// releaseFiles closes the descriptors that markFiles has opened.
func (a *Attempt) releaseFiles() { a.held.Release() }

// pathsOfArguments completes Script.Named, which has a limited length and lacks the values of a row.
func pathsOfArguments(start string, argv []string) map[string]bool {
	paths := map[string]bool{}
	for _, word := range argv {
		_, value, _ := strings.Cut(word, "=")
		for _, p := range []string{word, value} {
			if !path.IsAbs(p) {
				paths[path.Join(start, p)] = true
			}
		}
	}
	return paths
}

// sharesCompiledModules reports whether Python may find modules that another job has compiled. Only in containers do
// the files of two jobs have the same paths.
func sharesCompiledModules(d *definition.Definition, site *job.Permission) bool {
	const variable = "PYTHONPYCACHEPREFIX"
	_, isDefined := d.Run.Environment[variable]
	return site.Image != "" && (isDefined || site.Variables[variable] != "")
}

// observeReads ends the observation. It must come before the agent reads or moves a file of the ended job, and can be
// repeated.
func (a *Attempt) observeReads(ctx context.Context) {
	a.mu.Lock()
	isEndedScript := a.data.Nest != "" && a.data.End != nil
	isDone := a.data.Reads != nil || a.data.Unobserved != ""
	a.mu.Unlock()
	if !isEndedScript || isDone {
		return
	}

	defer a.releaseFiles()
	a.ownReading.Lock()
	defer a.ownReading.Unlock()
	switch report := a.reportOf(ctx, a.Dir); {
	case report.Reads != nil:
		if a.hasRebooted() {
			report.Doubt("the site's machine has restarted, and may have lost access times")
		}
		a.setReads(report)
	case a.rt.IgnoreReads:
		a.dropReads("the site has turned off the recording of which files a job reads")
	}
}

// dropReads makes the last message give a reason instead of a report.
func (a *Attempt) dropReads(reason string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.data.Reads = nil
	a.data.Unobserved = reason
}

// setReads stores a report for the last message. The next save writes it to the journal.
func (a *Attempt) setReads(report observe.Report) {
	encoded, isExact := report.Reads.EncodeWithin(siteapi.MaxReads)
	if !isExact {
		a.Notes.Add(`the script read too many files to list them all; some are recorded as "may have been read"`)
	}

	a.mu.Lock()
	defer a.mu.Unlock()
	a.data.Reads = encoded
	a.data.Unobserved = report.Unobserved
}

// readsOfInterrupted must come before continueFrom, which reads the earlier attempt's files.
func (a *Attempt) readsOfInterrupted(ctx context.Context, earlier *interrupted) *observe.Report {
	if earlier == nil {
		return nil
	}
	return new(a.reportOf(ctx, earlier.dir))
}

// reportOf returns what the job in a folder has read, or the zero value. The first report replaces the marks, so that
// the agent's own reads never count, even if the journal is lost.
func (a *Attempt) reportOf(ctx context.Context, dir jobdir.Dir) observe.Report {
	var report observe.Report
	if dir.ReadOwn(jobdir.ReadsFile, &report) == nil {
		return report
	}
	var stored storedMarks
	if dir.ReadOwn(jobdir.MarksFile, &stored) != nil { // an older agent has prepared the job, or the folder is lost
		return observe.Report{}
	}
	root, err := dir.OpenFolder(string(dir))
	if err != nil {
		return observe.Report{}
	}
	defer root.Close()

	report = observe.Report{Reads: make(script.Reads, len(stored.Marks.Files))}
	if dir.HasStarted() {
		ctx, cancel := context.WithTimeout(ctx, maxObservation)
		defer cancel()
		report = stored.Marks.Report(ctx, root, a.observedJob(ctx, dir, stored.Start))
	}
	if stored.Earlier != nil {
		report.Add(*stored.Earlier)
	}

	if err := dir.WriteOwn(jobdir.ReadsFile, report); err != nil {
		a.Logger.Warn("cannot store which files the job has read", "error", err)
	}
	_ = dir.Remove(dir.OwnFile(jobdir.MarksFile)) // a second report could only have more reads
	return report
}

func (a *Attempt) observedJob(ctx context.Context, dir jobdir.Dir, start string) observe.Job {
	job := observe.Job{Original: func(sum string, size int64, use func(*os.File) error) error {
		if err := a.Fetch(ctx, sum, size); err != nil {
			return err
		}
		return a.rt.Cache.Use(sum, use)
	}}
	job.OwnReads = sync.OnceValue(func() observe.OwnReads { return ownReads(dir) })
	if dir == a.Dir {
		job.Held = a.held
	}
	for _, log := range []string{jobdir.Stdout, jobdir.Stderr} {
		if name := string(dir.ReadStart(log+logName, unix.PathMax)); name != "" && !path.IsAbs(name) {
			job.Logs = append(job.Logs, path.Join(start, name))
		}
		place := batch.ReadLogPlace(dir.Meta(), log)
		if name, isInCopy := strings.CutPrefix(place.Path, string(dir)+"/"); isInCopy && place.Start == 0 {
			job.Logs = append(job.Logs, name)
		}
	}
	return job
}

// countPassedOn counts the files whose old content becomes a result without a read: the targets of symbolic links, and
// the unchanged files of a changed dataset.
func (a *Attempt) countPassedOn(b *definition.Bundle, folder script.Folder, outputs []job.Output) {
	a.mu.Lock()
	data := a.data
	a.mu.Unlock()

	var passedOn []string
	isPassedOn := map[int64]bool{} // by modification time, which a file keeps in a renamed directory
	for _, f := range outputs {
		if f.Size > 0 && f.ModifiedNs < data.InputTime.Add(-writtenGap).UnixNano() {
			passedOn = append(passedOn, f.LocalPath())
			isPassedOn[f.ModifiedNs] = true
		}
	}
	if passedOn == nil || data.Reads == nil {
		return
	}

	for i, f := range folder {
		if isPassedOn[data.InputTime.Add(-ageInFolder(folder, i)).UnixNano()] {
			passedOn = append(passedOn, f.Path)
		}
	}

	given, _ := a.inputs.FolderOf(b) // markFiles has parsed it
	index := given.Index(b.Definition.Script.Directory)
	reads, _ := index.Reads(data.Reads)
	for _, p := range passedOn {
		if i, found := slices.BinarySearch(index, p); found {
			reads[i] = max(reads[i], script.MaybeRead)
		}
	}
	a.setReads(observe.Report{Reads: reads, Unobserved: data.Unobserved})
}
