package reproduce

import (
	"fmt"
	"slices"

	"consort/shared/ids"
	"consort/shared/userapi"
)

// TrustedSites returns the full names of the sites that an owner means with the values of --site.
func TrustedSites(words []string, owner string, sites []userapi.Site) (names []string, _ error) {
	for _, word := range words {
		called, err := sitesCalled(word, owner, sites)
		if err != nil {
			return nil, err
		}
		names = append(names, called...)
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}

// Sites choose their own tags, and the server reports them. So a tag neither adds to a name nor means a personal site.
func sitesCalled(word, owner string, sites []userapi.Site) ([]string, error) {
	var tagged []string
	name := word

	for _, s := range sites {
		switch {
		case s.Name == word:
			return []string{word}, nil
		case s.Name == ids.PersonalSite(owner, word):
			name = s.Name
		case slices.Contains(s.Tags, word) && !ids.IsPersonal(s.Name):
			tagged = append(tagged, s.Name)
		}
	}

	switch {
	case tagged == nil:
		return []string{name}, nil
	case name != word:
		return nil, fmt.Errorf("--site %s is ambiguous: it can mean your site %s, or a tag of the site %s; give "+
			"the site's full name", word, name, tagged[0])
	}
	return tagged, nil
}
