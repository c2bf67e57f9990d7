// Package usagetext writes sums of use, budgets and estimates of energy, for the server and the command line alike.
package usagetext

import (
	"fmt"
	"math"
	"strconv"
	"time"

	"consort/shared/userapi"
)

// Method says how energy and emissions are estimated.
const Method = "Energy is estimated, not measured: (core hours × W per core + GPU hours × W per GPU) × PUE, for cores " +
	"and GPUs that were reserved, busy or not. CO₂e is energy × g per kWh. Each site states these factors in its " +
	"policy; without them, the result is unknown. Storage, network and the making of the hardware are left out."

// Unknown is the text of a number that is not known.
const Unknown = "unknown"

// Hours returns a number of hours: whole ones from 100 on, and three digits below that.
func Hours(h float64) string {
	if h >= 100 {
		return strconv.FormatFloat(h, 'f', 0, 64)
	}
	return digits(h, 3)
}

// digits rounds a number to n significant digits, and writes it without an exponent.
func digits(x float64, n int) string {
	rounded, _ := strconv.ParseFloat(strconv.FormatFloat(x, 'e', n-1, 64), 64)
	return strconv.FormatFloat(rounded, 'f', -1, 64)
}

// Share returns which share of the core hours was really used.
func Share(u *userapi.Use) string {
	if u.UsedShare == nil {
		return Unknown
	}
	return fmt.Sprintf("%.0f %%", *u.UsedShare*100)
}

// Failures returns the number of failed jobs, as format writes it.
func Failures(u *userapi.Use, format func(int64) string) string {
	switch {
	case u.Failures == nil:
		return Unknown
	case u.AttemptsWithoutOutcome > 0:
		return "at least " + format(*u.Failures)
	}
	return format(*u.Failures)
}

// Energy returns the estimated energy, such as "68 MWh".
func Energy(u *userapi.Use) string { return estimate(u, u.EnergyKWh, "Wh", "kWh", "MWh") }

// CO2e returns the estimated emissions, such as "11 t".
func CO2e(u *userapi.Use) string { return estimate(u, u.CO2eKg, "g", "kg", "t") }

// estimate returns two digits of a number in the unit kilo.
func estimate(u *userapi.Use, x *float64, one, kilo, mega string) (text string) {
	switch {
	case x == nil:
		return Unknown
	case *x < 1:
		text = digits(*x*1000, 2) + " " + one
	case *x < 1000:
		text = digits(*x, 2) + " " + kilo
	default:
		text = digits(*x/1000, 2) + " " + mega
	}
	if u.CoreHoursWithoutEnergy > 0 {
		return "at least " + text
	}
	return text
}

// Factors returns the factors of a site.
func Factors(f *userapi.EnergyFactors) string {
	if f == nil {
		return "not stated"
	}
	gpu := ""
	if f.WattsPerGPU > 0 {
		gpu = fmt.Sprintf("%v W per GPU, ", f.WattsPerGPU)
	}
	return fmt.Sprintf("%v W per core, %sPUE %v, %v g per kWh", f.WattsPerCore, gpu, f.PUE, f.GramsPerKWh)
}

// Period returns the first and the last day of a period.
func Period(after, before time.Time) string {
	return Day(after) + " to " + Day(before.AddDate(0, 0, -1))
}

// Day returns a date, such as "4 Feb 2027".
func Day(t time.Time) string { return t.UTC().Format("2 Jan 2006") }

// Percent returns how much of a budget is used, rounded down.
func Percent(b *userapi.Budget) int {
	if b.CoreHours == 0 {
		return 100
	}
	const noise = 1e-9 // of the division
	return int(math.Floor(100*b.UsedCoreHours/b.CoreHours + noise))
}

// Outlook returns whether a budget lasts.
func Outlook(b *userapi.Budget) string {
	switch {
	case b.State == userapi.BudgetFuture:
		return "Not begun"
	case b.State == userapi.BudgetEnded:
		return "Ended"
	case b.State == userapi.BudgetUsedUp:
		return "Used up"
	case !b.RunsOut.IsZero():
		return "Runs out about " + Day(b.RunsOut)
	}
	return "Enough"
}
