package slurm

import (
	"context"
	"path/filepath"
	"strings"
)

// HiddenPaths implements batch.Hider. If the configuration cannot be read, the trial job shows what that leaves open.
func (s *System) HiddenPaths(ctx context.Context) []string {
	l, err := s.layout(ctx)
	if err != nil {
		return nil
	}
	return hiddenPaths(l.global)
}

// hiddenPaths returns the folder of munge's socket, which proves a user to Slurm, and the spool with the scripts of jobs.
func hiddenPaths(global map[string]string) (paths []string) {
	for option := range strings.SplitSeq(global["AuthInfo"], ",") {
		socket := strings.TrimPrefix(option, "socket=")
		if !filepath.IsAbs(socket) {
			continue
		}
		if dir := filepath.Dir(socket); filepath.Dir(dir) != "/" { // munged makes a new socket at each start
			socket = dir
		}
		paths = append(paths, socket)
	}
	if spool := global["SlurmdSpoolDir"]; filepath.IsAbs(spool) {
		paths = append(paths, strings.NewReplacer("%n", "*", "%h", "*").Replace(spool))
	}
	return paths
}
