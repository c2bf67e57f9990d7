package receive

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

	"consort/cmd/consort/cli/project"
	"consort/shared/atomicfile"
	"consort/shared/definition"
	"consort/shared/delivery"
	"consort/shared/filelist"
	"consort/shared/filelock"
	"consort/shared/retry"
	"consort/shared/siteapi"
)

// Products remembers which job has produced each file that was delivered for one project. The record is outside the
// project, so that neither a job nor a clone can bring one. A nil *Products knows no files.
type Products struct {
	file  string
	known productRecord // as it was read

	mu    sync.Mutex
	added productRecord
}

// productRecord is the content of the file.
type productRecord struct {
	Project string             `json:"project"`
	Files   map[string]Product `json:"files"` // by their absolute paths, without symbolic links

	Outdated  map[string]Outdated  `json:"outdated,omitempty"`  // by absolute path
	FirstRuns map[string]time.Time `json:"firstRuns,omitempty"` // of repeatable commands, by Origin.CommandID

	Routine map[string]delivery.Backup `json:"routine,omitempty"` // the latest routine backup, by the path of its unit
}

// Product is a file that a job has delivered.
type Product struct {
	SHA256     string `json:"sha256"`
	Size       int64  `json:"size"`
	Federation string `json:"federation"`
	Job        string `json:"job"`

	Command string    `json:"command"`        // Origin.CommandID of that job
	Main    string    `json:"main,omitempty"` // Origin.Main of that job
	Since   time.Time `json:"since"`          // when a job has first produced this path

	// IsWritten is false if the content may be the user's own: it was here already, or a job has only passed it on.
	IsWritten bool `json:"isWritten,omitempty"`
}

// Outdated is code of which a job has written another version, which was withheld.
type Outdated struct {
	SHA256 string `json:"sha256"` // of the version here
	Job    string `json:"job"`
	Path   string `json:"path"` // as that job has written it
}

func newRecord(top string) productRecord {
	return productRecord{
		Project: top, Files: map[string]Product{}, Outdated: map[string]Outdated{}, FirstRuns: map[string]time.Time{},
		Routine: map[string]delivery.Backup{},
	}
}

func (r *productRecord) add(more productRecord) {
	maps.Copy(r.Files, more.Files)
	maps.Copy(r.Outdated, more.Outdated)
	maps.Copy(r.FirstRuns, more.FirstRuns)
	maps.Copy(r.Routine, more.Routine)
}

// OpenProducts reads the record of the project from a directory with the client's state. After an error, the record
// begins anew.
func (o *Origin) OpenProducts(stateDir string) error {
	if stateDir == "" {
		return nil
	}
	top := o.Local(o.Top())
	o.Products = &Products{
		file:  filepath.Join(stateDir, "produced", filelist.Hash([]byte(top))[:32]+".json"),
		known: newRecord(top),
		added: newRecord(top),
	}

	if err := o.Products.readInto(&o.Products.known); err != nil {
		return fmt.Errorf("cannot read which files earlier jobs have produced: %s: %w", o.Products.file, err)
	}
	return nil
}

