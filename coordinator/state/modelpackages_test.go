package state

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"consort/coordinator/command"
	"consort/shared/testenv"
)

// packagesModel has the locks of two authors, and one code for each lock. The locks overlap, and the last needs two
// commands. Each package has one byte.
type packagesModel map[modelLock]*modelSet

type modelLock struct {
	owner       string
	first, size int
}

type modelSet struct {
	held                               map[string]bool
	isPublished, isWithdrawn, isNeeded bool
}

// draw returns a command and its result, and applies it to the model.
func (m packagesModel) draw(t *rapid.T) (*command.Command, command.Result_Code) {
	l := rapid.SampledFrom([]modelLock{{"ada", 0, 3}, {"bob", 0, 3}, {"ada", 2, PackagesAtOnce + 2}}).Draw(t, "lock")
	if m[l] == nil {
		m[l] = &modelSet{held: map[string]bool{}}
	}
	set, lock, name := m[l], sha(fmt.Sprint("lock", l.first)), fmt.Sprint(l.owner, l.first)
	var body proto.Message
	want := ok
	switch rapid.SampledFrom([]string{"hold", "hold", "publish", "release", "withdraw", "delete"}).Draw(t, "command") {
	case "hold":
		c := &command.HoldPackages{Lock: lock}
		from := PackagesAtOnce * rapid.IntRange(0, l.size/PackagesAtOnce).Draw(t, "part")
		for i := from; i < min(l.size, from+PackagesAtOnce); i++ {
			file := &command.File{Sha256: sha(fmt.Sprint(l.first + i)), Size: 1}
			c.Files, set.held[file.Sha256] = append(c.Files, file), true
		}
		body = c
	case "publish":
		body = &command.PublishDefinition{Name: name, Version: "1", Digest: digest, Lock: lock, Packages: int32(l.size),
			Files: []*command.BundleFile{{Path: "definition.toml", Sha256: sha("definition"), Size: 10}}}
		if want = incomplete; len(set.held) == l.size {
			want, set.isPublished, set.isNeeded = ok, true, true
		}
	case "release":
		body = &command.ReleasePackages{Owner: l.owner, Lock: lock, BeforeUs: math.MaxInt64}
		for i, file := range slices.Sorted(maps.Keys(set.held)) {
			if i < PackagesAtOnce && !set.isNeeded {
				delete(set.held, file)
			}
		}
	case "withdraw":
		body = &command.SetDefinitionStatus{Name: name, Version: "1", Status: command.SetDefinitionStatus_WITHDRAWN}
		if set.isWithdrawn = set.isPublished; !set.isPublished {
			want = notFound
		}
	case "delete":
		body = &command.DeletePackages{Name: name, Version: "1"}
		if set.isNeeded = set.isNeeded && !set.isWithdrawn; !set.isPublished {
			want = notFound
		} else if !set.isWithdrawn {
			want = command.Result_REFUSED
		}
	}
	return command.New(l.owner, body), want
}

func (m packagesModel) bytesOf(owner string) int64 {
	files := map[string]bool{}
	for l, set := range m {
		if l.owner == owner {
			maps.Copy(files, set.held)
		}
	}
	return int64(len(files))
}

func TestModelOfPackages(t *testing.T) {
	testenv.Slow(t)
	setChecks(t, 5)
	rapid.Check(t, func(rt *rapid.T) {
		w, batched, m := newTestStore(t).setUp(), newTestStore(t).setUp(), packagesModel{}
		defer w.s.Close()
		defer batched.s.Close()
		entries := []Entry{applyAsModel(rt, w, &command.FeatureLevel{Level: command.KnownLevel}, ok)}
		for i := range 100 {
			c, want := m.draw(rt)
			entries = append(entries, w.entry(c))
			results, err := w.s.ApplyBatch(entries[i+1:])
			if err != nil || results[0].(*command.Result).Code != want {
				rt.Fatalf("%T: got %v (%v), want %v", c.Body, results, err, want)
			}
			for _, owner := range []string{"ada", "bob"} {
				w.view(func(v *View) error {
					used, err := v.Usage(owner)
					if want := m.bytesOf(owner); used.PackageBytes != want || used.Bytes != want+used.DefinitionBytes {
						rt.Fatalf("after %T, %s uses %v, want %d bytes of packages", c.Body, owner, used, want)
					}
					return err
				})
			}
		}
		if _, err := batched.s.ApplyBatch(entries); err != nil || batched.s.mustHash(t) != w.s.mustHash(t) {
			rt.Fatalf("the commands in one batch give another state (%v), want the same", err)
		}
	})
}
