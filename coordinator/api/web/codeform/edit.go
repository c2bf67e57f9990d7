package codeform

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"path"
	"strconv"
	"strings"
	"time"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/request"
	"consort/coordinator/content"
	"consort/coordinator/jobs"
	"consort/shared/definition"
)

// An input with edit = true has a text box, which is the field NAME.text. These are further values of form.do:
const (
	tryExample     = "example"  // runs the code with its examples
	restoreExample = "restore:" // with the name of an input: puts its example into the text box
)

// fromEdit is the choice of NAME.from for the text box.
const fromEdit = "edit"

// editor is the text box of an input.
type editor struct {
	Text       string
	Mistakes   []string
	IsValid    bool   // the input has a schema, and the text fits it
	Origin     string // from where the text was filled in; "" if from nowhere
	Changes    string
	CanRestore bool
}

// addExamples puts the examples of a code into a form, as files that it has already.
func (f *codeForm) addExamples(form *request.Form) {
	for _, p := range f.code.Parameters {
		if p.Example != nil {
			form.Add(p.Name, *p.Example)
		}
	}
	for i := range f.code.Inputs {
		if example := f.example(&f.code.Inputs[i]); example != nil {
			form.Add(example.upload.Name+".keep", f.encrypt(example.upload.Name, keptUpload{*example.upload, time.Now()}))
		}
	}
}

// besidesExample lists the inputs and parameters that a job needs, and that have neither an example nor a default.
func besidesExample(d *definition.Definition) string {
	var names []string
	for _, in := range d.Inputs {
		if in.Required && in.Example == "" {
			names = append(names, cmp.Or(in.Title, in.Name))
		}
	}
	for _, p := range d.Parameters {
		if p.Required && p.Example == nil {
			names = append(names, cmp.Or(p.Title, p.Name))
		}
	}
	return strings.Join(names, ", ")
}

// example returns the example of an input, or nil.
func (f *codeForm) example(in *definition.Input) *keptFile {
	for _, file := range f.published.Record.Files {
		if file.Path == in.Example {
			return &keptFile{upload: &jobs.Upload{
				Name: in.Name, FileName: path.Base(file.Path), ContentType: firstType(in),
				Content: content.File{SHA256: file.Sha256, Size: file.Size},
			}}
		}
	}
	return nil
}

func firstType(in *definition.Input) string {
	if len(in.ContentType) == 0 {
		return definition.AnyType
	}
	return in.ContentType[0]
}

// readEditor reads the text box. It is filled from the file that the form has already, or else from the example.
// isFirst is set if the request names no source, and hasUpload if it has brought a new file.
func (f *codeForm) readEditor(
	a *answers, answer *inputAnswer, in *definition.Input, form *request.Form, isFirst, hasUpload bool,
) {
	typed := form.TakeAll(in.Name + ".text")
	if a.button == restoreExample+in.Name {
		typed, answer.kept, answer.from = nil, nil, fromEdit
	}
	origin, original := f.originOf(answer, in)
	isKept := len(answer.kept) == 1 && origin == &answer.kept[0]

	e := &editor{Text: strings.ReplaceAll(last(typed), "\r\n", "\n")}
	if typed == nil || hasUpload && isKept { // so that a mistake in an uploaded file can be corrected here
		e.Text = original
	}
	hasNoFile := len(answer.kept)+len(answer.unsent)+len(answer.texts[definition.FromURL])+
		len(answer.texts[definition.FromJob])+len(answer.texts[definition.FromID]) == 0 && answer.sweep == ""
	if isFirst && !hasUpload && (isKept || hasNoFile && (in.Required || typed != nil)) {
		answer.from = fromEdit
	}

	answer.editor = e
	e.describe(origin, f.example(in), original)
	if answer.from != fromEdit || strings.TrimSpace(e.Text) == "" {
		return
	}
	err := f.checkText(e, in)
	if err == nil {
		err = f.storeText(answer, in, origin, original)
	}
	for _, p := range httperror.Problems(err) {
		a.problems = append(a.problems, definition.Problem{Name: in.Name, Why: p.Why})
	}
}

