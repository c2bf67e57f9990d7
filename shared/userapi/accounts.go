package userapi

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"
)

// User is a user with roles and groups.
type User struct {
	Name     string    `json:"name"`
	FullName string    `json:"fullName,omitempty"`
	Email    string    `json:"email,omitempty"`
	Roles    []string  `json:"roles,omitempty"`  // operator, auditor, site-admin:<site>, author:<code>
	Groups   []string  `json:"groups,omitempty"` // that operators have granted
	Disabled bool      `json:"disabled,omitempty"`
	MaxJobs  int64     `json:"maxJobs,omitempty"`  // that wait or run; 0: the limit of its groups; -1: no limit
	MaxBytes int64     `json:"maxBytes,omitempty"` // of inputs and results; as MaxJobs
	Created  time.Time `json:"created,omitzero"`
	Removed  time.Time `json:"removed,omitzero"` // lists do not have such users
	// ProviderGroups come from logins. The user is a member of those that have not lapsed, and of Groups.
	ProviderGroups []ProviderGroup `json:"providerGroups,omitempty"`

	MaxRunLimitSeconds int64   `json:"maxRunLimitSeconds,omitempty"` // the longest time limit of a job; as MaxJobs
	MaxCoreHours       float64 `json:"maxCoreHours,omitempty"`       // in a calendar month in UTC; as MaxJobs
}

// NoLimit is a value of MaxJobs, MaxBytes, MaxRunLimitSeconds and MaxCoreHours.
const NoLimit = -1

// Account is the response to GET /api/v1/account: the caller, or with the parameter user another user. It has the
// limits that are in effect (0: no limit), and what the jobs of the user use.
type Account struct {
	User
	Anonymous bool  `json:"anonymous,omitempty"`
	UsedJobs  int64 `json:"usedJobs"`  // that wait or run
	UsedBytes int64 `json:"usedBytes"` // of inputs, results and definitions
	// DefinitionBytes is the part of UsedBytes for the files of definitions that the user has uploaded.
	DefinitionBytes int64 `json:"definitionBytes,omitempty"`
	PackageBytes    int64 `json:"packageBytes,omitempty"` // likewise, for their packages
	// CoreSeconds is the number of cores times the run time of all jobs. It is halved at the end of each week.
	CoreSeconds int64 `json:"coreSeconds"`
	// Month is what the user has used of MaxCoreHours in this month. Absent: there is no such limit.
	Month *Budget `json:"month,omitempty"`
}

// UserList is the response to GET /api/v1/users.
type UserList struct {
	Users []User `json:"users"`
}

// SaveUser is the body of POST /api/v1/users, which creates a user, and of PATCH /api/v1/users/<name>, which changes
// the fields that are set. Lists are replaced.
type SaveUser struct {
	Name     string    `json:"name,omitempty"` // only for POST
	FullName *string   `json:"fullName,omitempty"`
	Email    *string   `json:"email,omitempty"`
	Disabled *bool     `json:"disabled,omitempty"`
	Roles    *[]string `json:"roles,omitempty"`
	Groups   *[]string `json:"groups,omitempty"`
	MaxJobs  *int64    `json:"maxJobs,omitempty"`
	MaxBytes *int64    `json:"maxBytes,omitempty"`
	// AddGroups are added to the groups that operators have granted; the other groups stay.
	AddGroups *[]string `json:"addGroups,omitempty"`
	// RemoveGroups are removed from them. A membership from a login provider stays.
	RemoveGroups *[]string `json:"removeGroups,omitempty"`

	MaxRunLimitSeconds *int64   `json:"maxRunLimitSeconds,omitempty"`
	MaxCoreHours       *float64 `json:"maxCoreHours,omitempty"`
}

// UserInvitation is the response to POST /api/v1/users/<name>/invitation.
type UserInvitation struct {
	User    string    `json:"user"`
	Link    string    `json:"link"` // of a page on which the user sets a password, once
	Expires time.Time `json:"expires"`
}

// Group is a group of users.
type Group struct {
	Name     string    `json:"name"`
	Title    string    `json:"title,omitempty"`
	MaxJobs  int64     `json:"maxJobs,omitempty"`  // of each member; 0: none of its own; -1: no limit
	MaxBytes int64     `json:"maxBytes,omitempty"` // of each member; as MaxJobs
	Share    int       `json:"share"`              // of the cores of all sites, relative to other groups; 1 to 1000
	Created  time.Time `json:"created"`

	MaxRunLimitSeconds int64   `json:"maxRunLimitSeconds,omitempty"` // the longest time limit of a job; as MaxJobs
	MaxCoreHours       float64 `json:"maxCoreHours,omitempty"`       // of each member in a calendar month in UTC; as MaxJobs
	PublicResults      bool    `json:"publicResults,omitempty"`      // its members may make their results public
}

