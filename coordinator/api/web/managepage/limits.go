package managepage

import (
	"strconv"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/page"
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

// readLimits returns the limits that the user has changed; the others are nil. It is called after the other fields
// were read, because it returns a conflict in any of them before a mistake.
func readLimits(f *form, current limits) (jobs, bytes *int64, err error) {
	jobsText, spaceText := f.newText("jobs", current.Jobs), f.newText("space", current.Space)
	if err := f.Err(); err != nil {
		return nil, nil, err
	}
	jobs, err = parseLimit(jobsText, userapi.ParseMaxJobs)
	if err != nil {
		return nil, nil, page.AtField("jobs", err)
	}
	bytes, err = parseLimit(spaceText, userapi.ParseMaxBytes)
	return jobs, bytes, page.AtField("space", err)
}

// parseLimit refuses 0, because a limit that is stored as 0 is not set.
func parseLimit(text *string, parse func(string) (int64, error)) (*int64, error) {
	if text == nil {
		return nil, nil
	}
	if *text == "" {
		return new(int64), nil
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
