package state

import (
	"fmt"
	"testing"

	"consort/coordinator/command"
)

// TestFolderHoldsItsFiles: the files stay while a job has the folder, and all go afterwards, in several commands.
func TestFolderHoldsItsFiles(t *testing.T) {
	w := newTestStore(t).setUp()
	const parts = 3
	hold := func(part int32) *command.HoldFolder {
		c := &command.HoldFolder{Sha256: sha("list"), Size: 5, Part: part, Last: part == parts-1}
		for i := range command.MaxManifestPart {
			c.Files = append(c.Files, &command.File{Sha256: sha(fmt.Sprint(part, " ", i)), Size: 1})
		}
		return c
	}
	create := func(n int) *command.CreateJob {
		c := createJob(n)
		c.Inputs = []*command.Input{{Name: "in", Sha256: sha("list"), Size: 900, Folder: &command.Folder{ListSize: 5}}}
		return c
	}
	forgetOnce := func() (unused []string) {
		w.view(func(v *View) (err error) { unused, err = v.Unreferenced(maxTimeUs, 500); return err })
		w.ok(&command.ForgetContent{Sha256: unused, BeforeUs: maxTimeUs})
		return unused
	}
	wantUsed := func(want int) {
		t.Helper()
		for len(forgetOnce()) > 0 {
		}
		got := 0
		w.view(func(v *View) error {
			return v.EachUsedFile("", func(sum string, _ int64) bool {
				if isOfDefinition, _ := v.IsDefinitionFile(sum); !isOfDefinition {
					got++
				}
				return true
			})
		})
		if got != want {
			t.Fatalf("%d files are in use, want %d", got, want)
		}
	}

	w.expect(command.Result_REFUSED, hold(0))
	w.ok(&command.FeatureLevel{Level: command.LevelSecondRelease})
	w.expect(command.Result_INCOMPLETE, hold(1))
	w.ok(hold(0))
	w.expect(command.Result_INCOMPLETE, create(1))
	wantUsed(0) // a request that was given up

	holdAll := func() {
		for part := range int32(parts) {
			w.ok(hold(part))
			w.ok(hold(part))
		}
	}
	holdAll()
	forgetOnce()
	w.expect(command.Result_INCOMPLETE, create(1)) // some files have gone
	holdAll()
	w.ok(create(1))
	w.ok(create(2))
	w.ok(&command.DeleteJobs{Ids: []string{jobID(1)}})
	w.purgeAll(0)
	wantUsed(parts*command.MaxManifestPart + 1)

	w.ok(&command.DeleteJobs{Ids: []string{jobID(2)}})
	w.purgeAll(0)
	wantUsed(0)
}