// GroupList is the response to GET /api/v1/groups.
type GroupList struct {
	Groups []Group `json:"groups"`
}

// DeletedGroup is the response to DELETE /api/v1/groups/<name>.
type DeletedGroup struct {
	Members []string `json:"members"` // users that were in the group
}

// SaveGroup is the body of POST /api/v1/groups and of PATCH /api/v1/groups/<name>, as SaveUser.
type SaveGroup struct {
	Name     string  `json:"name,omitempty"`
	Title    *string `json:"title,omitempty"`
	MaxJobs  *int64  `json:"maxJobs,omitempty"`
	MaxBytes *int64  `json:"maxBytes,omitempty"`
	Share    *int32  `json:"share,omitempty"`

	MaxRunLimitSeconds *int64   `json:"maxRunLimitSeconds,omitempty"`
	MaxCoreHours       *float64 `json:"maxCoreHours,omitempty"`
	PublicResults      *bool    `json:"publicResults,omitempty"` // cannot be true for the group anonymous
}

// Token lets its holder act for a user.
type Token struct {
	ID      string    `json:"id"`
	User    string    `json:"user"`
	Name    string    `json:"name,omitempty"`
	Scope   string    `json:"scope"` // all, jobs, read, backup
	State   string    `json:"state"` // valid, expired, revoked
	Created time.Time `json:"created"`
	Expires time.Time `json:"expires,omitzero"`
	// Login is how the user logged in, if this is the token of a login: password, token, openid or portal.
	Login string `json:"login,omitempty"`
	// Client is the address from which the user logged in.
	Client string `json:"client,omitempty"`
	// Origin is that of the portal's page that got the token.
	Origin string `json:"origin,omitempty"`
	// Application has the token, and acts with it for its users. User is then "application:" and this name.
	Application string `json:"application,omitempty"`
	// Codes limit the token to the own jobs of these codes. Only the tokens of portals and applications have them.
	Codes []string `json:"codes,omitempty"`
	// Token is the token itself. Only the response to AddToken has it.
	Token string `json:"token,omitempty"`
}

// TokenList is the response to GET /api/v1/tokens.
type TokenList struct {
	Tokens []Token `json:"tokens"`
}

// AddToken is the body of POST /api/v1/tokens.
type AddToken struct {
	User    string    `json:"user,omitempty"` // default: the caller
	Name    string    `json:"name,omitempty"`
	Scope   string    `json:"scope,omitempty"` // default: all
	Expires time.Time `json:"expires,omitzero"`
	// OrEarlier ends the new token with the caller's token, if that ends before Expires. Default: this is refused.
	OrEarlier bool `json:"orEarlier,omitempty"`
	// Application creates the token for an application instead of a user. Only operators can do this.
	Application string `json:"application,omitempty"`
	// Codes are those that the users of the application may run.
	Codes []string `json:"codes,omitempty"`
}

// Access lists who may use a definition or a site. Without users and groups, everybody may who can run jobs.
type Access struct {
	Kind   string   `json:"kind"` // definition, site
	Name   string   `json:"name"`
	Users  []string `json:"users,omitempty"`
	Groups []string `json:"groups,omitempty"`
	// Sites may read the drafts of a definition, and its versions while it is restricted. SetAccess does not change
	// them; see GrantSite.
	Sites []string `json:"sites,omitempty"`
	// Ahead sets the rule also if no definition has the name yet, so that it holds from the first version on.
	Ahead bool `json:"ahead,omitempty"`
}

// AccessList is the response to GET /api/v1/access.
type AccessList struct {
	Rules []Access `json:"rules"`
}

// sendJSON sends a body and decodes the response, if into is not nil.
func (c *Client) sendJSON(ctx context.Context, method, path string, body, into any) error {
	r, err := c.jsonRequest(method, path, body, into)
	if err != nil {
		return err
	}
	return c.do(ctx, r)
}

func (c *Client) jsonRequest(method, path string, body, into any) (*request, error) {
	data, err := json.Marshal(body)
	if err != nil {
		return nil, fmt.Errorf("encode the request: %w", err)
	}
	consume := func(*http.Response) error { return nil }
	if into != nil {
		consume = c.decodeInto(into)
	}
	return &request{
		method: method, path: APIPrefix + path, repeatable: method != http.MethodPost,
		header: http.Header{"Content-Type": {"application/json"}, "Accept": {"application/json, application/problem+json"}},
		body:   func() io.Reader { return bytes.NewReader(data) }, length: int64(len(data)), consume: consume,
	}, nil
}

