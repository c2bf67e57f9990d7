package shape

import (
	"slices"
	"strings"

	"consort/shared/definition"
	"consort/shared/siteapi"
)

// dataPrefix marks the URL of a data folder among the patterns of Shape.urls. Such a URL matches fewer inputs than the
// same text as a pattern for fetching.
const dataPrefix = "data:"

// directoryMark is among the patterns of a URL that ends in "/".
const directoryMark = "directory"

// canGet reports whether a site has or may fetch each input by URL. urls is like Shape.urls.
func canGet(urls string, p *siteapi.PollRequest) bool {
	for matching := range eachLine(urls) {
		mayFetch := hasPattern(matching, "", p.URLs) && restrictionsOn(matching, p) == nil
		if !mayFetch && !mayHave(matching, p) {
			return false
		}
	}
	return true
}

// mayHave reports whether a site looks for an input, which is a line of Shape.urls, in its data folders.
func mayHave(matching string, p *siteapi.PollRequest) bool {
	isDirectory := hasPattern(matching, "", []string{directoryMark})
	return hasPattern(matching, dataPrefix, p.Data) && (!isDirectory || p.Level() >= definition.LevelNextRelease)
}

// hasPattern reports whether a line of Shape.urls has one of a site's patterns, with a prefix.
func hasPattern(matching, prefix string, patterns []string) bool {
	for pattern := range strings.SplitSeq(matching, "\t") {
		if text, ok := strings.CutPrefix(pattern, prefix); ok && text != "" && slices.Contains(patterns, text) {
			return true
		}
	}
	return false
}

// UsesData reports whether some site may have an input in a data folder.
func (s *Shape) UsesData() bool { return strings.Contains(s.urls, dataPrefix) }

// DataAt returns how many of the inputs a site has in its data folders. Inputs that match the same patterns count once.
func (s *Shape) DataAt(site *Site) (n int) {
	if len(site.Poll.Data) == 0 {
		return 0
	}
	for matching := range eachLine(s.urls) {
		if mayHave(matching, site.Poll) {
			n++
		}
	}
	return n
}

// DataAt is Shape.DataAt for one job.
func (n *Needs) DataAt(site *Site) int {
	if !n.HasURLs() || len(site.Poll.Data) == 0 {
		return 0
	}
	var rules Rules
	rules.AddURLs(&siteapi.PollRequest{Data: site.Poll.Data})
	s := rules.Shape(n)
	return s.DataAt(site)
}

// HasURLs reports whether the job has inputs by URL.
func (n *Needs) HasURLs() bool { return len(n.urls) > 0 }
