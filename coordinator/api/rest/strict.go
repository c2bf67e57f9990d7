package rest

import (
	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/request"
)

// queryParameters are the parameters that routes accept in their query. Other routes accept none.
var queryParameters = map[string][]string{
	"GET /jobs":                             request.JobQueryNames,
	"GET /jobs/:id/logs/:stream":            {"offset", "wait"},
	"GET /jobs/:id/results/:result/members": {"cursor"},
	"GET /jobs/:id/results/:result/tar":     {"offset", "limit"},
	"GET /jobs/:id/provenance":              {"format", "model", "gd", "attributes", "data"},

	"GET /sweeps":               {"cursor", "limit"},
	"GET /sweeps/:name":         {"version", "wait"},
	"GET /sweeps/:name/table":   {"format", "where", "stack"},
	"GET /sweeps/:name/results": {"where", "result"},
	"GET /sweeps/:name/rows":    {"where", "cursor", "limit"},

	"POST /definitions": {"draft"},

	"GET /account": {"user"},
	"GET /usage":   {"user"},
	"GET /tokens":  {"user"},
	"GET /audit":   {"user", "since", "logins", "cursor", "limit"},

	"GET /provenance/lineage":         {"id", "direction", "depth", "same", "cursor", "limit"},
	"GET /provenance/users":           {"id", "cursor", "limit"},
	"GET /provenance/content/:sha256": {"cursor", "limit"},
	"GET /provenance/computed":        {"job"},
	"GET /provenance/diff":            {"a", "b"},
	"GET /provenance/impact":          {"id", "cursor", "limit"},
	"GET /provenance/retractions":     {"cursor", "limit"},
	"GET /provenance/jobs": {
		"definition", "version", "image", "software", "parameter", "value", "site", "owner", "since", "until",
		"cursor", "limit",
	},
}

// strictRouter adds routes that refuse unknown query parameters.
type strictRouter struct{ fiber.Router }

func (r strictRouter) Get(path string, handlers ...fiber.Handler) fiber.Router {
	return r.Router.Get(path, withQueryCheck("GET "+path, handlers)...)
}

func (r strictRouter) Post(path string, handlers ...fiber.Handler) fiber.Router {
	return r.Router.Post(path, withQueryCheck("POST "+path, handlers)...)
}

func (r strictRouter) Put(path string, handlers ...fiber.Handler) fiber.Router {
	return r.Router.Put(path, withQueryCheck("PUT "+path, handlers)...)
}

func (r strictRouter) Patch(path string, handlers ...fiber.Handler) fiber.Router {
	return r.Router.Patch(path, withQueryCheck("PATCH "+path, handlers)...)
}

func (r strictRouter) Delete(path string, handlers ...fiber.Handler) fiber.Router {
	return r.Router.Delete(path, withQueryCheck("DELETE "+path, handlers)...)
}

func withQueryCheck(route string, handlers []fiber.Handler) []fiber.Handler {
	check := func(c *fiber.Ctx) error {
		pairs, err := request.Query(c)
		if err != nil {
			return err
		}
		if err := pairs.CheckNames(queryParameters[route]...); err != nil {
			return err
		}
		return c.Next()
	}
	return append([]fiber.Handler{check}, handlers...)
}
