package personal

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"consort/agent"
	"consort/agent/rest"
	"consort/shared/failpoint"
	"consort/shared/filelock"
	"consort/shared/retry"
	"consort/shared/wake"
)

// Locks of Lustre and GPFS often count only on one node. So the agent is the process that has created the file with the
// greatest number in the folder claims, for as long as it writes to it. Only one process can create the next file.

var (
	// beatGap is long, because each beat is a synced write to the home directory. It must stay well below 30 s, after
	// which older programs take an agent for dead.
	beatGap   = failpoint.Shorten(15 * time.Second)
	deadAfter = max(5*time.Second, 3*beatGap) // without a beat
	lookGap   = beatGap / 50                  // while waiting for a beat, or for the agent's end
)

const (
	released = "released"
	stopFile = ".stop" // after a number: that agent is to end
)

// errStop ends an agent that must not be restarted.
var errStop = fmt.Errorf("another agent of this site is running, or this agent was asked to stop%.0w", agent.ErrFenced)

// claim is the file of one agent. It has its host and the number of its beats.
type claim struct {
	dir    string
	number int
}

func (c claim) path() string { return filepath.Join(c.dir, strconv.Itoa(c.number)) }

func (c claim) read() string {
	text, _ := os.ReadFile(c.path()) // opening it makes NFS ask its server
	return string(text)
}

func (c claim) host() string { return strings.Split(c.read(), " ")[0] }

// newest returns the last claim, and whether its agent is to end. Its number is 0 if there is none.
func (f Folder) newest() (c claim, isToStop bool, _ error) {
	c.dir = f.file("claims")
	entries, err := os.ReadDir(c.dir)
	for _, e := range entries {
		n, _ := strconv.Atoi(e.Name())
		c.number = max(c.number, n)
	}
	return c, slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() == strconv.Itoa(c.number)+stopFile }), err
}

// isAlive waits for the next beat of an agent on another node. It needs no clock of that node.
func (c claim) isAlive(ctx context.Context) bool {
	first := c.read()
	if c.number == 0 || strings.HasPrefix(first, released) {
		return false
	}
	if c.host() == host() {
		lock, err := filelock.Open(c.path(), os.O_RDWR)
		if err == nil {
			filelock.Close(lock)
			return false
		}
		if errors.Is(err, filelock.ErrLocked) {
			return true
		}
	}
	for end := time.Now().Add(deadAfter); time.Now().Before(end); {
		if retry.Sleep(ctx, lookGap) != nil || c.read() != first {
			return !strings.HasPrefix(c.read(), released)
		}
	}
	return false
}

// hold runs work as the only agent. It fails with agent.ErrFenced if there is another one. A value in stopNews makes it
// look for a request to stop before the next beat.
func (f Folder) hold(ctx context.Context, stopNews <-chan struct{}, work func(context.Context) error) error {
	old, _, err := f.newest()
	if err != nil {
		return err
	}
	if old.isAlive(ctx) {
		return errStop
	}
	own := claim{old.dir, old.number + 1}
	file, err := os.OpenFile(own.path(), os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return errStop
	} else if err != nil {
		return err
	}
	defer filelock.Close(file)
	filelock.Try(file)
	write := func(text string) { // over the old text, so that it works with a full quota
		_, _ = file.WriteAt(fmt.Appendf(nil, "%-100s\n", text), 0)
		_ = file.Sync()
	}
	defer write(released)

	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	ended := make(chan error, 1)
	go func() { ended <- work(ctx) }()
	for beat := 0; ; beat++ {
		write(fmt.Sprint(host(), " ", beat))
		if now, isToStop, err := f.newest(); errors.Is(err, fs.ErrNotExist) || err == nil && (now != own || isToStop) {
			cancel(errStop)
		}
		select {
		case err := <-ended:
			return err
		case <-stopNews:
		case <-time.After(beatGap):
		}
	}
}

// watchStops sends a value after Stop was called on this node, until ctx ends.
func (f Folder) watchStops(ctx context.Context, news chan<- struct{}) {
	pattern := filepath.Join(f.file("claims"), "*"+stopFile)
	_ = rest.WatchFiles(ctx, func() { wake.Up(news) }, pattern) // the next beat finds the request too
}

// Stop ends the agent on whichever node it runs. Its jobs continue.
func (f Folder) Stop(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	c, _, _ := f.newest() // without the folder, no agent has run
	if c.number == 0 {
		return nil
	}
	if err := os.WriteFile(c.path()+stopFile, nil, 0o600); err != nil {
		return err
	}
	for c.isAlive(ctx) {
		if retry.Sleep(ctx, lookGap) != nil {
			return fmt.Errorf("the agent on %s does not stop; log in there, and kill consort-agent", c.host())
		}
	}
	return os.WriteFile(c.path(), []byte(released), 0o600)
}