func (r *Products) readInto(record *productRecord) error {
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

// Files returns the known files. The caller must still compare their content.
func (r *Products) Files() map[string]Product {
	if r == nil {
		return nil
	}
	return r.known.Files
}

// Outdated returns the code of which a job has written another version, by absolute path.
func (r *Products) Outdated() map[string]Outdated {
	if r == nil {
		return nil
	}
	return r.known.Outdated
}

// FirstRun returns when a repeatable command has first completed, or the zero time.
func (r *Products) FirstRun(commandID string) time.Time { return r.known.FirstRuns[commandID] }

// isProduct reports whether one of the user's jobs has delivered a content to a path.
func (o *Origin) isProduct(local, sha256 string) bool {
	if sha256 == "" || len(o.Products.Files()) == 0 {
		return false
	}
	resolved := delivery.WithoutLinks(local)
	return o.Products.Files()[resolved].SHA256 == sha256 && o.mayBeProduct(local) && o.mayBeProduct(resolved)
}

// mayBeProduct excludes the files that programs load without being asked.
func (o *Origin) mayBeProduct(local string) bool {
	p := strings.ToLower(o.Shown(local))
	return !project.IsLoadedUnasked(p) && !o.IsDependencyList(p)
}

// noteProducts adds the files of a delivery that have got their own names.
func (o *Origin) noteProducts(d *delivery.Delivery, report delivery.Report, hasCompleted bool) {
	if o.Products == nil {
		return
	}
	r := o.Products
	r.mu.Lock()
	defer r.mu.Unlock()
	if o.IsRepeatable && hasCompleted && r.known.FirstRuns[o.CommandID].IsZero() {
		r.added.FirstRuns[o.CommandID] = o.Started
	}
	for p, backup := range report.Routine {
		r.added.Routine[delivery.WithoutLinks(filepath.Join(d.Dir, p))] = backup
	}

	for f, outcome := range report.Placed {
		local := filepath.Join(d.Dir, f.Path)
		if !o.mayBeProduct(local) || outcome == delivery.Identical && (f.IsRepeat || isLocalCode(local)) {
			continue // a server could echo the user's own script, and then replace it
		}
		resolved := delivery.WithoutLinks(local)
		known := r.known.Files[resolved]
		isNew := outcome == delivery.Written && f.Change != siteapi.PassedOn && f.SHA256 != o.Sent[o.Shown(local)]
		r.added.Files[resolved] = Product{
			SHA256: f.SHA256, Size: f.Size, Federation: o.Federation, Job: f.Source.(Source).Job,
			Command: o.CommandID, Main: o.Main, Since: cmp.Or(known.Since, time.Now()),
			IsWritten: isNew || known.IsWritten && known.SHA256 == f.SHA256,
		}
	}
}

func isLocalCode(local string) bool {
	start, _ := project.ReadStart(local, 4)
	return project.IsCode(local, definition.IsProgram(start))
}

// noteOutdated remembers the code that a job has rebuilt in vain, so that the next job does not run it unnoticed.
func (o *Origin) noteOutdated(ctx context.Context, held []heldFile) {
	if o.Products == nil {
		return
	}
	o.Products.mu.Lock()
	defer o.Products.mu.Unlock()
	for _, f := range held {
		if f.Why != WhyCode {
			continue
		}
		if sum := o.hashOf(ctx, f.Local); sum != "" && sum != f.sha256 {
			o.Products.added.Outdated[f.Local] = Outdated{sum, f.job, f.Path}
		}
	}
}

// SaveProducts adds the delivered files to the record. Then it removes the routine backups that have a successor.
func (o *Origin) SaveProducts(ctx context.Context) error {
	r := o.Products
	if r == nil || len(r.added.Files)+len(r.added.Outdated)+len(r.added.FirstRuns)+len(r.added.Routine) == 0 {
		return nil
	}
	earlier, err := r.save(ctx)
	if err != nil {
		return err
	}

	for unit, latest := range r.added.Routine {
		if backup, found := earlier[unit]; found && backup.Path != latest.Path {
			_ = backup.RemoveIfUnchanged(ctx) // what stays only takes space
		}
	}
	return nil
}

// save also forgets the files that no longer exist, and returns the routine backups that the record had before. Parallel
// steps of a pipeline take turns.
func (r *Products) save(ctx context.Context) (map[string]delivery.Backup, error) {
	lock, err := lockDir(ctx, filepath.Dir(r.file))
	if err != nil {
		return nil, err
	}
	defer lock.Close()

	record := newRecord(r.known.Project)
	_ = r.readInto(&record) // OpenProducts has reported a damaged record
	maps.DeleteFunc(record.Files, func(local string, _ Product) bool { return isGone(local) })
	maps.DeleteFunc(record.Outdated, func(local string, _ Outdated) bool { return isGone(local) })
	maps.DeleteFunc(record.Routine, func(_ string, b delivery.Backup) bool { return isGone(b.Path) })
	earlier := maps.Clone(record.Routine)
	record.add(r.added)

	text, err := json.Marshal(record)
	if err != nil {
		return nil, err
	}
	return earlier, atomicfile.Write(r.file, text, 0o600)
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
