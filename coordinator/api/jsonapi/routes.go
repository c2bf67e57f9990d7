package jsonapi

import (
	"bytes"
	_ "embed"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/request"
	"consort/coordinator/api/route"
	"consort/shared/userapi"
)

// Routes returns the declarations of all routes. After a change, run scripts/generate.
func (h *Handlers) Routes() []route.Group {
	return []route.Group{
		{Title: "Jobs", Routes: slices.Concat(h.changeRoutes(), h.jobRoutes(), h.sharingRoutes(), h.queueRoutes())},
		{Title: "Public results", Routes: h.publicRoutes()},
		{Title: "Running jobs", Routes: h.runningRoutes()},
		{Title: "Sweeps", Routes: h.sweepRoutes()},
		{Title: "Events", Routes: h.eventRoutes()},
		{Title: "Definitions", Routes: h.definitionRoutes()},
		{Title: "Scripts", Routes: h.scriptRoutes()},
		{Title: "Uploads", Routes: h.uploadRoutes()}, // after POST /uploads/check, which is no upload
		{Title: "Provenance", Routes: append(h.provenanceRoutes(), h.studyRoutes()...)},
		{Title: "Accounts", Routes: h.accountRoutes()},
		{Title: "Credentials for archives", Routes: h.credentialRoutes()},
		{Title: "Use and budgets", Routes: h.sumRoutes()},
		{Title: "Sites", Routes: slices.Concat(h.siteRoutes(), h.siteStatusRoutes())},
		{Title: "Cluster", Routes: slices.Concat(h.clusterRoutes(), h.attentionRoutes())},
		{Title: "Backups", Routes: h.backupRoutes()},
		{Title: "Imports", Routes: h.importRoutes()},
	}
}

// PathParameters describes the parameters of paths, by themselves and the segment before them.
var PathParameters = map[string]string{
	"jobs/:id":          "id of the job",
	"logs/:stream":      "stdout or stderr",
	"results/:result":   "id of the result",
	"uploads/:id":       "id of the upload",
	"links/:link":       "id of the link",
	"sweeps/:name":      "name or id of the sweep, or OWNER:NAME",
	"files/:sha256":     "SHA-256 of the file, in hexadecimal",
	"content/:sha256":   "SHA-256 of the file, in hexadecimal",
	"definitions/:name": "name of the definition, or NAME@VERSION",
	"aliases/:name":     "the alias",
	"scripts/:name":     "NAME@VERSION of the script",
	"sites/:site":       "name of the site",
	"sites/:name":       "name of the site",
	"verify/:id":        "id of the job",
	"users/:name":       "name of the user",
	"credentials/:name": "name of the credential",
	"groups/:name":      "name of the group",
	"tokens/:id":        "id of the token; " + userapi.ThisToken + " means the token sent with the request",
	"nodes/:node":       "id or address of the node",
}

// Parameters that several routes have.
var (
	keyHeader = route.Text(userapi.KeyHeader, "a unique string of your choice, such as a UUID, that makes the "+
		"request safe to repeat")
	byCursor = route.Text("cursor", "the value of next from the previous page")
	byLimit  = route.Integer("limit", fmt.Sprintf("number of entries per page, at most %d; default: %d", maxLimit, defaultLimit))
	byUser   = route.Text("user", "name of another user, for operators")
	byWait   = route.Integer("wait", "seconds to wait, at most 50; the response comes earlier if the job or "+
		"sweep ends or is HELD")
	byVersion = route.Integer("version", "with wait: respond as soon as the version differs from this one, or "+
		"there is new progress")
)

// AddRoutes adds the routes. Each refuses query parameters that it does not declare.
func (h *Handlers) AddRoutes(root fiber.Router) {
	api := root.Group(userapi.APIPrefix)
	for _, group := range h.Routes() {
		for _, r := range group.Routes {
			handlers := []fiber.Handler{checkQuery(route.Names(r.Query)), r.Handler}
			if r.Method == fiber.MethodGet {
				api.Add(fiber.MethodHead, r.Path, handlers...)
			}
			api.Add(r.Method, r.Path, handlers...)
		}
	}
}

func checkQuery(names []string) fiber.Handler {
	return func(c *fiber.Ctx) error {
		pairs, err := request.Query(c)
		if err != nil {
			return err
		}
		if err := pairs.CheckNames(names...); err != nil {
			return err
		}
		return c.Next()
	}
}

// openAPI is made by scripts/apidoc. Its server is a relative address.
//
//go:embed openapi.json
var openAPI []byte

// getOpenAPI answers with the address of this server in the document, because generators do not resolve a relative one.
func (h *Handlers) getOpenAPI(c *fiber.Ctx) error {
	absolute, err := json.Marshal(request.Base(c) + userapi.APIPrefix)
	if err != nil {
		return err
	}
	c.Set(fiber.HeaderContentType, fiber.MIMEApplicationJSON)
	return c.Send(bytes.Replace(openAPI, []byte(`"`+userapi.APIPrefix+`"`), absolute, 1))
}
