package scheduler

import (
	"crypto/sha256"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/jobs"
	"consort/coordinator/sites"
	"consort/coordinator/state"
	"consort/coordinator/watch"
	"consort/shared/definition"
	"consort/shared/siteapi"
)

// BenchmarkAnswers measures an explanation with 2,000 sites, half of which refuse the job.
func BenchmarkAnswers(b *testing.B) {
	const count = 2000
	store, err := state.Open(state.Config{Dir: b.TempDir(), Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = store.Close() })
	presence := sites.NewPresence(time.Hour, watch.New(), func() string { return "https://consort.example" })
	var entries []state.Entry
	for i := range count {
		name := fmt.Sprintf("site%04d", i)
		token := sha256.Sum256([]byte(name))
		data, err := command.Encode(command.New("", &command.AddSite{Name: name, TokenSha256: token[:], LifeSeconds: 100}))
		if err != nil {
			b.Fatal(err)
		}
		entries = append(entries, state.Entry{Index: uint64(i + 1), Term: 1, Data: command.Stamp(data, time.Now())})
		err = presence.StorePoll(name, siteapi.PollRequest{
			Capabilities: siteapi.Capabilities{Features: siteapi.FeatureLevels(definition.KnownLevel)},
			Boot:         "b", Total: siteapi.Capacity{Slots: 8, Cores: 8, MemoryBytes: 64 << 30},
			Accepts: []siteapi.AcceptRule{{Definition: "other"}, {Definition: "fold", MaxMemoryBytes: int64(1+i%16) << 30}},
			URLs:    []string{"https://archive.example/", "https://data.example/public/"},
		}, time.Now())
		if err != nil {
			b.Fatal(err)
		}
	}
	if _, err := store.ApplyBatch(entries); err != nil {
		b.Fatal(err)
	}
	s := New(Config{
		State: store, Presence: presence, Guard: auth.New(auth.Config{}, store.Accounts()), Changes: &Changes{},
		Logger: slog.New(slog.DiscardHandler), Now: time.Now,
	})
	j := &jobs.Job{
		Job: &state.Job{Definition: "fold", DefinitionVersion: "1", RunLimitSeconds: 60},
		Spec: &state.Spec{
			Resources: &command.Resources{MemoryBytes: 8 << 30},
			Inputs:    []*command.Input{{Source: command.Input_URL, Url: "https://archive.example/m31.fits"}},
		},
		Definition: &definition.Definition{},
	}
	for b.Loop() {
		if answers, advice := s.Answers(auth.Principal{Unrestricted: true}, j); len(answers) != count || len(advice) != 1 {
			b.Fatal(len(answers), advice)
		}
	}
}
