package systemd

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"consort/agent/batch/program"
	"consort/shared/atomicfile"
)

// ErrOtherUnit means that a unit with the same name exists, and was not written for this site.
var ErrOtherUnit = errors.New("the file exists, and this command has not written it for this site, so it is not " +
	"overwritten")

// Control runs "systemctl --user".
func Control(ctx context.Context, args ...string) error {
	_, err := program.Output(ctx, "", "systemctl", append([]string{"--user"}, args...)...)
	return err
}

// Linger asks systemd to keep this account's services running without a login, and reports whether systemd does.
func Linger(ctx context.Context) bool {
	if Control(ctx, "show-environment") != nil {
		return false
	}
	_, _ = program.Output(ctx, "", "loginctl", "--no-ask-password", "enable-linger") // it may be on already
	answer, _ := program.Output(ctx, "", "loginctl", "show-user", "--property=Linger", strconv.Itoa(os.Getuid()))
	return answer == "Linger=yes"
}

// UserDirectory returns the directory of this account's units.
func UserDirectory() (string, error) {
	config, err := os.UserConfigDir()
	return filepath.Join(config, "systemd/user"), err
}

// Write stores the unit. It replaces only an earlier unit of the same site.
func (u Unit) Write(path string) error {
	old, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err == nil && !strings.HasPrefix(string(old), u.firstLine()) {
		return fmt.Errorf("%s: %w", path, ErrOtherUnit)
	}

	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return atomicfile.Write(path, []byte(u.Text()), 0o600) // the URL of a proxy can contain a password
}

// Start enables a user service whose unit was just written, and starts or restarts it.
func Start(ctx context.Context, name string) error {
	if err := Control(ctx, "daemon-reload"); err != nil {
		return err
	}
	if err := Control(ctx, "enable", name); err != nil {
		return err
	}
	return Control(ctx, "restart", name)
}
