package sites

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/request"
	"consort/coordinator/api/response"
	"consort/coordinator/definitions"
	"consort/coordinator/jobs"
	"consort/coordinator/shape"
	"consort/coordinator/state"
	"consort/shared/siteapi"
	"consort/shared/usertext"
)

func (h *Handlers) getSelf(c *fiber.Ctx) error {
	site, err := h.authenticate(c)
	if err != nil {
		return err
	}
	return c.JSON(siteapi.Self{Site: site, Time: time.Now().UTC(), SFTP: h.Sites.SFTP()})
}

// findDefinition returns the version in the path, if the site may read it, and all versions that it may read.
func (h *Handlers) findDefinition(c *fiber.Ctx) (*state.Definition, []*state.Definition, error) {
	site, err := h.authenticate(c)
	if err != nil {
		return nil, nil, err
	}
	ref, err := request.Param(c, "name")
	if err != nil {
		return nil, nil, err
	}
	name, _, hasVersion := strings.Cut(ref, "@")
	found, all, err := h.Definitions.ForSite(site, ref)
	switch {
	case errors.Is(err, definitions.ErrNotFound):
		return nil, nil, fmt.Errorf("%w; if it is a draft or a restricted code, ask its author or an operator to "+
			"run: %s",
			err, shape.GrantCommand(usertext.Clip(name, 64), site))
	case err != nil:
		return nil, nil, err
	case found.IsDraft() && !hasVersion:
		return nil, nil, httperror.NotFound(fmt.Sprintf("%[1]s is not published yet; its newest draft is %[1]s@draft", name))
	}
	return found, all, nil
}

// getDefinition sends the list of the files of a definition.
func (h *Handlers) getDefinition(c *fiber.Ctx) error {
	d, all, err := h.findDefinition(c)
	if err != nil {
		return err
	}
	answer := siteapi.DefinitionFiles{Name: d.Name, Version: d.Version}
	for _, f := range d.Files {
		answer.List = append(answer.List, siteapi.File{Path: f.Path, SHA256: f.Sha256, Size: f.Size})
	}
	for _, other := range all {
		answer.Versions = append(answer.Versions, siteapi.DefinitionVersion{Version: other.Version, Digest: other.Digest})
	}
	return c.JSON(answer)
}

func (h *Handlers) getDefinitionFile(c *fiber.Ctx) error {
	d, _, err := h.findDefinition(c)
	if err != nil {
		return err
	}
	file, err := h.Definitions.OpenFile(d, c.Params("sha256"))
	if err != nil {
		return err
	}
	return response.SendFile(c, &jobs.File{Reader: file, Name: "file", SHA256: c.Params("sha256"), Size: file.Size()})
}
