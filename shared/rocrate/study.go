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

	"consort/shared/definition"
	"consort/shared/script"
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
	Subjects []Subject `json:"subjects,omitempty"` // in the author's order
	Citation Citation  `json:"citation,omitzero"`
	LeftOut  []string  `json:"leftOut,omitempty"`

	// PageSHA256 shows accidental edits of the page.
	PageSHA256 string `json:"pageSha256,omitempty"`

	sources map[string]*Source // by name@version
	lines   func(step int) (io.ReadCloser, error)
}

// Source is a definition that the crate has.
type Source struct {
	*definition.Bundle
	Folder script.Folder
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
	s.lines = func(step int) (io.ReadCloser, error) {
		return io.NopCloser(io.NewSectionReader(f, starts[step], starts[step+1]-starts[step])), nil
	}
	return s, nil
}

func newLines(r io.Reader) *bufio.Scanner {
	lines := bufio.NewScanner(r)
	lines.Buffer(make([]byte, 32<<10), maxLine)
	return lines
}

func decodeLine(lines *bufio.Scanner, into any) error {
	if !lines.Scan() && !errors.Is(lines.Err(), bufio.ErrTooLong) {
		return cmp.Or(lines.Err(), errors.New("a record is missing"))
	}
	line := lines.Bytes()
	if lines.Err() != nil || bytes.Count(line, []byte(",")) > study.MaxSteps && hasTooMany(line) {
		return errors.New("a record is too large")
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
			yield(nil, fmt.Errorf("%s has more jobs than its step, or is damaged", s.jobsFile(step)))
		}
	}
}

// Source returns the definition of name@version, or nil if it is left out.
func (s *Study) Source(ref string) *Source { return s.sources[ref] }

// AddSource gives a code its files, by their paths.
func (s *Study) AddSource(code *userapi.StudyCode, files map[string]definition.File) error {
	b, err := definition.FromSources(files)
	if err == nil && b.Digest != code.Digest {
		err = errors.New("its files do not have its digest")
	}
	source := &Source{Bundle: b}
	if err == nil {
		source.Folder, err = script.FolderOf(b)
	}
	if err != nil {
		return fmt.Errorf("the code %s: %w", code.Ref, err)
	}
	s.sources[code.Ref] = source
	return nil
}
