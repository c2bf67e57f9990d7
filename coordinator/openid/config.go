package openid

import (
	"net"
	"net/url"
	"strings"
	"time"
)

// Config is the configuration of a provider.
type Config struct {
	// Name is part of the addresses of the login. One provider of a server can be without a name.
	Name string

	Issuer       string // URL
	ClientID     string
	ClientSecret string   // empty for a public client
	Title        string   // of the button for the login; default: "Log in with OpenID Connect"
	NameClaim    string   // the claim with the name of a new user; default: preferred_username
	Scopes       []string // in addition to openid, profile and email
	// Only users with one of RequireValues in their claim RequireClaim can log in. Default: all users.
	RequireClaim  string
	RequireValues []string
	// CreateUsers gives a new user an account at the first login.
	CreateUsers bool

	// A login makes a user a member of the groups that Groups has for the values of the claim GroupsClaim. The
	// memberships last for GroupsValid; default: DefaultGroupsValid.
	GroupsClaim string
	Groups      map[string]string
	GroupsValid time.Duration
}

// Check returns the key of the first invalid value in coordinator.toml, and what is wrong with it. Both are "" if the
// configuration is valid.
func (c *Config) Check() (key, problem string) {
	issuer, err := url.Parse(c.Issuer)
	switch {
	case err != nil || issuer.Host == "" || issuer.RawQuery != "" || issuer.Fragment != "",
		strings.Contains(c.Issuer, " "), // it ends the issuer in Identity.Subject
		issuer.Scheme != "https" && !(issuer.Scheme == "http" && isLoopback(issuer.Hostname())):
		return "issuer", "must be the https URL of the provider, exactly as the provider gives it"
	case c.ClientID == "":
		return "client_id", "is missing: register this server at the provider, which gives you the id"
	case (c.RequireClaim == "") != (len(c.RequireValues) == 0):
		return "require_claim", "set both require_claim and require_values, or neither"
	case c.GroupsClaim == "" && len(c.Groups) > 0:
		return "groups_claim", `is missing: name the claim that has the provider's groups, such as "groups"`
	case c.GroupsClaim != "" && len(c.Groups) == 0:
		return "groups_claim", `needs a table "groups" that maps values of the claim to groups of this server`
	}
	return "", ""
}

func isLoopback(host string) bool {
	ip := net.ParseIP(host)
	return host == "localhost" || ip != nil && ip.IsLoopback()
}
