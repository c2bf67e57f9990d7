package crate

import (
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"slices"
	"strings"

	"consort/cmd/consort/cli/leaks"
	"consort/cmd/consort/cli/reproduce"
	"consort/shared/config"
	"consort/shared/definition"
	"consort/shared/rocrate"
	"consort/shared/study"
	"consort/shared/userkey"
)

// Review is what an export finds when it reads its own crate.
type Review struct {
	isPartial bool // a preview has skipped files, which can be archives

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

// HasSecrets reports whether the crate seems to contain one.
func (r *Review) HasSecrets() bool {
	return slices.ContainsFunc(r.Leaks, func(leak Leak) bool { return leak.IsSecret })
}

// HasDoubts reports whether the crate may publish more than its author expects.
func (e *Export) HasDoubts(review *Review) bool {
	r := &e.Report
	doubts := slices.Concat(r.UnknownToShow, r.UnknownSteps, r.Named, r.Unmatched, r.OwnPackages, r.Copies, r.Staying, r.Repositories)
	mayBeExcluded := func(leak Leak) bool { return !leak.IsSecret && !leak.IsHome() && e.Without != nil }
	return len(doubts) > 0 || review.isPartial && e.Without != nil || slices.ContainsFunc(review.Leaks, mayBeExcluded)
}

// Review opens the crate that Write has written into a file, as a reader would.
func (e *Export) Review(ctx context.Context, file string) (*Review, error) {
	return e.review(ctx, file, nil)
}

// Preview is Review before Write. It leaves out what is large or slow to get.
func (e *Export) Preview(ctx context.Context) (*Review, error) {
	const mostOfFile, mostInAll = 10e6, 200e6

	var size int64
	var small []*entry
	skipped := set{}
	names := set{}
	for _, en := range e.chosen {
		isRemote := en.Stays || en.Input != nil && en.Input.URL != ""
		isSmall := en.Size <= mostOfFile && size <= mostInAll
		if en.Kind == rocrate.OfSource || isSmall && !isRemote && en.isSearched() {
			size += en.Size
			small = append(small, en)
			continue
		}

		skipped[en.SHA256] = true
		if en.isSearched() {
			names[en.shown()] = true
		}
	}

	crate, err := e.Files.Write(func(to io.Writer) error { return e.write(ctx, to, small) })
	if err != nil {
		return nil, err
	}
	defer crate.Close()

	sayNames(e.Warnf, "Remote files, files over "+config.Size(mostOfFile).Decimal()+", and everything beyond "+
		"the first "+config.Size(mostInAll).Decimal()+" are searched for secrets only when the crate is "+
		"written to a file", names.sorted())
	found, err := e.review(ctx, crate.Name(), skipped)
	if found != nil {
		found.isPartial = len(names) > 0
	}
	return found, err
}

// isSearched is false for the packages of channels, which are public already.
func (en *entry) isSearched() bool { return en.Kind != rocrate.OfPackage || en.isOwnPackage() }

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

	trial := &reproduce.Run{Crate: crate, Files: new(reproduce.Files), As: definition.Reproduction{Key: userkey.Placeholder}, Promised: skipped}
	if err := trial.Plan(ctx); err != nil {
		return found, err
	}
	for i, step := range trial.Steps {
		for _, text := range step.Obstacles {
			found.Obstacles = append(found.Obstacles, fmt.Sprintf("step %d, the %s: %s", i+1, step.Title, text))
		}
	}
	contents := e.contents()
	for _, name := range e.namesWhere(func(en *entry) bool { return en.isOwnPackage() && !contents[en.SHA256] }) {
		found.Obstacles = append(found.Obstacles, "the package "+name+" is missing, and no channel has it; "+
			"add --with "+name)
	}
	return found, nil
}

const valueOfSecret = "the value of the secret "

// prepareScanner tells the scanner what the study knows to be private. It also gets the secrets that sites have searched
// for, because it looks into archives and into the outputs of later steps.
func (e *Export) prepareScanner() {
	e.noteEditedOutputs()
	e.Scanner.Variables = slices.Sorted(maps.Keys(e.unsearched))
	for _, name := range e.Scanner.Variables {
		e.Scanner.Known[valueOfSecret+name] = os.Getenv(name)
		if e.unsearched[name] && os.Getenv(name) == "" {
			e.Warnf("Warning: a job used the secret %s. Set that environment variable, so that the results can be "+
				"searched for its value.", name)
		}
	}

	isExcluded := set{} // an archive has its own top directory, so the last part of a path is enough
	for _, en := range e.entries {
		if en.isExcluded() && en.SHA256 != "" {
			isExcluded[path.Base(en.Name)] = true
		}
	}
	e.Scanner.Excludes = func(member string) bool { return isExcluded[path.Base(member)] || e.patterns.excludes(named(member)) }
}

// noteEditedOutputs adds the secrets of the jobs whose outputs the author has edited. The crate lacks these jobs.
func (e *Export) noteEditedOutputs() {
	for _, en := range e.chosen {
		if en.project == nil {
			continue
		}
		for _, p := range en.paths {
			if made, isOutput := e.Record.At(e.local(p)); isOutput && made.SHA256 != en.SHA256 {
				for _, variable := range made.Step.Values("secret") {
					e.unsearched[variable] = true
				}
			}
		}
	}
}

// searchLeaks reads every file of a crate. The records and the page repeat commands and names, so a value that was found
// before is not reported for them again.
func (e *Export) searchLeaks(ctx context.Context, crate *rocrate.Archive) (all []Leak, _ error) {
	values := set{}
	isDone := set{}
	search := func(place, where string, isRecord bool) error {
		if !crate.HasPlace(place) { // a preview has skipped it
			return nil
		}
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

	for _, en := range e.chosen {
		key := path.Base(en.Name) + en.SHA256
		if !en.isSearched() || isDone[key] {
			continue
		}
		isDone[key] = true

		where := en.shown()
		describesCode := en.Kind == rocrate.OfSource && !strings.HasPrefix(en.Path, definition.SourceDir)
		if describesCode {
			where = en.Place
		}
		if secret := e.secretIn[en.SHA256]; secret != "" {
			all = append(all, NewLeak(where, leaks.Finding{What: valueOfSecret + secret, IsSecret: true}))
		}
		if err := search(en.Place, where, describesCode && en.Path == definition.MainFile); err != nil {
			return all, err
		}
	}

	for _, en := range e.entries { // the records have the returned values, even without their file
		if secret := e.secretIn[en.SHA256]; secret != "" && en.hasValues && !en.goesIn() && !en.isPrivate() {
			all = append(all, NewLeak("the values from "+en.shown(), leaks.Finding{What: valueOfSecret + secret, IsSecret: true}))
		}
	}

	for _, place := range crate.Documents() {
		if err := search(place, place, true); err != nil {
			return all, err
		}
	}
	return all, nil
}
