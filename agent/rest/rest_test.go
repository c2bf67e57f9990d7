package rest

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"consort/shared/testenv"
	"consort/shared/wake"
)

func TestMain(m *testing.M) { testenv.Main(m).Run() }

func TestSleep(t *testing.T) {
	const usual, atRest, eventAfter = time.Second, time.Minute, 10 * time.Second
	for name, c := range map[string]struct {
		restingFor time.Duration // 0: the agent does not rest
		event      func(*State)
		want       time.Duration
	}{
		"no rest":                 {0, nil, usual},
		"the rest has just begun": {time.Second, nil, usual},
		"rest":                    {time.Hour, nil, atRest},
		"the rest ends":           {time.Hour, func(s *State) { s.Set(false) }, eventAfter},
		"the rest is confirmed":   {time.Hour, func(s *State) { s.Set(true) }, atRest},
		"a change":                {time.Hour, (*State).Stir, eventAfter},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := New()
			s.Set(c.restingFor > 0)
			time.Sleep(c.restingFor)
			if c.event != nil {
				time.AfterFunc(eventAfter, func() { c.event(s) })
			}

			begun := time.Now()
			err := s.Sleep(t.Context(), usual, atRest)
			if got := time.Since(begun); got != c.want || err != nil {
				t.Errorf("%s: slept for %v (%v), want %v", name, got, err, c.want)
			}
		})
	}
}

func TestWatchFiles(t *testing.T) {
	dir := t.TempDir()
	ctx, stop := context.WithCancel(t.Context())
	changed, ended := make(chan struct{}, 1), make(chan error)
	go func() { ended <- WatchFiles(ctx, func() { wake.Up(changed) }, filepath.Join(dir, "*.stop")) }()

	testenv.WaitFor(t, "an event for a new file", func() bool { // the watch may not have begun yet
		if err := os.WriteFile(filepath.Join(dir, "7.stop"), nil, 0o600); err != nil {
			t.Fatal(err)
		}
		return len(changed) > 0
	})

	stop()
	if err := <-ended; err != nil {
		t.Errorf("the watch has ended with %v, want no error", err)
	}
}
