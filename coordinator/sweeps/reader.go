package sweeps

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"consort/coordinator/command"
	"consort/coordinator/jobs"
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/ids"
	"consort/shared/meter"
	"consort/shared/prov"
	"consort/shared/script"
	"consort/shared/userapi"
	"consort/shared/usertext"
	"consort/shared/value"
)

const (
	maxProblems    = 20  // that one error names
	enoughProblems = 500 // after which nothing more is read
	maxKnownNames  = 50  // that a problem lists
)

// reader reads the names and values that a user has typed, and collects what is wrong with them.
type reader struct {
	definition *definition.Definition
	files      map[string]userapi.SweepFile // by their paths
	read       map[string]item              // the files that were read
	folders    map[string]filelist.List
	// resolveLink is jobs.Service.ResolveLink. Rows get their jobs later, when the caller's address is not known.
	resolveLink func(*definition.Input, string) string
	meter       *meter.Meter
	keyPortal   string // the portal that gives the keys in URLs, or ""

	notes         []string
	hasLostDigits bool

	stopped  error // a limit, after which nothing more is read
	problems []definition.Problem
	more     int // problems that did not fit
	found    int // all problems, also repeated ones
}

func (r *reader) add(place, text, why string) {
	r.addProblem(definition.Problem{Name: cmp.Or(place, "rows"), Value: usertext.Clip(text, 100), Why: why})
}

func (r *reader) note(text string) {
	if !slices.Contains(r.notes, text) {
		r.notes = append(r.notes, text)
	}
}

// noteLostDigits notes the first identifier that a spreadsheet seems to have rounded.
func (r *reader) noteLostDigits(place, text string) {
	if !r.hasLostDigits && len(text) < 30 && value.HasLostDigits(text) {
		r.hasLostDigits = true
		r.note(fmt.Sprintf("%s: %s %s", place, text, value.LostDigits))
	}
}

func (r *reader) addProblem(p definition.Problem) {
	switch {
	case slices.Contains(r.problems, p):
	case len(r.problems) < maxProblems:
		r.problems = append(r.problems, p)
	default:
		r.more++
	}
	if r.found++; r.found == enoughProblems {
		r.stop(r.invalid("and at least "))
	}
}

// take counts memory. After a limit, it reports false.
func (r *reader) take(bytes int) bool {
	if r.stopped == nil {
		r.stopped = r.meter.Take(bytes)
	}
	return r.stopped == nil
}

// stop ends the reading.
func (r *reader) stop(why error) { r.stopped = cmp.Or(r.stopped, why) }

// Estimates of memory in bytes, without texts.
const (
	rowMemory    = 300 // of a row of a request, in the plans and the indexes of a change
	oldRowMemory = 120 // of a row that the sweep has, in the next plan
	itemMemory   = 600 // of a fixed value or a file, in all its forms
)

func (r *reader) err() error {
	if r.stopped != nil || len(r.problems) == 0 {
		return r.stopped
	}
	return r.invalid("and ")
}

// invalid returns the error for the problems. The count of those that did not fit follows the given words.
func (r *reader) invalid(beforeCount string) error {
	problems := slices.Clone(r.problems)
	if r.more > 0 {
		problems = append(problems, definition.Problem{Name: "rows", Why: fmt.Sprint(beforeCount, r.more, " more problems")})
	}
	return &jobs.InvalidError{Problems: problems}
}

// name returns the declared name of a parameter, input or resource, or "" after a problem.
func (r *reader) name(place, typed string) string {
	if r.stopped != nil {
		return ""
	}
	d, name := r.definition, usertext.Trim(usertext.Clip(typed, jobs.MaxParameterSize))
	if p := d.Parameter(name); p != nil {
		return p.Name
	}
	if in := d.Input(name); in != nil {
		return in.Name
	}
	if kind := resourceKind(name); kind != nil {
		return kind.Field()
	}

	var known []string
	for _, p := range d.Parameters {
		known = append(known, p.Name)
	}
	for _, in := range d.Inputs {
		known = append(known, in.Name)
	}
	if len(known) > maxKnownNames {
		known = append(known[:maxKnownNames], "…")
	}
	known = append(known, definition.ResourcePrefix+"memory and other resources")
	if place == "" {
		place, name = usertext.Clip(cmp.Or(name, `""`), 100), ""
	}
	r.add(place, name, fmt.Sprintf("%s has no such parameter or input; available: %s", script.ShownNameOf(d), strings.Join(known, ", ")))
	return ""
}

