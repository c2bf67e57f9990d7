package jsonapi

import (
	"cmp"
	"fmt"
	"net/http"
	"path"
	"strings"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/request"
	"consort/coordinator/api/response"
	"consort/coordinator/api/route"
	"consort/coordinator/definitions"
	"consort/coordinator/jobs"
	"consort/coordinator/state"
	"consort/shared/config"
	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/meter"
	"consort/shared/userapi"
	"consort/shared/value"
)

func (h *Handlers) definitionRoutes() []*route.Route {
	return []*route.Route{
		route.New("GET /definitions", "listDefinitions", h.listDefinitions, "List the codes").Gives(userapi.DefinitionList{}),
		route.New("GET /definitions/:name", "getDefinition", h.getDefinition, "Read a definition").
			With(route.Text("digest", "for a script: read the version with this digest")).Gives(userapi.Definition{}),
		route.New("GET /definitions/:name/schema", "getSchema", h.getSchema, "Read the JSON Schema for job requests").
			Answer(route.Answer{Status: http.StatusOK, JSON: schema{}, Types: []string{schemaType}}),
		route.New("GET /definitions/:name/files/:sha256", "getDefinitionFile", h.getDefinitionFile,
			"Download a file or package of a definition").GivesStoredFile(),
		route.New("POST /definitions/:name/check", "checkJob", h.checkJob, "Check a job without creating it").
			Takes(userapi.Trial{}).Gives(userapi.SiteAnswers{}),
		route.New("POST /uploads/check", "checkUpload", h.checkUpload, "Check file sizes before uploading").
			Takes(userapi.UploadCheck{}).GivesNothing(),
		route.New("GET /definitions/:name/advice", "getAdvice", h.getAdvice, "Compare the resources that jobs "+
			"requested and used").
			Gives(userapi.ResourceAdvice{}),
		route.New("POST /definitions", "publishDefinition", h.publishDefinition, "Publish a version").
			With(route.Flag("draft", "publish a draft, which only its authors can use"),
				route.Flag("when_allowed", "if sites run only earlier versions, publish this version when one of "+
					"them allows it"),
				route.Text("key", "the author's public key"), route.Text("signature", "the signature made with "+
					"that key")).
			TakesFiles(route.FilesByPath).
			Gives(userapi.Publication{}),
		route.New("PUT /definitions/:name/status", "setDefinitionStatus", h.setDefinitionStatus,
			"Deprecate or withdraw a version, or undo that").Takes(userapi.DefinitionStatus{}).GivesNothing(),
		route.New("DELETE /definitions/:name", "deleteDraft", h.deleteDraft, "Delete a draft").GivesNothing(),
		route.New("POST /definitions/:name/packages/check", "checkPackages", h.checkPackages,
			"Find the packages that must be uploaded").Takes(userapi.PackageList{}).Gives(userapi.PackageList{}),
		route.New("DELETE /definitions/:name/packages", "deletePackages", h.deletePackages,
			"Release the stored packages of a withdrawn version").GivesNothing(),
		route.New("PUT /definitions/:name/sites/:site", "grantSite", h.grantSite,
			"Let a site read the drafts and restricted versions").GivesNothing(),
		route.New("DELETE /definitions/:name/sites/:site", "endGrant", h.grantSite, "Revoke a site's access to "+
			"drafts and restricted versions").
			GivesNothing(),
		route.New("DELETE /aliases/:name", "freeAlias", h.freeAlias, "Release an alias").GivesNothing(),
	}
}

func (h *Handlers) listDefinitions(c *fiber.Ctx) error {
	p := request.Principal(c)
	entries, err := h.Definitions.List(p)
	if err != nil {
		return err
	}
	list := userapi.DefinitionList{Definitions: []userapi.DefinitionSummary{}, Problems: h.Definitions.Problems(p)}
	for _, e := range entries {
		list.Definitions = append(list.Definitions, definitionView(c, e))
	}
	return c.JSON(list)
}

// findDefinition returns the definition in the path.
func (h *Handlers) findDefinition(c *fiber.Ctx) (*definitions.Published, error) {
	name, err := request.Param(c, "name")
	if err != nil {
		return nil, err
	}
	return h.Definitions.FindTyped(request.Principal(c), name)
}