// originOf returns the file from which the text box is filled, and its text. The file is nil if there is none.
func (f *codeForm) originOf(answer *inputAnswer, in *definition.Input) (*keptFile, string) {
	if len(answer.kept) == 1 {
		if text, ok := f.textOf(&answer.kept[0]); ok {
			return &answer.kept[0], text
		}
	}
	if example := f.example(in); example != nil {
		if text, ok := f.textOf(example); ok {
			return example, text
		}
	}
	return nil, ""
}

// textOf returns the content of a file. It is false if that cannot be read, or does not fit into a text box.
func (f *codeForm) textOf(file *keptFile) (string, bool) {
	stored := f.stored(file)
	if stored.Content.SHA256 == "" || stored.Content.Size > definition.MaxEdited || stored.Folder != nil {
		return "", false
	}
	r, err := f.Files.Open(stored.Content.SHA256)
	if err != nil {
		return "", false
	}
	defer r.Close()
	data, err := io.ReadAll(io.LimitReader(r, definition.MaxEdited+1))
	text, isText := definition.EditedText(data)
	return text, err == nil && isText
}

// stored returns name and content of a file that the form has. They are empty unless it is one file on this server.
func (f *codeForm) stored(file *keptFile) jobs.Upload {
	if file.upload != nil {
		return *file.upload
	}
	for _, earlier := range f.earlierFiles() {
		if earlier.reference == file.reference {
			return earlier.stored
		}
	}
	return jobs.Upload{}
}

// checkText checks the text against the schema of the input.
func (f *codeForm) checkText(e *editor, in *definition.Input) error {
	if in.Schema == "" {
		return nil
	}
	schema, err := f.Definitions.Schema(f.ctx, f.code, in)
	if err != nil {
		return err
	}
	mistakes, err := schema.Check(f.ctx, []byte(e.Text))
	if err != nil {
		return err
	}
	for _, m := range mistakes {
		e.Mistakes = append(e.Mistakes, strings.TrimSpace(sentence(definition.Problem{Why: m.Error()})))
	}
	e.IsValid = e.Mistakes == nil
	return nil
}

// storeText makes the file of the text. An unchanged text stays the file that it was, also in provenance.
func (f *codeForm) storeText(answer *inputAnswer, in *definition.Input, origin *keptFile, original string) (err error) {
	if origin != nil && answer.editor.Text == original {
		answer.edited = origin
		return nil
	}
	data := []byte(answer.editor.Text)
	u := &jobs.Upload{Name: in.Name, FileName: editedName(in), ContentType: firstType(in)}
	if origin != nil {
		u.FileName = cmp.Or(f.stored(origin).FileName, u.FileName)
	}
	answer.edited = &keptFile{upload: u}
	if f.store == nil { // the form only shows what it would do
		u.Content = content.File{SHA256: unsentSHA256, Size: int64(len(data))}
		return nil
	}
	u.Content, err = f.store.Put(f.ctx, bytes.NewReader(data), maxText)
	return err
}

// editedName returns the name for a text that was not filled in from a file.
func editedName(in *definition.Input) string {
	if in.KeepsNames() {
		return in.Name
	}
	return path.Base(in.File)
}

// describe says from where the text is, and what the user has changed.
func (e *editor) describe(origin, example *keptFile, original string) {
	if origin == nil {
		return
	}
	isExample := example != nil && origin.upload != nil && origin.upload.Content.SHA256 == example.upload.Content.SHA256
	switch {
	case isExample:
		e.Origin = "the code’s example"
	case origin.upload == nil:
		e.Origin = "the earlier job"
	default:
		e.Origin = origin.upload.FileName
	}
	e.Changes = changedLines(original, e.Text)
	e.CanRestore = example != nil && (!isExample || e.Changes != "")
}

// changedLines returns a sentence with the lines between the first and the last change, or "".
func changedLines(before, after string) string {
	old, lines := strings.Split(before, "\n"), strings.Split(after, "\n")
	first, shortest := 0, min(len(old), len(lines))
	for first < shortest && old[first] == lines[first] {
		first++
	}
	same := 0 // at the end
	for first+same < shortest && old[len(old)-1-same] == lines[len(lines)-1-same] {
		same++
	}

	switch end := len(lines) - same; {
	case before == after:
		return ""
	case end == first:
		return "You removed text before line " + strconv.Itoa(first+1) + "."
	case end == first+1:
		return "You changed line " + strconv.Itoa(end) + "."
	default:
		return fmt.Sprintf("Your changes are in lines %d to %d.", first+1, end)
	}
}
