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
		"user": "The user can no longer log in. The user's full name, email address, password, credentials, roles and " +
			"group memberships are deleted, and tokens that the user created for others are revoked. " +
			"Links to the user's jobs stop working. ",
		"site":       "The site's key is revoked, and the site is no longer listed. ",
		"definition": "The code accepts no new jobs or versions, and is no longer listed. ",
	}[r.Kind] + "Existing jobs are kept, with their provenance. The name cannot be used again, and this cannot be undone."
}
