package state

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"consort/coordinator/state/badgerfiles"
	"consort/shared/atomicfile"
)

// neededAtStart are the tags whose blocks are checked before a database is opened. Badger treats a damaged block as
// missing keys. Without these, jobs would be missing in memory, or a revoked token would be valid again.
var neededAtStart = []byte{tagMeta, tagRaft, tagActive, tagEnded, tagUser, tagGroup, tagToken, tagTokenHash, tagAccess,
	tagOpenID, tagSite, tagSiteKey, tagSiteToken, tagDefinition, tagAlias, tagClosed, tagName, tagMigration, tagPublic}

// damagedFile, in the directory of a database, has the damage that a check found. It prevents further starts: Badger
// may have merged the damaged table meanwhile, and then nothing else shows that records are lost.
const damagedFile = "DAMAGED"

// checkingFile exists while the check in the background runs. Badger can panic if it reads a damaged block first. So if
// a start finds this file, it waits for the whole check.
const checkingFile = "CHECKING"

const (
	// checkEvery is the time between two checks of an open database.
	checkEvery = time.Hour
	// restFactor times as long as a check took, its result is used instead of a new check. So frequent merges spend at
	// most 5 % of their time on checks.
	restFactor = 20
)

// tableCheck checks all blocks of a database: first in the background, and again while the database is open.
type tableCheck struct {
	dir    string
	logger *slog.Logger
	found  chan<- error // gets the damage that a later check finds

	done chan struct{} // closed when err is set
	err  error         // of the first check

	mu         sync.Mutex // held during a later check
	damage     error
	validUntil time.Time // see restFactor
}

// checkFiles checks what is needed to open the database in dir, and begins to check the rest.
func checkFiles(cfg Config, dir string) (*tableCheck, error) {
	if found, err := os.ReadFile(filepath.Join(dir, damagedFile)); err == nil {
		what := strings.TrimPrefix(strings.TrimSpace(string(found)), ErrCorrupt.Error()+": ")
		return nil, fmt.Errorf("%w: an earlier check found: %s", ErrCorrupt, what)
	}
	tables, err := badgerfiles.Check(dir, neededAtStart, cfg.Logger)
	if err != nil {
		return nil, err
	}

	checking := filepath.Join(dir, checkingFile)
	_, err = os.Stat(checking)
	wasInterrupted := err == nil
	if len(tables) > 0 {
		if err := os.WriteFile(checking, nil, 0o600); err != nil {
			return nil, err
		}
	}

	c := &tableCheck{dir: dir, logger: cfg.Logger, found: cfg.damaged, done: make(chan struct{})}
	go func() {
		defer close(c.done)
		if cfg.delayCheck != nil {
			<-cfg.delayCheck
		}
		if c.err = badgerfiles.CheckBlocks(tables); errors.Is(c.err, ErrCorrupt) {
			c.err = c.markDamaged(c.err)
		}
		if c.err == nil {
			c.err = os.RemoveAll(checking)
		}
	}()
	if wasInterrupted {
		return c, c.wait(context.Background())
	}
	return c, nil
}

func (c *tableCheck) wait(ctx context.Context) error {
	select {
	case <-c.done:
		return c.err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (c *tableCheck) markDamaged(damage error) error {
	return errors.Join(damage, atomicfile.Write(filepath.Join(c.dir, damagedFile), fmt.Appendln(nil, damage), 0o600))
}

// repeat waits for the first check, and checks all blocks again unless that was just done. It returns damage, or the
// error of ctx. Other errors are logged, because the next check may succeed.
func (c *tableCheck) repeat(ctx context.Context) error {
	if err := c.wait(ctx); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	begun := time.Now()
	if c.damage != nil || begun.Before(c.validUntil) {
		return c.damage
	}

	switch err := badgerfiles.CheckOpen(ctx, c.dir); {
	case err == nil:
		c.validUntil = time.Now().Add(restFactor * time.Since(begun))
	case errors.Is(err, ErrCorrupt):
		c.damage = c.markDamaged(err)
		select {
		case c.found <- c.damage:
		default: // an earlier database had damage too
		}
	case ctx.Err() != nil:
		return ctx.Err()
	default:
		c.logger.Warn("the files of the state cannot be checked for damage", "error", err)
	}
	return c.damage
}

// holdMerge receives Badger's debug messages, and lets a merge of tables wait for a check. A merge takes a damaged block
// for the end of its table: it drops the records from there on without an error, and removes the table.
//
// Badger has no call that pauses merges. But each merge logs this message before it replaces tables.
// TestMergeWaitsForCheck fails if a new version does not.
func (c *tableCheck) holdMerge(message string) {
	if strings.HasPrefix(message, "Discard stats:") {
		_ = c.repeat(context.Background()) // WatchDamage reports it
	}
}

// WaitChecked waits until all files of the state are checked, which begins with Open. Until then, a record that seems
// to be missing may be a damaged one. After ErrCorrupt the node must stop, and the state cannot be opened again.
func (s *Store) WaitChecked(ctx context.Context) error {
	if err := s.currentCheck().wait(ctx); err != nil {
		return withAdvice("check", s.cfg, err)
	}
	return nil
}

// WatchDamage checks all files of the state every hour, until ctx ends. It returns ErrCorrupt when it finds damage, or
// when a merge or a snapshot does. Then the node must stop, and the state cannot be opened again.
func (s *Store) WatchDamage(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case damage := <-s.cfg.damaged:
			return withAdvice("check", s.cfg, damage)
		case <-time.After(checkEvery):
			_ = s.currentCheck().repeat(ctx) // damage arrives above
		}
	}
}

func (s *Store) currentCheck() *tableCheck {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.current.check
}
