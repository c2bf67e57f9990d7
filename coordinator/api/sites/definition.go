package sites

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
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
	"consort/shared/definition"
	"consort/shared/siteapi"
	"consort/shared/usertext"
)

// maxDefinition is the maximum size in bytes of the files of a definition in one answer. The agents that ask
// for such an answer read it into memory.
const maxDefinition = 32 << 20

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

// getDefinition sends the list of the files of a definition or, to older agents, their content.
func (h *Handlers) getDefinition(c *fiber.Ctx) error {
	d, all, err := h.findDefinition(c)
	if err != nil {
		return err
	}
	if c.Query(siteapi.ListQuery) != "" {
		answer := siteapi.DefinitionFiles{Name: d.Name, Version: d.Version}
		for _, f := range d.Files {
			answer.List = append(answer.List, siteapi.File{Path: f.Path, SHA256: f.Sha256, Size: f.Size})
		}
		for _, other := range all {
			answer.Versions = append(answer.Versions, siteapi.DefinitionVersion{Version: other.Version, Digest: other.Digest})
		}
		return c.JSON(answer)
	}

	if d.Size() > maxDefinition {
		return httperror.TooLarge(fmt.Sprintf("the files of the code %s have %d bytes, which is too much for this "+
			"agent; upgrade consort-agent to see them",
			d.Ref(), d.Size()))
	}
	memory, err := response.ReserveZipMemory(c, response.StreamMemory)
	if err != nil {
		return err
	}
	files := h.Definitions.Files(d)
	return memory.Stream(c, fiber.MIMEApplicationJSON, func(w io.Writer) error { return writeFiles(w, d, files) })
}

// writeFiles writes siteapi.DefinitionFiles, without having a file in memory.
func writeFiles(w io.Writer, d *state.Definition, files map[string]definition.File) error {
	fmt.Fprintf(w, `{"name":%q,"version":%q,"files":{`, d.Name, d.Version) // both are plain ASCII
	separator := ""
	for _, f := range d.Files {
		path, _ := json.Marshal(f.Path) // a string cannot fail
		fmt.Fprintf(w, `%s%s:"`, separator, path)
		encoder := base64.NewEncoder(base64.StdEncoding, w)
		if err := errors.Join(files[f.Path].CopyTo(encoder), encoder.Close()); err != nil {
			return err
		}
		separator = `",`
	}
	_, err := io.WriteString(w, `"}}`)
	return err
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
