package environment

import (
	"cmp"
	"os/exec"
	"path/filepath"
	"runtime"
	"sync"

	"golang.org/x/sys/unix"

	"consort/agent/policy"
	"consort/shared/lazyregexp"
	"consort/shared/packages"
)

// Offer returns what a policy installs, or nil.
func Offer(p *policy.Policy) *packages.Offer {
	if p.Packages == nil {
		return nil
	}
	_, hasApptainer := p.Software[policy.Apptainer]
	for _, dir := range filepath.SplitList(p.Variables()["PATH"]) {
		for _, program := range []string{"apptainer", "singularity"} {
			hasApptainer = hasApptainer || unix.Access(filepath.Join(dir, program), unix.X_OK) == nil
		}
	}
	return &packages.Offer{
		Platform: Platform(p),
		Glibc:    cmp.Or(p.Packages.Glibc, glibc()),
		Images:   hasApptainer,
		MaxBytes: int64(p.Packages.MaxSize),
		MaxFiles: p.Packages.MaxFiles,
	}
}

// Platform returns that of the compute nodes.
func Platform(p *policy.Policy) string {
	here := map[string]string{"amd64": packages.X86, "arm64": packages.ARM}[runtime.GOARCH]
	return cmp.Or(cmp.Or(p.Packages, new(policy.Packages)).Platform, here, runtime.GOARCH)
}

// glibc returns the version of this machine's C library, or "" if it is another one.
var glibc = sync.OnceValue(func() string {
	out, _ := exec.Command("/bin/sh", "-c", "command -p getconf GNU_LIBC_VERSION").Output()
	return string(lazyregexp.New(`2\.\d\d`).Find(out))
})
