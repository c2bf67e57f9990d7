package downloads

import (
	"context"
	"debug/elf"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"
)

// versionTimeout limits how long the program may take to print its version.
const versionTimeout = 10 * time.Second

// checkNeighbour returns the platform of a program next to the executable, if it has the coordinator's version.
func (f *Finder) checkNeighbour(ctx context.Context, name string, file *os.File) (string, error) {
	platform, err := platformOf(file)
	if err != nil {
		return "", none(name, "the file in the coordinator's directory is not a program for Linux")
	}

	version, err := versionOf(ctx, name, file.Name())
	switch {
	case err != nil:
		return "", none(name, "the file in the coordinator's directory does not run on this machine")
	case version != f.version && name == ClientName:
		return "", f.needsRestart(name, version)
	case version != f.version:
		return "", none(name, "the file in the coordinator's directory has version %.40q instead of %q; install "+
			"both from the same release", version, f.version)
	}
	return platform, nil
}

// platforms are the names that Go uses for processors.
var platforms = map[elf.Machine]string{
	elf.EM_X86_64: "linux-amd64", elf.EM_AARCH64: "linux-arm64", elf.EM_PPC64: "linux-ppc64le",
	elf.EM_RISCV: "linux-riscv64", elf.EM_S390: "linux-s390x",
}

func platformOf(file *os.File) (string, error) {
	program, err := elf.NewFile(file)
	if err != nil {
		return "", err
	}
	platform, ok := platforms[program.Machine]
	if !ok {
		return "", fmt.Errorf("unknown CPU architecture %v", program.Machine)
	}
	return platform, nil
}

// versionOf asks the program for its version. The version is not in its build information, because release builds
// remove paths from it.
func versionOf(ctx context.Context, name, path string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, versionTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, path, "--version")
	cmd.Env = []string{"PATH=/nonexistent"} // it needs nothing of the coordinator
	cmd.WaitDelay = time.Second
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("ask %s for its version: %w", path, err)
	}
	rest, ok := strings.CutPrefix(strings.TrimSpace(string(out)), name+" ")
	if !ok {
		return "", fmt.Errorf("the file %s is another program than its name says", path)
	}
	version, _, _ := strings.Cut(strings.TrimPrefix(rest, "version "), " ")
	return version, nil
}
