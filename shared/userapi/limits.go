package userapi

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"consort/shared/config"
	"consort/shared/uws"
	"consort/shared/value"
)

// NoLimitText is how people write NoLimit.
const NoLimitText = "none"

// ParseMaxJobs reads a limit of jobs: a number, or NoLimitText.
func ParseMaxJobs(text string) (int64, error) {
	if text == NoLimitText {
		return NoLimit, nil
	}
	n, err := value.ParseWhole(text, 64)
	if err != nil || n < 0 {
		return 0, fmt.Errorf("must be a number or %q", NoLimitText)
	}
	return n, nil
}

// ParseMaxBytes reads a limit of space: a size such as 500GB, or NoLimitText.
func ParseMaxBytes(text string) (int64, error) {
	if text == NoLimitText {
		return NoLimit, nil
	}
	size, err := config.ParseSize(text)
	return int64(size), err
}

// longestRunLimit is that of any definition.
const longestRunLimit = 366 * 24 * time.Hour

// ParseMaxRunLimit reads the longest time limit of a job, in seconds: a duration such as 3h, or NoLimitText.
func ParseMaxRunLimit(text string) (int64, error) {
	if text == NoLimitText {
		return NoLimit, nil
	}
	d, err := config.ParseDuration(text)
	if err == nil && d.Std() > longestRunLimit {
		return 0, fmt.Errorf("must be at most 366d, or %q", NoLimitText)
	}
	return int64(uws.Seconds(d.Std())), err
}

// ParseMaxCoreHours reads a limit of core hours: a number, or NoLimitText.
func ParseMaxCoreHours(text string) (float64, error) {
	if text == NoLimitText {
		return NoLimit, nil
	}
	hours, err := strconv.ParseFloat(strings.TrimSpace(text), 64)
	if err != nil || !(hours >= 0) || math.IsInf(hours, 0) {
		return 0, fmt.Errorf("must be a number such as 500 or 0.5, or %q", NoLimitText)
	}
	return hours, nil
}

// LimitText returns a limit for people: "" if it is not set, NoLimitText, or what format makes of it.
func LimitText[T int64 | float64](limit T, format func(T) string) string {
	switch limit {
	case 0:
		return ""
	case NoLimit:
		return NoLimitText
	}
	return format(limit)
}

// MaxRunLimitText is the reverse of ParseMaxRunLimit. It is empty for a limit that is not set.
func MaxRunLimitText(seconds int64) string {
	return LimitText(seconds, func(n int64) string { return config.Duration(time.Duration(n) * time.Second).String() })
}

// MaxCoreHoursText is the reverse of ParseMaxCoreHours. It is empty for a limit that is not set.
func MaxCoreHoursText(hours float64) string {
	return LimitText(hours, func(h float64) string { return strconv.FormatFloat(h, 'g', 12, 64) })
}
