package rocrate

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"

	"consort/shared/study"
	"consort/shared/userapi"
)

// StudyFormat is the newest version of the crate of a study. A change of the paths, or of the facts in the metadata, needs
// a new format. Format 1 is only read, because release 822ee551 compares its page and its prose byte by byte.
const StudyFormat = projectsFormat

// Limits of one line of JSON. Its values need more memory than their text.
const (
	maxLine      = 128 << 20
	maxStudyLine = 16 << 20
	maxItems     = 700_000 // in all its lists
	maxMembers   = 5 * maxItems
)

// Study is the content of the crate of all jobs behind a result. Its exported fields are the file studyFile.
type Study struct {
	Format int `json:"format"`
	userapi.Study
	Subjects []Subject      `json:"subjects,omitempty"` // in the author's order
	Citation Citation       `json:"citation,omitzero"`
	Withheld []WithheldFile `json:"withheld,omitempty"`
	LeftOut  []string       `json:"leftOut,omitempty"`

	// PageSHA256 shows accidental edits of the page.
	PageSHA256 string `json:"pageSha256,omitempty"`

	// Secrets has the jobs that their sites have searched, by id, if the query has asked for them. No crate stores it.
	Secrets map[string]userapi.JobSecrets `json:"-"`

	sources map[string]*Source // by name@version
	lines   func(step int) (io.ReadCloser, error)
}

// WithheldFile is a file that a script has read or may have read, and that the author has left out.
type WithheldFile struct {
	Code string `json:"code"` // name@version
	Path string `json:"path"` // as in folder.list; empty for all those that are not named here
}

// FromServer reads what userapi.Client.StudyJobs has written. The Study uses the file until its end.
func FromServer(f io.ReaderAt) (*Study, error) {
	s := &Study{sources: map[string]*Source{}}
	lines := newLines(io.NewSectionReader(f, 0, 1<<62))
	if err := decodeLine(lines, &s.Study); err != nil {
		return nil, err
	}
	s.Format = StudyFormat

	at := int64(len(lines.Bytes()) + 1)
	starts := []int64{at}
	for _, step := range s.Steps {
		for range step.Jobs {
			if !lines.Scan() {
				return nil, cmp.Or(lines.Err(), io.ErrUnexpectedEOF)
			}
			at += int64(len(lines.Bytes()) + 1)
		}
		starts = append(starts, at)
	}
	s.useLines(f, starts)

	s.Secrets = map[string]userapi.JobSecrets{}
	for lines.Scan() {
		var job userapi.JobSecrets
		if err := json.Unmarshal(lines.Bytes(), &job); err != nil {
			return nil, err
		}
		s.Secrets[job.Job] = job
	}
	return s, lines.Err()
}

// useLines takes the records from a file. starts has the offset of each step, and of the end.
func (s *Study) useLines(f io.ReaderAt, starts []int64) {
	s.lines = func(step int) (io.ReadCloser, error) {
		return io.NopCloser(io.NewSectionReader(f, starts[step], starts[step+1]-starts[step])), nil
	}
}

func newLines(r io.Reader) *bufio.Scanner {
	lines := bufio.NewScanner(r)
	lines.Buffer(make([]byte, 32<<10), maxLine)
	return lines
}

func decodeLine(lines *bufio.Scanner, into any) error {
	if !lines.Scan() && !errors.Is(lines.Err(), bufio.ErrTooLong) {
		return cmp.Or(lines.Err(), errors.New("the file ends too early: a line is missing"))
	}
	line := lines.Bytes()
	if lines.Err() != nil || bytes.Count(line, []byte(",")) > study.MaxSteps && hasTooMany(line) {
		return errors.New("a line of the file is too large")
	}
	return json.Unmarshal(line, into)
}

// hasTooMany counts the items of lists and objects. Those of the record itself, such as steps and inputs, are large.
func hasTooMany(line []byte) bool {
	var open []byte
	counts, own, isText := map[byte]int{}, 0, false
	for i := 0; i < len(line); i++ {
		switch c := line[i]; {
		case c == '\\':
			i++
		case c == '"':
			isText = !isText
		case isText:
		case c == '[' || c == '{':
			if open = append(open, c); len(open) == 2 && bytes.HasSuffix(line[:i], []byte(`"addresses":`)) {
				open[1] = 'a'
			}
		case len(open) == 0:
		case c == ']' || c == '}':
			open = open[:len(open)-1]
		case c == ',':
			if counts[open[len(open)-1]]++; len(open) == 2 && open[1] != 'a' {
				own++
			}
		}
		if len(open) > 20 || own > 4*study.MaxSteps {
			return true
		}
	}
	return counts['[']+counts['a'] > maxItems || counts['{'] > maxMembers
}

// Jobs yields the records of a step.
func (s *Study) Jobs(step int) iter.Seq2[*userapi.JobRecord, error] {
	return func(yield func(*userapi.JobRecord, error) bool) {
		f, err := s.lines(step)
		if err != nil {
			yield(nil, err)
			return
		}
		defer f.Close()
		lines, before := newLines(f), new(userapi.JobRecord)
		var groups study.ReadGroups
		for n := range s.Steps[step].Jobs {
			j := new(userapi.JobRecord)
			err := decodeLine(lines, j)
			if err == nil {
				err = j.TakeInputs(before)
			}
			if err == nil {
				err = groups.Complete(j)
			}
			if err != nil {
				yield(nil, fmt.Errorf("line %d of %s: %w", n+1, s.jobsFile(step), err))
				return
			}
			if before = j; !yield(j, nil) {
				return
			}
		}
		if lines.Scan() || lines.Err() != nil {
			yield(nil, fmt.Errorf("the file %s has more jobs than its step declares, or is damaged", s.jobsFile(step)))
		}
	}
}
