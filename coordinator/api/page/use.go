package page

import (
	"math"
	"time"

	"consort/shared/usagetext"
	"consort/shared/userapi"
)

// Use is what some jobs have used, as text.
type Use struct{ CoreHours, Share, GPUHours, Jobs, Failures, Users, Energy, CO2e string }

// NewUse returns the texts for use.
func NewUse(u userapi.Use) Use {
	return Use{
		CoreHours: Hours(u.CoreHours), Share: usagetext.Share(&u), GPUHours: Hours(u.GPUHours), Jobs: Number(u.Jobs),
		Energy: usagetext.Energy(&u), CO2e: usagetext.CO2e(&u), Failures: usagetext.Failures(&u, Number), Users: Number(u.Users),
	}
}

// TimeQuotas are the limits of time of an account, as text. An empty one does not exist.
type TimeQuotas struct{ RunLimit, CoreHours string }

// NewTimeQuotas returns the texts for the longest run limit, which may be 0, and the month, which may be nil.
func NewTimeQuotas(maxRunSeconds int64, month *userapi.Budget) (q TimeQuotas) {
	if maxRunSeconds > 0 {
		q.RunLimit = Duration(time.Duration(maxRunSeconds) * time.Second)
	}
	if month != nil {
		q.CoreHours = Sentence(month.Text)
	}
	return q
}

// Hours returns a number of hours, with its digits in groups.
func Hours(h float64) string {
	if h >= 1000 {
		return Number(int64(math.Round(h)))
	}
	return usagetext.Hours(h)
}
