package history

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"time"

	"consort/shared/filelist"
	"consort/shared/script"
)

// A file that gets a job's standard output through ">>" or a pipe is no output of the job. But its content shows which
// runs have printed it.

// Print describes the standard output of a job, unless that went to a terminal.
type Print struct {
	SHA256    string    `json:"sha256"`
	Size      int64     `json:"size"`
	FirstLine string    `json:"firstLine"` // its SHA-256, without the newline
	Ended     time.Time `json:"ended"`
	// IsTable means that Step.PrintedTo collects results, and is no log.
	IsTable bool `json:"isTable,omitempty"`
}

// Table returns the path of the file in which the step's standard output was collected with other results, or "".
func (s *Step) Table() string {
	if !s.Printed.IsTable || s.Stdout != "" {
		return ""
	}
	return filepath.Join(s.Dir, s.PrintedTo)
}

// wasRunningAt allows for the programs of a pipe, which start a little earlier and end a little later.
func (s *Step) wasRunningAt(t time.Time) bool {
	const margin = 2 * time.Second
	return t.After(s.Started.Add(-margin)) && t.Before(s.Printed.Ended.Add(margin))
}

// Printers finds the runs whose standard output is in a file.
type Printers struct {
	byText  map[string]*Step   // the last run by Print.SHA256
	sizes   map[string][]int64 // by Print.FirstLine
	piped   []*Step
	isTable map[string]bool // by path
}

// Printers returns the runs whose standard output is no output.
func (r *Record) Printers() *Printers {
	p := &Printers{byText: map[string]*Step{}, sizes: map[string][]int64{}, isTable: map[string]bool{}}
	for _, s := range r.Steps() {
		text := s.Printed
		if text.Size == 0 || s.Stdout != "" || s.IsForgotten {
			continue
		}
		if s.Table() == "" && !script.IsDistinctive(text.Size) {
			continue
		}

		p.byText[text.SHA256] = s
		if !slices.Contains(p.sizes[text.FirstLine], text.Size) {
			p.sizes[text.FirstLine] = append(p.sizes[text.FirstLine], text.Size)
		}
		if s.PrintedTo == "" {
			p.piped = append(p.piped, s)
		} else if s.Table() != "" {
			p.isTable[s.Table()] = true
		}
	}
	return p
}

// Of returns the runs whose whole standard output is in a file. Of several runs with one text, the last one counts. The
// file is searched only if it is a table, or if it was last written while a job printed into a pipe, as with "tee -a".
// sha256 is the checksum of the file, or "".
func (p *Printers) Of(path, sha256 string) []*Step {
	const mostBytes = 64 << 20
	if s := p.byText[sha256]; s != nil {
		return []*Step{s}
	}
	if !p.isTable[path] && len(p.piped) == 0 {
		return nil
	}
	info, err := os.Stat(path)
	if err != nil || info.Size() > mostBytes {
		return nil
	}
	mayHaveWritten := func(s *Step) bool { return s.wasRunningAt(info.ModTime()) }
	if !p.isTable[path] && !slices.ContainsFunc(p.piped, mayHaveWritten) {
		return nil
	}

	text, _ := os.ReadFile(path) // an unreadable file has no lines
	var steps []*Step
	for len(text) > 0 {
		line, rest, _ := bytes.Cut(text, []byte("\n"))
		if s := p.atStart(text, line); s != nil {
			steps = append(steps, s)
			rest = text[s.Printed.Size:]
		}
		text = rest
	}
	return steps
}

// atStart returns the run with the longest standard output with which a text begins, or nil.
func (p *Printers) atStart(text, firstLine []byte) (longest *Step) {
	for _, size := range p.sizes[filelist.Hash(firstLine)] {
		if size > int64(len(text)) || longest != nil && size < longest.Printed.Size {
			continue
		}
		if s := p.byText[filelist.Hash(text[:size])]; s != nil {
			longest = s
		}
	}
	return longest
}

// sparePrinters takes the runs out of a set whose results are still in a table.
func (r *Record) sparePrinters(unwanted map[*Step]bool) {
	tables := map[string]bool{}
	for s := range unwanted {
		if s.Table() != "" {
			tables[s.Table()] = true
		}
	}
	if len(tables) == 0 {
		return
	}

	printers := r.Printers()
	for path := range tables {
		for _, s := range printers.Of(path, "") {
			delete(unwanted, s)
		}
	}
}

// ForgetStdout takes a file from the step whose standard output it was, because another command writes to it too.
func (r *Record) ForgetStdout(path string) (wasOutput bool, _ error) {
	s := r.last(path).Step
	if s == nil || s.Stdout == "" || filepath.Join(s.Dir, s.Stdout) != path {
		return false, nil
	}
	r.LoadInputs(s)
	s.Stdout = ""
	delete(s.Outputs, path)
	return true, r.Save(s)
}

// ForgetRemadeStdout is for "fit.py | tee table.txt" after "fit.py >table.txt". The file has become the user's own.
func (r *Record) ForgetRemadeStdout(piped *Step) error {
	for _, s := range r.Steps() {
		if s.Stdout == "" || s.Dir != piped.Dir || !slices.Equal(s.Words, piped.Words) {
			continue
		}
		path := filepath.Join(s.Dir, s.Stdout)
		info, err := os.Stat(path)
		if err != nil || info.ModTime().UnixNano() == r.last(path).Modified || !piped.wasRunningAt(info.ModTime()) {
			continue
		}
		if _, err := r.ForgetStdout(path); err != nil {
			return err
		}
	}
	return nil
}
