package journal

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"consort/shared/atomicfile"
	"consort/shared/filelock"
)

const (
	kind          = "consort agent journal"
	formatVersion = 4
)

// format is the content of the file FORMAT: the version of the journal, and the cluster and site that it belongs to.
type format struct {
	Kind    string `json:"kind"`
	Version int    `json:"version"`
	Cluster string `json:"cluster"`
	Site    string `json:"site"`
}

// checkFormat compares FORMAT with the configuration. In an empty folder it writes the file.
func checkFormat(cfg Config) error {
	if cfg.Cluster == "" || cfg.Site == "" {
		return fmt.Errorf("%w: the configuration has no cluster or site", ErrForeign)
	}
	path := filepath.Join(cfg.Dir, "FORMAT")
	data, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		return writeFormat(cfg, path)
	}
	if err != nil {
		return err
	}
	var f format
	if err := json.Unmarshal(data, &f); err != nil || f.Kind != kind {
		return fmt.Errorf("%w: the file FORMAT does not describe a %s", ErrForeign, kind)
	}
	switch {
	case f.Version > formatVersion:
		return fmt.Errorf("%w: it has format version %d instead of %d; install the newer consort-agent", ErrNewer, f.Version, formatVersion)
	case f.Version < 1:
		return fmt.Errorf("%w: the file FORMAT has no version", ErrForeign)
	case f.Version != formatVersion:
		return fmt.Errorf("%w: version %d instead of %d; run the older agent until its jobs have ended, then "+
			"remove the state directory", ErrOlder, f.Version, formatVersion)
	case f.Cluster != cfg.Cluster || f.Site != cfg.Site:
		return fmt.Errorf("%w: it belongs to site %q of cluster %q; this is site %q of cluster %q",
			ErrForeign, f.Site, f.Cluster, cfg.Site, cfg.Cluster)
	}
	return nil
}

func writeFormat(cfg Config, path string) error {
	if _, err := os.Stat(filepath.Join(cfg.Dir, "log")); err == nil {
		return fmt.Errorf("%w: the directory has a log, but the file FORMAT is missing", ErrForeign)
	}
	data, err := json.Marshal(format{kind, formatVersion, cfg.Cluster, cfg.Site})
	if err != nil {
		return err
	}
	if err := atomicfile.Write(path, append(data, '\n'), 0o600); err != nil {
		return fmt.Errorf("write FORMAT: %w", err)
	}
	return nil
}

// lockDir locks the folder. The lock ends with the process.
func lockDir(dir string) (*os.File, error) {
	name := filepath.Join(dir, "LOCK")
	f, err := filelock.Open(name, os.O_RDWR|os.O_CREATE)
	if errors.Is(err, filelock.ErrLocked) {
		holder, _ := os.ReadFile(name)
		return nil, fmt.Errorf("%w: %s is locked by %.64s", ErrLocked, dir, strings.TrimSpace(string(holder)))
	}
	if err != nil {
		return nil, fmt.Errorf("lock the journal: %w", err)
	}
	// The process number is for people only, so an error does no harm.
	if f.Truncate(0) == nil {
		_, _ = fmt.Fprintf(f, "process %d\n", os.Getpid())
	}
	return f, nil
}
