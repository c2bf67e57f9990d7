package managepage

import (
	"cmp"
	"fmt"
	"strconv"

	"consort/coordinator/command"
	"consort/shared/config"
	"consort/shared/userapi"
)

// limits are those of a user or a group, as text. An empty one is not set.
type limits struct{ Jobs, Space string }

func limitsOf(jobs, bytes int64) limits {
	text := func(limit int64, exact string) string {
		switch limit {
		case 0:
			return ""
		case userapi.NoLimit:
			return userapi.NoLimitText
		}
		return exact
	}
	return limits{text(jobs, strconv.FormatInt(jobs, 10)), text(bytes, config.Size(bytes).String())}
}

// or is form.or for both limits.
func (l limits) or(f *form) limits {
	return limits{f.or("save", "jobs", l.Jobs), f.or("save", "space", l.Space)}
}

func readLimits(f *form) (jobs, bytes *int64, err error) {
	maxJobs, err := userapi.ParseMaxJobs(cmp.Or(f.get("jobs"), "0"))
	if err != nil {
		return nil, nil, fmt.Errorf("%w: the job limit %v", command.ErrInvalid, err)
	}
	maxBytes, err := userapi.ParseMaxBytes(cmp.Or(f.get("space"), "0"))
	if err != nil {
		return nil, nil, fmt.Errorf("%w: the storage limit: %v", command.ErrInvalid, err)
	}
	return &maxJobs, &maxBytes, nil
}
