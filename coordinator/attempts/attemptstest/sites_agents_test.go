package attemptstest

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"consort/coordinator/sites"
	"consort/coordinator/watch"
	"consort/shared/definition"
	"consort/shared/siteapi"
)

var currentAgent = siteapi.Capabilities{Features: siteapi.FeatureLevels(definition.KnownLevel)}

func TestWhichAgentWorks(t *testing.T) {
	type poll struct {
		afterSeconds  int
		boot          string
		start, number uint64
		want          error
	}
	again := sites.ErrDisputed
	for name, polls := range map[string][]poll{
		"a late poll of the earlier start": {{0, "b", 2, 1, nil}, {1, "a", 1, 9, again}, {0, "b", 2, 2, nil}},
		"a late poll of the same process":  {{0, "a", 1, 5, nil}, {1, "a", 1, 4, again}, {0, "a", 1, 6, nil}},
		"many late polls of an agent that counts no starts": {
			{0, "b", 0, 0, nil}, {1, "a", 0, 0, nil}, {0, "b", 0, 0, again},
			{1, "a", 0, 0, nil}, {0, "a", 0, 0, nil}, {0, "a", 0, 0, nil}, {0, "a", 0, 0, nil},
			{1, "b", 0, 0, again}, {10, "b", 0, 0, nil},
		},
		"a state folder from a backup": {{0, "a", 7, 1, nil}, {1, "b", 3, 1, again}, {10, "b", 3, 2, nil}},
		"the later start comes back": {
			{0, "b", 2, 1, nil}, {1, "a", 1, 1, again}, {10, "a", 1, 2, nil}, {1, "b", 2, 2, nil},
		},
		"two agents that run": {
			{0, "a", 1, 1, nil}, {1, "b", 2, 1, nil}, {0, "a", 1, 2, again},
			{1, "b", 2, 2, nil}, {1, "b", 2, 3, nil}, {1, "b", 2, 4, nil}, {1, "b", 2, 5, nil},
			{1, "a", 1, 3, sites.ErrReplaced},
		},
		"the later agent ends after its proof": {
			{0, "a", 1, 1, nil}, {1, "b", 2, 1, nil}, {0, "a", 1, 2, again},
			{1, "b", 2, 2, nil}, {1, "b", 2, 3, nil}, {1, "b", 2, 4, nil}, {1, "b", 2, 5, nil},
			{3, "a", 1, 3, again}, {7, "a", 1, 4, nil},
		},
		"the line of both is cut": {
			{0, "a", 0, 0, nil}, {1, "b", 0, 0, nil}, {0, "a", 0, 0, again}, {12, "a", 0, 0, nil}, {1, "b", 0, 0, nil},
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := sites.NewPresence(time.Minute, watch.New(), func() string { return "https://consort.example" })
			for i, c := range polls {
				time.Sleep(time.Duration(c.afterSeconds) * time.Second)
				r := siteapi.PollRequest{Boot: c.boot, Start: siteapi.Start{Count: c.start}, Number: c.number, Capabilities: currentAgent}
				if err := p.StorePoll("paris", r, time.Now()); !errors.Is(err, c.want) {
					t.Errorf("%s, poll %d: got %v, want %v", name, i+1, err, c.want)
				}
			}
		})
	}
}
