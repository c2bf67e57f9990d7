package history

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"consort/shared/atomicfile"
	"consort/shared/filelist"
)

// Each step has its own file, so parallel commands need no lock. The file has three JSON values: a head, the Step and
// its Inputs. A reader stops after the last one that it needs.

type head struct {
	Root string `json:"root"` // contains the step's directory and all outputs
}

// Open reads the steps that can have files at or below some paths; "" stands for all. Without a stateDir, nothing is
// read or saved. After an error, the record has the steps that could be read.
func Open(stateDir string, paths ...string) (*Record, error) {
	r := New()
	if stateDir == "" {
		return r, nil
	}
	r.dir = filepath.Join(stateDir, "history")
	entries, err := os.ReadDir(r.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return r, nil
	}

	overlaps := func(root string) bool {
		return slices.ContainsFunc(paths, func(p string) bool { return IsWithin(p, root) || IsWithin(root, p) })
	}
	for _, e := range entries {
		if filepath.Ext(e.Name()) == ".json" {
			err = errors.Join(err, r.readStep(filepath.Join(r.dir, e.Name()), overlaps))
		}
	}
	return r, err
}

func (r *Record) readStep(file string, isWanted func(root string) bool) error {
	return readFile(file, func(values *json.Decoder) error {
		var h head
		if err := values.Decode(&h); err != nil {
			return err
		}
		if !isWanted(h.Root) {
			r.abandoned = appendAbandoned(r.abandoned, file, h.Root)
			return nil
		}

		s := &Step{Outputs: map[string]Output{}}
		if err := values.Decode(s); err != nil {
			return err
		}
		r.Add(s)
		return nil
	})
}

// appendAbandoned adds the file of an old step whose directory is gone.
func appendAbandoned(files []string, file, root string) []string {
	const life = 400 * 24 * time.Hour
	if info, err := os.Stat(file); err != nil || time.Since(info.ModTime()) < life {
		return files
	}
	if _, err := os.Stat(root); !errors.Is(err, fs.ErrNotExist) {
		return files
	}
	return append(files, file)
}

func readFile(file string, read func(*json.Decoder) error) error {
	f, err := os.Open(file)
	if errors.Is(err, fs.ErrNotExist) { // another command has pruned it
		return nil
	}
	if err != nil {
		return err
	}
	defer f.Close()

	if err := read(json.NewDecoder(f)); err != nil {
		return fmt.Errorf("this machine's record of an earlier job is damaged; delete the file %s: %w", file, err)
	}
	return nil
}

func (r *Record) fileOf(s *Step) string {
	return filepath.Join(r.dir, filelist.Hash([]byte(s.Name))[:32]+".json")
}

// LoadInputs sets and returns the Inputs of a step.
func (r *Record) LoadInputs(s *Step) *Inputs {
	if s.Inputs != nil {
		return s.Inputs
	}
	s.Inputs = &Inputs{Files: map[string]Input{}}
	if s.Kind != Run {
		return s.Inputs
	}

	err := readFile(r.fileOf(s), func(values *json.Decoder) error {
		var skipped struct{}
		return errors.Join(values.Decode(&skipped), values.Decode(&skipped), values.Decode(s.Inputs))
	})
	if err != nil {
		s.Inputs.Unobserved = err.Error()
		s.Inputs.IsWhole = false
	}
	return s.Inputs
}

// Save adds a step, and writes it to the disk.
func (r *Record) Save(s *Step) error {
	r.Add(s)
	if r.dir == "" {
		return nil
	}
	if err := os.MkdirAll(r.dir, 0o700); err != nil {
		return err
	}

	inputs := r.LoadInputs(s)
	return atomicfile.WriteWith(r.fileOf(s), 0o600, func(w io.Writer) error {
		values := json.NewEncoder(w)
		return errors.Join(values.Encode(head{s.root()}), values.Encode(s), values.Encode(inputs))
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
	if r.dir != "" {
		_ = os.Remove(r.fileOf(s))
	}
}

// Prune removes the steps of a directory whose files have all been replaced. The newest ones stay, because the user may
// have copied their files, and so do the runs from which a current file descends.
func (r *Record) Prune(dir string) {
	const mostSteps, mostFiles = 100, 20_000
	var steps, files int
	unwanted := map[*Step]bool{}
	isRepeated := map[string]bool{}
	for _, s := range slices.Backward(r.Steps()) {
		if s.Dir != dir || !s.IsDelivered {
			continue
		}
		key := s.Key()
		isLastRun := !isRepeated[key] && (s.AtSite != "" || r.isRewritten(s))
		isRepeated[key] = isRepeated[key] || !s.HasFailed
		if isLastRun || len(r.Current(s)) > 0 {
			continue
		}

		steps++
		files += len(s.Outputs)
		if steps > mostSteps || files > mostFiles {
			unwanted[s] = true
		}
	}

	r.spareOrigins(unwanted)
	for s := range unwanted {
		r.Remove(s)
	}

	for _, file := range r.abandoned {
		_ = os.Remove(file) // or the next command does it
	}
}

// isRewritten reports whether another script has replaced an output of a run, and so may depend on that run.
func (r *Record) isRewritten(s *Step) bool {
	for path := range s.Outputs {
		if s.Kind == Run && (s.Main == "" || r.byPath[path].Step.Main != s.Main) {
			return true
		}
	}
	return false
}
