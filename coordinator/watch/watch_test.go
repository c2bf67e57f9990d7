package watch

import (
	"sync/atomic"
	"testing"
	"testing/synctest"

	"go.uber.org/goleak"

	"consort/shared/testenv"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(testenv.Main(m)) }

func raised(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

func TestTopics(t *testing.T) {
	e := Event{Job: "j1", Owner: Owner("alice"), Site: "paris"}
	for _, tt := range []struct {
		name  string
		topic Topic
		want  bool
	}{
		{"its job", Job("j1"), true},
		{"another job", Job("j2"), false},
		{"its site", Site("paris"), true},
		{"a site named like the job", Site("j1"), false},
		{"its owner", Owner("alice"), true},
		{"another owner", Owner("bob"), false},
		{"anonymous jobs", Owner(""), false},
		{"all", All, true},
		{"work", Work, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			h := New()
			s := h.Subscribe(tt.topic)
			defer s.Close()
			h.Publish([]Event{e, e, e})
			if got := raised(s.C()); got != tt.want {
				t.Errorf("woken: %t, want %t", got, tt.want)
			}
			if raised(s.C()) {
				t.Error("three events were not merged into one signal")
			}
		})
	}
}

func TestDraftsAreNoWork(t *testing.T) {
	h := New()
	all, work := h.Subscribe(All), h.Subscribe(Work)
	defer all.Close()
	defer work.Close()
	h.Publish([]Event{{Job: "j1", Draft: true}})
	if ofAll, ofWork := raised(all.C()), raised(work.C()); !ofAll || ofWork {
		t.Errorf("a draft woke All: %t, Work: %t; want only All", ofAll, ofWork)
	}
}

func TestEmptyNamesAreNoTopics(t *testing.T) {
	h := New()
	s := h.Subscribe(Job(""), Site(""), Owner(""))
	defer s.Close()
	h.Publish([]Event{{}})
	if raised(s.C()) {
		t.Error("an event that concerns no job woke a subscription to the empty job id")
	}
}

func TestClose(t *testing.T) {
	h := New()
	s := h.Subscribe(Job("j1"))
	h.Close()
	h.Close()
	if !raised(s.C()) || !s.Closed() {
		t.Error("the waiter was not woken for the stop")
	}
	late := h.Subscribe(Job("j2"))
	if !raised(late.C()) {
		t.Error("a subscription made after the stop would wait for ever")
	}
	for _, c := range []interface{ Close() }{s, s, late} {
		c.Close()
	}
	if h.Len() != 0 || len(h.topics) != 0 {
		t.Errorf("%d subscriptions, %d topics are left", h.Len(), len(h.topics))
	}
}

// TestThousandWaiters is the promise of WAIT: one event wakes 1,000 waiters of one job, without a pause.
func TestThousandWaiters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const n = 1000
		h := New()
		var woken atomic.Int32
		for range n {
			go func() {
				s := h.Subscribe(Job("j1"))
				defer s.Close()
				<-s.C()
				woken.Add(1)
			}()
		}
		synctest.Wait()
		h.Publish([]Event{{Job: "j1"}})
		synctest.Wait()
		if got := woken.Load(); got != n {
			t.Errorf("the event woke %d waiters, want %d", got, n)
		}
	})
}

func BenchmarkPublish(b *testing.B) {
	h := New()
	for range 1000 {
		s := h.Subscribe(Job("busy"))
		defer s.Close()
	}
	for b.Loop() {
		h.Publish([]Event{{Job: "idle", Site: "paris"}})
	}
}
