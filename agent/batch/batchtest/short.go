package batchtest

import (
	"sync"
	"testing"
)

// RunShort runs those tests of Run that have few and small jobs, all at the same time. It is for a batch system in
// which Run takes too long for every change.
func RunShort(t *testing.T, make func(t *testing.T) Fixture) {
	var all sync.WaitGroup
	defer all.Wait()
	for name, run := range map[string]func(*env){
		"Runs": (*env).runs, "CancelRunning": (*env).cancelRunning, "Unknown": (*env).unknown,
		"LostAnswer": (*env).lostAnswer, "Array": (*env).array,
	} {
		all.Go(func() { t.Run(name, func(t *testing.T) { run(&env{T: t, Fixture: make(t)}) }) })
	}
}
