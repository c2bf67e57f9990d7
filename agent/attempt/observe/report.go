package observe

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"consort/agent/jobfile"
	"consort/agent/readwatch"
	"consort/shared/script"
)

// Report is what a job has read. It is stored as JSON.
type Report struct {
	Reads      script.Reads `json:"reads"`                // for each File
	Unobserved string       `json:"unobserved,omitempty"` // see siteapi.AttemptFiles
	OnlyNode   bool         `json:"onlyNode,omitempty"`   // likewise
}

// Add adds the report of an earlier attempt whose files the job has received.
func (r *Report) Add(earlier Report) {
	if len(earlier.Reads) != len(r.Reads) {
		r.Doubt("the job continued from an earlier attempt, and it is not known which files that attempt read")
		return
	}
	r.Reads.Add(earlier.Reads)
	r.Unobserved = cmp.Or(r.Unobserved, earlier.Unobserved)
	r.OnlyNode = r.Unobserved == "" && (r.OnlyNode || earlier.OnlyNode)
}

// Doubt turns "not read" into "may have been read".
func (r *Report) Doubt(reason string) {
	r.Add(Report{Reads: slices.Repeat(script.Reads{script.MaybeRead}, len(r.Reads)), Unobserved: reason})
}

// Job is what the files do not tell about an ended job.
type Job struct {
	// Held is from Mark. It is empty after a restart of the agent.
	Held Held
	// OwnReads is called only if the job has written a file that it has received. It may be nil.
	OwnReads func() OwnReads
	// WasRequeued means that the batch system has started the job again in the same directory.
	WasRequeued bool
	// Logs are the paths that were replaced by a log before the script started.
	Logs []string
	// Original calls use with the content that a file had before the job.
	Original func(sha256 string, size int64, use func(*os.File) error) error
}

type observer struct {
	*tree
	job         Job
	problem     string // see probes.check
	isDisturbed bool
	watched     *readwatch.Report // nil: there is none
}

// Report compares the files with their marks. It reads some of them, so only the first report is exact.
func (m *Marks) Report(ctx context.Context, root *os.Root, job Job) Report {
	o := observer{tree: newTree(root), job: job}
	defer o.close()
	o.problem, o.isDisturbed = m.Probes.check(o.tree)
	var unwatched string
	o.watched, unwatched = m.watched(root, job)

	reads := make(script.Reads, len(m.Files))
	for i, f := range m.Files {
		if f.Path != "" && !slices.Contains(job.Logs, f.Path) {
			reads[i] = o.addWatched(f, o.access(ctx, f))
		}
	}
	m.addImports(root, reads)

	if o.problem != "" && o.watched == nil {
		return Report{Reads: reads, Unobserved: o.problem + ", and " + unwatched}
	}
	return Report{Reads: reads, OnlyNode: o.problem != ""}
}

func (o *observer) access(ctx context.Context, f markedFile) script.Access {
	after, err := o.stat(f.Path)
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, unix.ENOTDIR): // removed or renamed
		return script.Read
	case err != nil, f.Before == state{}:
		return readIf(f.IsNamed)
	case !after.isRegular:
		return script.Read
	case o.useOf(f) == readwatch.Discarded && !f.MayBeCached:
		return script.NotRead
	case after.Inode != f.Before.Inode, after.Birth != f.Before.Birth:
		return o.accessOfReplaced(f)
	case after.links > 1:
		return script.Read
	case after.Modified != f.Before.Modified, after.Size != f.Before.Size:
		return o.accessOfWritten(ctx, f, after)
	case f.IsNamed, o.showsRead(f, after):
		return script.Read
	case after.Changed != f.Before.Changed: // a program may have restored the access time
		return script.MaybeRead
	case o.showsNoRead(f, after):
		return script.NotRead
	}
	return script.MaybeRead
}

