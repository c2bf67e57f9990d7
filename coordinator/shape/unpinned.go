package shape

import (
	"slices"
	"strings"
	"unique"

	"consort/shared/siteapi"
)

// OwnSite returns the personal site whose paths, modules or batch options the job uses, or "".
func (n *Needs) OwnSite() string {
	for feature := range eachLine(n.resources.Value().features) {
		if name, found := strings.CutPrefix(feature, siteapi.FeatureSite("")); found {
			return name
		}
	}
	return ""
}

// Unpinned returns what the job would need if nothing tied it to certain sites.
func (n *Needs) Unpinned() *Needs {
	r := n.resources.Value()
	own := siteapi.FeatureSite(n.OwnSite())
	features := slices.Collect(eachLine(r.features))
	r.features = joinLines(slices.DeleteFunc(features, func(feature string) bool { return feature == own }))
	r.choosesNodes = false

	unpinned := *n
	unpinned.resources = unique.Make(r)
	unpinned.Wanted = nil
	unpinned.Avoided = nil
	unpinned.Home = ""
	return &unpinned
}
