package coordtest

import (
	"context"
	"os"

	"consort/coordinator"
	"consort/shared/backupstore"
)

// Restore makes the data folder of a configuration from the bytes of a whole backup.
func Restore(ctx context.Context, cfg coordinator.Config, data []byte) error {
	f, err := os.CreateTemp("", "backup-")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	defer f.Close()
	if _, err := f.Write(data); err != nil {
		return err
	}
	backup, err := backupstore.Open(f.Name(), nil)
	if err != nil {
		return err
	}
	defer backup.Close()
	_, err = coordinator.Restore(ctx, backup, coordinator.Rebuild{Dir: cfg.Dir, Logger: cfg.Logger})
	return err
}
