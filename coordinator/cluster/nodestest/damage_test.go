package nodestest

import (
	"context"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"consort/coordinator/coordtest"
)

// TestDamageWhileRunning: a node finds damage in its state, makes no backup of it, and stops. The others say why.
func TestDamageWhileRunning(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		nodes := coordtest.NewCluster(t, 3, simulated)
		stop(t, nodes[2]) // writes a table
		restart(t, nodes[2:])
		time.Sleep(5 * time.Second)

		tables := noError(filepath.Glob(filepath.Join(nodes[2].Config.Dir, "state", "*", "*.sst")))
		if len(tables) == 0 {
			t.Fatal("the node has no table to damage")
		}
		table := noError(os.OpenFile(tables[0], os.O_WRONLY, 0))
		defer table.Close()
		noError(table.WriteAt([]byte("cosmic ray"), 100))

		if _, err := nodes[2].API().Backup(t.Context(), io.Discard); err == nil {
			t.Error("the backup of a damaged state has succeeded, want an error")
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		wantLine(t, nodes[2].Wait(ctx), filepath.Base(tables[0]))
		stop(t, nodes[2])
		time.Sleep(5 * time.Second)
		page := nodes[0].Do(coordtest.Request{Method: http.MethodGet, Path: "/admin", Token: coordtest.Operator})
		coordtest.CheckHas(t, page.Text(), "it has found damage in its state", "replace the node")
	})
}
