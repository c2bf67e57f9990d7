package coordinator

import (
	"github.com/gofiber/fiber/v2"

	"consort/coordinator/state"
)

// State returns the state of the server.
func (s *Server) State() *state.Store { return s.state }

// RouteList returns the routes of all APIs and pages.
func (s *Server) RouteList() ([]fiber.Route, error) {
	groups, err := s.routes(nil)
	app := fiber.New()
	for _, g := range groups {
		g.AddRoutes(app)
	}
	return app.GetRoutes(true), err
}
