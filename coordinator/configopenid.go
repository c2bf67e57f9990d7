package coordinator

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"consort/coordinator/openid"
	"consort/coordinator/state"
	"consort/shared/config"
	"consort/shared/ids"
	"consort/shared/lazyregexp"
	"consort/shared/usertext"
)

// FileOpenID is [openid] or [openid_providers.NAME] of coordinator.toml.
type FileOpenID struct {
	Issuer           string   `toml:"issuer"`             // URL of the provider
	ClientID         string   `toml:"client_id"`          // of this server at the provider
	ClientSecretFile string   `toml:"client_secret_file"` // empty: a public client
	Title            string   `toml:"title"`              // of the button for the login
	NameClaim        string   `toml:"name_claim"`         // the claim with the name of a new user
	Scopes           []string `toml:"scopes"`             // in addition to openid, profile and email
	RequireClaim     string   `toml:"require_claim"`      // only users with this claim can log in
	RequireValues    []string `toml:"require_values"`     // of which the claim must have one
	CreateUsers      bool     `toml:"create_users"`       // give new users an account

	GroupsClaim string            `toml:"groups_claim"` // the claim with the user's groups at the provider
	GroupsValid *config.Duration  `toml:"groups_valid"` // how long memberships last after a login; default 30 days
	Groups      map[string]string `toml:"groups"`       // the group of this server for a value of the claim
}

// settings returns the configuration without the secret.
func (f *FileOpenID) settings(name string) openid.Config {
	c := openid.Config{
		Name: name, Issuer: f.Issuer, ClientID: f.ClientID, Title: f.Title,
		NameClaim: f.NameClaim, Scopes: f.Scopes,
		RequireClaim: f.RequireClaim, RequireValues: f.RequireValues, CreateUsers: f.CreateUsers,
		GroupsClaim: f.GroupsClaim, Groups: f.Groups,
	}
	if f.GroupsValid != nil {
		c.GroupsValid = time.Duration(*f.GroupsValid)
	}
	return c
}

// checkGroups is openid.Config.Check for what only the file or the state knows.
func (f *FileOpenID) checkGroups() (key, problem string) {
	switch {
	case f.GroupsValid == nil:
	case f.GroupsClaim == "":
		return "groups_valid", "has no effect without groups_claim"
	case *f.GroupsValid <= 0:
		return "groups_valid", `must be longer than 0, such as "30d"; memberships from a provider always lapse`
	}
	for _, value := range slices.Sorted(maps.Keys(f.Groups)) {
		switch group := f.Groups[value]; {
		case value == "groups_valid" || value == "groups_claim":
			return "groups." + value, "is a key of the provider's table; move it above the table of the groups"
		case value == "":
			return "groups", "a value of the claim cannot be empty"
		case group == state.GroupUsers || group == state.GroupAnonymous:
			return "groups." + value, fmt.Sprintf("a provider cannot choose the members of the group %s; name a group "+
				`that you create with "consort group add"`, group)
		case !ids.ValidName(group):
			return "groups." + value, fmt.Sprintf("%.80q cannot be the name of a group; write the provider's value on "+
				"the left, and on the right a name of lower-case letters, digits and hyphens", group)
		}
	}
	return "", ""
}

// providerTable is the table of one provider in coordinator.toml.
type providerTable struct {
	FileOpenID
	key, name string
}

// providerTables returns [openid], which has no name, and then the others by name.
func (f *File) providerTables() (tables []providerTable) {
	if f.OpenID != nil {
		tables = append(tables, providerTable{*f.OpenID, "openid", ""})
	}
	for _, name := range slices.Sorted(maps.Keys(f.OpenIDProviders)) {
		tables = append(tables, providerTable{f.OpenIDProviders[name], "openid_providers." + name, name})
	}
	return tables
}

var validProviderName = lazyregexp.New(`^[A-Za-z0-9][A-Za-z0-9_-]{0,39}$`)

// checkOpenID checks the tables of the providers.
func (f *File) checkOpenID(path string) error {
	issuers := map[string]string{}
	for _, t := range f.providerTables() {
		settings := t.settings(t.name)
		key, problem := settings.Check()
		if problem == "" {
			key, problem = t.checkGroups()
		}
		key = t.key + "." + key
		switch {
		case t.key != "openid" && (!validProviderName.MatchString(t.name) || t.name == "callback"):
			key, problem = t.key, `the name must have 1 to 40 letters, digits, "-" or "_", and cannot be "callback"`
		case problem == "" && issuers[t.Issuer] != "":
			key, problem = t.key+".issuer", "is also the issuer of ["+issuers[t.Issuer]+"]; list each provider once"
		}
		if problem != "" {
			return locate(path, config.Errors{{File: path, Key: key, Problem: problem}})
		}
		issuers[t.Issuer] = t.key
	}
	return nil
}

// OpenIDConfigs returns the configurations of all providers, with the secrets from their files.
func (f *File) OpenIDConfigs() (all []openid.Config, err error) {
	for _, t := range f.providerTables() {
		c := t.settings(t.name)
		if c.ClientSecret, err = t.readSecret(); err != nil {
			return nil, fmt.Errorf("%s.client_secret_file: %w", t.key, err)
		}
		all = append(all, c)
	}
	return all, nil
}

func (f *FileOpenID) readSecret() (string, error) {
	if f.ClientSecretFile == "" {
		return "", nil
	}
	data, err := os.ReadFile(f.ClientSecretFile)
	secret := strings.TrimSpace(usertext.Secret(data))
	if err == nil && secret == "" {
		err = fmt.Errorf("%s is empty", f.ClientSecretFile)
	}
	return secret, err
}
