package study

import (
	"strings"

	"consort/shared/lazyregexp"
)

// Author is a person or an organisation. It has no address, because a crate publishes all its fields.
type Author struct {
	Name string `json:"name"` // in full

	// The parts of a person's name, where they are known.
	Given  string `json:"given,omitempty"`
	Family string `json:"family,omitempty"` // with a particle such as "van"
	Suffix string `json:"suffix,omitempty"`

	ORCID          string `json:"orcid,omitempty"` // as a URL
	Affiliation    string `json:"affiliation,omitempty"`
	IsOrganisation bool   `json:"isOrganisation,omitempty"`
}

var orcid = lazyregexp.New(`^(?:(?:https?://)?(?:www\.)?orcid\.org/)?((?:[0-9]{4}-){3}[0-9]{3}[0-9Xx])/?$`)

// ORCIDURL returns the address of an ORCID iD, or "" for any other text.
func ORCIDURL(text string) string {
	if m := orcid.FindStringSubmatch(text); m != nil {
		return "https://orcid.org/" + strings.ToUpper(m[1])
	}
	return ""
}