// cell reads one value. An empty text is no value.
func (r *reader) cell(place, name, text string) item {
	if text == "" {
		return item{}
	}
	if p := r.definition.Parameter(name); p != nil && p.Multiplicity.Min > 1 {
		r.add(name, "", "needs several values in each job, so it cannot vary from row to row")
		return item{}
	}
	if items := r.items(place, name, []string{text}); len(items) > 0 {
		return items[0]
	}
	return item{}
}

// items reads the values of a parameter, input or resource, and returns them in their standard spelling.
func (r *reader) items(place, name string, texts []string) (items []item) {
	if !r.admit(place, name, texts) {
		return nil
	}
	if in := r.definition.Input(name); in != nil {
		for _, text := range texts {
			if text != "" {
				items = append(items, r.input(place, r.resolveLink(in, text)))
			}
		}
		return items
	}

	var problems []definition.Problem
	if kind := resourceKind(name); kind != nil {
		var asked definition.Resources
		given := map[string][]string{name: texts}
		asked, problems = r.definition.Resources(given)
		texts = []string{kind.Text(asked)}
		if len(problems) > 0 && !isSize(name) { // it can depend on another resource; the check of the row decides
			texts, problems = given[name], nil
		}
	} else {
		if len(texts) > 0 && r.definition.Parameter(name).Type == definition.Long {
			r.noteLostDigits(place, texts[0])
		}
		texts, problems = r.definition.CheckOne(r.definition.Parameter(name), texts)
	}
	for _, p := range problems {
		if p.Name == name {
			p.Name = place
		}
		r.addProblem(p)
	}
	return textItems(texts)
}

// admit reports whether texts are small enough to be read.
func (r *reader) admit(place, name string, texts []string) bool {
	bytes := 0
	for _, text := range texts {
		if bytes += len(text); len(text) > jobs.MaxParameterSize {
			r.stop(fmt.Errorf("%w: %s has a value of %d bytes; at most %d are allowed",
				command.ErrTooLarge, cmp.Or(place, name), len(text), jobs.MaxParameterSize))
		}
	}
	if len(texts) > 1 { // the callers count the cells of rows
		return r.take(3*bytes + len(texts)*itemMemory)
	}
	return r.stopped == nil
}

func (r *reader) input(place, text string) item {
	key, isFile := strings.CutPrefix(text, "@")
	if ref := definition.ParseReference(text); ref.Kind == definition.FromURL {
		it := item{Text: prov.PublicURL(ref.Ref), URL: ref.Ref}
		if it.Text != it.URL {
			it.KeyPortal = r.keyPortal
		}
		return it
	} else if !isFile {
		return item{Text: ref.Ref}
	}
	if it, isRead := r.read[key]; isRead {
		return it
	}

	if !r.take(itemMemory) {
		return item{}
	}
	f, isKnown := r.files[key]
	it := item{Text: path.Base(key), SHA256: f.SHA256, Size: f.Size, ContentType: usertext.Clip(f.ContentType, 255)}
	var err error
	switch {
	case !isKnown:
		err = fmt.Errorf("the request does not include this file")
	case f.SHA256 == "":
		it, err = r.folder(it.Text, f)
	default:
		err = checkFile(f)
	}
	if err != nil {
		r.add(place, text, err.Error())
	}
	if it.Path = key; r.read == nil {
		r.read = map[string]item{}
	}
	r.read[key] = it
	return it
}

func checkFile(f userapi.SweepFile) error {
	if !ids.ValidSHA256(f.SHA256) || f.Size < 0 || f.Size > jobs.MaxUploadSize {
		return fmt.Errorf("a file needs a SHA-256 and a size of at most %d TiB", jobs.MaxUploadSize>>40)
	}
	return nil
}

func (r *reader) folder(name string, folder userapi.SweepFile) (item, error) {
	if folder.Collection && r.definition.Reproduction == nil {
		return item{}, errors.New("a collection can be given as a list of files only by consort reproduce")
	}
	for below, f := range folder.Members {
		if !r.take(itemMemory + 4*(len(name)+len(below))) { // the JSON of the plan has the path, too
			return item{}, r.stopped
		}
		if err := checkFile(f); err != nil && !filelist.IsFolder(below) {
			return item{}, err
		}
	}
	list, err := folder.List(name)
	if err != nil {
		return item{}, err
	}

	it := item{Text: name, SHA256: list.Hash(), Size: list.Size(), IsFolder: true}
	if r.folders == nil {
		r.folders = map[string]filelist.List{}
	}
	r.folders[it.SHA256] = list
	return it, nil
}