func (h *Handlers) getDefinition(c *fiber.Ctx) error {
	digest, err := queryValue(c, "digest")
	if err != nil {
		return err
	}

	e, err := h.findDefinition(c)
	if err == nil && digest != "" {
		e, err = h.Definitions.VersionWithDigest(request.Context(c), e, digest)
	}
	if err != nil {
		return err
	}
	const copies = 16 // of its source, as text and in the answer, with the escapes of JSON
	if err := request.Meter(c).Take(copies * int(h.Definitions.Files(e.Record)[definition.MainFile].Size)); err != nil {
		return err
	}
	source, err := h.Definitions.Source(e.Record)
	if err != nil {
		return err
	}
	versions, err := h.Definitions.Versions(request.Principal(c), e.Record.Name)
	if err != nil {
		return err
	}

	d := userapi.Definition{DefinitionSummary: definitionView(c, e), Content: e.Definition, Source: string(source)}
	d.NewerVersion = h.Definitions.Newer(request.Principal(c), d.Name, d.Version)
	d.Script = h.Definitions.ScriptName(d.Name, d.Version)
	d.AccountRunLimitSeconds = h.accountRunLimit(c, e.Definition)
	if d.ScriptVersions, err = h.scriptVersions(c, e.Record); err != nil {
		return err
	}
	for _, f := range e.Record.Files {
		d.Files = append(d.Files, userapi.DefinitionFile{Path: f.Path, SHA256: f.Sha256, Size: f.Size})
	}
	for _, v := range versions {
		expires, err := h.Definitions.Expires(v)
		if err != nil {
			return err
		}
		d.Versions = append(d.Versions, userapi.DefinitionVersion{
			Version: v.Version, Status: v.StatusWord(), Reason: v.StatusReason, Published: state.Time(v.PublishedUs),
			Expires: expires,
		})
	}
	if d.Installations, err = h.SiteStatus.Installations(request.Principal(c), e); err != nil {
		return err
	}
	return c.JSON(d)
}

// accountRunLimit returns the longest run limit of the caller for a definition, if the definition allows more, or 0.
func (h *Handlers) accountRunLimit(c *fiber.Ctx, d *definition.Definition) int64 {
	return h.Jobs.AccountRunLimit(request.Principal(c).Owner(), d, []string{d.OwnSite().Name})
}

// scriptVersions is nil for a request with the stored name: "consort run" sends those, and needs no list.
func (h *Handlers) scriptVersions(c *fiber.Ctx, record *state.Definition) ([]userapi.ScriptVersion, error) {
	if !ids.IsScript(record.Name) || strings.Contains(c.Path(), record.Name) {
		return nil, nil
	}
	all, err := h.Definitions.VersionsOfFile(request.Principal(c), record)
	if err != nil {
		return nil, err
	}

	const bytesOfEach = 2048 // in the list and in the answer
	return all, request.Meter(c).Take(bytesOfEach * len(all))
}

func (h *Handlers) getDefinitionFile(c *fiber.Ctx) error {
	e, err := h.findDefinition(c)
	if err != nil {
		return err
	}
	for _, f := range e.Record.Files {
		if f.Sha256 != c.Params("sha256") {
			continue
		}
		file, err := h.Definitions.OpenFile(e.Record, f.Sha256)
		if err != nil {
			return err
		}
		return response.SendFile(c, &jobs.File{Reader: file, Name: path.Base(f.Path), SHA256: f.Sha256, Size: f.Size})
	}
	for _, p := range e.Definition.Lock.All() {
		if p.SHA256 == c.Params("sha256") {
			return h.sendPackage(c, e.Record, p)
		}
	}
	return httperror.NotFound("the definition has no file with this SHA-256")
}

