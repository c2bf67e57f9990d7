package jobpage

import (
	"slices"

	"consort/coordinator/api/page"
	"consort/coordinator/usage"
	"consort/shared/usagetext"
	"consort/shared/userapi"
)

// useFact is what all attempts of a job have used.
type useFact struct {
	page.Use
	HasGPUs    bool
	Factors    []string // of each site; nil if no site has some
	LineageURL string
}

// useFact returns nil if nothing is counted yet. A job that has reused results has only a lineage.
func (v *jobView) useFact(d *jobData) *useFact {
	var sum usage.Footprint
	sum.Add(d.attempts)
	footprint := sum.View()
	if len(footprint.Parts) == 0 && d.ReusedFrom == "" {
		return nil
	}
	f := &useFact{Use: page.NewUse(footprint.Total), HasGPUs: footprint.Total.GPUHours > 0}
	if !v.needsLink(v.user, d.Job.Job) {
		f.LineageURL = v.path("usage", "footprint") + "?job=" + d.Id
	}
	if !slices.ContainsFunc(footprint.Parts, func(part userapi.FootprintPart) bool { return part.Factors != nil }) {
		return f
	}
	for _, part := range footprint.Parts {
		f.Factors = append(f.Factors, part.Site+": "+usagetext.Factors(part.Factors))
	}
	return f
}
