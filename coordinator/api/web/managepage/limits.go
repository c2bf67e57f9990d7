package managepage

import (
	"strconv"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/page"
	"consort/coordinator/usage"
	"consort/shared/config"
	"consort/shared/userapi"
)

// limits are those of a user or a group, as text. An empty one is not set.
type limits struct{ Jobs, Space, Duration, CoreHours string }

// limited is a user or a group.
type limited interface {
	GetMaxJobs() int64
	GetMaxBytes() int64
	GetMaxRunSeconds() int64
	GetMaxCoreMs() int64
}

func limitsOf(l limited) limits {
	return limits{
		Jobs:      userapi.LimitText(l.GetMaxJobs(), func(n int64) string { return strconv.FormatInt(n, 10) }),
		Space:     userapi.LimitText(l.GetMaxBytes(), func(n int64) string { return config.Size(n).String() }),
		Duration:  userapi.MaxRunLimitText(l.GetMaxRunSeconds()),
		CoreHours: userapi.MaxCoreHoursText(usage.MaxCoreHours(l.GetMaxCoreMs())),
	}
}

// changedLimits has the limits that the user has changed; the others are nil.
type changedLimits struct{ jobs, bytes, runSeconds, coreMs *int64 }

// readLimits is called after the other fields were read, because it returns a conflict in any of them before a mistake.
func readLimits(f *form, current limits) (c changedLimits, err error) {
	jobs, space := f.newText("jobs", current.Jobs), f.newText("space", current.Space)
	duration, coreHours := f.newText("duration", current.Duration), f.newText("core-hours", current.CoreHours)
	if err := f.Err(); err != nil {
		return c, err
	}

	if c.jobs, err = parseLimit(jobs, userapi.ParseMaxJobs); err != nil {
		return c, page.AtField("jobs", err)
	}
	if c.bytes, err = parseLimit(space, userapi.ParseMaxBytes); err != nil {
		return c, page.AtField("space", err)
	}
	if c.runSeconds, err = parseLimit(duration, userapi.ParseMaxRunLimit); err != nil {
		return c, page.AtField("duration", err)
	}
	hours, err := parseLimit(coreHours, userapi.ParseMaxCoreHours)
	if err == nil {
		c.coreMs, err = usage.MaxCoreMs(hours)
	}
	return c, page.AtField("core-hours", err)
}

// parseLimit refuses 0, because a limit that is stored as 0 is not set.
func parseLimit[T int64 | float64](text *string, parse func(string) (T, error)) (*T, error) {
	if text == nil {
		return nil, nil
	}
	if *text == "" {
		return new(T), nil
	}
	limit, err := parse(*text)
	if err != nil {
		return nil, httperror.BadRequest(err.Error())
	}
	if limit == 0 {
		return nil, httperror.BadRequest("a limit cannot be 0; to stop the jobs of a user, disable the account")
	}
	return &limit, nil
}
