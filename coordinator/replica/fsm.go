package replica

import (
	"fmt"
	"io"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// fsm connects Raft with the state machine: Raft calls its methods, from one goroutine at a time.
type fsm struct {
	replica  *Replica
	machine  StateMachine
	applied  uint64 // index of the last entry in the state
	received uint64 // index of the last entry that Raft has passed since the start

	wantsCopy atomic.Bool // snapshots contain the state; otherwise they are references
}

// notApplied is the result of an entry that was not passed to the state machine.
type notApplied struct{}

// ApplyBatch passes committed entries to the state machine. It skips those that the state contains already, after a
// restart.
func (f *fsm) ApplyBatch(logs []*raft.Log) []any {
	results := make([]any, len(logs))
	var entries []Entry
	var places []int // of the entries' results in results
	flush := func() error {
		defer func() { entries, places = nil, nil }()
		return f.apply(entries, places, results)
	}
	for i, l := range logs {
		results[i] = notApplied{}
		f.received = l.Index
		if l.Index <= f.applied || f.replica.Err() != nil {
			continue
		}
		if l.Type == raft.LogCommand {
			entries, places = append(entries, Entry{Index: l.Index, Term: l.Term, Data: l.Data}), append(places, i)
			continue
		}

		// A configuration is stored after the commands before it.
		if err := flush(); err != nil {
			f.replica.fail(err)
			continue
		}
		if err := f.machine.StoreConfiguration(l.Index, l.Data); err != nil {
			f.replica.fail(fmt.Errorf("store configuration of entry %d: %w", l.Index, err))
			continue
		}
		f.setApplied(l.Index)
	}
	if err := flush(); err != nil {
		f.replica.fail(err)
	}
	return results
}

func (f *fsm) apply(entries []Entry, places []int, results []any) error {
	if len(entries) == 0 {
		return nil
	}
	first, last := entries[0].Index, entries[len(entries)-1].Index
	got, err := f.applyToMachine(entries)
	if err == nil && len(got) != len(entries) {
		err = fmt.Errorf("the state machine returned %d results", len(got))
	}
	if err != nil {
		return fmt.Errorf("apply entries %d to %d: %w", first, last, err)
	}
	for i, place := range places {
		results[place] = got[i]
	}
	f.setApplied(last)
	return nil
}

// applyToMachine lets callers continue while the state is synced, if the machine allows that.
func (f *fsm) applyToMachine(entries []Entry) (results []any, err error) {
	early, ok := f.machine.(EarlyResults)
	if !ok {
		return f.machine.ApplyBatch(entries)
	}
	err = early.ApplyAndShow(entries, func(shown []any) {
		results = shown
		f.replica.applied.advance(entries[len(entries)-1].Index)
		f.replica.endAppliedGroups(entries, shown)
	})
	return results, err
}

func (f *fsm) setApplied(index uint64) {
	f.applied = index
	f.replica.applied.advance(index)
}

// Apply is part of Raft's interface, but Raft calls ApplyBatch instead.
func (f *fsm) Apply(l *raft.Log) any { return f.ApplyBatch([]*raft.Log{l})[0] }

// Snapshot returns the current state, or a reference to it. Raft then calls Persist, while later entries are applied.
func (f *fsm) Snapshot() (raft.FSMSnapshot, error) {
	if err := f.replica.Err(); err != nil {
		return nil, err
	}
	if f.received < f.applied {
		// Raft still passes entries that the state has from before the restart. It would give the snapshot the index of the
		// last one, but the state contains later ones.
		return nil, raft.ErrNothingNewToSnapshot
	}
	if !f.wantsCopy.Load() {
		return referenceSnapshot{}, nil
	}
	s, err := f.machine.Snapshot()
	if err != nil {
		return nil, fmt.Errorf("begin snapshot: %w", err)
	}
	return stateCopy{s}, nil
}

// Restore replaces the state by a snapshot, at a start or when the leader has sent one.
func (f *fsm) Restore(source io.ReadCloser) error {
	defer source.Close()
	if err := f.machine.Restore(source); err != nil {
		err = fmt.Errorf("restore state: %w", err)
		f.replica.fail(err) // Raft would continue with a snapshot on disk that the state does not contain
		return err
	}
	applied := lastInState(f.machine)
	f.received = applied
	f.setApplied(applied)
	if f.replica.cfg.Restored != nil {
		f.replica.cfg.Restored()
	}
	return nil
}

// lastInState returns the index of the last command or configuration in the state.
func lastInState(m StateMachine) uint64 {
	command, _ := m.Applied()
	configuration, _ := m.Configuration()
	return max(command, configuration)
}
