package authorpage

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
	"consort/coordinator/definitions"
	"consort/shared/config"
	"consort/shared/definition"
	"consort/shared/filediff"
	"consort/shared/meter"
	"consort/shared/opus"
)

// maxEditedBytes is how much text of files one page has.
const maxEditedBytes = 2 << 20

// maxTypedBytes is the greatest size of a text that is typed into the editor.
const maxTypedBytes = 8 << 20

// work is a definition that an author is changing. It may have errors.
type work struct {
	files     map[string]definition.File
	base      string // the stored version with which the author began; may be empty
	baseFiles map[string]definition.File
	report    opus.Report // of an import

	spool            *definition.Spool
	meter            *meter.Meter
	do               string            // the button
	kept             []string          // paths of files of base
	shown, discarded []string          // paths of the files that the editor had, and of those that the author has given up
	hashes           map[string]string // by path, of the texts that the editor has shown
	mistakes         []string          // in single parts, which do not cost the others
	parts            int
}

// paths returns definition.toml and the files that it lists. If it cannot be read, it returns all files, so that none
// is lost.
func (w *work) paths() []string {
	_, exists := w.files[definition.MainFile]
	listed, ok := definition.ListedFiles(w.files)
	if exists && !ok {
		listed = slices.Sorted(maps.Keys(w.files))
	}
	paths := []string{definition.MainFile}
	for _, path := range listed[:min(len(listed), definition.MaxFiles+1)] {
		if !slices.Contains(paths, path) {
			paths = append(paths, path)
		}
	}
	return paths
}

// unlisted returns the files that the editor had, but that definition.toml lists no more. They stay in the editor until
// the author lists or discards them.
func (w *work) unlisted() (paths []string) {
	settled := slices.Concat(w.paths(), w.discarded)
	for _, path := range w.shown {
		if _, exists := w.files[path]; exists && !slices.Contains(settled, path) {
			settled = append(settled, path)
			paths = append(paths, path)
		}
	}
	return paths
}

// addOrNote is add, but a file that is too large is only noted.
func (w *work) addOrNote(p request.Part) error {
	err := w.add(p)
	if errors.Is(err, definition.ErrTooLarge) && w.shown != nil {
		w.mistakes = append(w.mistakes, page.Sentence(err.Error()))
		return nil
	}
	if p.Name == "opus" || p.Name == "folder" {
		return page.AtField(p.Name, err)
	}
	return err
}

// add reads one part of the form. A later part replaces the file of an earlier one.
func (w *work) add(p request.Part) (err error) {
	if w.parts++; w.parts > 1 && (p.Name == "opus" || w.do == imported) {
		return httperror.BadRequest("upload an OPUS job description on its own, without other files")
	}
	switch kind, path, _ := strings.Cut(p.Name, ":"); {
	case kind == "base":
		w.base, err = shortValue(p)
	case kind == "do":
		w.do, err = shortValue(p)
	case kind == "was":
		w.hashes[path], err = shortValue(p)
	case kind == "discard":
		w.discarded = append(w.discarded, path)
	case kind == "text", kind == "new":
		w.shown = append(w.shown, path)
		return w.addText(path, p, kind == "new")
	case kind == "keep":
		w.kept, w.shown = append(w.kept, path), append(w.shown, path)
	case p.FileName == "": // no file was chosen
	case kind == "file" && w.hashes[path] != "" && w.files[path].Size > 0 && w.files[path].SHA256 != w.hashes[path]:
		w.mistakes = append(w.mistakes, "You have both changed the text of "+path+" and chosen a file for it. The "+
			"text is kept. To replace it, choose the file again.")
	case kind == "file":
		return w.addFile(path, p, definition.SizeLimit(path))
	case kind == "folder":
		_, path, _ = strings.Cut(p.FileName, "/") // after the name of the folder
		limit := int64(request.MaxPartsSize)      // the definition may not list the file
		if path == definition.MainFile {
			limit = definition.SizeLimit(path)
		}
		return w.addFile(path, p, limit)
	case kind == "opus":
		return w.addOPUS(p)
	}
	return err
}

func (w *work) addFile(path string, r io.Reader, limit int64) error {
	file, err := w.spool.Add(path, r, limit)
	if err == nil {
		w.files[path] = file
	}
	return err
}

func shortValue(r io.Reader) (string, error) {
	value, err := io.ReadAll(io.LimitReader(r, 200))
	return string(value), err
}

// addText reads a text area. An empty one for a new file adds nothing.
func (w *work) addText(path string, r io.Reader, isNew bool) error {
	sent, err := w.spool.Add(path, r, maxTypedBytes)
	if err != nil || isNew && sent.Size == 0 {
		return err
	}
	if err := w.meter.Take(2 * int(sent.Size)); err != nil {
		return err
	}
	defer w.meter.Release(2 * int(sent.Size))
	text, err := sent.Bytes()
	if err != nil {
		return err
	}
	text = bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n")) // browsers send all line ends like this
	if err := w.addFile(path, bytes.NewReader(text), definition.SizeLimit(path)); err != nil {
		return errors.Join(err, w.addFile(path, bytes.NewReader(text), maxTypedBytes)) // so that it is shown again
	}
	return nil
}

// imported is the value of work.do after an import.
const imported = "import"

// opusMemory is the memory for each byte of a job description.
const opusMemory = 48

