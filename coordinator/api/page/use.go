package page

import (
	"math"

	"consort/shared/usagetext"
	"consort/shared/userapi"
)

// Use is what some jobs have used, as text.
type Use struct{ CoreHours, Share, GPUHours, Jobs, Energy, CO2e string }

// NewUse returns the texts for use.
func NewUse(u userapi.Use) Use {
	return Use{
		CoreHours: Hours(u.CoreHours), Share: usagetext.Share(&u), GPUHours: Hours(u.GPUHours), Jobs: Number(u.Jobs),
		Energy: usagetext.Energy(&u), CO2e: usagetext.CO2e(&u),
	}
}

// Hours returns a number of hours, with its digits in groups.
func Hours(h float64) string {
	if h >= 1000 {
		return Number(int64(math.Round(h)))
	}
	return usagetext.Hours(h)
}
