package doctor

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"consort/agent"
)

// maxFileClockError is by how much the times of new files may be wrong.
const maxFileClockError = 5 * time.Second

// checkFileServer checks what matters only on a network file system. It has no results for local disks.
func checkFileServer(site agent.Config) (all []Result) {
	program, _ := os.Executable() // Linux always knows it
	var shared []string
	for _, path := range []string{site.Policy, program} {
		if agent.NetworkFileSystem(path) != "" {
			shared = append(shared, path)
		}
	}
	if len(shared) > 0 {
		all = append(all, ok("agent's files", "warning: if the file server of "+strings.Join(shared, " and ")+
			" hangs, the agent may stop polling for jobs; a local disk is better"))
	}

	kind := agent.NetworkFileSystem(site.Work)
	if kind == "" {
		return all
	}
	mounts, _ := os.ReadFile("/proc/self/mountinfo") // without it, no option is found
	if options := mountOptions(string(mounts), site.Work); slices.Contains(options, "nocto") {
		all = append(all, problem("mount of work", site.Work+" is mounted with nocto; on nodes with that option, "+
			"packed jobs start late and aborts arrive late", "mount it without nocto, or set pack = false in agent.toml"))
	}
	return append(all, checkFileClock(site.Work, kind, time.Now))
}

// mountOptions returns the options of the file system that contains a folder. mounts is the text of mountinfo.
func mountOptions(mounts, dir string) []string {
	var info unix.Stat_t
	if unix.Stat(dir, &info) != nil {
		return nil
	}
	device := fmt.Sprintf("%d:%d", unix.Major(info.Dev), unix.Minor(info.Dev))
	for line := range strings.Lines(mounts) {
		if fields := strings.Fields(line); len(fields) > 3 && fields[2] == device {
			return strings.Split(fields[len(fields)-1], ",")
		}
	}
	return nil
}

// checkFileClock compares the time of a new file with this machine's clock.
func checkFileClock(dir, kind string, now func() time.Time) Result {
	const check = "file server"
	before := now()
	f, err := os.CreateTemp(dir, ".doctor-")
	if err != nil {
		return problem(check, err.Error(), "free some space in the work directory, or make it writable for this "+
			"account")
	}
	defer os.Remove(f.Name())
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return problem(check, err.Error(), "repair the file server or its mount")
	}

	wrong, how := info.ModTime().Sub(now()), "ahead of"
	if wrong < 0 {
		wrong, how = before.Sub(info.ModTime()), "behind"
	}
	if wrong <= maxFileClockError {
		return ok(check, kind+", and its clock is right")
	}
	return problem(check, fmt.Sprintf("the clock of the file server of %s is %v %s this machine's; the start and "+
		"end times of jobs are wrong by the same amount", dir, wrong.Round(time.Second), how),
		"synchronise the clocks of the file server and of this machine, for example with NTP")
}
