package ownscript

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
	"strings"
	"sync"
	"time"

	"consort/shared/atomicfile"
	"consort/shared/definition"
	"consort/shared/delivery"
	"consort/shared/filelist"
	"consort/shared/filelock"
	"consort/shared/retry"
)

// products remembers which job has produced each file that was delivered for one project. The record is outside the
// project, so that neither a job nor a clone can bring one. A nil *products knows no files.
type products struct {
	file  string
	known productRecord // as it was read

	mu    sync.Mutex
	added productRecord
}

// productRecord is the content of the file.
type productRecord struct {
	Project string             `json:"project"`
	Files   map[string]product `json:"files"` // by their absolute paths, without symbolic links

	Outdated  map[string]outdated  `json:"outdated,omitempty"`  // by absolute path
	FirstRuns map[string]time.Time `json:"firstRuns,omitempty"` // of repeatable commands, by Origin.CommandID
}

type product struct {
	SHA256     string `json:"sha256"`
	Size       int64  `json:"size"`
	Federation string `json:"federation"`
	Job        string `json:"job"`

	Command string    `json:"command"`        // Origin.CommandID of that job
	Main    string    `json:"main,omitempty"` // Origin.Main of that job
	Since   time.Time `json:"since"`          // when a job has first produced this path
}

// outdated is code of which a job has written another version, which was withheld.
type outdated struct {
	SHA256 string `json:"sha256"` // of the version here
	Job    string `json:"job"`
	Path   string `json:"path"` // as that job has written it
}

func newRecord(project string) productRecord {
	return productRecord{project, map[string]product{}, map[string]outdated{}, map[string]time.Time{}}
}

func (r *productRecord) add(more productRecord) {
	maps.Copy(r.Files, more.Files)
	maps.Copy(r.Outdated, more.Outdated)
	maps.Copy(r.FirstRuns, more.FirstRuns)
}

// OpenProducts reads the record of the project from a directory with the client's state. After an error, the record
// begins anew.
func (o *Origin) OpenProducts(stateDir string) error {
	if stateDir == "" {
		return nil
	}
	top := o.local(o.top())
	o.products = &products{
		file:  filepath.Join(stateDir, "produced", filelist.Hash([]byte(top))[:32]+".json"),
		known: newRecord(top),
		added: newRecord(top),
	}

	if err := o.products.readInto(&o.products.known); err != nil {
		return fmt.Errorf("cannot read which files earlier jobs have produced: %s: %w", o.products.file, err)
	}
	return nil
}

func (s *Script) openProducts(context.Context) error {
	if err := s.Origin.OpenProducts(s.StateDir); err != nil {
		s.Notef("Warning: %v", err)
	}
	return nil
}

func (r *products) readInto(record *productRecord) error {
	text, err := os.ReadFile(r.file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}

	var stored productRecord
	if err := json.Unmarshal(text, &stored); err != nil {
		return err
	}
	record.add(stored)
	return nil
}

// files returns the known files. The caller must still compare their content.
func (r *products) files() map[string]product {
	if r == nil {
		return nil
	}
	return r.known.Files
}

// isProduct reports whether a file is still as one of the user's jobs has delivered it.
func (o *Origin) isProduct(ctx context.Context, local string) bool {
	resolved := delivery.WithoutLinks(local)
	made, isKnown := o.products.files()[resolved]
	if !isKnown || !o.mayBeProduct(local) || !o.mayBeProduct(resolved) {
		return false
	}
	return delivery.Hash(ctx, local) == made.SHA256
}

// mayBeProduct excludes the files that programs load without being asked.
func (o *Origin) mayBeProduct(local string) bool {
	p := strings.ToLower(o.Shown(local))
	return !IsLoadedUnasked(p) && !o.isDependencyList(p)
}

// noteProducts adds the files of a delivery that have got their own names.
func (o *Origin) noteProducts(d *delivery.Delivery, report delivery.Report, hasCompleted bool) {
	if o.products == nil {
		return
	}
	isInPlace := map[string]bool{}
	for _, local := range report[delivery.Written] {
		isInPlace[local] = true
	}
	for _, local := range report[delivery.Identical] { // a server could echo the user's own script, and then replace it
		start, _ := readStart(local, 4)
		isInPlace[local] = !isCode(local, definition.IsProgram(start))
	}

	r := o.products
	r.mu.Lock()
	defer r.mu.Unlock()
	if o.IsRepeatable && hasCompleted && r.known.FirstRuns[o.CommandID].IsZero() {
		r.added.FirstRuns[o.CommandID] = o.Started
	}
	for _, f := range d.Files {
		if !isInPlace[f.Path] || !o.mayBeProduct(f.Path) {
			continue
		}
		resolved := delivery.WithoutLinks(f.Path)
		r.added.Files[resolved] = product{
			SHA256: f.SHA256(), Size: f.Size, Federation: o.Federation, Job: d.Job,
			Command: o.CommandID, Main: o.Main, Since: cmp.Or(r.known.Files[resolved].Since, time.Now()),
		}
	}
}

// noteOutdated remembers the code that a job has rebuilt in vain, so that the next job does not run it unnoticed.
func (o *Origin) noteOutdated(ctx context.Context, job string, held []heldFile) {
	if o.products == nil {
		return
	}
	o.products.mu.Lock()
	defer o.products.mu.Unlock()
	for _, f := range held {
		if f.Why != whyCode {
			continue
		}
		if sum := o.hashOf(ctx, f.Local); sum != "" && sum != f.sha256 {
			o.products.added.Outdated[f.Local] = outdated{sum, job, f.Path}
		}
	}
}

// SaveProducts adds the delivered files to the record, and forgets those that no longer exist. Parallel steps of a
// pipeline take turns.
func (o *Origin) SaveProducts(ctx context.Context) error {
	r := o.products
	if r == nil || len(r.added.Files)+len(r.added.Outdated)+len(r.added.FirstRuns) == 0 {
		return nil
	}
	lock, err := lockDir(ctx, filepath.Dir(r.file))
	if err != nil {
		return err
	}
	defer lock.Close()

	record := newRecord(r.known.Project)
	_ = r.readInto(&record) // OpenProducts has reported a damaged record
	maps.DeleteFunc(record.Files, isGone[product])
	maps.DeleteFunc(record.Outdated, isGone[outdated])
	record.add(r.added)

	text, err := json.Marshal(record)
	if err != nil {
		return err
	}
	return atomicfile.Write(r.file, text, 0o600)
}

func isGone[Entry any](local string, _ Entry) bool {
	_, err := os.Lstat(local)
	return errors.Is(err, fs.ErrNotExist)
}

// lockDir creates a directory, and holds its lock until the returned file is closed.
func lockDir(ctx context.Context, dir string) (*os.File, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	lock, err := os.OpenFile(filepath.Join(dir, "lock"), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}

	for !filelock.Try(lock) {
		if err := retry.Sleep(ctx, 10*time.Millisecond); err != nil {
			return nil, errors.Join(err, lock.Close())
		}
	}
	return lock, nil
}
