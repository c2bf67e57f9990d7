package userapi

import (
	"fmt"

	"consort/shared/config"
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
