// Package delivery puts the output files of a script's job into a directory of its owner, and never destroys the only
// copy of a file. The client uses it for single jobs and for rows, and the agent for "consort run -d SITE:/path".
//
// The caller decides which files may be delivered, and provides their content. DESIGN.md has the invariants.
package delivery

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"consort/shared/atomicfile"
	"consort/shared/definition"
)

// ReplacedDir is the directory with the files that deliveries have replaced or removed.
const ReplacedDir = definition.ReservedDir + "-replaced"

// Delivery is the output of one job on its way into Dir. All paths are absolute and clean.
type Delivery struct {
	Job     string // its id, which becomes a part of file names
	Dir     string
	Files   []*File
	Folders []string // are created even if they stay empty

	// Fetch writes the content of each file to its Staged path, which is in the directory staging. An interrupted
	// delivery may have left files there.
	Fetch func(staging string, files []*File) error
	// Received has the SHA-256 of the files that the job got, by their paths here. A directory has the value "".
	Received map[string]string
	// Removed are paths of Received that the job has removed, and that may go here too if they are unchanged.
	Removed []string
	// RanToEnd is false if the script may have been stopped while it wrote a file.
	RanToEnd bool
	// HasWholeDatasets means that Files also has the unchanged files of each dataset that the job has changed.
	HasWholeDatasets bool
	// Others are outputs of the job that are no part of this delivery. They do not count as files of an earlier run.
	Others []string
	// Kept are files of datasets that other jobs have filled too. They count as outputs, but stay as they are here. The
	// backup then has only the replaced files of a dataset.
	Kept []string
	// LeftOut are the parts of received datasets that the job did not get. They stay, because it cannot have removed them.
	LeftOut map[string]bool
	// Started is when the job got its files. Files that are newer keep their names. Zero: no file counts as newer.
	Started time.Time
	// Row is set if Dir belongs to one row of a sweep.
	Row Row
	// Remembered returns the SHA-256 of an existing file without reading it, or "". It may be nil. Its answer can only
	// leave a file in place.
	Remembered func(path string) string
	// Durable makes Run return only when the names of the new files are on disk.
	Durable bool
	// Waiting is called if another delivery uses Dir. It may be nil.
	Waiting func()
	// Turns is a directory of the user, or "". Deliveries with the same one change files one after the other, so that
	// those into nested directories cannot disturb each other.
	Turns string
}

// File is an output file.
type File struct {
	Path     string
	Size     int64
	Modified time.Time // by the clock of the site; zero: unknown
	// SHA256 returns the hash of the content, or "". It is called only if an existing file has the same size.
	SHA256 func() string
	Staged string // set by Run

	isFetched bool
}

// Row is the marker that says which job's files the directory of a row has. Its methods are called under the lock.
type Row interface {
	// Begin fails if the directory has files and no marker. It reports whether the marker names this job already.
	// Otherwise it writes a marker that names no job.
	Begin() (isDelivered bool, err error)
	// Finish writes the marker with this job.
	Finish() error
}

// Outcome is what has happened to a path.
type Outcome int

// The outcomes.
const (
	Written         Outcome = iota
	Identical               // the file was there already
	BesideEdited            // the job's file has this other name, because the user has changed the original meanwhile
	BesideProtected         // likewise, because the original is a link, is read-only, or is of another type
	BackedUp                // the previous content is at this path in ReplacedDir
	MovedAway               // the job has not written it, so it has moved to this path in ReplacedDir
	Leftover                // it stays next to the job's files, but the job has neither received nor written it
	Removed                 // the job has removed it, so it has moved to this path in ReplacedDir
	KeptChanged             // this dataset or database of a row has changed since its delivery, and gets no files
)

// String returns the words that precede the paths with this outcome, in a message for the user.
func (o Outcome) String() string {
	return [...]string{
		Written:      "downloaded",
		Identical:    "written with the same content",
		BesideEdited: "files that changed here after the job was submitted were kept; the job's versions were saved as",
		BesideProtected: "symbolic links, read-only files and files of another type were not overwritten; the " +
			"job's versions were saved as",
		BackedUp:  "the job's outputs replaced existing files; the previous versions were saved as",
		MovedAway: "outputs of an earlier run that this job did not write again were moved to",
		Leftover:  "these older files are next to the job's outputs, but the job neither received nor wrote them",
		Removed:   "outputs of earlier jobs that the script removed or renamed were moved to",
		KeptChanged: "these datasets or databases were changed after their download, so their missing files were not " +
			"restored; to get the job's version, move them away and repeat the command",
	}[o]
}

// Report has the paths for each outcome.
type Report map[Outcome][]string

