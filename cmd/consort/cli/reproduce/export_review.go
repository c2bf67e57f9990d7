package reproduce

import (
	"context"
	"fmt"
	"io"
	"os"
	"path"
	"strings"

	"consort/cmd/consort/cli/leaks"
	"consort/shared/config"
	"consort/shared/definition"
	"consort/shared/packages"
	"consort/shared/rocrate"
	"consort/shared/study"
	"consort/shared/userkey"
)

// Review is what an export finds when it reads its own crate.
type Review struct {
	Leaks     []Leak   `json:"findings,omitempty"`
	Obstacles []string `json:"obstacles,omitempty"` // why steps cannot run, at any site
}

// Leak is something in a crate that its author may not want to publish.
type Leak struct {
	leaks.Finding `json:"-"`

	Where    string `json:"where"`
	Text     string `json:"what"`
	IsSecret bool   `json:"secret"`
}

// NewLeak describes a finding without its value.
func NewLeak(where string, f leaks.Finding) Leak {
	return Leak{Finding: f, Where: study.WithoutKeys(where), Text: f.String(), IsSecret: f.IsSecret}
}

// Review opens the crate that Write has written into a file, as a reader would.
func (e *Export) Review(ctx context.Context, file string) (*Review, error) {
	return e.review(ctx, file, nil)
}

// Preview is Review before Write. It leaves out what is large or slow to get.
func (e *Export) Preview(ctx context.Context) (*Review, error) {
	const mostOfFile, mostInAll = 10e6, 200e6

	var size int64
	skipped := set{}
	names := set{}
	isSkipped := func(item rocrate.Item) bool {
		isRemote := item.Stays || item.Input != nil && item.Input.URL != ""
		isSmall := item.Size <= mostOfFile && size <= mostInAll
		if item.Kind == rocrate.OfSource || isSmall && !isRemote && e.isSearched(item) {
			size += item.Size
			return false
		}

		skipped[item.SHA256] = true
		if e.isSearched(item) {
			names[item.Name] = true
		}
		return true
	}

	crate, err := e.Files.write(func(to io.Writer) error { return e.write(ctx, e.study.NewWriter(to), isSkipped) })
	if err != nil {
		return nil, err
	}
	defer crate.Close()

	sayNames(e.Warnf, "Remote files, files over "+config.Size(mostOfFile).Decimal()+", and everything beyond "+
		"the first "+config.Size(mostInAll).Decimal()+" are searched for secrets only when the crate is "+
		"written to a file", names)
	return e.review(ctx, crate.Name(), skipped)
}

// isSearched is false for the packages of channels, which are public already.
func (e *Export) isSearched(item rocrate.Item) bool {
	return item.Kind != rocrate.OfPackage || item.Package.Channel == packages.LocalChannel
}

func (e *Export) review(ctx context.Context, file string, skipped set) (*Review, error) {
	crate, err := rocrate.Open(file)
	if err != nil {
		return nil, err
	}
	defer crate.Close()

	found := new(Review)
	found.Leaks, err = e.searchLeaks(ctx, crate)
	if err != nil {
		return found, err
	}
	if _, err := crate.Check(ctx); err != nil {
		return found, fmt.Errorf("the crate is not consistent: %w", err)
	}

	trial := &Run{Crate: crate, Files: new(Files), As: definition.Reproduction{Key: userkey.Placeholder}, promised: skipped}
	if err := trial.Plan(ctx); err != nil {
		return found, err
	}
	for i, step := range trial.Steps {
		for _, text := range step.Obstacles {
			found.Obstacles = append(found.Obstacles, fmt.Sprintf("step %d, the %s: %s", i+1, step.Title, text))
		}
	}
	for _, name := range e.ownPackages.sorted() {
		found.Obstacles = append(found.Obstacles, "the package "+name+" is missing, and no channel has it; "+
			"add --with "+name)
	}
	return found, nil
}

// prepareScanner tells the scanner what the study knows to be private.
func (e *Export) prepareScanner() error {
	variables := set{}
	for _, p := range e.projects {
		for _, name := range p.script.Secrets {
			variables[name] = true
			e.Scanner.Known["the value of the secret "+name] = os.Getenv(name)
		}
	}

	e.Scanner.Variables = variables.sorted()
	for _, name := range e.Scanner.Variables {
		if os.Getenv(name) == "" {
			e.Warnf("Warning: a job used the secret %s. Set that environment variable, so that the results can be "+
				"searched for its value.", name)
		}
	}
	e.Scanner.Excludes = func(member string) bool { return e.patterns.excludes(member) || e.hasExcludedName(member) }
	return nil
}

// searchLeaks reads every file of a crate. The records and the page repeat commands and names, so a value that was found
// before is not reported for them again.
func (e *Export) searchLeaks(ctx context.Context, crate *rocrate.Archive) (all []Leak, _ error) {
	values := set{}
	isDone := set{}
	search := func(place, where string, isRecord bool) error {
		f, err := crate.OpenPlace(place)
		if err != nil {
			return err
		}
		defer f.Close()

		findings, err := e.Scanner.Scan(where, f)
		for _, finding := range findings {
			if !isRecord || !values[finding.Value] {
				all = append(all, NewLeak(where, finding))
			}
			values[finding.Value] = true
		}
		if err != nil {
			return err
		}
		return ctx.Err()
	}

	for _, code := range crate.Codes {
		findings, _ := e.Scanner.Scan("", strings.NewReader(code.Command)) // reading a string cannot fail
		for _, finding := range findings {
			finding.Line = 0
			values[finding.Value] = true
			all = append(all, NewLeak("the command line of "+study.CodeName(code.Ref), finding))
		}
	}

	err := e.choose(func(item rocrate.Item, _ string) error {
		key := path.Base(item.Name) + item.SHA256
		if !crate.HasPlace(item.Place) || !e.isSearched(item) || isDone[key] {
			return nil
		}

		isDone[key] = true
		if item.Kind == rocrate.OfSource && !strings.HasPrefix(item.Path, definition.SourceDir) {
			return search(item.Place, item.Place, item.Path == definition.MainFile)
		}
		return search(item.Place, item.Name, false)
	})

	for _, place := range crate.Documents() {
		if err == nil {
			err = search(place, place, true)
		}
	}
	return all, err
}
