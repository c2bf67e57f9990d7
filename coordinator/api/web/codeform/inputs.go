package codeform

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
	"consort/coordinator/command"
	"consort/coordinator/content"
	"consort/coordinator/jobs"
	"consort/shared/definition"
	"consort/shared/userapi"
)

// Choices of NAME.from, besides the sources of definitions.
const (
	fromKept  = "keep"
	fromNone  = "none"  // no file, or the default one
	fromSweep = "sweep" // one job for each row of a sweep
)

var sourceTitles = map[definition.Source]string{
	definition.FromUpload: "Upload a file", definition.FromURL: "From a URL", definition.FromJob: "Result of an earlier job",
	definition.FromID: "By its identifier",
}

// inputAnswer has the files that a user gave for an input.
type inputAnswer struct {
	from    string // the chosen source; "" if the input can have several files: then all count
	kept    []keptFile
	uploads []jobs.Upload
	unsent  []string                       // names of files that the user has chosen, but that are not sent yet
	texts   map[definition.Source][]string // references by their source

	editor *editor   // nil if the input has no text box
	edited *keptFile // its text as a file, if it is the chosen source and not empty

	sweep string // sweep:NAME/RESULT
	each  bool   // each file gets a job, although the input can have several

	search       string // for results of earlier jobs
	hasNewSearch bool   // the list of results in the form is that of another search
}

// keptFile is a file that the form has already: an upload, or a file of an earlier job.
type keptFile struct {
	value     string // of the field: a reference, or an encrypted upload
	label     string
	reference string       // "" for an upload
	upload    *jobs.Upload // nil for a reference
}

// keptUpload is an upload as the form keeps it.
type keptUpload struct {
	jobs.Upload
	Stored time.Time
}

// keepUploads is how long an uploaded file can be used without a job. It is shorter than the time after which unused
// files are removed.
const keepUploads = 45 * time.Minute

// readInput reads the fields of an input.
func (f *codeForm) readInput(a *answers, in *definition.Input, form *request.Form) *inputAnswer {
	answer := &inputAnswer{
		from: last(form.TakeAll(in.Name + ".from")), unsent: nonEmpty(form.TakeAll(in.Name + ".file")),
		texts: map[definition.Source][]string{},
	}
	answer.sweep, answer.each = last(form.TakeAll(in.Name+".sweep")), form.TakeAll(in.Name+".vary") != nil
	answer.search = strings.TrimSpace(last(form.TakeAll(in.Name + ".search")))
	answer.hasNewSearch = answer.search != last(form.TakeAll(in.Name+".searched"))
	for _, value := range form.TakeAll(in.Name + ".keep") {
		kept, ok := f.readKept(in, value)
		if !ok {
			a.problems = append(a.problems, definition.Problem{
				Name: in.Name, Why: "the uploaded file has expired; choose it again",
			})
			continue
		}
		answer.kept = append(answer.kept, kept)
	}
	f.readReferences(answer, in, form)
	for _, u := range form.Files {
		if strings.EqualFold(u.Name, in.Name) {
			answer.uploads = append(answer.uploads, u)
		}
	}
	isFirst, hasUpload := answer.from == "", len(answer.uploads) > 0
	if in.Multiplicity.Many() {
		answer.from = ""
	} else if answer.from == "" {
		answer.from = answer.source(in)
	}
	f.keepUploads(answer, in)
	if in.Edit {
		f.readEditor(a, answer, in, form, isFirst, hasUpload && answer.from == fromKept)
	}
	return answer
}

