package provformat

import (
	"context"
	"strings"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/request"
	"consort/coordinator/provenance"
	"consort/shared/ids"
	"consort/shared/prov"
)

// Links returns Options.Link for a request. A node is a link only if the reader can open it. job is the job whose
// picture is drawn, or "". A shared link opens only the pages of that job, so its nodes then lead to the job's page.
func (f Format) Links(ctx context.Context, c *fiber.Ctx, s *provenance.Service, job string) func(prov.QName) string {
	base, reader := request.Base(c), request.Principal(c)
	hasLink := job != "" && reader.Link != ""
	reader.Link = ""
	reader.AtFormerAddress = false
	return func(node prov.QName) string {
		isSweep := node.Prefix == "job" && ids.ValidSweep(node.Local) // only its readers get such a node
		switch {
		case isSweep || s.Knows(ctx, reader, node):
			return NodeURL(base, node, f.Name)
		case hasLink && strings.HasPrefix(node.Local, job):
			return base + request.EscapePath("jobs", job)
		}
		return ""
	}
}
