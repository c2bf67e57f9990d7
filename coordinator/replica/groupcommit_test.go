package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestGroupCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sizes, finish := make(chan int, 100), make(chan struct{})
		g := groupCommit{send: func(group []*proposal) { sizes <- len(group); <-finish }}
		for range 100 {
			g.add(new(proposal))
			synctest.Wait()
		}
		close(finish)
		synctest.Wait()
		got := []int{<-sizes, <-sizes, <-sizes}
		if !slices.Equal(got, []int{1, minSecondGroup, 99 - minSecondGroup}) || g.active != 0 {
			t.Errorf("groups of %v commands; %d are still active", got, g.active)
		}
	})
}

// TestGathering: ten clients return one after the other, and later only one.
func TestGathering(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sizes, finish := make(chan int, 100), make(chan struct{})
		g := groupCommit{send: func(group []*proposal) { sizes <- len(group); <-finish }}
		for _, clients := range []int{11, 0, 10, 1} {
			for range clients {
				time.Sleep(time.Millisecond)
				g.add(new(proposal))
			}
			time.Sleep(time.Second)
			finish <- struct{}{}
		}
		close(finish)
		if got := []int{<-sizes, <-sizes, <-sizes, <-sizes}; !slices.Equal(got, []int{1, 10, 10, 1}) {
			t.Errorf("groups of %v commands", got)
		}
	})
}

// TestImpatientCallers lets callers give up at any moment. Only ErrUnknown leaves open whether a command is applied.
func TestImpatientCallers(t *testing.T) {
	n := cluster(t, 1)[0]
	r := n.start(t)
	propose(t, r, "first")
	errs := make([]error, 500)
	var wg sync.WaitGroup
	for i := range errs {
		wg.Go(func() {
			ctx, cancel := context.WithCancel(t.Context())
			time.AfterFunc(time.Duration(i%50)*100*time.Microsecond, cancel)
			_, _, errs[i] = r.Propose(ctx, fmt.Append(nil, i))
		})
	}
	wg.Wait()
	eventually(t, "no command in flight", func() bool { return len(r.inFlight) == 0 })

	commands := n.machine.commands()
	for i, err := range errs {
		if applied := slices.Contains(commands, fmt.Sprint(i)); applied != (err == nil) && !errors.Is(err, ErrUnknown) {
			t.Errorf("command %d: applied: %t, error: %v", i, applied, err)
		}
	}
}