// readReferences reads references: typed, chosen from the list, and those that the address or an earlier job fills in.
func (f *codeForm) readReferences(answer *inputAnswer, in *definition.Input, form *request.Form) {
	add := func(kind definition.Source, texts ...string) {
		answer.texts[kind] = append(answer.texts[kind], texts...)
	}
	for _, text := range lines(strings.Join(form.TakeAll(in.Name+".url"), "\n")) {
		if !strings.Contains(text, "://") {
			text = "https://" + text
		}
		add(definition.FromURL, text)
	}
	add(definition.FromID, lines(strings.Join(form.TakeAll(in.Name+".id"), "\n"))...)
	typed := lines(strings.Join(form.TakeAll(in.Name+".ref"), "\n"))
	add(definition.FromJob, typed...)
	if chosen := nonEmpty(form.TakeAll(in.Name + ".job")); in.Multiplicity.Many() || len(typed) == 0 {
		add(definition.FromJob, chosen...)
	}

	for _, text := range nonEmpty(form.TakeAll(in.Name)) {
		if label := f.earlierLabel(in.Name, text); label != "" {
			answer.kept = append(answer.kept, keptFile{value: text, label: label, reference: text})
			continue
		}
		text = f.Jobs.ResolveLink(f.ctx, f.user, in, text)
		kind := in.ParseReference(text).Kind
		if kind == definition.FromID && !in.Takes(kind) { // the form has no field for it
			kind = definition.FromJob
		}
		add(kind, text)
	}
}

// source returns the source of the only file, for a form that does not name one.
func (answer *inputAnswer) source(in *definition.Input) string {
	switch {
	case len(answer.uploads)+len(answer.unsent) > 0:
		return string(definition.FromUpload)
	case len(answer.kept) > 0:
		return fromKept
	case answer.sweep != "":
		return fromSweep
	}
	for _, kind := range definition.Sources {
		if len(answer.texts[kind]) > 0 {
			return string(kind)
		}
	}
	for _, kind := range definition.Sources {
		if in.Required && in.Takes(kind) {
			return string(kind)
		}
	}
	return fromNone
}

// keepUploads encrypts references to the files that were just uploaded, so that they need not be sent again if another value is wrong.
func (f *codeForm) keepUploads(answer *inputAnswer, in *definition.Input) {
	if answer.from != "" && answer.from != string(definition.FromUpload) {
		answer.uploads = nil // the user chose another source after choosing a file
	}
	if len(answer.uploads) > 0 && answer.from != "" {
		answer.kept, answer.from = nil, fromKept
	}
	for _, u := range answer.uploads {
		u.Name = in.Name
		answer.kept = append(answer.kept, keptFile{
			value: f.encrypt(in.Name, keptUpload{u, time.Now()}), label: fileLabel(u.FileName, u.Content.Size), upload: &u,
		})
	}
	answer.uploads = nil
}

// readKept reads a file that the form has already. Uploads are encrypted, because a SHA-256 alone would give access to any
// file.
func (f *codeForm) readKept(in *definition.Input, value string) (keptFile, bool) {
	if label := f.earlierLabel(in.Name, value); label != "" {
		return keptFile{value: value, label: label, reference: value}, true
	}
	if definition.ParseReference(value).Kind == definition.FromJob { // the earlier job was deleted meanwhile
		return keptFile{value: value, label: value, reference: value}, true
	}
	var kept keptUpload
	if f.decrypt(in.Name, value, &kept) != nil || time.Since(kept.Stored) > keepUploads {
		return keptFile{}, false
	}
	if _, err := f.Handlers.Files.Stat(kept.Content.SHA256); content.IsUnreadable(err) {
		return keptFile{}, false
	}
	return keptFile{
		value: value, label: fileLabel(kept.FileName, kept.Content.Size), upload: &kept.Upload,
	}, true
}

// chosen returns the files that count: references and uploads.
func (answer *inputAnswer) chosen(in *definition.Input) (references []string, uploads []jobs.Upload) {
	var files []keptFile
	if answer.from == "" || answer.from == fromKept {
		files = answer.kept
	} else if answer.edited != nil {
		files = []keptFile{*answer.edited}
	}
	for _, k := range files {
		if k.upload != nil {
			uploads = append(uploads, *k.upload)
		} else {
			references = append(references, k.reference)
		}
	}
	for _, kind := range definition.Sources {
		// A source that the input does not have counts too: the user then reads what is wrong.
		if answer.from == "" || answer.from == string(kind) {
			references = append(references, answer.texts[kind]...)
		}
	}
	if answer.sweep != "" && (answer.from == "" || answer.from == fromSweep) {
		references = append(references, answer.sweep)
	}
	return references, uploads
}

