package coordinator

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strconv"
	"strings"
	"time"

	"consort/shared/atomicfile"
)

// Values of deleted jobs must be erased from the disk within seven days. An erasure is expensive: it merges the
// tables of the state. So there is one at most every three days, and only if a job was purged since the last one.
const (
	eraseEvery = 3 * 24 * time.Hour
	eraseLook  = time.Hour
)

// runErasures erases the values of deleted jobs from time to time until ctx ends.
func (s *Server) runErasures(ctx context.Context) error {
	if s.state.WaitChecked(ctx) != nil { // the node stops
		return nil
	}
	tick := time.NewTicker(eraseLook)
	defer tick.Stop()
	for {
		if err := s.eraseIfDue(ctx); err != nil && ctx.Err() == nil {
			s.cfg.Logger.Error("cannot erase the parameter values of deleted jobs from the disk; will try again", "error", err)
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil
		}
	}
}

// eraseIfDue erases the values of deleted jobs if the last erasure was long ago. The file "erased" has the index of the
// last log entry that was erased, and its modification time is that of the last erasure.
func (s *Server) eraseIfDue(ctx context.Context) error {
	path := s.dir("erased")
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return s.noteErased(path, 0) // the first erasure also comes three days later
	}
	if err != nil {
		return err
	}
	info, err := os.Stat(path)
	if err != nil {
		return err
	}

	done, _ := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 64) // 0 if the file is damaged: erase again
	purged, age := s.state.PurgedIndex(), s.cfg.WallClock().Sub(info.ModTime())
	if purged <= done || age >= 0 && age < eraseEvery {
		return nil
	}
	if _, hard, err := s.files.LowSpace(); err != nil || hard { // an erasure needs free space
		return err
	}

	if err := s.replica.Erase(ctx); err != nil {
		return err
	}
	if err := s.state.Erase(); err != nil {
		return err
	}
	s.cfg.Logger.Info("the values of deleted jobs are erased from the disk", "entry", purged)
	return s.noteErased(path, purged)
}

func (s *Server) noteErased(path string, index uint64) error {
	now := s.cfg.WallClock()
	return errors.Join(atomicfile.Write(path, fmt.Appendln(nil, index), 0o600), os.Chtimes(path, now, now))
}
