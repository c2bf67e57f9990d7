package state

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/command"
	"consort/shared/ids"
)

// TestLargestReproduction: one command has room to store it, to remove it, and to store its unreferenced files again.
func TestLargestReproduction(t *testing.T) {
	w := newSumStore(t, command.LevelFourthRelease)
	const owner = "alice"
	apply := func(body proto.Message) {
		results, err := w.s.ApplyBatch([]Entry{w.entry(command.New(owner, body))})
		if err != nil || results[0].(*command.Result).Code != ok {
			t.Fatalf("%T: got %v (%v), want it accepted", body, results, err)
		}
	}

	upload := &command.PublishDefinition{
		Name: ids.ScriptName(owner, strings.Repeat("n", ids.MaxScriptName)), Version: "1", Digest: sha("code"),
		Key: "ed25519:" + strings.Repeat("A", 43), Folder: []*command.FolderPart{{Set: sha("set")}},
	}
	for i := range maxBundleFiles {
		path := fmt.Sprintf("%088d", i) // fills the command
		upload.Files = append(upload.Files, &command.BundleFile{Path: path, Sha256: sha(path), Size: 10})
	}

	for range 2 {
		apply(&command.HoldPackages{Lock: sha("set"), OfFolder: true})
		apply(upload)

		var due []*command.ExpireScript
		w.view(func(v *View) (err error) {
			due, err = v.DueScripts(math.MaxInt64, 1)
			return err
		})
		apply(due[0])

		w.view(func(v *View) error {
			if _, err := v.ScriptWithDigest(upload.Name, upload.Digest); err == nil {
				t.Error("the version is still stored, want it removed")
			}
			return nil
		})
	}
}
