package history

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"consort/cmd/consort/cli/project"
	"consort/shared/atomicfile"
	"consort/shared/filelist"
)

// Each step has its own file, so parallel commands need no lock. The file has three JSON values: a head, the Step and a
// body. A reader stops after the last one that it needs.

// head is what every command reads of every step.
type head struct {
	Kind     Kind     `json:"kind"`
	ID       string   `json:"id"`
	Sweep    string   `json:"sweep,omitempty"`
	Dir      string   `json:"dir"`
	Root     string   `json:"root"`               // contains Dir and all outputs
	Pieces   []string `json:"pieces,omitempty"`   // of its lists
	Original string   `json:"original,omitempty"` // see copyReleased
	Place
}

type body struct {
	Inputs     *Inputs     `json:"inputs"`
	Index      List        `json:"index,omitzero"` // Inputs.Index, relative to Dir
	Submission *Submission `json:"submission,omitempty"`
}

// entry is a file of the record.
type entry struct {
	head
	saved  time.Time
	step   *Step // nil until it is read
	isLost bool  // another directory has taken the place of its project
}

// Open reads the steps that can have files at or below some paths; "" stands for all. The steps of a project that was
// renamed are found if the project has here or one of the paths. Without a stateDir, nothing is read or saved. After an
// error, the record has the steps that could be read.
func Open(stateDir, here string, paths ...string) (*Record, error) {
	r := New()
	if stateDir == "" {
		return r, nil
	}
	r.stateDir = stateDir
	r.see(here)

	files, err := listFiles(r.path(""))
	for file, saved := range files {
		e := &entry{saved: saved}
		if damage := readFile(r.path(file), &e.head); damage != nil {
			err = errors.Join(err, damage)
		} else if e.Kind != "" {
			r.entries[file] = e
		}
	}
	err = errors.Join(err, r.copyReleased())
	err = errors.Join(err, r.Include(paths...))
	r.addOlderSteps(here)
	r.Damage = cmp.Or(err, r.Damage)
	return r, err
}

// Include also reads the steps for further paths.
func (r *Record) Include(paths ...string) (err error) {
	for _, path := range paths {
		r.see(path)
	}
	for file, e := range r.entries {
		err = errors.Join(err, r.follow(file, e))
		overlaps := func(p string) bool { return IsWithin(p, e.Root) || IsWithin(e.Root, p) }
		if !e.isLost && e.Kind != InPlace && slices.ContainsFunc(paths, overlaps) {
			s, damage := r.read(file, e)
			err = errors.Join(err, damage)
			if s != nil && r.steps[s.Name] != s {
				r.Add(s)
			}
		}
	}
	return err
}

func (r *Record) path(file string) string { return filepath.Join(r.stateDir, "records", file) }

// listFiles returns the modification times of the JSON files in a directory, by name.
func listFiles(dir string) (map[string]time.Time, error) {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	files := map[string]time.Time{}
	for _, e := range entries {
		if info, err := e.Info(); err == nil && filepath.Ext(e.Name()) == ".json" {
			files[e.Name()] = info.ModTime()
		}
	}
	return files, err
}

// readFile decodes the first values of a file. It changes none if another command has removed the file.
func readFile(path string, values ...any) error {
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer f.Close()
	return decode(path, f, values...)
}

func decode(path string, text io.Reader, values ...any) error {
	decoder := json.NewDecoder(text)
	for _, value := range values {
		if err := decoder.Decode(value); err != nil {
			return fmt.Errorf("this machine's record of an earlier job is damaged; delete the file %s: %w", path, err)
		}
	}
	return nil
}

// read returns the step of an entry, or nil.
func (r *Record) read(file string, e *entry) (*Step, error) {
	if e.step != nil {
		return e.step, nil
	}
	s := &Step{Outputs: map[string]Output{}, Place: e.Place, file: file, original: e.Original}
	if err := readFile(r.path(file), &struct{}{}, s); err != nil || s.Kind == "" {
		delete(r.entries, file) // so it is reported once
		r.Damage = errors.Join(r.Damage, err)
		return nil, err
	}
	e.step = s
	return s, nil
}

var errRemoved = errors.New("another command has removed the record of this job")

// LoadInputs sets and returns the Inputs of a step. It also sets its Submission.
func (r *Record) LoadInputs(s *Step) *Inputs {
	if s.Inputs != nil {
		return s.Inputs
	}
	b := body{Inputs: &Inputs{Files: map[string]Input{}}}
	if s.file != "" && s.Kind != Download {
		var h head
		s.damage = readFile(r.path(s.file), &h, &struct{}{}, &b)
		r.Damage = errors.Join(r.Damage, s.damage)
		if s.damage != nil || h.Kind == "" {
			b.Inputs.Unobserved = cmp.Or(s.damage, errRemoved).Error()
			b.Inputs.IsWhole = false
		}
	}
	r.takeBody(s, b)
	return s.Inputs
}

func (r *Record) takeBody(s *Step, b body) {
	s.Inputs = b.Inputs
	s.Submission = b.Submission
	for _, relative := range r.Expand(b.Index) {
		s.Inputs.Index = append(s.Inputs.Index, filepath.Join(s.Dir, relative))
	}
}

// Save adds a step, and writes it to the disk.
func (r *Record) Save(s *Step) error {
	r.Add(s)
	if r.stateDir == "" {
		return nil
	}
	return r.write(s)
}

func (r *Record) write(s *Step) error {
	if s.Project == "" {
		s.Place = r.PlaceOf(s.Dir, project.Of(s.Dir))
	}
	b := body{Inputs: r.LoadInputs(s), Submission: s.Submission}
	if s.damage != nil { // the error may pass
		return s.damage
	}
	s.file = cmp.Or(s.file, filelist.Hash([]byte(s.Name))[:32]+".json")
	if r.entries[s.file] == nil {
		r.entries[s.file] = new(entry)
	}
	e := r.entries[s.file]
	*e = entry{saved: time.Now(), step: s}
	e.head = head{Kind: s.Kind, ID: s.ID, Sweep: s.Sweep, Dir: s.Dir, Root: s.root(), Original: s.original, Place: s.Place}

	for _, path := range s.Inputs.Index {
		relative, _ := filepath.Rel(s.Dir, path) // it has come from a relative path
		b.Index.Names = append(b.Index.Names, relative)
	}
	if err := r.shareLists(&e.head, &b); err != nil {
		return err
	}
	return atomicfile.WriteWith(r.path(s.file), 0o600, func(w io.Writer) error {
		values := json.NewEncoder(w)
		return errors.Join(values.Encode(e.head), values.Encode(s), values.Encode(b))
	})
}

func (s *Step) root() string {
	root := s.Dir
	for path := range s.Outputs {
		for !IsWithin(path, root) {
			if root == filepath.Dir(root) { // on another drive
				return ""
			}
			root = filepath.Dir(root)
		}
	}
	return root
}

// Remove deletes the file of a step. A file that stays does no harm, because newer steps take precedence.
func (r *Record) Remove(s *Step) {
	delete(r.steps, s.Name)
	if s.file != "" {
		r.removeFile(s.file)
	}
}

func (r *Record) removeFile(file string) {
	delete(r.entries, file)
	r.removeReleased(file)
	_ = os.Remove(r.path(file))
}
