package reproduce

import (
	"slices"

	"consort/shared/ids"
	"consort/shared/userapi"
)

// TrustedSites returns the full names of the sites that an owner means with the values of --site.
func TrustedSites(words []string, owner string, sites []userapi.Site) (names []string) {
	for _, word := range words {
		names = append(names, sitesCalled(word, owner, sites)...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Sites choose their own tags, and the server reports them. So a tag neither adds to a name nor means a personal site.
func sitesCalled(word, owner string, sites []userapi.Site) []string {
	var tagged []string
	name := word

	for _, s := range sites {
		switch {
		case s.Name == word:
			return []string{word}
		case s.Name == ids.PersonalSite(owner, word):
			name = s.Name
		case slices.Contains(s.Tags, word) && !ids.IsPersonal(s.Name):
			tagged = append(tagged, s.Name)
		}
	}

	if tagged != nil {
		return tagged
	}
	return []string{name}
}
