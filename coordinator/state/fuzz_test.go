package state

// Run with -fuzzminimizetime=1x. The goroutines of Badger change the coverage at random, so the engine would spend its
// time with shrinking inputs.

import (
	"bytes"
	"testing"

	"consort/coordinator/command"
)

// FuzzApplyBatch applies any bytes. There is no panic, only unknown commands are errors and write nothing, and two
// stores have the same state.
func FuzzApplyBatch(f *testing.F) {
	seed := newTestStore(f).setUp()
	for _, c := range []*command.Command{
		command.New("", createJob(1)), command.New("", &command.RunJob{Id: jobID(1)}),
		command.New("", &command.DeleteJobs{Ids: []string{jobID(1)}}),
		command.New("", grant(1, 1)), command.New("", &command.Purge{Ids: []string{jobID(1)}}),
		command.New("", &command.AddSite{Name: "obs", TokenSha256: make([]byte, 32)}), command.New("", &command.ExpireRequests{BeforeUs: 1}),
		command.New("", &command.ForgetContent{Sha256: []string{sha("x")}, BeforeUs: 1}),
		command.New("", &command.Retract{Entity: "up.up", Sha256: sha("content of up"),
			Reason: "r"}), command.New("", &command.Retract{Entity: "up.up", Withdraw: true}),
		command.New("", reuseJob(2, 1, uploadInput("in", "up"), urlInput("far"), resultInput("old", 1))),
	} {
		c.RequestKey = "key"
		f.Add(seed.entry(c).Data)
	}
	// One pair of stores serves all inputs: opening one is slower than a thousand commands.
	a, b := newTestStore(f).setUp(), newTestStore(f).setUp()
	f.Fuzz(func(t *testing.T, data []byte) {
		a.index++
		e := []Entry{{Index: a.index, Term: 1, Data: data}}
		resultsA, errA := a.s.ApplyBatch(e)
		resultsB, errB := b.s.ApplyBatch(e)
		if (errA == nil) != (errB == nil) {
			t.Fatalf("%v and %v", errA, errB)
		}
		if _, err := command.Decode(data); (err == nil) != (errA == nil) {
			t.Fatalf("decoding: %v, applying: %v", err, errA)
		}
		if errA != nil {
			a.s.halted, b.s.halted = nil, nil
			return
		}
		if a.s.mustHash(t) != b.s.mustHash(t) || resultsA[0].(*command.Result).String() != resultsB[0].(*command.Result).String() {
			t.Fatalf("the states differ: %v and %v", resultsA[0], resultsB[0])
		}
	})
}

// FuzzRestore reads any bytes as a snapshot. There is no panic, memory is limited, and the records of an accepted
// snapshot are in order.
func FuzzRestore(f *testing.F) {
	w := newTestStore(f).setUp()
	w.completed(1)
	good := snapshotBytes(f, w.s)
	if err := w.s.Close(); err != nil { // its goroutines would look like coverage
		f.Fatal(err)
	}
	f.Add(good)
	f.Add(good[:len(good)/2])
	f.Add([]byte(snapshotMagic))
	f.Fuzz(func(t *testing.T, data []byte) {
		var last []byte
		_, err := readSnapshot(bytes.NewReader(data), func(k, _ []byte) error {
			if bytes.Compare(k, last) <= 0 {
				t.Fatalf("key %q after %q", k, last)
			}
			last = k
			return nil
		})
		if err != nil || bytes.Equal(data, good) {
			return
		}
		// The checksums are right. Restore may refuse the content, but the store must work afterwards.
		s := openStore(t, t.TempDir())
		if s.Restore(bytes.NewReader(data)) == nil {
			s.mustHash(t)
		}
	})
}
