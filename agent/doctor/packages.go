package doctor

import (
	"fmt"
	"strings"

	"golang.org/x/sys/unix"

	"consort/agent"
	"consort/agent/environment"
	"consort/shared/lazyregexp"
	"consort/shared/packages"
)

// checkPackages checks that the compute nodes share the folder for packages, and are what the site says that they are.
func (t *trials) checkPackages(site agent.Config, output string) []Result {
	const check = "packages"
	if t.policy == nil || t.policy.Packages == nil {
		return nil
	}
	offer, node := environment.Offer(t.policy), platformLine.FindStringSubmatch(output)
	var disk unix.Statfs_t
	switch folder, err := site.CreatePackageFolder(t.policy.Packages); {
	case err != nil:
		return []Result{problem(check, err.Error(), "correct the key path in the policy's [packages] table")}
	case unix.Statfs(folder.Dir, &disk) == nil && (disk.Flags&unix.ST_NOEXEC != 0 || int64(disk.Bavail)*disk.Bsize < 100e6):
		return []Result{problem(check, "the disk of "+folder.Dir+" is nearly full, or mounted with noexec",
			"set path in the policy's [packages] table to a directory on another disk")}
	case node == nil:
		return nil // readTrial reports it
	case strings.Contains(output, "no packages\n") && site.Batch.System != "local": // its sandbox hides the folder
		return []Result{problem(check, "the compute node does not have "+folder.Dir,
			"set path in the policy's [packages] table to a directory that this machine and all compute nodes share")}
	case node[1] != packages.Machines[offer.Platform] || node[2] < offer.Glibc:
		return []Result{problem(check,
			fmt.Sprintf("the site offers %s with glibc %s, but the compute node is %s with %q",
				offer.Platform, offer.Glibc, node[1], node[2]),
			"set platform and glibc in the policy's [packages] table")}
	case !offer.Images:
		return []Result{ok(check, fmt.Sprintf("the site installs packages for %s with glibc %s; it cannot run "+
			"container images, because it has no Apptainer", offer.Platform, offer.Glibc))}
	}
	return []Result{ok(check, fmt.Sprintf("the site installs packages for %s with glibc %s, and can run container "+
		"images", offer.Platform, offer.Glibc))}
}

var platformLine = lazyregexp.New(`(?m)^platform (\w+) (?:glibc )?(2\.\d\d)?`)

// withPackages puts the questions of checkPackages before the command of a trial job.
func (t *trials) withPackages(site agent.Config, command []string) []string {
	if t.policy == nil || t.policy.Packages == nil {
		return command
	}
	const script = `echo "platform $(command -p uname -m) $(command -p getconf GNU_LIBC_VERSION)"
[ -d "$0" ] || echo no packages
exec "$@"`
	folder, _ := site.CreatePackageFolder(t.policy.Packages) // checkPackages reports the error
	return append([]string{"/bin/sh", "-c", script, folder.Dir}, command...)
}
