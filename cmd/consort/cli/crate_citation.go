package cli

import (
	"fmt"
	"path/filepath"
	"strings"

	"github.com/spf13/pflag"

	"consort/cmd/consort/cli/citation"
	"consort/cmd/consort/cli/project"
	"consort/shared/delivery"
	"consort/shared/rocrate"
	"consort/shared/study"
)

// citationFlags override what the project's CITATION.cff states.
type citationFlags struct {
	title             string
	authors, licences []string
}

func (f *citationFlags) add(flags *pflag.FlagSet) {
	flags.StringVar(&f.title, "title", "", "`title` of the crate (default: from CITATION.cff)")
	flags.StringArrayVar(&f.authors, "author", nil, "`name` of an author; repeatable (default: from CITATION.cff)")
	flags.StringArrayVar(&f.licences, "license", nil, "SPDX `identifier` or URL of the licence (default: from CITATION.cff)")
}

// read fails only for a bad flag. Mistakes in the CITATION.cff in dir, or above it in the project, are warnings.
func (f *citationFlags) read(dir string, notef func(string, ...any)) (rocrate.Citation, error) {
	c := rocrate.Citation{Title: citation.OneLine(f.title), Licences: f.licences}
	for _, text := range f.authors {
		author, err := citation.ParseAuthor(text)
		if err != nil {
			return c, fmt.Errorf("--author %q: %w", text, err)
		}
		c.Authors = append(c.Authors, author)
	}
	for _, text := range f.licences {
		if err := citation.CheckLicence(text); err != nil {
			return c, fmt.Errorf("--license %q: %w", text, err)
		}
	}

	if c.Title == "" || c.Authors == nil || c.Licences == nil {
		completeCitation(&c, dir, notef)
	}
	return c, nil
}

// completeCitation fills the empty fields from the project's CITATION.cff, and says so.
func completeCitation(c *rocrate.Citation, dir string, notef func(string, ...any)) {
	if absolute, err := filepath.Abs(dir); err == nil {
		dir = delivery.WithoutLinks(absolute)
	}
	file := citation.Find(dir, project.Of(dir))
	if file == "" {
		return
	}

	stated, problems := citation.Read(file)
	file, _ = filepath.Rel(dir, file) // the search has begun at dir
	for _, problem := range problems {
		notef("Warning: part of %s was ignored: %s", file, problem)
	}

	var taken []string
	if c.Title == "" && stated.Title != "" {
		c.Title = stated.Title
		taken = append(taken, fmt.Sprintf("the title %q", c.Title))
	}
	if c.Authors == nil && stated.Authors != nil {
		c.Authors = stated.Authors
		taken = append(taken, study.Count(len(c.Authors), "author"))
	}
	if c.Licences == nil && stated.Licences != nil {
		c.Licences = stated.Licences
		taken = append(taken, "the licence "+strings.Join(c.Licences, " or "))
	}
	if taken != nil {
		notef("Taken from %s: %s.", file, study.InWords(taken))
	}
}