// run is one call of Run.
type run struct {
	*Delivery
	ctx    context.Context
	report Report
	watch  watch

	ownsDir   bool            // whatever else is in Dir is from an earlier job
	outputs   map[string]bool // has all paths that are delivered; true for a directory
	byPath    map[string]*File
	kinds     map[string]bool      // kindOf all outputs
	datasets  map[string]bool      // the directories that are replaced as a whole
	databases map[string]bool      // the files that are replaced with their journals
	known     map[string]*existing // saves reading a file twice
	changed   map[string]bool      // directories with new names
	precious  map[string]bool      // files that need a backup, whatever the job has received
	others    map[string]bool      // Others, and the directories that they are in
	skipped   map[string]bool      // the datasets and databases of a row that get no files
	copied    map[string]bool      // the databases that have a copy in the backup
	renewed   map[string]bool      // see needsNewFile
	backups   string               // see backupRoot; empty until it is needed
}

// isSupplement reports whether the directory of a row has got the files of this job before.
func (r *run) isSupplement() bool { return r.Row != nil && !r.ownsDir }

// Run delivers the files. It can be repeated after an error or a crash. The report is also valid with an error.
func (d *Delivery) Run(ctx context.Context) (Report, error) {
	r := &run{
		Delivery: d, ctx: ctx, report: Report{},
		known: map[string]*existing{}, changed: map[string]bool{}, precious: map[string]bool{},
		skipped: map[string]bool{}, copied: map[string]bool{}, renewed: map[string]bool{},
	}
	r.listOutputs()
	if len(d.Files)+len(d.Folders)+len(d.Kept)+len(d.Removed) == 0 && d.Row == nil { // the directory need not be writable
		r.nameLeftovers(d.Dir)
		return r.report, nil
	}

	unlock, err := lock(ctx, d.Dir, lockFile, d.Waiting)
	if err != nil {
		return r.report, err
	}
	defer unlock()

	return r.report, inSequence(r.begin, r.skipChangedSets, r.fetch, r.changeFiles, r.finish)
}

func inSequence(steps ...func() error) error {
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

func (r *run) changeFiles() error {
	endTurn, err := takeTurn(r.ctx, r.Turns, r.Waiting)
	if err != nil {
		return err
	}
	defer endTurn()

	r.beginWatch()
	return inSequence(
		r.skipChangedSets, r.moveRemoved, r.protectDatabases, r.clear, r.noteCleared, r.putAll, r.checkWatch,
	)
}

func (r *run) begin() error {
	if r.Row != nil {
		isDelivered, err := r.Row.Begin()
		if err != nil {
			return err
		}
		r.ownsDir = !isDelivered
	}

	for i, f := range r.Files {
		f.Staged = filepath.Join(r.staging(), strconv.Itoa(i))
		f.isFetched = false
	}
	return os.MkdirAll(r.staging(), 0o777)
}

const stagingPrefix, stagingSuffix = definition.ReservedDir + "-", ".part"

func (r *run) staging() string { return filepath.Join(r.Dir, stagingPrefix+r.Job+stagingSuffix) }

// UnfinishedJob returns the job whose delivery has left a directory with this name, or "".
func UnfinishedJob(name string) string {
	job, hasPrefix := strings.CutPrefix(name, stagingPrefix)
	job, hasSuffix := strings.CutSuffix(job, stagingSuffix)
	if !hasPrefix || !hasSuffix {
		return ""
	}
	return job
}

// fetch gets all content before any file is touched, so that a broken connection or a full disk changes nothing.
func (r *run) fetch() error {
	var missing []*File
	for _, f := range r.Files {
		if !r.isIdentical(f, r.look(f.Path)) {
			missing = append(missing, f)
		}
	}
	return r.stage(missing...)
}

func (r *run) stage(files ...*File) error {
	if err := context.Cause(r.ctx); err != nil {
		return err
	}
	if err := r.Fetch(r.staging(), files); err != nil {
		return err
	}
	for _, f := range files {
		f.isFetched = true
	}
	return nil
}

func (r *run) finish() error {
	if r.Durable {
		for dir := range r.changed {
			if err := atomicfile.SyncDir(dir); err != nil {
				return err
			}
		}
	}
	if r.Row != nil {
		if err := r.Row.Finish(); err != nil {
			return err
		}
	}
	return os.RemoveAll(r.staging())
}

func (r *run) tell(o Outcome, path string) { r.report[o] = append(r.report[o], path) }

// isOwn reports whether a name is one of Consort's markers, locks, staging directories or backups.
func isOwn(name string) bool { return strings.HasPrefix(name, definition.ReservedDir+"-") }

// ErrForeign means that the directory for a row is used for something else.
var ErrForeign = errors.New("the directory already exists, and contains no results of this sweep; choose another " +
	"directory with -d")

// CheckUnused returns ErrForeign if a directory has files of the user.
func CheckUnused(dir string) error {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if !isOwn("." + strings.TrimLeft(e.Name(), ".")) { // a marker has one more dot while it is written
			return ErrForeign
		}
	}
	return err
}
