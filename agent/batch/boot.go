package batch

import (
	"fmt"
	"os"
	"strings"
)

// BootID returns a text that changes when this machine restarts.
func BootID() (string, error) {
	data, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return "", fmt.Errorf("read the machine's boot id: %w", err)
	}
	return strings.TrimSpace(string(data)), nil
}
