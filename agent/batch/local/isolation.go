package local

import (
	"errors"
	"os"
	"slices"
)

var errNoIsolation = errors.New("the job may run only in a sandbox without a network, and the agent has none now")

// systemFolders are all that an isolated job sees of the machine, apart from what the policy names.
var systemFolders = []string{
	"/bin", "/etc", "/lib", "/lib32", "/lib64", "/nix", "/opt", "/sbin", "/sys", "/usr", "/var/cache/fontconfig",
	"/var/lib/texmf",
}

// isolatingMounts replaces protectingMounts for the program of a stranger. Its root folder begins empty, so it has no
// files of users, and no sockets of other programs.
func (s *Sandbox) isolatingMounts(hasGPUs bool) []string {
	all := []string{"--unshare-ipc", ownNetwork, "--ro-bind", "/proc", "/proc", "--dev", "/dev", "--dir", "/var/tmp"}
	if hasGPUs {
		all = append(all, "--dev-bind", "/dev", "/dev", "--tmpfs", "/dev/shm", "--tmpfs", "/dev/pts")
	}
	for _, dir := range systemFolders {
		if target, err := os.Readlink(dir); err == nil {
			all = append(all, "--symlink", target, dir)
		} else {
			all = append(all, "--ro-bind-try", dir, dir)
		}
	}
	for _, file := range s.exposed {
		if file, err := realPath(file); err == nil && covers(systemFolders, file) {
			all = append(all, "--ro-bind", os.DevNull, file)
		}
	}
	hidden := slices.Clone(s.hidden)
	if s.home != "" && covers(systemFolders, s.home) {
		hidden = slices.Insert(hidden, 0, s.home)
	}
	for _, dir := range hidden {
		all = append(all, "--tmpfs", dir)
	}
	return all
}
