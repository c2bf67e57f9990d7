package local

import (
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

// TestSharedSync: jobs that end during a sync do not rely on it. They share the next one, and all get its error.
func TestSharedSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var shared sharedSync
		var syncs atomic.Int32
		ends, results := make(chan error), make(chan error)
		endJobs := func(n int) {
			for range n {
				go func() { results <- shared.do(func() error { syncs.Add(1); return <-ends }) }()
			}
			synctest.Wait()
		}

		endJobs(1)
		endJobs(5)
		ends <- nil
		if err := <-results; err != nil {
			t.Errorf("the first job got %v, want no error", err)
		}
		failure := errors.New("disk failure")
		ends <- failure
		for range 5 {
			if err := <-results; !errors.Is(err, failure) {
				t.Errorf("a later job got %v, want the error of the second sync", err)
			}
		}

		endJobs(1)
		ends <- nil
		if err := <-results; err != nil || syncs.Load() != 3 {
			t.Errorf("the last job got %v after %d syncs, want no error after 3", err, syncs.Load())
		}
	})
}
