package cli

import (
	"fmt"

	"github.com/spf13/pflag"

	"consort/cmd/consort/cli/citation"
	"consort/shared/rocrate"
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
		citation.Complete(&c, dir, notef)
	}
	return c, nil
}
