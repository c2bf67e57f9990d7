package prov

import (
	"net/url"
	"strings"
)

// invalidURL replaces URLs that cannot be parsed, because a password could be anywhere in them.
const invalidURL = "invalid:"

// PublicURL removes what grants access from a URL: user, password, and the values of query parameters such as the
// signature of a download link. Any other URL stays the same, byte for byte.
func PublicURL(rawURL string) string {
	u, err := url.Parse(rawURL)
	if err != nil {
		return invalidURL
	}
	query, fragment := withoutSecrets(u.RawQuery), withoutSecrets(u.EscapedFragment())
	if u.User == nil && query == u.RawQuery && fragment == u.EscapedFragment() {
		return rawURL
	}
	u.User, u.RawQuery = nil, query
	if fragment != u.EscapedFragment() {
		u.Fragment, u.RawFragment = fragment, ""
	}
	return u.String()
}

// withoutSecrets removes the values of secret parameters from a query, or from a fragment of the same form.
func withoutSecrets(query string) string {
	var b strings.Builder
	for rest := query; rest != ""; {
		end := strings.IndexAny(rest, "&;")
		separator := ""
		if end < 0 {
			end = len(rest)
		} else {
			separator = rest[end : end+1]
		}
		name, _, assigned := strings.Cut(rest[:end], "=")
		if assigned && GrantsAccess(name) {
			b.WriteString(name + "=")
		} else {
			b.WriteString(rest[:end])
		}
		b.WriteString(separator)
		rest = rest[end+len(separator):]
	}
	return b.String()
}

// The names of parameters that grant access: whole names, parts of names, and beginnings. They are in lower case,
// without hyphens and underscores.
var (
	secretNames = map[string]bool{"key": true, "sig": true, "sas": true, "auth": true, "authorization": true,
		"authz": true, "pass": true, "pwd": true, "jwt": true, "session": true, "sessionid": true}
	secretParts  = []string{"token", "secret", "passw", "signature", "credential", "apikey", "accesskey", "privatekey"}
	secretStarts = []string{"xamz", "xgoog", "oauth"}
)

// GrantsAccess reports whether a query parameter grants access. The name may be percent-encoded.
func GrantsAccess(escaped string) bool {
	name, err := url.QueryUnescape(escaped)
	if err != nil {
		name = escaped
	}
	name = strings.NewReplacer("-", "", "_", "").Replace(strings.ToLower(name))
	if secretNames[name] {
		return true
	}
	for _, part := range secretParts {
		if strings.Contains(name, part) {
			return true
		}
	}
	for _, start := range secretStarts {
		if strings.HasPrefix(name, start) {
			return true
		}
	}
	return false
}
