package userapi

import (
	"context"
	"net/http"
)

// BeginLogin is the body of POST /api/v1/login. A program that wants to act for a user makes a token and sends its hash.
// The token works when the user has confirmed the login in a browser.
type BeginLogin struct {
	SHA256  string `json:"sha256"`  // of the token, in hexadecimal
	Machine string `json:"machine"` // on which the program runs; the user sees it
	Scope   string `json:"scope"`   // of the token, as in AddToken
	Days    int    `json:"days"`    // until the token expires
}

// LoginPage is the response to BeginLogin. It is empty if the server needs no login.
type LoginPage struct {
	URL     string `json:"url,omitempty"`     // the page where the user confirms the login
	Code    string `json:"code,omitempty"`    // the page shows the same one
	Seconds int    `json:"seconds,omitempty"` // for which the page can be used
	// Optional is true if the caller manages the server without a login, like the owner of consort dev.
	Optional bool `json:"optional,omitempty"`
}

// BeginLogin begins the login of a program.
func (c *Client) BeginLogin(ctx context.Context, r BeginLogin) (*LoginPage, error) {
	page := new(LoginPage)
	return page, c.sendJSON(ctx, http.MethodPost, "/login", r, page)
}
