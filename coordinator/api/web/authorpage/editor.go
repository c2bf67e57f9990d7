package authorpage

import (
	"bytes"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
	"consort/coordinator/api/response"
	"consort/coordinator/definitions"
	"consort/shared/config"
	"consort/shared/definition"
	"consort/shared/filediff"
	"consort/shared/opus"
)

// maxEditedBytes is how much text of files one page has.
const maxEditedBytes = 2 << 20

// work is a definition that an author is changing. It may have errors.
type work struct {
	files     map[string][]byte
	base      string // the stored version with which the author began; may be empty
	baseFiles map[string][]byte
	report    opus.Report // of an import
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

// add reads one part of the form. A later part replaces the file of an earlier one.
func (w *work) add(p request.Part) (err error) {
	switch kind, path, _ := strings.Cut(p.Name, ":"); {
	case kind == "text", kind == "new" && len(p.Data) > 0:
		w.files[path] = bytes.ReplaceAll(p.Data, []byte("\r\n"), []byte("\n")) // browsers send all line ends like this
	case kind == "keep" && w.baseFiles[path] != nil:
		w.files[path] = w.baseFiles[path]
	case p.FileName == "": // no file was chosen
	case kind == "file":
		w.files[path] = p.Data
	case kind == "folder":
		_, path, _ = strings.Cut(p.FileName, "/") // after the name of the folder
		w.files[path] = p.Data
	case kind == "opus":
		w.files, w.report, err = opus.Import(bytes.NewReader(p.Data))
	}
	return err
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
}

func newEditor(c *fiber.Ctx, w *work) *editor {
	e, shown := &editor{Action: page.Path(c, "publish"), Base: w.base, Warnings: w.report}, 0
	for _, path := range w.paths() {
		data, exists := w.files[path]
		f := editedFile{Path: path, Size: int64(len(data)), Missing: !exists}
		// A browser would change the line ends of a file with carriage returns.
		if exists && filediff.IsText(data) && !bytes.ContainsRune(data, '\r') && shown < maxEditedBytes {
			f.IsText, f.Text = true, string(data)
			shown += len(data)
		} else if exists {
			f.Kept = bytes.Equal(data, w.baseFiles[path])
		}
		e.Files = append(e.Files, f)
	}
	return e
}

// postEditor reads the files of the editor, a folder, or a job description of OPUS.
func (h *Handlers) postEditor(c *fiber.Ctx) error {
	memory, err := response.ReserveDefinitionMemory(c, request.PartsSize(c))
	if err != nil {
		return err
	}
	defer memory.Release()
	parts, err := request.ReadParts(c)
	if err != nil {
		return err
	}

	w := &work{files: map[string][]byte{}, base: valueOf(parts, "base")}
	if w.base != "" {
		base, err := h.load(c, w.base)
		if err != nil {
			return err
		}
		defer base.Release()
		w.baseFiles = base.bundle.Contents()
	}
	if len(parts) > 1 && slices.ContainsFunc(parts, func(p request.Part) bool { return p.Name == "opus" }) {
		return httperror.BadRequest("send a job description of OPUS alone")
	}
	for _, p := range parts {
		if err := w.add(p); err != nil {
			return httperror.BadRequest(err.Error())
		}
	}
	return h.answer(c, w, valueOf(parts, "do"))
}

func valueOf(parts []request.Part, name string) string {
	for _, p := range parts {
		if p.Name == name {
			return string(p.Data[:min(len(p.Data), 200)])
		}
	}
	return ""
}

// answer publishes the files, stores them as a draft, or checks them. After a problem, it shows the editor again.
func (h *Handlers) answer(c *fiber.Ctx, w *work, do string) error {
	e := newEditor(c, w)
	bundle, err := definition.FromFolder(w.files)
	if err == nil {
		e.Warnings = append(e.Warnings, bundle.Warnings...)
	}
	switch next := map[string]string{"publish": "publish", "try": "codes"}[do]; {
	case err != nil:
	case next == "":
		err = h.check(c, bundle, e)
	default:
		var made *definitions.Published
		if made, err = h.definitions.Upload(request.Context(c), request.Principal(c), bundle, do == "try"); err == nil {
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
		e.Problems = []string{page.Sentence(refusal.Message)}
	}
	return h.send(c, "editor", "Files of the code", e)
}

// check shows what publishing would change, and returns why it would be refused.
func (h *Handlers) check(c *fiber.Ctx, bundle *definition.Bundle, e *editor) error {
	d, refusal := bundle.Definition, h.definitions.CheckUpload(request.Principal(c), bundle, false)
	if refusal != nil && !errors.Is(refusal, definitions.ErrRefused) {
		return refusal
	}
	difference, err := h.compare(c, d.Name, bundle.Contents())
	if err != nil && !errors.Is(err, definitions.ErrNotFound) {
		return err
	}
	e.Difference, e.Warnings = difference, append(e.Warnings, d.Warnings()...)
	if refusal == nil {
		e.Correct = d.Name + " " + d.Version
	}
	return refusal
}
