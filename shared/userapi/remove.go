package userapi

import (
	"context"
	"net/http"
)

// Removal is the body of POST /api/v1/removals.
type Removal struct {
	Kind string `json:"kind"` // user, site or definition
	Name string `json:"name"`
}

// Remove ends a user, a site or a definition for ever. Its jobs stay, and its name is never free again.
func (c *Client) Remove(ctx context.Context, r Removal) error {
	return c.sendJSON(ctx, http.MethodPost, "/removals", r, nil)
}

// Effect says what a removal does, for the question before it.
func (r Removal) Effect() string {
	return map[string]string{
		"user": "The user cannot log in any more. Full name, address, password, credentials, roles and groups are deleted, " +
			"and tokens that the user has made for others end. ",
		"site":       "The key of the site is revoked, and the site is in no list any more. ",
		"definition": "The code takes no new jobs or versions, and is in no list any more. ",
	}[r.Kind] + "The jobs stay, with their provenance. The name cannot be used again, and this cannot be undone."
}