func (w *work) addOPUS(r io.Reader) error {
	description, err := io.ReadAll(io.LimitReader(r, opus.MaxDescription+1))
	if err != nil {
		return err
	}
	if err := w.meter.Take(opusMemory * len(description)); err != nil {
		return err
	}
	code, err := opus.Convert(description, opus.Options{})
	if err != nil {
		return httperror.BadRequest(err.Error())
	}
	w.files, w.report, w.do = definition.NewFiles(code.Files), code.Report, imported
	return nil
}

// editor is the form with the files of a definition.
type editor struct {
	Action, Base       string
	Files              []editedFile
	Problems, Warnings []string
	Correct            string // name and version after a check without problems
	Difference         *difference
}

// editedFile is a file of the form. A file that is neither text nor kept must be chosen again.
type editedFile struct {
	Path, Text            string
	Size                  int64
	Missing, IsText, Kept bool
	IsUnlisted            bool
}

// Hash returns the SHA-256 of the text.
func (f editedFile) Hash() string { return fmt.Sprintf("%x", sha256.Sum256([]byte(f.Text))) }

func newEditor(c *fiber.Ctx, w *work) (e *editor, err error) {
	e, shown := &editor{Action: page.Path(c, "publish"), Base: w.base, Warnings: w.report}, 0
	unlisted := w.unlisted()
	e.Problems = w.mistakes
	for _, path := range unlisted {
		e.Problems = append(e.Problems, "definition.toml does not list "+path+" in files. List it, or discard it below.")
	}
	for _, path := range slices.Concat(w.paths(), unlisted) {
		file, exists := w.files[path]
		f := editedFile{Path: path, Size: file.Size, Missing: !exists, IsUnlisted: slices.Contains(unlisted, path)}
		if exists && shown < maxEditedBytes {
			if f.Text, f.IsText, err = filediff.Text(file); err != nil {
				return nil, err
			}
		}
		if strings.ContainsRune(f.Text, '\r') { // a browser would change the line ends
			f.Text, f.IsText = "", false
		}
		f.Kept = exists && !f.IsText && file.SHA256 == w.baseFiles[path].SHA256
		shown += len(f.Text)
		e.Files = append(e.Files, f)
	}
	return e, nil
}

// postEditor reads the files of the editor, a folder, or a job description of OPUS.
func (h *Handlers) postEditor(c *fiber.Ctx) error {
	spool, err := h.definitions.NewSpool()
	if err != nil {
		return err
	}
	defer spool.Close()
	w := &work{
		files: map[string]definition.File{}, hashes: map[string]string{}, spool: spool,
		meter: meter.From(request.Context(c)),
	}
	if err := request.EachPart(c, w.addOrNote); err != nil {
		return err
	}

	if w.base != "" {
		base, err := h.findOwn(c, w.base)
		switch {
		case errors.Is(err, definitions.ErrNotFound): // a draft that is gone; the form has the text of its files
			w.base = ""
		case err != nil:
			return err
		default:
			w.baseFiles = h.definitions.Files(base.Record)
		}
	}
	for _, path := range w.kept {
		_, isReplaced := w.files[path]
		if file, exists := w.baseFiles[path]; exists && !isReplaced {
			w.files[path] = file
		}
	}

	if err := w.meter.Take(definition.Memory(w.files)); err != nil {
		return err
	}
	return h.answer(c, w)
}

// answer publishes the files, stores them as a draft, or checks them. After a problem, it shows the editor again.
func (h *Handlers) answer(c *fiber.Ctx, w *work) error {
	e, err := newEditor(c, w)
	if err != nil {
		return err
	}
	bundle, err := definition.FromFolder(w.files)
	if err == nil {
		e.Warnings = append(e.Warnings, bundle.Warnings...)
	}
	switch next := map[string]string{"publish": "publish", "wait": "publish", "try": "codes"}[w.do]; {
	case err != nil:
	case e.Problems != nil:
		c.Status(http.StatusUnprocessableEntity)
	case next == "":
		err = h.check(c, bundle, e)
	default:
		var made *definitions.Published
		if w.do == "wait" {
			made, err = h.sites.UploadWhenAllowed(request.Context(c), request.Principal(c), bundle)
		} else {
			made, err = h.definitions.Upload(request.Context(c), request.Principal(c), bundle, w.do == "try")
		}
		if err == nil {
			return page.SeeOther(c, page.Path(c, next, made.Record.Ref()))
		}
	}

	if problems := config.List(err); len(problems) > 0 {
		c.Status(http.StatusUnprocessableEntity)
		for _, p := range problems {
			e.Problems = append(e.Problems, p.Error())
		}
	} else if err != nil {
		refusal := httperror.Classify(err)
		if refusal.Status == http.StatusInternalServerError {
			return err
		}
		c.Status(refusal.Status)
		e.Problems = append(e.Problems, page.Sentence(refusal.Message))
	}
	return h.send(c, "editor", "Files of the code", e)
}

// check shows what publishing would change, and returns why it would be refused.
func (h *Handlers) check(c *fiber.Ctx, bundle *definition.Bundle, e *editor) error {
	d, refusal := bundle.Definition, h.definitions.CheckUpload(request.Principal(c), bundle, false)
	if refusal != nil && !errors.Is(refusal, definitions.ErrRefused) {
		return refusal
	}
	difference, err := h.compare(c, d.Name, bundle.ByPath())
	if err != nil && !errors.Is(err, definitions.ErrNotFound) {
		return err
	}
	e.Difference, e.Warnings = difference, append(e.Warnings, d.Warnings()...)
	if refusal == nil {
		e.Correct = d.Name + " " + d.Version
	}
	return refusal
}
