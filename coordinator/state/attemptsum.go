package state

import (
	"iter"
	"math"
	"time"
)

// The numbers of a Sum. They are whole, so that all nodes get the same sums, and subtracting leaves no rest. Stored
// records have them in this order.
const (
	SumJobs       = iota // a job counts with its first attempt that reached the code
	SumAttempts          // that ran
	SumCoreMs            // reserved cores times run time
	SumGPUMs             // reserved GPUs times run time
	SumCPUMs             // measured CPU time
	SumMeasuredMs        // the part of SumCoreMs whose CPU time was measured
	SumUnknownMs         // the part of SumCoreMs whose energy is unknown
	SumMillijoules
	SumMicrograms // of CO2e
	SumFailures   // jobs that have failed in an attempt that ran
	SumOutcomes   // the part of SumAttempts for which SumFailures was counted; all from level 15
	sumNumbers
)

// Sum is what some attempts have used.
type Sum [sumNumbers]int64

// MsPerHour converts the times of a Sum, and MillijoulesPerKWh its energy.
const (
	MsPerHour         = 3_600_000
	MillijoulesPerKWh = 3.6e9
)

// Add adds other use.
func (u *Sum) Add(other *Sum) {
	for i, n := range other {
		u[i] += n
	}
}

// Sum returns what the attempt has added to the sums. That is nothing before its first end, and if its code never ran.
func (a *Attempt) Sum() (u Sum) {
	c, e := a.Counted, a.Energy
	if c == nil {
		return u
	}
	u[SumAttempts], u[SumCoreMs], u[SumGPUMs], u[SumCPUMs] = 1, c.Cores*c.WallMs, c.Gpus*c.WallMs, c.CpuMs
	if c.First {
		u[SumJobs] = 1
	}
	if c.Failed != nil {
		u[SumOutcomes] = 1
	}
	if c.GetFailed() {
		u[SumFailures] = 1
	}
	if c.CpuMs > 0 {
		u[SumMeasuredMs] = u[SumCoreMs]
	}
	if !a.HasEnergy() {
		u[SumUnknownMs] = u[SumCoreMs]
		return u
	}
	// Fractions are only multiplied and divided: processors differ in how they round a product that is added.
	u[SumMillijoules] = whole(float64(u[SumCoreMs])*e.WattsPerCore*e.Pue) + whole(float64(u[SumGPUMs])*e.WattsPerGpu*e.Pue)
	u[SumMicrograms] = whole(float64(u[SumMillijoules]) * e.GramsPerKwh * 1e6 / MillijoulesPerKWh)
	return u
}

// HasEnergy reports whether the site had all factors for the energy of the attempt.
func (a *Attempt) HasEnergy() bool {
	return a.Energy != nil && (a.Counted.GetGpus() == 0 || a.Energy.WattsPerGpu > 0)
}

// whole rounds a number that is not negative. Others become 0, because processors convert them differently.
func whole(x float64) int64 {
	const greatest = 1e17
	if !(x > 0) {
		return 0
	}
	return int64(math.Round(min(x, greatest)))
}

// useByMonth divides the use of an attempt among the months in which it ran. Job and attempt count in the last one.
func (a *Attempt) useByMonth() iter.Seq2[Month, Sum] {
	return func(yield func(Month, Sum) bool) {
		c, rest := a.Counted, a.Sum()
		if c == nil {
			return
		}
		fromUs := max(0, c.EndedUs-c.WallMs*1000)
		month := MonthOf(time.UnixMicro(fromUs))
		for ; (month + 1).Start().UnixMicro() < c.EndedUs; month++ {
			untilUs := (month + 1).Start().UnixMicro()
			var part Sum
			for i := SumCoreMs; i < SumFailures; i++ {
				part[i] = whole(float64(rest[i]) * float64(untilUs-fromUs) / float64(c.EndedUs-fromUs))
				rest[i] -= part[i]
			}
			if fromUs = untilUs; !yield(month, part) {
				return
			}
		}
		yield(month, rest)
	}
}
