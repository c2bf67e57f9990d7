package running

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"consort/shared/siteapi"
	"consort/shared/testenv"
)

func TestMain(m *testing.M) { testenv.Main(m).Run() }

func TestBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBudget()
		for i, want := range []error{nil, nil, nil, ErrUsedUp, ErrUsedUp} {
			if err := b.spend(siteapi.MaxSnapshot); !errors.Is(err, want) {
				t.Errorf("snapshot %d of 1 GiB: %v, want %v", i+1, err, want)
			}
		}
		time.Sleep(11 * time.Minute) // simulated
		if err := b.spend(siteapi.MaxSnapshot); err != nil {
			t.Errorf("after 11 minutes: %v, want room for 1 GiB", err)
		}

		for range requestBurst {
			leave, err := b.enter(t.Context())
			if err != nil {
				t.Fatalf("%v, want %d requests in a row", err, requestBurst)
			}
			leave()
		}
		if _, err := b.enter(t.Context()); !errors.Is(err, ErrTooOften) {
			t.Errorf("one more request: %v, want %v", err, ErrTooOften)
		}
	})
}
