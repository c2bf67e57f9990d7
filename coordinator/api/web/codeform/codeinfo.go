package codeform

import (
	"cmp"
	"errors"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
	"consort/coordinator/auth"
	"consort/coordinator/definitions"
	"consort/shared/definition"
	"consort/shared/markdown"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// codeInfo is what the empty form of a code shows. embed.js gets it as JSON, so it needs to know nothing about types
// and their rules. Script and server come from one program, so this is no part of the API.
type codeInfo struct {
	Name, Version, Title, Description, Doc string

	Inputs []codeInfoInput
	parameterFields
	BesidesExample string // what the user must add to the examples

	Results []codeInfoResult
	Cite    []link
	Closed  string // why the code takes no new jobs, or should not be used

	CanRun   bool              // the caller may create jobs
	CanLogin bool              // the server has users
	Phases   map[string]string // their words
	Address  string            // of the request, to return to it after a login
	Root     string
}

type codeInfoInput struct {
	Name, Title, About, Accept string
	Required, Many             bool
	Upload                     bool
	Reference                  string // label of the field for files that are not uploaded; "": there is none

	Edit           bool   // it has a text box
	Text           string // of the example, for the text box
	Example        string // path from which the example is read; "": there is none
	FileName, Type string // for the upload of the text or the example
}

type codeInfoResult struct {
	Name, Title, About string
	Shown              bool // if it is a picture or a short text
}

// getCodeInfo answers with the codeInfo of a code.
func (h *Handlers) getCodeInfo(c *fiber.Ctx) error {
	o, err := h.readCodeInfo(c)
	if err != nil {
		return err
	}
	o.Phases = map[string]string{}
	for _, phase := range uws.Phases {
		o.Phases[string(phase)] = page.PhaseWord(string(phase))
	}
	o.removeMarkdown()
	return c.JSON(o)
}

// removeMarkdown leaves only the text of descriptions: the script adds no HTML to the page of a portal.
func (o *codeInfo) removeMarkdown() {
	o.Description = markdown.Plain(o.Description)
	for i := range o.Inputs {
		o.Inputs[i].About = markdown.Plain(o.Inputs[i].About)
	}
	for i := range o.Results {
		o.Results[i].About = markdown.Plain(o.Results[i].About)
	}
	for _, fields := range [][]field{o.Common, o.Advanced} {
		for i := range fields {
			fields[i].About = markdown.Plain(fields[i].About)
		}
	}
}

// sendDescription shows a code to somebody who must log in to run it.
func (h *Handlers) sendDescription(c *fiber.Ctx) error {
	o, err := h.readCodeInfo(c)
	if errors.Is(err, definitions.ErrNotFound) {
		return auth.ErrUnauthenticated // it may be restricted
	}
	if err != nil {
		return err
	}
	o.Root, o.Address = page.Root(c), page.Address(c)
	return h.pages.Send(c, "description", page.Page{Title: o.Title, Section: "codes", Content: o})
}

// readCodeInfo returns the codeInfo of the code in the path.
func (h *Handlers) readCodeInfo(c *fiber.Ctx) (*codeInfo, error) {
	ref, err := request.Param(c, "code")
	if err != nil {
		return nil, err
	}
	user := request.Principal(c)
	published, err := h.Definitions.Find(user, ref)
	if err != nil {
		return nil, err
	}

	d := published.Definition
	o := &codeInfo{
		Name: d.Name, Version: d.Version, Title: d.Title, Description: d.Description, Doc: d.Doc,
		Closed:   cmp.Or(published.Closed, published.Record.Notice()),
		CanRun:   h.Guard.Allow(user, auth.CreateJob, auth.Definition(d.Name)) == nil,
		CanLogin: request.GetInfo(c).CanLogin,
	}
	o.addFields(&codeForm{Handlers: h, code: d, published: published})
	o.BesidesExample = besidesExample(d)
	for _, out := range d.Outputs {
		o.Results = append(o.Results, codeInfoResult{
			Name: out.Name, Title: cmp.Or(out.Title, out.Name), About: out.Description,
			Shown: out.Main || out.Usage == "Preview",
		})
	}
	for _, id := range d.Cite {
		o.Cite = append(o.Cite, citation(id))
	}
	return o, nil
}

func (o *codeInfo) addFields(f *codeForm) {
	for i := range f.code.Inputs {
		in := &f.code.Inputs[i]
		o.Inputs = append(o.Inputs, codeInfoInput{
			Name: in.Name, Title: cmp.Or(in.Title, in.Name), About: aboutInput(in), Accept: accept(in.ContentType),
			Required: in.Required, Many: in.Multiplicity.Many(),
			Upload: in.Takes(definition.FromUpload), Reference: referenceLabel(in),
			Edit: in.Edit, FileName: editedName(in), Type: firstType(in),
		})
		if example := f.example(in); example != nil {
			o.Inputs[i].addExample(f, example)
		}
	}
	for i := range f.code.Parameters {
		p := &f.code.Parameters[i]
		shown := f.parameterField(new(answers), p, "")
		shown.Title = cmp.Or(p.Title, p.Name)
		o.add(p, shown)
	}
}

func (in *codeInfoInput) addExample(f *codeForm, example *keptFile) {
	ref := f.code.Name + "@" + f.code.Version
	in.Example = userapi.APIPrefix + request.EscapePath("definitions", ref, "files", example.upload.Content.SHA256)
	in.FileName = example.upload.FileName
	if in.Edit {
		in.Text, _ = f.textOf(example)
	}
}

// referenceLabel names the most usual way to give a file of an input without an upload.
func referenceLabel(in *definition.Input) string {
	switch {
	case in.Takes(definition.FromID):
		return "Identifier"
	case in.Takes(definition.FromURL):
		return "URL"
	case in.Takes(definition.FromJob):
		return "Result of a job, as consort:JOB/RESULT"
	}
	return ""
}
