package openid

import (
	"encoding/json"
	"maps"
	"slices"
)

// claims are what a provider says about a user. The values can have any type.
type claims map[string]json.RawMessage

// find returns a claim, or nil. Unless a claim has exactly that name, a name such as realm_access.roles leads into
// nested objects, whose names can have dots too.
func (c claims) find(name string) json.RawMessage {
	if value, ok := c[name]; ok {
		return value
	}
	for i, letter := range name {
		if letter != '.' {
			continue
		}
		if value := c.object(name[:i]).find(name[i+1:]); value != nil {
			return value
		}
	}
	return nil
}

// object returns the claims that are nested in a claim, or nil.
func (c claims) object(name string) claims {
	var nested claims
	if json.Unmarshal(c[name], &nested) != nil {
		return nil
	}
	return nested
}

// names returns the names of all claims, as find takes them, down to a depth of nesting.
func (c claims) names(depth int) (all []string) {
	for _, name := range slices.Sorted(maps.Keys(c)) {
		nested := c.object(name)
		if len(nested) == 0 || depth == 0 {
			all = append(all, name)
			continue
		}
		for _, inner := range nested.names(depth - 1) {
			all = append(all, name+"."+inner)
		}
	}
	return all
}

// text returns a claim that is a string, else "".
func (c claims) text(name string) string {
	var text string
	if json.Unmarshal(c.find(name), &text) != nil {
		return ""
	}
	return text
}

// isTrue reports whether a claim is true. Some providers send "true" as a string.
func (c claims) isTrue(name string) bool { return string(c[name]) == "true" || c.text(name) == "true" }

// verifiedEmail returns the e-mail address if the provider has verified it. Entra ID has no email_verified. Its
// optional claim xms_edov means that the owner of the address's domain is verified.
func (c claims) verifiedEmail() string {
	if c.isTrue("email_verified") || c["email_verified"] == nil && c.isTrue("xms_edov") {
		return c.text("email")
	}
	return ""
}

// list returns a claim that is a list of strings, or one string.
func (c claims) list(name string) []string {
	var list []string
	if json.Unmarshal(c.find(name), &list) == nil {
		return list
	}
	if text := c.text(name); text != "" {
		return []string{text}
	}
	return nil
}
