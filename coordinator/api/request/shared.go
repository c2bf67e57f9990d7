package request

import (
	"log/slog"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/jobs"
	"consort/coordinator/state"
	"consort/shared/lazyregexp"
	"consort/shared/telemetry"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// SharedPrefix begins the addresses of shared results: /shared/<job>/<key>/<result>/<file>. The key is not in a query,
// because astropy and STILTS recognise CSV and other formats only by the end of the address.
const SharedPrefix = "/shared/"

// SharedResults returns the addresses at which everybody can read the results of a job while a link is valid.
func SharedResults(c *fiber.Ctx, service *jobs.Service, j *jobs.Job, link *state.Link) (all []userapi.SharedResult) {
	if uws.Phase(j.Phase) == uws.Archived {
		return nil
	}
	for _, o := range j.Results.GetOutputs() {
		address := Base(c) + EscapePath("shared", j.Id, service.ResultKey(j.Id, link, o.Id), o.Id)
		r := userapi.SharedResult{ID: o.Id, URL: address + EscapePath(o.FileName)}
		if o.Collection {
			r.URL, r.FilesURL = address+".zip", address+"/"
		}
		all = append(all, r)
	}
	return all
}

// PublicURL returns the address of the page of a public job.
func PublicURL(c *fiber.Ctx, job string) string { return Base(c) + EscapePath("public", job) }

// LoggedPath returns the path of a request for the log, without the key of a shared result.
func LoggedPath(c *fiber.Ctx) slog.Value {
	return telemetry.Safe(sharedKey.ReplaceAllString(c.Path(), "${1}KEY"))
}

// sharedKey also matches in an address that is slightly wrong, such as one with two slashes.
var sharedKey = lazyregexp.New(`(?i)(/shared/+[^/]+/+)[^/]+`)
