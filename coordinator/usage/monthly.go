package usage

import (
	"fmt"
	"math"

	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/usagetext"
	"consort/shared/userapi"
)

// MaxCoreMs converts a monthly limit of core hours for a command. nil stays nil.
func MaxCoreMs(limit *float64) (*int64, error) {
	switch {
	case limit == nil:
		return nil, nil
	case *limit == userapi.NoLimit:
		return new(int64(state.NoLimit)), nil
	case *limit == 0:
		return new(int64), nil
	case *limit > 0 && *limit <= maxCoreHours:
		return new(max(1, int64(math.Round(*limit*state.MsPerHour)))), nil
	}
	return nil, fmt.Errorf("%w: the core hours of a month must be a number from 0 to %.0f, or %d for no limit",
		command.ErrInvalid, maxCoreHours, userapi.NoLimit)
}

// MaxCoreHours is the reverse of MaxCoreMs.
func MaxCoreHours(ms int64) float64 {
	if ms == state.NoLimit {
		return userapi.NoLimit
	}
	return hours(ms)
}

// MonthlyBudget describes the monthly core hours of an owner. It is nil if the owner has no such limit.
func MonthlyBudget(h state.MonthlyHours) *userapi.Budget {
	if h.LimitMs == 0 {
		return nil
	}
	b := &userapi.Budget{
		After: h.Month.Start(), Before: (h.Month + 1).Start(), State: userapi.BudgetOpen,
		CoreHours: hours(h.LimitMs), UsedCoreHours: hours(h.UsedMs), LeftCoreHours: hours(max(0, h.LimitMs-h.UsedMs)),
	}
	amount := "the account's " + usagetext.Hours(b.CoreHours) + " core hours for this month"
	if h.Owner == "" {
		amount = "the " + usagetext.Hours(b.CoreHours) + " core hours that all guests share in this month"
	}
	renewal := usagetext.Day(b.Before) + " (UTC)"

	if h.IsUsedUp() {
		b.State, b.Text = userapi.BudgetUsedUp, amount+" are used up; they renew on "+renewal
		return b
	}
	if usagetext.Percent(b) >= warnPercent {
		b.State = userapi.BudgetLow
	}
	b.Text = fmt.Sprintf("%s of %s are left; they renew on %s", usagetext.Hours(b.LeftCoreHours), amount, renewal)
	return b
}
