// Package delivery merges the output files of jobs into a directory of their owner, and never destroys the only copy of
// a file. Every command that saves results uses it, and the agent does for "consort run -d SITE:/path".
//
// The caller decides which files may be delivered, and provides their content. DESIGN.md has the model.
package delivery

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"consort/shared/atomicfile"
	"consort/shared/definition"
	"consort/shared/siteapi"
)

// ReplacedDir is the directory with the files that deliveries have replaced or removed.
const ReplacedDir = definition.ReservedDir + "-replaced"

// Delivery is the output of a job, or of the tasks of an array, on its way into Dir. Dir is absolute. All other paths
// are relative to Dir, are clean, and have "/" between their names.
type Delivery struct {
	Job     string // the id of the job or sweep, which becomes a part of file names
	Dir     string
	Files   []*File
	Folders []string // are created even if they stay empty
	Whole   []string // directories of the result that are units, although they are no datasets
	Removed []string // files and directories that the job has received and removed
	// Others stay as they are, and do not count as files of an earlier run. Withheld outputs are among them.
	Others []string
	// Marks are those of the Others that make a directory a Store, of which Files has all the rest.
	Marks []string
	// LeftOut are the parts of received datasets that the job did not get. They stay, because it cannot have removed them.
	LeftOut []string

	// Fetch writes the content of each file to its Staged path below the directory staging. An interrupted delivery
	// may have left files there.
	Fetch func(staging string, files []*File) error
	// Hash returns the SHA-256 of a File that has none. It is called only if an existing file has the same size.
	Hash func(*File) string
	// Received returns what is known about a path. It may be nil.
	Received func(path string) Given
	// IsInProject means that most files in Dir have nothing to do with the job, so they are no leftovers.
	IsInProject bool
	// IsOfEarlierJob reports whether a file or a directory can be a leftover. It gets an absolute path. If it is nil, all can.
	IsOfEarlierJob func(local string) bool
	// Remembered returns the SHA-256 of an existing file without reading it, or "". It gets an absolute path, and may be
	// nil. Its answer can only leave a file in place.
	Remembered func(local string) string

	Policy Policy
	// Started is when the job got its files. Files that are newer keep their names. Zero: no file counts as newer.
	Started time.Time
	// Edited is when a file that the job got was modified since, or zero. The outputs get earlier times, so that make
	// sees that they lack the edit.
	Edited time.Time
	// Row is set if Dir belongs to one row of a sweep. It overrides Policy.
	Row *Row
	// IsPlain is for results that a stranger may have named. They get no times, never become executable, and
	// no symbolic link may lead them out of Dir.
	IsPlain bool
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
	SHA256   string
	Size     int64
	Modified time.Time // by the clock of the site; zero: unknown
	Change   siteapi.Change
	// IsRepeat means that this output of this job was delivered here before. The user's later changes then stay.
	IsRepeat bool
	Source   any // tells Fetch where the content is

	Role   Role   // set by Run
	Staged string // likewise
}

// ErrRefused means that the policy Refuse has met a different local unit.
var ErrRefused = errors.New("a file with different content already exists")

// run is one call of Run.
type run struct {
	*Delivery
	ctx    context.Context
	policy Policy
	result Result
	units  Units // of the result
	report Report

	known   map[string]*existing // saves reading a file twice
	stageID string               // see stagedName
	fetched map[string]bool      // the files whose content is in the staging directory
	times   map[*File]time.Time  // that the files get here
	repeat  int                  // see backupRoot

	isResumed bool // an earlier call was interrupted
}

// Run delivers the files. It can be repeated after an error or a crash. The report is also valid with an error.
func (d *Delivery) Run(ctx context.Context) (Report, error) {
	r := &run{Delivery: d, ctx: ctx, policy: d.Policy, known: map[string]*existing{}, fetched: map[string]bool{}, repeat: 1}
	r.report = Report{Paths: map[Outcome][]string{}, Placed: map[*File]Outcome{}, Routine: map[string]Backup{}}
	r.listResult()
	r.nameLeftovers()
	if len(d.Files)+len(d.Folders)+len(d.Whole)+len(d.Removed) == 0 && d.Row == nil { // Dir need not be writable
		return r.report, nil
	}

	unlock, err := lock(ctx, d.Dir, lockFile, d.Waiting)
	if err != nil {
		return r.report, err
	}
	defer unlock()

	for _, step := range []func() error{r.begin, r.merge, r.finish} {
		if err := step(); err != nil {
			return r.report, err
		}
	}
	return r.report, nil
}