func fileLabel(name string, size int64) string {
	if name == "" {
		name = "file"
	}
	if size == 0 {
		return name
	}
	return name + ", " + page.Bytes(size)
}

// earlierFile is a file that the earlier job had as an input.
type earlierFile struct {
	input, reference, label string
	stored                  jobs.Upload          // empty for a folder, and for a result that has stayed at a site
	problems                []definition.Problem // why the reference does not work as it is
}

// earlierFiles returns the files of the earlier job. Those from a URL are fetched again, so the form shows the URL.
func (f *codeForm) earlierFiles() []earlierFile {
	if f.earlier == nil {
		return nil
	}
	var files []earlierFile
	references := userapi.Repeat{Job: new(f.earlier.Asked()), Old: f.earlier.Definition}.InputFiles()
	for i, in := range f.earlier.Spec.Inputs {
		if in.Source == command.Input_JOB && in.FromJob == "" {
			continue // the user may not read the job that made it
		}
		file := earlierFile{input: in.Name, reference: references[i], label: fileLabel(in.FileName, in.Size)}
		if in.Folder == nil && !in.Stayed {
			file.stored = jobs.Upload{FileName: in.FileName, Content: content.File{SHA256: in.Sha256, Size: in.Size}}
		}
		if in.Source == command.Input_URL && !f.earlier.HasKeyFrom(f.user, in) {
			file.reference = in.Url
			if declared := f.code.Input(in.Name); declared != nil {
				address, refusal := f.Jobs.InputURL(f.user, f.earlier, in, declared)
				file.reference, file.problems = cmp.Or(jobs.IdentifierOf(declared, address), address), httperror.Problems(refusal)
			}
		}
		files = append(files, file)
	}
	return files
}

// earlierLabel returns what the form calls a file of the earlier job; it is empty if that job did not have the file.
func (f *codeForm) earlierLabel(input, reference string) string {
	for _, file := range f.earlierFiles() {
		isKept := definition.ParseReference(reference).Kind == definition.FromJob
		if isKept && file.input == input && file.reference == reference {
			return file.label
		}
	}
	return ""
}

// folderInput returns the name of the first input for which users may have a folder, or "". An input that asks for a
// known type of file, such as CSV, is not meant for one.
func folderInput(d *definition.Definition) string {
	for _, in := range d.Inputs {
		if d.FolderProblem(&in) == "" && accept(in.ContentType) == "" && !in.Edit && in.Schema == "" {
			return in.Name
		}
	}
	return ""
}

// inputField is an input as the form shows it.
type inputField struct {
	ID, Name, Title, About string
	Required, Many         bool
	Sources                []choice // to choose one of; none if the input can have several files
	Kept                   []choice
	Upload, URL, Job       bool // the controls that are shown
	ByID, AsText           bool
	DefaultText            string
	URLs, References, IDs  string
	Search                 string
	Sweeps                 []choice // results of the rows of sweeps
	Each                   bool
	Results                *resultList // nil: a preview leaves the list as it is
	Accept                 string
	MaxSize                int64
	Error                  string
	Editor                 *editor
}

