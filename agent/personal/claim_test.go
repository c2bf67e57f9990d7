package personal

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"testing"
	"testing/synctest"
	"time"

	"consort/agent"
	"consort/shared/testenv"
)

// Several agents start at once, after one has died on another node.
func TestOnlyOneAgent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := Folder(t.TempDir())
		if err := errors.Join(os.Mkdir(f.file("claims"), 0o700), f.set("claims/7", "elsewhere 12")); err != nil {
			t.Fatal(err)
		}
		started, ended := make(chan time.Duration, 5), make(chan error, 5)
		begun := time.Now()
		for range cap(ended) {
			go func() {
				ended <- f.hold(t.Context(), nil, func(ctx context.Context) error {
					started <- time.Since(begun)
					<-ctx.Done()
					return context.Cause(ctx)
				})
			}()
		}
		if waited := <-started; waited < deadAfter {
			t.Errorf("an agent has started after %v, want it to wait %v for the other node", waited, deadAfter)
		}
		if synctest.Wait(); len(started) > 0 || len(ended) != 4 {
			t.Errorf("%d more have started and %d have ended, want 0 and 4", len(started), len(ended))
		}
		if err := f.set("claims/9", "elsewhere 0"); err != nil { // as if this node had hung
			t.Fatal(err)
		}
		for range cap(ended) {
			if err := <-ended; !errors.Is(err, agent.ErrFenced) {
				t.Errorf("an agent has ended with %v, want one that is not restarted", err)
			}
		}
	})
}

func TestUnitIsValid(t *testing.T) {
	testenv.Slow(t)
	analyze, f := testenv.Need(t, "systemd-analyze")[0], Folder(t.TempDir()+"/100% mine")
	err := errors.Join(os.Mkdir(string(f), 0o700), os.Symlink("/bin/true", f.program()), f.set("a.service", f.unit()))
	if out, runErr := exec.Command(analyze, "verify", f.file("a.service")).CombinedOutput(); errors.Join(err, runErr) != nil {
		t.Errorf("want a valid unit: %v, %v: %s", err, runErr, out)
	}
}