// merge gets all content before it touches a file, so that a broken connection or a full disk changes nothing. If
// another program changes a unit meanwhile, it plans again.
func (r *run) merge() (err error) {
	const tries = 10
	for range tries {
		plan := r.plan()
		if err = r.stage(plan); err == nil {
			err = r.apply(plan)
		}
		if !errors.Is(err, errOvertaken) && !errors.Is(err, fs.ErrNotExist) {
			break
		}
	}
	return err
}

// listResult fills result and units. If two outputs need one path, the earlier file gets another name.
func (r *run) listResult() {
	r.result = make(Result, len(r.Files))
	addDirs := func(dir string) {
		for ; path.Base(dir) != ".." && dir != "." && !r.result.isDir(dir); dir = path.Dir(dir) {
			r.result[dir] = &File{Role: IsDir}
		}
	}
	for _, p := range slices.Concat(r.Others, r.LeftOut) {
		r.result[p] = &File{Role: Stays}
	}
	for _, p := range r.Marks {
		r.result[p] = &File{Role: IsMark}
	}
	for _, dir := range r.Folders {
		addDirs(dir)
	}
	for _, dir := range r.Whole {
		addDirs(dir)
		r.result[dir] = &File{Role: IsFolder}
	}
	for _, f := range r.Files {
		addDirs(path.Dir(f.Path))
	}

	content := sha256.New()
	for _, f := range slices.Backward(r.Files) {
		wanted := f.Path
		for n := 1; r.result.isOutput(f.Path); n++ {
			f.Path = numbered(wanted, "."+r.Job, n)
		}
		f.Role = IsFile
		r.result[f.Path] = f
		fmt.Fprintln(content, f.Path, f.SHA256)
	}
	r.stageID = hex.EncodeToString(content.Sum(nil)[:4])
	r.units = r.result.units(nil)
}

// local returns the absolute path.
func (d *Delivery) local(p string) string { return filepath.Join(d.Dir, p) }

func (r *run) begin() error {
	r.isResumed = !IsGone(r.staging())
	if r.isResumed && !IsGone(r.BackupDir()) { // an interrupted delivery could not announce its backups
		r.tell(BackedUp, r.BackupDir())
	}
	if r.Row == nil {
		return r.checkLinks()
	}
	isDelivered, err := r.Row.begin(r.Delivery)
	r.policy = Own
	if isDelivered {
		r.policy = Avoid
	}
	return err
}

// checkLinks fails if a plain delivery would have to leave Dir, or to rename one of its directories.
func (r *run) checkLinks() error {
	for dir := range r.result {
		if !r.IsPlain || !r.result.isDir(dir) || r.units.Of(dir).Kind.IsDir() || IsGone(r.local(dir)) {
			continue
		}
		inside, err := os.OpenInRoot(r.Dir, dir+"/.")
		if err != nil {
			return fmt.Errorf("create the directory %s: %w", r.local(dir), err)
		}
		inside.Close()
	}
	return nil
}

func (r *run) finish() error {
	for _, dir := range r.outputDirs() {
		if !r.Durable || !isDir(r.local(dir)) {
			continue
		}
		if err := atomicfile.SyncDir(r.local(dir)); err != nil {
			return err
		}
	}
	if r.Row != nil {
		if err := r.Row.finish(r.Delivery); err != nil {
			return err
		}
	}
	return os.RemoveAll(r.staging())
}

// outputDirs returns Dir and the directories of the result, each before those that it contains.
func (r *run) outputDirs() []string {
	dirs := slices.DeleteFunc(slices.Collect(maps.Keys(r.result)), func(p string) bool { return !r.result.isDir(p) })
	slices.Sort(dirs)
	return slices.Insert(dirs, 0, ".")
}

func (r *run) tell(o Outcome, local string) { r.report.Paths[o] = append(r.report.Paths[o], local) }

// isOwn reports whether a name is one of Consort's markers, locks, staging directories or backups.
func isOwn(name string) bool { return strings.HasPrefix(name, definition.ReservedDir+"-") }

// ErrForeign means that the directory for a row is used for something else.
var ErrForeign = errors.New("the directory already exists, and contains no results of this sweep; choose another " +
	"directory with -d")