// publishDefinition needs no idempotency key: the same files give the same version.
func (h *Handlers) publishDefinition(c *fiber.Ctx) error {
	p := request.Principal(c)
	if err := h.Definitions.AllowUpload(p); err != nil {
		return err
	}
	draft, err := queryBoolean(c, "draft")
	whenAllowed, wrong := queryBoolean(c, "when_allowed")
	if err != nil || wrong != nil || draft && whenAllowed {
		return cmp.Or(err, wrong, httperror.BadRequest("a draft cannot wait for sites to allow it; only the "+
			"publication of a final version can be delayed in that way"))
	}

	if err := h.Definitions.CheckSize(p, request.DefinitionFileBytes(c)); err != nil {
		return err
	}
	spool, err := h.Definitions.NewSpool()
	if err != nil {
		return err
	}
	defer spool.Close()
	bundle, err := readBundle(c, spool)
	if err != nil {
		return err
	}
	bundle.Definition.Key, bundle.Signature = strings.Clone(c.Query("key")), strings.Clone(c.Query("signature"))
	var e *definitions.Published
	if whenAllowed {
		e, err = h.SiteStatus.UploadWhenAllowed(request.Context(c), p, bundle)
	} else {
		e, err = h.Definitions.Upload(request.Context(c), p, bundle, draft)
	}
	if err != nil {
		return err
	}
	behind, err := h.SiteStatus.SitesBehind(e)
	if err != nil {
		return err
	}
	needs := h.Jobs.Plan(p, e, jobs.Request{}).Needs()
	return c.JSON(userapi.Publication{
		DefinitionSummary: definitionView(c, e), Sites: h.Scheduler.Sites(needs),
		SitesWithoutGrant: h.Scheduler.SitesWithoutGrant(needs), SitesBehind: behind, OwnSite: h.OwnSite, Key: e.Record.Key,
	})
}

func queryBoolean(c *fiber.Ctx, name string) (bool, error) {
	query, err := request.Query(c)
	if err != nil {
		return false, err
	}
	text, given, err := query.Single(name)
	is, wrong := value.ParseBoolean(text)
	if err != nil || given && wrong != nil {
		return false, cmp.Or(err, httperror.BadRequest(name+" must be true or false"))
	}
	return is, nil
}

// readBundle reads a form with one part for each file. The name of a part is the path of its file.
func readBundle(c *fiber.Ctx, spool *definition.Spool) (*definition.Bundle, error) {
	files := map[string]definition.File{}
	err := request.EachPart(c, func(part request.Part) (err error) {
		if _, repeated := files[part.Name]; repeated {
			return httperror.BadRequest(fmt.Sprintf("the file %.100q is given more than once", part.Name))
		}
		files[part.Name], err = spool.Add(part.Name, part, definition.SizeLimit(part.Name))
		return err
	})
	if err != nil {
		return nil, err
	}

	if err := meter.From(request.Context(c)).Take(definition.Memory(files)); err != nil {
		return nil, err
	}
	bundle, err := definition.FromUnpublished(files)
	request.Meter(c).Release(definition.ParseMemory(files) / 4 * 3) // the folder of a script needs that room next
	if len(config.List(err)) > 0 {
		return nil, httperror.BadRequest(fmt.Sprintf("%.4000s", err))
	}
	return bundle, err
}

func (h *Handlers) deleteDraft(c *fiber.Ctx) error {
	ref, err := request.Param(c, "name")
	if err != nil {
		return err
	}
	return sendSaved(c, false, h.Definitions.DeleteDraft(request.Context(c), request.Principal(c), ref))
}

func (h *Handlers) freeAlias(c *fiber.Ctx) error {
	alias, err := request.Param(c, "name")
	if err != nil {
		return err
	}
	return sendSaved(c, false, h.Definitions.FreeAlias(request.Context(c), request.Principal(c), alias))
}

// grantSite gives a site access to a definition with PUT, and ends that with DELETE.
func (h *Handlers) grantSite(c *fiber.Ctx) error {
	name, err := request.Param(c, "name")
	if err != nil {
		return err
	}
	site, err := request.Param(c, "site")
	if err != nil {
		return err
	}
	granted := c.Method() == fiber.MethodPut
	return sendSaved(c, false, h.Definitions.Grant(request.Context(c), request.Principal(c), name, site, granted))
}

func (h *Handlers) setDefinitionStatus(c *fiber.Ctx) error {
	name, err := request.Param(c, "name")
	if err != nil {
		return err
	}
	var r userapi.DefinitionStatus
	if err := request.JSON(c, maxBody, &r); err != nil {
		return err
	}
	return sendSaved(c, false, h.Definitions.SetStatus(request.Context(c), request.Principal(c), name, r.Status, r.Reason))
}
