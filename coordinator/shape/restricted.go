package shape

import (
	"slices"
	"strings"

	"consort/shared/ids"
	"consort/shared/siteapi"
)

// restrictedPrefix marks the URL of a siteapi.Restriction among the patterns of Shape.urls.
const restrictedPrefix = "restricted:"

// restrictionsOn returns the restrictions of a site that cover an input, which is a line of Shape.urls.
func restrictionsOn(matching string, p *siteapi.PollRequest) (found []siteapi.Restriction) {
	for pattern := range strings.SplitSeq(matching, "\t") {
		address, isRestricted := strings.CutPrefix(pattern, restrictedPrefix)
		if !isRestricted {
			continue
		}
		for _, r := range p.Restricted {
			if r.URL == address {
				found = append(found, r)
			}
		}
	}
	return found
}

// checkRestrictions returns which input the site gives only to other codes.
func (s *Shape) checkRestrictions(p *siteapi.PollRequest) Reason {
	if len(p.Restricted) == 0 {
		return Reason{}
	}
	code := s.code.Value()
	reader := siteapi.DataReader{
		Definition: siteapi.RuleName(code.Definition), Owner: s.owner, IsDraft: ids.IsDraft(code.Version),
	}
	isVouched := slices.ContainsFunc(p.Accepts, func(rule siteapi.AcceptRule) bool {
		return s.matches(&code, &rule) && reader.IsVouchedBy(rule.Definition, rule.Digests)
	})

	for matching := range eachLine(s.urls) {
		for _, r := range restrictionsOn(matching, p) {
			if !isVouched || !slices.Contains(r.Definitions, reader.Definition) {
				return Reason{Rule: RuleData, what: "its policy " + r.Refusal(reader)}
			}
		}
	}
	return Reason{}
}