// Accounts returns all users.
func (c *Client) Accounts(ctx context.Context) (*UserList, error) {
	list := new(UserList)
	return list, c.getJSON(ctx, "/users", nil, list)
}

// Account returns a user with its limits and what it uses of them. Without a name it is the caller.
func (c *Client) Account(ctx context.Context, user string) (*Account, error) {
	query := url.Values{}
	if user != "" {
		query.Set("user", user)
	}
	account := new(Account)
	return account, c.getJSON(ctx, "/account", query, account)
}

// AddUser creates a user.
func (c *Client) AddUser(ctx context.Context, user SaveUser) error {
	return c.sendJSON(ctx, http.MethodPost, "/users", user, nil)
}

// ChangeUser changes the fields of a user that are set.
func (c *Client) ChangeUser(ctx context.Context, name string, change SaveUser) error {
	return c.sendJSON(ctx, http.MethodPatch, "/users/"+url.PathEscape(name), change, nil)
}

// DisconnectUser lets a user connect with another identity at the OpenID Connect provider.
func (c *Client) DisconnectUser(ctx context.Context, name string) error {
	return c.do(ctx, &request{
		method: http.MethodDelete, path: APIPrefix + "/users/" + url.PathEscape(name) + "/openid", repeatable: true,
		consume: func(*http.Response) error { return nil },
	})
}

// InviteUser returns a link with which a user can set a password. An older link of the user ends.
func (c *Client) InviteUser(ctx context.Context, name string) (*UserInvitation, error) {
	invitation := new(UserInvitation)
	return invitation, c.sendJSON(ctx, http.MethodPost, "/users/"+url.PathEscape(name)+"/invitation", nil, invitation)
}

// Groups returns all groups.
func (c *Client) Groups(ctx context.Context) (*GroupList, error) {
	list := new(GroupList)
	return list, c.getJSON(ctx, "/groups", nil, list)
}

// AddGroup creates a group.
func (c *Client) AddGroup(ctx context.Context, group SaveGroup) error {
	return c.sendJSON(ctx, http.MethodPost, "/groups", group, nil)
}

// ChangeGroup changes the fields of a group that are set.
func (c *Client) ChangeGroup(ctx context.Context, name string, change SaveGroup) error {
	return c.sendJSON(ctx, http.MethodPatch, "/groups/"+url.PathEscape(name), change, nil)
}

// DeleteGroup removes a group from its members, and deletes it.
func (c *Client) DeleteGroup(ctx context.Context, name string) (*DeletedGroup, error) {
	deleted := new(DeletedGroup)
	return deleted, c.do(ctx, &request{
		method: http.MethodDelete, path: APIPrefix + "/groups/" + url.PathEscape(name), consume: c.decodeInto(deleted),
	})
}

// Tokens returns the tokens of a user, also ended ones. Without a name they are those of the caller; with AllUsers they
// are those of all users.
func (c *Client) Tokens(ctx context.Context, user string) (*TokenList, error) {
	query := url.Values{}
	if user != "" {
		query.Set("user", user)
	}
	list := new(TokenList)
	return list, c.getJSON(ctx, "/tokens", query, list)
}

// AllUsers selects the tokens of all users.
const AllUsers = "*"

// AddToken creates a token. The request is not repeated after an error: the server returns the token only once.
func (c *Client) AddToken(ctx context.Context, token AddToken) (*Token, error) {
	added := new(Token)
	return added, c.sendJSON(ctx, http.MethodPost, "/tokens", token, added)
}

// ThisToken is the id of the token with which a request is sent.
const ThisToken = "this"

// RevokeToken ends a token for ever.
func (c *Client) RevokeToken(ctx context.Context, id string) error {
	return c.do(ctx, &request{
		method: http.MethodDelete, path: APIPrefix + "/tokens/" + url.PathEscape(id), repeatable: true,
		consume: func(*http.Response) error { return nil },
	})
}

// AccessRules returns the rules of all definitions and sites that have one.
func (c *Client) AccessRules(ctx context.Context) (*AccessList, error) {
	list := new(AccessList)
	return list, c.getJSON(ctx, "/access", nil, list)
}

// SetAccess sets who may use a definition or a site.
func (c *Client) SetAccess(ctx context.Context, rule Access) error {
	return c.sendJSON(ctx, http.MethodPut, "/access", rule, nil)
}
