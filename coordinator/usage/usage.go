// Package usage reads the sums of use and the budgets for those who may see them, and changes budgets. Package state
// counts the use, and package scheduler lets jobs wait.
package usage

import (
	"context"
	"fmt"
	"time"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/userapi"
	"consort/shared/value"
)

// State is the replicated state.
type State interface {
	View(func(*state.View) error) error
	Accounts() *state.Accounts
}

// Service is safe for concurrent use.
type Service struct {
	Log   command.Log
	State State
	Guard *auth.Guard
	Now   func() time.Time // of the cluster
}

// view reads the state with all acknowledged changes.
func (s *Service) view(ctx context.Context, read func(*state.View) error) error {
	if err := s.Log.WaitRead(ctx); err != nil {
		return err
	}
	return s.State.View(read)
}

// ParseMonth reads the beginning of a month. name is for errors. Use is summed by months, so other times are refused.
func ParseMonth(name, text string) (state.Month, error) {
	t, err := value.ParseTime(text)
	if err != nil {
		return 0, fmt.Errorf("%w: %s: %.64q is not a month such as 2026-01 or 2026-01-01", command.ErrInvalid, name, text)
	}
	month := state.MonthOf(t)
	if !month.Start().Equal(t) {
		return 0, fmt.Errorf("%w: %s: usage is summed by whole months in UTC, and %.64q is not the start of a "+
			"month; use %v-01 or %v-01", command.ErrInvalid, name, text, month, month+1)
	}
	return month, nil
}

func hours(ms int64) float64 { return float64(ms) / state.MsPerHour }

// View converts use for users.
func View(u *state.Sum) userapi.Use {
	view := userapi.Use{
		Jobs: u[state.SumJobs], Attempts: u[state.SumAttempts], CoreHours: hours(u[state.SumCoreMs]),
		GPUHours: hours(u[state.SumGPUMs]), CPUHours: hours(u[state.SumCPUMs]),
		CoreHoursWithoutEnergy: hours(u[state.SumUnknownMs]),
	}
	if measured := u[state.SumMeasuredMs]; measured > 0 {
		view.UsedShare = new(float64(u[state.SumCPUMs]) / float64(measured))
	}
	if u[state.SumUnknownMs] < u[state.SumCoreMs] {
		view.EnergyKWh = new(float64(u[state.SumMillijoules]) / state.MillijoulesPerKWh)
		view.CO2eKg = new(float64(u[state.SumMicrograms]) / 1e9)
	}
	return view
}
