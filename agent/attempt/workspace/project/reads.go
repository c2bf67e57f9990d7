package project

import (
	"context"
	"errors"
	"os"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"consort/agent/attempt/inputs"
	"consort/agent/attempt/job"
	"consort/agent/attempt/jobdir"
	"consort/agent/attempt/observe"
	"consort/agent/attempt/workspace"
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

// markFiles begins the observation of a script's reads, and orders the change times of its files. It must be the last
// step of the preparation that uses these files.
func (c *Copy) markFiles(ctx context.Context, r *workspace.Ready) error {
	b, s := r.Bundle, r.Bundle.Definition.Script
	if c.IgnoreReads {
		orderChangeTimes(ctx, r)
		return nil
	}
	given, err := inputs.FolderOf(c.Job, b)
	if err != nil {
		return err
	}
	root, err := c.Dir.OpenFolder(string(c.Dir))
	if err != nil {
		return err
	}
	defer root.Close()

	top := path.Join("work", scriptNest(s))
	start := path.Join(top, s.Directory)
	isArgument := pathsOfArguments(start, r.Argv)
	sharesModules := sharesCompiledModules(b.Definition, r.Permission)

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

	c.Close() // of an earlier preparation
	marks, held := observe.Mark(ctx, root, "meta", files)
	c.held = held
	if c.WatcherDir != "" {
		marks.ListForWatcher(root)
	}
	orderChangeTimes(ctx, r) // only now, because each mark renews a change time
	marks.AcceptChangeTimes(root)
	return c.Dir.WriteOwn(jobdir.MarksFile, storedMarks{Marks: *marks, Start: start, Earlier: r.Interrupted})
}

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

func (c *Copy) Observe(ctx context.Context, e *workspace.Ended) {
	isDone := e.Reads != nil || e.Unobserved != ""
	if !e.End.Ended || isDone {
		return
	}

	defer c.Close()
	c.ownReading.Lock()
	defer c.ownReading.Unlock()
	switch report := c.reportOf(ctx, c.Dir); {
	case report.Reads != nil:
		if e.HasRebooted() {
			report.Doubt("the site's machine has restarted, and may have lost access times")
		}
		setReads(e, report)
	case c.IgnoreReads:
		e.Unobserved = "the site has turned off the recording of which files a job reads"
	}
}

// reportOf returns what the job in a folder has read, or the zero value. The first report replaces the marks, so that
// the agent's own reads never count, even if the journal is lost.
func (c *Copy) reportOf(ctx context.Context, dir jobdir.Dir) observe.Report {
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
		report = stored.Marks.Report(ctx, root, c.observedJob(ctx, dir, stored.Start))
	}
	if stored.Earlier != nil {
		report.Add(*stored.Earlier)
	}

	if err := dir.WriteOwn(jobdir.ReadsFile, report); err != nil {
		c.Logger.Warn("cannot store which files the job has read", "error", err)
	}
	_ = dir.Remove(dir.OwnFile(jobdir.MarksFile)) // a second report could only have more reads
	return report
}

func (c *Copy) observedJob(ctx context.Context, dir jobdir.Dir, start string) observe.Job {
	job := observe.Job{Original: func(sum string, size int64, use func(*os.File) error) error {
		if err := c.Fetch(ctx, sum, size); err != nil {
			return err
		}
		return c.Cache.Use(sum, use)
	}}
	job.OwnReads = sync.OnceValue(func() observe.OwnReads { return ownReads(dir) })
	job.WasRequeued = batch.WasRequeued(dir.Meta())
	if dir == c.Dir {
		job.Held = c.held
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

// setReads stores a report for the last message.
func setReads(e *workspace.Ended, report observe.Report) {
	encoded, isExact := report.Reads.EncodeWithin(siteapi.MaxReads)
	if !isExact {
		e.Notes.Add(`the script read too many files to list them all; some are recorded as "may have been read"`)
	}

	e.Reads = encoded
	e.Unobserved = report.Unobserved
	e.OnlyNode = report.OnlyNode
}

// countPassedOn counts the files whose old content becomes a result without a read: the targets of symbolic links, and
// the unchanged files of a changed dataset.
func countPassedOn(e *workspace.Ended, b *definition.Bundle, folder script.Folder, outputs []job.Output) {
	var passedOn []string
	isPassedOn := map[int64]bool{} // by modification time, which a file keeps in a renamed directory
	for _, f := range outputs {
		if f.Size > 0 && f.ModifiedNs < e.InputTime.Add(-workspace.WrittenGap).UnixNano() {
			passedOn = append(passedOn, f.LocalPath())
			isPassedOn[f.ModifiedNs] = true
		}
	}
	if passedOn == nil || e.Reads == nil {
		return
	}

	for i, f := range folder {
		if isPassedOn[e.InputTime.Add(-workspace.AgeInFolder(folder, i)).UnixNano()] {
			passedOn = append(passedOn, f.Path)
		}
	}

	given, _ := inputs.FolderOf(e.Job, b) // markFiles has parsed it
	index := given.Index(b.Definition.Script.Directory)
	reads, _ := index.Reads(e.Reads)
	for _, p := range passedOn {
		if i, found := slices.BinarySearch(index, p); found {
			reads[i] = max(reads[i], script.MaybeRead)
		}
	}
	setReads(e, observe.Report{Reads: reads, Unobserved: e.Unobserved, OnlyNode: e.OnlyNode})
}

func (c *Copy) Peek(f workspace.WrittenFile, open func() (*os.File, error), use func(*os.File) error) error {
	if !f.IsGiven {
		return c.Defaults.Peek(f, open, use)
	}

	c.ownReading.Lock()
	defer c.ownReading.Unlock()
	return c.Defaults.Peek(f, open, func(file *os.File) (err error) {
		own := ownReads(c.Dir)
		if own.Record(file, func() { err = use(file) }) {
			err = errors.Join(err, c.Dir.WriteOwn(jobdir.OwnReadsFile, own))
		}
		return err
	})
}

func ownReads(dir jobdir.Dir) observe.OwnReads {
	var own observe.OwnReads
	if dir.ReadOwn(jobdir.OwnReadsFile, &own) != nil || own == nil {
		return observe.OwnReads{}
	}
	return own
}

func (c *Copy) Close() { c.held.Release() }
