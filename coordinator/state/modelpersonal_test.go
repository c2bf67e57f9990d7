package state

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"testing"

	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"consort/coordinator/command"
	"consort/shared/ids"
	"consort/shared/testenv"
)

// TestModelOfPersonalSites begins with a cluster that was upgraded, in which they are off.
func TestModelOfPersonalSites(t *testing.T) {
	testenv.Slow(t)
	setChecks(t, 5)
	rapid.Check(t, func(rt *rapid.T) {
		w, batched := newTestStore(t).setUp(), newTestStore(t).setUp()
		defer w.s.Close()
		defer batched.s.Close()
		var entries []Entry
		do := func(by string, body proto.Message, isAccepted bool) bool {
			entries = append(entries, w.entry(command.New(by, body)))
			results, err := w.s.ApplyBatch(entries[len(entries)-1:])
			if err != nil || (results[0].(*command.Result).Code == ok) != isAccepted {
				rt.Fatalf("%T %[1]v: got %v (%v), want it accepted: %t", body, results, err, isAccepted)
			}
			return isAccepted
		}
		do("root", &command.FeatureLevel{Level: command.KnownLevel}, true)
		do("root", &command.SaveUser{Name: "ada", Create: true}, true)

		limit, counted, barred := 0, map[string]bool{}, map[string]bool{}
		for step := range 100 {
			name := ids.PersonalSite("ada", rapid.SampledFrom([]string{"a", "b", "c"}).Draw(rt, "name"))
			_, exists := barred[name]
			switch action := rapid.IntRange(0, 20).Draw(rt, "action"); {
			case action < 10:
				token, others := sha256.Sum256(fmt.Append(nil, step)), maps.Clone(counted)
				delete(others, name)
				do("bob", &command.AddSite{Name: name, Owner: "bob", TokenSha256: token[:]}, false)
				if do("ada", &command.AddSite{Name: name, Owner: "ada", TokenSha256: token[:]}, len(others) < limit && !barred[name]) {
					counted[name], barred[name] = true, false
				}
			case action < 15:
				limit = rapid.IntRange(0, 3).Draw(rt, "limit")
				do("root", &command.LimitPersonalSites{Limit: int32(limit)}, true)
			case action == 15 && do("root", &command.RevokeSite{Name: name}, exists):
				counted[name], barred[name] = true, true
			case do("ada", &command.RevokeSite{Name: name}, exists) && !barred[name]:
				delete(counted, name)
			}
		}
		if _, err := batched.s.ApplyBatch(entries); err != nil || batched.s.mustHash(t) != w.s.mustHash(t) {
			rt.Fatalf("the commands in one batch give another state (%v), want the same", err)
		}
	})
}
