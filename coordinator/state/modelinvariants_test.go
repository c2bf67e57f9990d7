package state

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/dgraph-io/badger/v4"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"
)

// isKindOfIndexKeys reports whether indexKeys returns the keys of a kind of tagSearch.
func isKindOfIndexKeys(kind byte) bool {
	return kind == searchDefinition || kind == searchOwner || kind == searchRun
}

// checkStore checks that index keys match the jobs, numbers of references the references, and the job index the
// database.
func checkStore(t *rapid.T, s *Store) {
	want, got := map[string]bool{}, map[string]bool{}
	refs, counted := map[string]int64{}, map[string]int64{}
	usage, storedUsage := map[string][3]int64{}, map[string][3]int64{} // jobs, bytes and waiting jobs
	owned, storedOwned := map[string]int64{}, map[string]int64{}
	err := s.View(func(v *View) error {
		fresh, err := buildJobIndex(v.txn)
		if err != nil {
			return err
		}
		if a, b := describe(s.active), describe(fresh); a != b {
			t.Fatalf("memory is\n%s\nrebuilt it is\n%s", a, b)
		}
		ofUploads, err := inputsOfUploads(v)
		if err != nil {
			return err
		}
		for owner, sizes := range ofUploads {
			for k, bytes := range sizes {
				owned[k]++
				usage[owner] = [3]int64{0, usage[owner][1] + bytes, 0}
			}
		}
		return v.forEach(nil, nil, func(item *badger.Item) (bool, error) {
			k := item.KeyCopy(nil)
			value, err := item.ValueCopy(nil)
			switch k[0] {
			case tagJob:
				j := new(Job)
				if err := proto.Unmarshal(value, j); err != nil {
					return false, err
				}
				for _, index := range indexKeys(j) {
					want[string(index)] = true
				}
				if j.NoticeUs > 0 { // no step of the model sends notices
					want[string(keyNotice(j.Notify, j.Owner, j.NoticeUs, j.Id))] = true
				}
				u := usage[j.Owner]
				if isActive(j) {
					u[0]++
				}
				if j.Waiting {
					u[2]++
				}
				for k, bytes := range sharedInputs(v, j) {
					if owned[k]++; owned[k] == 1 {
						u[1] += bytes
					}
				}
				if u[1] += ownBytes(j); u[0]+u[1]+u[2] > 0 {
					usage[j.Owner] = u
				}
			case tagOwnedInput:
				o := new(OwnedInput)
				if err := proto.Unmarshal(value, o); err != nil {
					return false, err
				}
				storedOwned[string(k)] = o.Jobs
			case tagUsage:
				u := new(Usage)
				if err := proto.Unmarshal(value, u); err != nil {
					return false, err
				}
				if u.Jobs+u.Bytes+u.Waiting > 0 {
					storedUsage[string(k[1:len(k)-2])] = [3]int64{u.Jobs, u.Bytes, u.Waiting}
				}
			case tagListAll, tagListDef, tagListOwner, tagListOwnerDef, tagListPhase, tagListDefPhase, tagListAllPhase, tagDestroy,
				tagComputed, tagWord, tagWordAll, tagUnseen, tagNotice, tagShared,
				tagLargest, tagExpiring, tagFollower:
				got[string(k)] = true
			case tagSearch:
				if isKindOfIndexKeys(k[1]) {
					got[string(k)] = true
				}
			case tagReference:
				refs[hexSHA(k[1:33])]++
			case tagContent:
				c := new(Content)
				if err := proto.Unmarshal(value, c); err != nil {
					return false, err
				}
				if (c.Refs == 0) != (c.ZeroSinceUs != 0) {
					t.Fatalf("content %v", c)
				}
				if c.Refs > 0 {
					counted[hexSHA(k[1:])] = c.Refs
				}
			}
			return true, err
		})
	})
	if err != nil {
		t.Fatal(err)
	}
	if !maps.Equal(want, got) {
		t.Fatalf("indexes: %q\nfrom heads: %q", slices.Sorted(maps.Keys(got)), slices.Sorted(maps.Keys(want)))
	}
	if !maps.Equal(refs, counted) {
		t.Fatalf("references %v, counted %v", refs, counted)
	}
	if !maps.Equal(owned, storedOwned) {
		t.Fatalf("jobs by input %v, stored %v", owned, storedOwned)
	}
	if !maps.Equal(usage, storedUsage) {
		t.Fatalf("usage by owner %v, stored %v", usage, storedUsage)
	}
}

// sharedInputs returns the sizes of the inputs of a job that count once for its owner, by their keys.
func sharedInputs(v *View, j *Job) map[string]int64 {
	sizes := map[string]int64{}
	if spec, err := v.Spec(j.Id); err == nil && isListed(j) && j.InputsShared {
		for _, in := range spec.Inputs {
			if in.Sha256 != "" && in.Size > 0 {
				sizes[string(keyOwnedInput(j.Owner, bytesOfInput(in), in.Sha256))] = bytesOfInput(in)
			}
		}
	}
	return sizes
}

func describe(m *jobIndex) string {
	var b bytes.Buffer
	for _, id := range slices.Sorted(maps.Keys(m.byID)) {
		fmt.Fprintf(&b, "%+v\n", *m.byID[id])
	}
	line := func(name string, l *timeline) {
		fmt.Fprintf(&b, "%s:", name)
		for a := range l.newest(1 << 62) {
			fmt.Fprintf(&b, " %s", a.ID)
		}
		fmt.Fprintln(&b)
	}
	line("queued", &m.byQueueTime)
	byName := func(a, b phaseOf) int { return cmp.Compare(fmt.Sprint(a), fmt.Sprint(b)) }
	for _, k := range slices.SortedFunc(maps.Keys(m.byCreation), byName) {
		line(fmt.Sprint(k), m.byCreation[k])
	}
	for _, k := range slices.SortedFunc(maps.Keys(m.counts), byName) {
		fmt.Fprintf(&b, "%v: %d jobs\n", k, m.counts[k])
	}
	for _, k := range slices.SortedFunc(maps.Keys(m.listed), byName) {
		fmt.Fprintf(&b, "%v: %d listed\n", k, m.listed[k])
	}
	for _, site := range slices.Sorted(maps.Keys(m.openAttempts)) {
		for _, job := range slices.Sorted(maps.Keys(m.openAttempts[site])) {
			fmt.Fprintf(&b, "%s: %+v\n", site, *m.openAttempts[site][job])
		}
	}
	return b.String()
}
