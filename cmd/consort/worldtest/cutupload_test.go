package worldtest

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"consort/agent/policy"
	"consort/shared/testenv"
	"consort/shared/userapi"
	"consort/shared/uws"
)

const hashDefinition = `format = 2
name = "hash"
version = "1"
title = "The SHA-256 of a file"
input = [{ name = "cube" }]
run = { command = ["/bin/sh", "-c", "sha256sum <\"$0\" >sum.txt", "{input.cube}"] }
output = [{ name = "sum", main = true, file = "sum.txt" }]
`

// TestCutUpload cuts an upload three times: its connection breaks, its client is killed, and its coordinator is killed.
// The file has 96 MiB, and with -soak 5 GiB.
func TestCutUpload(t *testing.T) {
	t.Parallel()
	testenv.Need(t, "sha256sum")
	size := int64(96 << 20)
	if testenv.SoakTier() {
		size = 5 << 30
	}
	s := newStandalone(t, "", "")
	s.agent.kill() // it may be too new to handle Ctrl-C
	s.coordinator.stop()
	if err := os.Mkdir(filepath.Join(s.definitions, "hash"), 0o700); err != nil {
		t.Fatal(err)
	}
	writeFile(t, filepath.Join(s.definitions, "hash", "definition.toml"), hashDefinition)
	writePolicy(t, filepath.Join(s.agentDir(), "policy.toml"), &policy.Policy{
		Format: policy.Format, Allow: []policy.Rule{{Definition: "hash", Versions: []string{policy.AnyVersion}}},
	})
	s.start(t)
	cube := filepath.Join(t.TempDir(), "cube.fits")
	want := writeRandomFile(t, cube, size)

	line := newCuttableLine(t, s.http)
	submit := func() *process { // the coordinator names no other address, so the client stays on the line
		return launch(t, "", "env", "XDG_CONFIG_HOME="+s.dir, "CONSORT_TOKEN="+aliceToken, "CONSORT_SERVER=http://"+line.address,
			s.programs.Consort, "job", "submit", "hash", "-f", "cube=@"+cube)
	}
	line.stopAt.Store(size / 4)
	first := submit()
	line.waitForStop(first)
	line.cut(size / 2)

	line.waitForStop(first)
	first.kill()
	line.cut(size * 3 / 4)
	second := submit()

	line.waitForStop(second)
	s.coordinator.kill()
	line.cut(2 * size)
	s.startCoordinator(t, "")
	select {
	case <-second.done:
	case <-time.After(20 * time.Minute):
	}
	if !second.hasEnded() || second.err != nil {
		t.Fatalf("consort job submit has not succeeded: %v", second.err)
	}
	if log := second.log.String(); !strings.Contains(log, "Resuming the upload") || strings.Contains(log, "Restarting the upload") {
		t.Errorf("the second command must continue the upload; it says:\n%s", log)
	}
	if sent := line.sent.Load(); sent < size || sent > size*3/2 {
		t.Errorf("%d bytes were sent for a file of %d; want few of them twice", sent, size)
	}

	u, ref := s.userIn(t), userapi.Ref{Definition: "hash", ID: strings.TrimSpace(second.out.String())}
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Minute)
	defer cancel()
	_, _ = u.client.Wait(ctx, ref, userapi.WaitOptions{}) // u.wait has less patience, and reports the error
	u.wait(ref, uws.Completed)
	if got := u.mustGet(jobPath(ref, "/results/sum")); !strings.HasPrefix(got, want) {
		t.Errorf("the code read a file with the SHA-256 %s, want %s", got, want)
	}
	memory := peakMemory(t, s.coordinator.cmd.Process.Pid)
	t.Logf("%d MiB were sent for %d MiB; the coordinator needed %d MiB", line.sent.Load()>>20, size>>20, memory>>20)
	if memory > 300<<20 {
		t.Errorf("the coordinator needed %d MiB of memory, want at most 300", memory>>20)
	}
}

// writeRandomFile returns the SHA-256 of the file.
func writeRandomFile(t *testing.T, path string, size int64) string {
	t.Helper()
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	hash := sha256.New()
	if _, err := io.CopyN(io.MultiWriter(f, hash), rand.NewChaCha8([32]byte{}), size); err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("%x", hash.Sum(nil))
}

// cuttableLine passes connections on to a server. When the clients have sent stopAt bytes, it holds their data back
// until cut is called.
type cuttableLine struct {
	t            *testing.T
	address      string
	sent, stopAt atomic.Int64

	mu      sync.Mutex
	current context.Context // of the open connections
	end     context.CancelFunc
}

func newCuttableLine(t *testing.T, server string) *cuttableLine {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	l := &cuttableLine{t: t, address: listener.Addr().String()}
	l.current, l.end = context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			running.Go(func() { l.pass(client, server) })
		}
	})
	t.Cleanup(func() {
		listener.Close()
		running.Wait()
	})
	return l
}

func (l *cuttableLine) pass(client net.Conn, address string) {
	defer client.Close()
	server, err := net.Dial("tcp", address)
	if err != nil {
		return
	}
	l.mu.Lock()
	ctx, end := context.WithCancel(l.current)
	l.mu.Unlock()
	var both sync.WaitGroup
	both.Go(func() {
		defer end()
		_, _ = io.Copy(client, server)
	})
	both.Go(func() {
		defer end()
		for n := int64(1); n > 0 && ctx.Err() == nil; {
			n, _ = io.CopyN(server, client, 1<<20)
			if l.sent.Add(n) >= l.stopAt.Load() {
				<-ctx.Done()
			}
		}
	})
	<-ctx.Done()
	client.Close()
	server.Close()
	both.Wait()
}

func (l *cuttableLine) waitForStop(client *process) {
	l.t.Helper()
	eventuallyWithin(l.t, 20*time.Minute, "the upload reaches the next cut", func() error {
		if client.hasEnded() {
			l.t.Fatalf("the client has ended before the cut at %d bytes: %v", l.stopAt.Load(), client.err)
		}
		if sent := l.sent.Load(); sent < l.stopAt.Load() {
			return fmt.Errorf("%d bytes are sent", sent)
		}
		return nil
	})
}

// cut closes all connections, and sets the next stop.
func (l *cuttableLine) cut(stopAt int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.end()
	l.stopAt.Store(stopAt)
	l.current, l.end = context.WithCancel(l.t.Context())
}
