package jobs

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/shared/definition"
)

// This file has the one rule for "the same job", which REUSE and a sweep that is submitted again both ask.

// work is what a job gives its code, apart from resources and settings.
type work struct {
	parameters []*command.Parameter // without defaults
	inputs     []*command.Input     // in the order of the lease
}

// isSameWork reports whether the code of d would find the same working folder, arguments and $CONSORT_INPUTS. Where
// that cannot be known, it reports false. Values are compared as text, because the code gets text.
func isSameWork(d *definition.Definition, a, b work) bool {
	return maps.EqualFunc(a.values(d), b.values(d), slices.Equal) && slices.Equal(a.files(d), b.files(d))
}

// values returns the values of all parameters, including defaults.
func (w work) values(d *definition.Definition) map[string][]string {
	defaults, _ := d.CheckStored(nil, false)
	values := defaults.Map()
	for _, p := range w.parameters {
		values[p.Name] = p.Values
	}
	return values
}

// foundFile is what a code can learn about one file or folder of its inputs.
type foundFile struct {
	input    string
	content  string // its SHA-256; while that is unknown, where it will come from
	isFolder bool
	name     string // empty if the code cannot see it
}

// files returns the inputs in an order that is the same for all requests that give the code the same.
func (w work) files(d *definition.Definition) (files []foundFile) {
	var largeValues []foundFile
	for _, in := range w.inputs {
		f := foundFile{input: in.Name, content: cmp.Or(in.Sha256, in.Url, exactReference(in).Ref), isFolder: in.Folder != nil}
		if isLargeValues(in) {
			largeValues = append(largeValues, f)
			continue
		}
		f.name = foundName(d, in, len(files))
		files = append(files, f)
	}

	// The files of one input keep their order. Those of different inputs need it only if they can want the same path.
	if !slices.ContainsFunc(files, func(f foundFile) bool { return d.Input(f.input).InWorkFolder() }) {
		area := func(f foundFile) string {
			file := d.Input(f.input).File + "/"
			return file[:strings.IndexAny(file, "/.")]
		}
		slices.SortStableFunc(files, func(a, b foundFile) int { return cmp.Compare(area(a), area(b)) })
	}
	return append(files, largeValues...)
}

// foundName returns what the code learns of the name of the file with a number in the lease.
func foundName(d *definition.Definition, in *command.Input, number int) string {
	switch {
	case d.Format < 2:
		return d.Input(in.Name).NumberedPath(in.FileName, number)
	case in.Source == command.Input_URL: // its server chooses the name, which only the site learns
		return in.Url
	}
	return in.FileName
}

// Same reports whether two requests of p for a code are the same job. Both may be incomplete. A request that would be
// refused is like no other.
func (s *Service) Same(ctx context.Context, p auth.Principal, d *definition.Definition, a, b Request) (bool, error) {
	var works []work
	for _, r := range []Request{a, b} {
		c, err := s.check(ctx, p, d, r, false)
		if errors.Is(err, command.ErrInvalid) || errors.Is(err, command.ErrTooLarge) || errors.Is(err, command.ErrNotFound) {
			return false, nil
		}
		if err != nil {
			return false, err
		}
		works = append(works, work{c.parameters, c.inputs})
	}
	return isSameWork(d, works[0], works[1]), nil
}
