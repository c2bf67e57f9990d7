package coordinator

import (
	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api"
	"consort/coordinator/state"
)

// State returns the state of the server.
func (s *Server) State() *state.Store { return s.state }

// RouteList returns the routes of all APIs and pages.
func (s *Server) RouteList() ([]fiber.Route, error) {
	groups, err := s.routes(nil)
	return routesOf(groups), err
}

// PageRoutes returns the routes of the pages.
func (s *Server) PageRoutes() ([]fiber.Route, error) {
	groups, err := s.pages(nil, nil)
	return routesOf(groups), err
}

func routesOf(groups []api.RouteGroup) []fiber.Route {
	app := fiber.New()
	for _, g := range groups {
		g.AddRoutes(app)
	}
	return app.GetRoutes(true)
}
