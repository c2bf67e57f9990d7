package local

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
)

var errNoIsolation = errors.New("the job must run in a sandbox without network access, and the agent's sandbox is " +
	"not available")

// systemFolders are all that an isolated job sees of the machine, apart from what the policy names.
var systemFolders = []string{
	"/bin", "/etc", "/lib", "/lib32", "/lib64", "/nix", "/opt", "/sbin", "/sys", "/usr", "/var/cache/fontconfig",
	"/var/lib/texmf",
}

// ownProcesses makes the wrapper the first of all processes that a job sees. It stays the child of bubblewrap.
var ownProcesses = []string{"--unshare-ipc", "--unshare-pid", "--as-pid-1", "--proc", "/proc"}

// Isolates reports whether the sandbox supports batch.Spec.Isolate. Containers can forbid a new /proc.
func (s *Sandbox) Isolates() bool { return s.isolates }

// isolatingMounts replaces protectingMounts for the program of a stranger. Its root folder begins empty, so it has no
// files of users, and no sockets of other programs. All temporary files are in tmp, so that none needs memory.
func (s *Sandbox) isolatingMounts(tmp string, hasGPUs bool) []string {
	all := slices.Concat(ownProcesses, []string{ownNetwork, "--dev", "/dev"})
	if hasGPUs {
		devices, _ := filepath.Glob("/dev/nvidia*")
		all = append(all, mounts("--dev-bind-try", append(devices, "/dev/dri", "/dev/kfd"))...)
	}
	for _, dir := range []string{"/tmp", "/var/tmp", "/dev/shm"} {
		all = append(all, "--bind", tmp, dir)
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
