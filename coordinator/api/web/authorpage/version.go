package authorpage

import (
	"archive/zip"
	"io"
	"strings"
	"time"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
	"consort/coordinator/api/response"
	"consort/coordinator/definitions"
	"consort/coordinator/jobs"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/filediff"
	"consort/shared/meter"
	"consort/shared/opus"
	"consort/shared/userapi"
)

// version is a stored version in a list.
type version struct {
	*state.Definition
	URL      string
	Uploaded time.Time
}

func newVersion(c *fiber.Ctx, d *state.Definition) version {
	return version{d, page.Path(c, "publish", d.Ref()), time.UnixMicro(d.PublishedUs)}
}

// stored is a version whose files are read from the store when they are used.
type stored struct {
	*definitions.Published
	bundle *definition.Bundle
}

// findOwn returns a version of a definition that the user may change.
func (h *Handlers) findOwn(c *fiber.Ctx, ref string) (*definitions.Published, error) {
	return h.definitions.FindOwn(request.Principal(c), ref)
}

// findInPath is findOwn for the version in the path.
func (h *Handlers) findInPath(c *fiber.Ctx) (*definitions.Published, error) {
	ref, err := request.Param(c, "code")
	if err != nil {
		return nil, err
	}
	return h.findOwn(c, ref)
}

// withFiles gives a handler the version in the path.
func (h *Handlers) withFiles(handle func(*fiber.Ctx, *stored) error) fiber.Handler {
	return func(c *fiber.Ctx) error {
		found, err := h.findInPath(c)
		if err != nil {
			return err
		}
		files := h.definitions.Files(found.Record)
		if err := meter.From(request.Context(c)).Take(definition.Memory(files)); err != nil {
			return err
		}
		bundle, err := definition.FromSources(files)
		if err != nil {
			return err
		}
		return handle(c, &stored{found, bundle})
	}
}

// versionPage shows one version, with all others.
type versionPage struct {
	This          version
	All           []version
	RunURL, Sites string
	UsageURL      string
	NotInOPUS     opus.Report
	Editor        *editor
	Expires       time.Time // of a draft without jobs

	Granted, WithoutGrant, Behind []string // sites

	Installations []userapi.Installation
}

func (h *Handlers) getVersion(c *fiber.Ctx, s *stored) error {
	user, files := request.Principal(c), s.bundle.ByPath()
	needs := jobs.PlanWithoutQuotas(user, s.Published, jobs.Request{}).Needs()
	p := versionPage{
		This: newVersion(c, s.Record), RunURL: page.Path(c, "codes", s.Record.Ref()),
		UsageURL: page.Path(c, "usage") + "?of=code:" + s.Record.Name,
		Sites:    strings.Join(h.scheduler.Sites(needs), ", "),
		Granted:  h.definitions.GrantedSites(s.Record.Name), WithoutGrant: h.scheduler.SitesWithoutGrant(needs),
	}
	all, err := h.definitions.Versions(user, s.Record.Name)
	if err != nil {
		return err
	}
	for _, d := range all {
		p.All = append(p.All, newVersion(c, d))
	}
	if p.Installations, err = h.sites.Installations(user, s.Published); err != nil {
		return err
	}
	if p.Behind, err = h.sites.SitesBehind(s.Published); err != nil {
		return err
	}
	if p.Expires, err = h.definitions.Expires(s.Record); err != nil {
		return err
	}
	if p.Editor, err = newEditor(c, &work{files: files, base: s.Record.Ref(), baseFiles: files}); err != nil {
		return err
	}
	p.Editor.Warnings = s.bundle.Warnings
	if _, p.NotInOPUS, err = opus.Export(s.bundle); err != nil {
		return err
	}
	return h.send(c, "version", s.Record.Ref(), p)
}

// difference shows what has changed since a stored version.
type difference struct {
	Old   version
	Lines []diffLine
}

type diffLine struct {
	Text           string
	Added, Removed bool
}

func (h *Handlers) compare(c *fiber.Ctx, oldRef string, files map[string]definition.File) (*difference, error) {
	old, err := h.findOwn(c, oldRef)
	if err != nil {
		return nil, err
	}
	diff, err := filediff.Compare(h.definitions.Files(old.Record), files, meter.NewHold(request.Context(c)))
	if err != nil {
		return nil, err
	}

	d := &difference{Old: newVersion(c, old.Record)}
	for line := range strings.Lines(diff) {
		if len(d.Lines) == maxDiffLines {
			d.Lines = append(d.Lines, diffLine{Text: "More changes are not shown. See them with: consort " +
				"definition diff"})
			break
		}
		d.Lines = append(d.Lines, diffLine{line, line[0] == '+', line[0] == '-'})
	}
	return d, nil
}

// maxDiffLines is how many lines of a difference a page shows.
const maxDiffLines = 5000

func (h *Handlers) getDiff(c *fiber.Ctx, s *stored) error {
	d, err := h.compare(c, s.Record.Name+"@"+c.Query("old"), s.bundle.ByPath())
	if err != nil {
		return err
	}
	return h.send(c, "diff", "Changes in "+s.Record.Ref(), struct {
		This       version
		Difference *difference
	}{newVersion(c, s.Record), d})
}

func getZip(c *fiber.Ctx, s *stored) error {
	memory, err := response.ReserveZipMemory(c, response.StreamMemory)
	if err != nil {
		return err
	}
	c.Attachment(s.Record.Name + "-" + s.Record.Version + ".zip")
	return memory.Stream(c, "application/zip", s.writeZip)
}

func (s *stored) writeZip(w io.Writer) error {
	archive := zip.NewWriter(w)
	for _, f := range s.bundle.Files {
		header := &zip.FileHeader{Name: s.Record.Name + "/" + f.Path, Modified: time.UnixMicro(s.Record.PublishedUs)}
		isProgram, err := f.IsProgram()
		if err != nil {
			return err
		}
		if isProgram {
			header.SetMode(0o755)
		}
		file, err := archive.CreateHeader(header)
		if err != nil {
			return err
		}
		if err := f.CopyTo(file); err != nil {
			return err
		}
	}
	return archive.Close()
}

func getOPUS(c *fiber.Ctx, s *stored) error {
	text, _, err := opus.Export(s.bundle) // the page of the version shows the report
	if err != nil {
		return err
	}
	c.Attachment(s.Record.Name + "_vot.xml")
	return c.Send(text)
}

// postStatus deprecates or withdraws the version in the path, or all versions. It can be undone, so it does not ask.
func (h *Handlers) postStatus(c *fiber.Ctx) error {
	ref, err := request.Param(c, "code")
	if err != nil {
		return err
	}
	form, err := request.ParseForm(c, request.Limits{Form: 16 << 10, Value: 4 << 10}, nil)
	if err != nil {
		return err
	}
	found, err := h.findOwn(c, ref)
	if err != nil {
		return err
	}
	edit := page.NewEdit(form)
	reason, _ := edit.Text("reason", found.Record.StatusReason)
	field := func(name string) string { return strings.Join(form.TakeAll(name), " ") }
	if shown, now := field("was.status"), found.Record.StatusWord(); shown != "" && shown != now {
		return page.Conflict("nothing was changed, because the status of this version has changed meanwhile; it is now: " + now)
	}
	if err := edit.Err(); err != nil {
		return err
	}
	changed := ref
	if field("all") != "" {
		changed, _, _ = strings.Cut(ref, "@")
	}
	err = h.definitions.SetStatus(request.Context(c), request.Principal(c), changed, field("status"), reason)
	if err != nil {
		return err
	}
	return page.SeeOther(c, page.Path(c, "publish", ref))
}
