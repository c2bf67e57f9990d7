package history

import (
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"consort/shared/script"
)

// A file that gets a job's standard output through ">>" or a pipe is no output of the job. But its content shows which
// runs have printed it, and so does the record of where they have printed.

// Print describes the standard output of a job, unless that went to a terminal.
type Print struct {
	SHA256    string    `json:"sha256"`
	Size      int64     `json:"size"`
	FirstLine string    `json:"firstLine"` // its SHA-256, without the newline
	Ended     time.Time `json:"ended"`
	// IsTable means that Step.PrintedTo is in the project, and did not get the command's messages too.
	IsTable bool  `json:"isTable,omitempty"`
	End     int64 `json:"end,omitempty"` // the size of that file after the job
}

// PrintedFile returns the path of the file that has got the step's standard output, or "".
func (s *Step) PrintedFile() string {
	if s.PrintedTo == "" {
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
	byFile map[string][]*Step // by path, the oldest first
	piped  []*Step            // likewise
}

// Printers returns the runs whose standard output is no output.
func (r *Record) Printers() *Printers {
	p := &Printers{byFile: map[string][]*Step{}}
	for _, s := range r.Steps() {
		switch {
		case s.Printed.Size == 0 || s.Stdout != "" || s.IsForgotten:
		case s.PrintedTo == "":
			p.piped = append(p.piped, s)
		default:
			p.byFile[s.PrintedFile()] = append(p.byFile[s.PrintedFile()], s)
		}
	}
	return p
}

// Of returns the runs whose standard output a file may still hold, the oldest first.
func (p *Printers) Of(path string) []*Step {
	all := append(p.Until(path, time.Now()), p.foundIn(path)...)
	slices.SortFunc(all, compareSteps)
	return slices.Compact(all)
}

// Until returns the runs that have printed to a file before some time, and since the file was last begun again.
func (p *Printers) Until(path string, until time.Time) (steps []*Step) {
	var later *Step
	for _, s := range slices.Backward(p.byFile[path]) {
		if s.Started.After(until) {
			continue
		}
		if later != nil && later.PrintedAt < s.Printed.End {
			break
		}
		steps = append(steps, s)
		later = s
	}
	return steps
}

// foundIn returns the runs whose whole standard output is in a file. Of several runs with one text, the last one counts.
// What went into a pipe is searched only in a file that was last written during such a run, as with "tee -a".
func (p *Printers) foundIn(path string) []*Step {
	candidates := p.byFile[path]
	if len(candidates)+len(p.piped) == 0 {
		return nil
	}
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() {
		return nil
	}

	isNear := func(s *Step) bool { return IsWithin(path, s.Project) }
	mayHaveWritten := func(s *Step) bool { return isNear(s) && s.wasRunningAt(info.ModTime()) }
	if slices.ContainsFunc(p.piped, mayHaveWritten) {
		for _, s := range p.piped {
			isWholeFile := s.Printed.Size == info.Size() && s.wasRunningAt(info.ModTime())
			if isNear(s) && (script.IsDistinctive(s.Printed.Size) || isWholeFile) {
				candidates = append(slices.Clip(candidates), s)
			}
		}
		slices.SortFunc(candidates, compareSteps)
	}
	if len(candidates) == 0 {
		return nil
	}
	file, err := os.Open(path)
	if err != nil {
		return nil // an unreadable file has no lines
	}
	defer file.Close()
	return findPrints(io.NewSectionReader(file, 0, info.Size()), candidates)
}

// sparePrinters takes the runs out of a set whose results are still in a table.
func (r *Record) sparePrinters(unwanted map[*Step]bool) {
	tables := map[string]bool{}
	for s := range unwanted {
		if s.PrintedTo != "" {
			tables[s.PrintedFile()] = true
		}
	}
	if len(tables) == 0 {
		return
	}

	printers := r.Printers()
	for path := range tables {
		for _, s := range printers.Of(path) {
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
		s.Printed = Print{}
		if _, err := r.ForgetStdout(path); err != nil {
			return err
		}
	}
	return nil
}