func (answer *inputAnswer) field(in *definition.Input, results *resultList, problem string) inputField {
	has := in.Takes
	shown := inputField{
		ID: fieldID(in.Name), Name: in.Name, Title: in.Title, About: aboutInput(in),
		Required: in.Required, Many: in.Multiplicity.Many(),
		Upload: has(definition.FromUpload), URL: has(definition.FromURL), Job: has(definition.FromJob),
		URLs: strings.Join(answer.texts[definition.FromURL], "\n"),
		ByID: has(definition.FromID), IDs: strings.Join(answer.texts[definition.FromID], "\n"),
		AsText: in.AsText, DefaultText: in.Default,
		Accept: accept(in.ContentType),
		Search: answer.search, Each: answer.each, Sweeps: results.sweeps(), Error: problem, Editor: answer.editor,
	}
	if answer.editor != nil && answer.editor.Mistakes != nil {
		shown.Error = "" // they are below the text box, where they follow the text
	}
	for _, k := range answer.kept {
		shown.Kept = append(shown.Kept, choice{k.value, k.label, true})
	}

	// References to results in the list are chosen there, the others are in the text field.
	var typed []string
	for _, reference := range answer.texts[definition.FromJob] {
		if !results.choose(reference) {
			typed = append(typed, reference)
		}
	}
	shown.Results, shown.References = results, strings.Join(typed, "\n")
	if !shown.Many {
		shown.Sources = answer.sources(in, len(shown.Sweeps) > 0)
	}
	return shown
}

// sources returns the sources from which the user chooses one.
func (answer *inputAnswer) sources(in *definition.Input, hasSweeps bool) []choice {
	var all []choice
	if in.Edit {
		all = append(all, choice{Value: fromEdit, Title: "Edit here"})
	}
	if n := len(answer.kept); n == 1 {
		all = append(all, choice{Value: fromKept, Title: "Keep " + answer.kept[0].label})
	} else if n > 1 {
		title := fmt.Sprintf("Keep %d files: %s … %s", n, answer.kept[0].label, answer.kept[n-1].label)
		all = append(all, choice{Value: fromKept, Title: title})
	}
	if in.Default != "" {
		all = append(all, choice{Value: fromNone, Title: "The default file, " + in.Default})
	} else if !in.Required {
		all = append(all, choice{Value: fromNone, Title: "No file"})
	}
	for _, s := range definition.Sources {
		if s == definition.FromID && in.AsText {
			all = append(all, choice{Value: string(s), Title: "As text"})
		} else if in.Takes(s) {
			all = append(all, choice{Value: string(s), Title: sourceTitles[s]})
		}
	}
	if hasSweeps {
		all = append(all, choice{Value: fromSweep, Title: "Each row of a sweep"})
	}
	for i := range all {
		all[i].Chosen = all[i].Value == answer.from
	}
	return all
}

// aboutInput describes an input and the files that it accepts.
func aboutInput(in *definition.Input) string {
	var rules []string
	var types []string
	for _, t := range in.ContentType {
		t, _, _ = strings.Cut(t, ";")
		if known := fileTypes[t]; known.name != "" {
			t = known.name
		}
		if !slices.Contains(types, t) {
			types = append(types, t)
		}
	}
	if types != nil {
		rules = append(rules, strings.Join(types, " or "))
	}
	if in.MaxSize > 0 {
		rules = append(rules, "at most "+in.MaxSize.Text())
	}
	if in.Multiplicity.Many() {
		rules = append(rules, "you can give several files")
	}
	return joinRules(in.Description, rules)
}

// fileTypes are the names of content types, and the usual endings of files.
var fileTypes = map[string]struct{ name, endings string }{
	"text/csv":                  {"CSV", ".csv"},
	"image/fits":                {"FITS", ".fits,.fit,.fts"},
	"application/fits":          {"FITS", ".fits,.fit,.fts"},
	"application/x-votable+xml": {"VOTable", ".vot,.xml"},
	"application/json":          {"JSON", ".json"},
	"application/yaml":          {"YAML", ".yaml,.yml"},
	"text/plain":                {"text", ".txt,.dat"},
}

// accept returns the content types for a file dialogue. Browsers do not know those of astronomy, so they get the usual
// endings too.
func accept(types []string) string {
	var all []string
	for _, t := range types {
		t, _, _ = strings.Cut(t, ";")
		if fileTypes[t].endings == "" {
			return "" // without endings, the dialogue would hide the right files
		}
		all = append(all, fileTypes[t].endings, t)
	}
	return strings.Join(all, ",")
}
