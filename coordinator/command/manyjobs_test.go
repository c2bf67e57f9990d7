package command

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
)

// limitedLog accepts commands that delete at most some jobs, and none with the job "huge".
type limitedLog struct {
	Log
	limit, commands int
	deleted         []string
}

func (l *limitedLog) Propose(_ context.Context, c *Command) (*Result, error) {
	l.commands++
	ids := c.GetDeleteJobs().Ids
	if len(ids) > l.limit || slices.Contains(ids, "huge") {
		return &Result{Code: Result_TOO_LARGE}, nil
	}
	l.deleted = append(l.deleted, ids...)
	return new(Result), nil
}

func TestDoForJobs(t *testing.T) {
	var hundred []string
	for i := range 100 {
		hundred = append(hundred, fmt.Sprint(i))
	}
	for name, test := range map[string]struct {
		ids                   []string
		limit, done, commands int
		err                   error
	}{
		"none":       {nil, MaxJobs, 0, 0, nil},
		"small jobs": {hundred, MaxJobs, 100, 4, nil},
		"large jobs": {hundred, 10, 100, 2 + 13, nil},
		"a huge job": {[]string{"a", "huge", "b"}, MaxJobs, 1, 3, ErrTooLarge},
	} {
		log := &limitedLog{limit: test.limit}
		done, err := DoForJobs(t.Context(), log, test.ids, func(ids []string) *Command {
			return New("", &DeleteJobs{Ids: ids})
		})
		if done != test.done || log.commands != test.commands || !errors.Is(err, test.err) ||
			!slices.Equal(log.deleted, test.ids[:done]) {
			t.Errorf("%s: %d jobs in %d commands, %v; deleted: %v", name, done, log.commands, err, log.deleted)
		}
	}
}