// accessOfReplaced judges the old inode of a path that has a new one.
func (o *observer) accessOfReplaced(f markedFile) script.Access {
	old, isKnown := o.job.Held.stat(f)
	switch {
	case !isKnown:
		return script.MaybeRead
	case old.links > 0: // renamed
		return script.Read
	case old.Modified != f.Before.Modified: // the job may have set the times, or read only its own content
		return script.MaybeRead
	case o.showsRead(f, old):
		return script.Read
	case o.showsNoRead(f, old):
		return script.NotRead
	}
	return script.MaybeRead
}

// accessOfWritten decides whether the job has used the content that it received in a file that it has also written.
func (o *observer) accessOfWritten(ctx context.Context, f markedFile, after state) script.Access {
	if o.job.OwnReads != nil && after.Accessed != f.Before.Accessed {
		after = o.job.OwnReads().undo(after)
	}
	if o.showsRead(f, after) {
		mayBeNewContent := after.Birth == "" || after.Accessed > after.Modified
		isTouched := after.Accessed == after.Modified && o.hasContent(ctx, f.Path, f.SHA256)
		return readIf(!mayBeNewContent && !isTouched)
	}

	isWriteLast := after.Changed == after.Modified // otherwise a program may have set the times
	if o.showsNoRead(f, after) && isWriteLast && o.isOverwritten(ctx, f, after) {
		return script.NotRead
	}
	return script.MaybeRead
}

// showsRead is false for an old access time that was copied from another file, as by cp -p.
func (o *observer) showsRead(f markedFile, after state) bool {
	return !o.isDisturbed && !f.IsUndated && after.Accessed > f.Before.Accessed+int64(markAge/2)
}

func (o *observer) showsNoRead(f markedFile, after state) bool {
	if f.Before.Size == 0 || f.MayBeCached {
		return false
	}
	return o.clearsOnNode(f) || o.problem == "" && !f.IsUndated && after.Accessed == f.Before.Accessed
}

func readIf(isCertain bool) script.Access {
	if isCertain {
		return script.Read
	}
	return script.MaybeRead
}

// addImports counts a Python module as read if the job has written or read its compiled form. Python does not open a
// source that has one, and a new one shows an import even without access times.
func (m *Marks) addImports(root *os.Root, reads script.Reads) {
	places := map[string]int{}
	dirs := map[string]bool{}
	for i, f := range m.Files {
		switch path.Ext(f.Path) {
		case ".py":
			places[f.Path] = i
			dirs[path.Dir(f.Path)] = true
		case ".pyc":
			places[f.Path] = i
		}
	}

	for dir := range dirs {
		cache := path.Join(dir, "__pycache__")
		entries, _ := fs.ReadDir(jobfile.FS(root), cache) // most directories have none
		for _, e := range entries {
			module, _, _ := strings.Cut(e.Name(), ".")
			source, found := places[path.Join(dir, module+".py")]
			if !found {
				continue
			}
			access := script.Read
			if compiled, isGiven := places[path.Join(cache, e.Name())]; isGiven {
				access = reads[compiled]
			}
			reads[source] = max(reads[source], access)
		}
	}
}

// OwnReads has the files that the agent's snapshots have read, by inode, with the access times that these reads have
// caused. An NFS server ignores O_NOATIME. It is stored as JSON.
type OwnReads map[uint64]ownRead

type ownRead struct {
	Before int64 `json:"before"` // as the job has left it
	After  int64 `json:"after"`
}

// Record calls read, which reads the file, and reports whether OwnReads has changed.
func (own OwnReads) Record(f *os.File, read func()) bool {
	before, errBefore := statAt(int(f.Fd()), "")
	read()
	after, errAfter := statAt(int(f.Fd()), "")
	_, isKnown := own[after.Inode]
	if errBefore != nil || errAfter != nil || isKnown && after.Accessed == before.Accessed {
		return false
	}
	own[after.Inode] = ownRead{Before: own.undo(before).Accessed, After: after.Accessed}
	return true
}

// undo returns the state that a file would have without the snapshots.
func (own OwnReads) undo(s state) state {
	if read, found := own[s.Inode]; found && read.After == s.Accessed {
		s.Accessed = read.Before
	}
	return s
}
