package sandbox

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"consort/agent/batch"
)

// view is what a job sees, as calls of the functions in batch/mounts.sh. A later mount covers an earlier one.
type view [][]string

func (v *view) call(function string, args ...string) {
	*v = append(*v, append([]string{function}, args...))
}

// bind mounts folders at their own paths, parents first.
func (v *view) bind(how string, dirs []string) {
	for _, dir := range slices.Compact(slices.Sorted(slices.Values(dirs))) {
		v.call("bind", how, dir)
	}
}

// systemFolders are all that a job with batch.Spec.Isolate sees of the machine, apart from what the policy names.
var systemFolders = []string{
	"/bin", "/etc", "/lib", "/lib32", "/lib64", "/nix", "/opt", "/sbin", "/sys", "/usr", "/var/cache/fontconfig",
	"/var/lib/texmf",
}

// ownFolders begin empty for each job. They have the temporary files of other jobs, and the sockets by which a job could
// start work outside, such as those of munge, Docker, ssh-agent and tmux.
var ownFolders = []string{"/tmp", "/var/tmp", "/dev/shm", "/run"}

// ownProcesses hides all other processes from a job.
var ownProcesses = []string{"--unshare-ipc", "--unshare-pid", "--as-pid-1", "--proc", "/proc"}

// keptInRun is what programs need of /run to look up hosts and accounts, and to use GPUs.
var keptInRun = []string{
	"/run/systemd/resolve", "/run/systemd/userdb", "/run/NetworkManager", "/run/resolvconf", "/run/netconfig", "/run/nscd",
	"/run/nslcd", "/run/nvidia", "/run/nvidia-persistenced", "/run/opengl-driver", "/run/current-system",
}

// keptDevices are the devices for containers and for the networks of MPI.
var keptDevices = []string{"/dev/fuse", "/dev/infiniband", "/dev/xpmem", "/dev/knem", "/dev/gdrdrv"}

// loginFolders in the home folder have the account's credentials for other machines, the batch system and Consort.
var loginFolders = []string{".ssh", ".condor", ".consort", ".config/consort"}

// viewOf returns the mounts of a job.
func (s *Sandbox) viewOf(spec batch.Spec) (v view, err error) {
	data := realPaths(spec.DataFolders)
	if spec.Isolate {
		v = s.systemOnly(spec)
		data = slices.DeleteFunc(slices.Clone(spec.DataFolders), func(dir string) bool {
			return covers(systemFolders, dir) && len(linkFolders(dir)) > 0
		})
	} else {
		v = s.wholeMachine(spec)
	}
	if spec.CutNetwork || spec.Isolate {
		v.call("add", "--unshare-net")
	}

	// What a job sees of a folder that is hidden from it is mounted afterwards.
	private := slices.DeleteFunc([]string{spec.HiddenDir, spec.Caches}, func(dir string) bool { return dir == "" })
	if spec.CacheDir != "" {
		private = append(private, filepath.Dir(spec.CacheDir))
	}
	data = slices.DeleteFunc(data, func(dir string) bool { return slices.Contains(private, dir) })
	isHidden := func(dir string) bool { return covers(private, dir) || covers(s.hidden, dir) }
	v.showData(slices.DeleteFunc(slices.Clone(data), isHidden))
	s.hideOriginal(&v, spec)
	v.call("hide", outermost(slices.Concat(s.hiddenPaths(spec), private))...)
	for _, pattern := range spec.Hidden {
		v.call("hide_matching", pattern)
	}
	v.showData(slices.DeleteFunc(data, func(dir string) bool { return !isHidden(dir) }))

	v.hideClosed(spec)

	if !spec.Isolate {
		s.restoreLinks(&v, filepath.Dir(spec.WorkDir))
	}
	if err := v.showAttempt(spec); err != nil {
		return nil, err
	}
	if spec.Isolate {
		v.call("seal", "/dev")
		v.call("seal", "/")
	}
	return v, nil
}

// showData mounts data folders. A compute node may lack one that only other jobs need.
func (v *view) showData(dirs []string) {
	v.call("show", append([]string{"--ro-bind"}, slices.Compact(slices.Sorted(slices.Values(dirs)))...)...)
}

// hideClosed empties the folders that only other codes get. It follows all mounts that could show them.
func (v *view) hideClosed(spec batch.Spec) {
	depth := func(dir string) int {
		target, _ := realPath(dir)
		return len(cmp.Or(target, dir))
	}
	parentsFirst := func(a, b string) int { return depth(a) - depth(b) } // a covered mount cannot be sealed
	for _, dir := range slices.SortedFunc(slices.Values(spec.ClosedFolders), parentsFirst) {
		v.call("hide_again", dir)
	}
	if !spec.Isolate {
		return
	}

	// An isolated job has no links of the machine, so a data folder whose path has one is mounted a second time.
	for _, dir := range spec.DataFolders {
		target, err := realPath(dir)
		if err != nil || target == dir || covers(systemFolders, dir) {
			continue
		}
		for _, closed := range outermost(realPaths(spec.ClosedFolders)) {
			if within(closed, target) {
				v.empty(dir)
			} else if name, err := filepath.Rel(target, closed); err == nil && filepath.IsLocal(name) {
				v.empty(filepath.Join(dir, name))
			}
		}
	}
}

// empty hides a folder at exactly this path, without following its links.
func (v *view) empty(dir string) {
	v.call("add", "--tmpfs", dir)
	v.call("seal", dir)
}

// hiddenPaths returns the files and folders that no job sees.
func (s *Sandbox) hiddenPaths(spec batch.Spec) []string {
	all := slices.Clone(s.hidden)
	if s.home != "" && spec.Isolate && covers(systemFolders, s.home) {
		all = append(all, s.home)
	}
	files := slices.Concat(s.exposed, s.cfg.Hidden)
	for _, name := range loginFolders {
		if s.home != "" {
			files = append(files, filepath.Join(s.home, name))
		}
	}
	for _, file := range files {
		if target, err := realPath(file); err == nil {
			file = target
		}
		if !spec.Isolate || covers(systemFolders, file) {
			all = append(all, file)
		}
	}
	return all
}

// Hides reports whether a folder of this machine is missing or empty for jobs, unless it is among their data folders.
func (s *Sandbox) Hides(dir string) bool {
	dir, err := realPath(dir)
	if err != nil {
		return false
	}
	if s.cfg.Scratch != "" && within(s.cfg.Scratch, dir) {
		return true
	}
	isShown := covers(slices.Concat(keptInRun, s.siteInOwnFolders()), dir)
	return covers(s.hiddenPaths(batch.Spec{}), dir) || covers(ownFolders, dir) && !isShown
}

// restoreLinks creates again the links on the way to a path that are in hidden folders, as when work is a link next to
// the key.
func (s *Sandbox) restoreLinks(v *view, path string) {
	for _, link := range linksOn([]string{path}) {
		if target, err := realPath(link); err == nil && covers(s.hidden, filepath.Dir(link)) {
			v.call("add", "--symlink", target, link)
		}
	}
}

// realPaths returns those of some paths that exist, without links.
func realPaths(paths []string) (all []string) {
	for _, path := range paths {
		if target, err := realPath(path); err == nil {
			all = append(all, target)
		}
	}
	return all
}

// showAttempt mounts the folders that the job can change.
func (v *view) showAttempt(spec batch.Spec) error {
	if spec.Dir == "" { // the check of the sandbox
		return nil
	}

	// A single mount, so that a job can rename its temporary files to outputs.
	attempt := outermost([]string{filepath.Dir(spec.WorkDir), spec.Dir})
	v.bind("--bind", attempt)
	if spec.ReadOnlyDir != "" {
		v.call("hide_again", spec.ReadOnlyDir)
	}
	for _, dir := range attempt {
		target, err := realPath(dir)
		if err != nil {
			return err
		}
		if target != dir && spec.Isolate && !covers(systemFolders, dir) { // the links on the way are missing there
			v.call("add", "--symlink", target, dir)
		}
	}
	if spec.CacheDir != "" {
		v.call("bind", "--bind", spec.CacheDir)
	}
	return nil
}

// wholeMachine returns the mounts of a job that can read what the account can.
func (s *Sandbox) wholeMachine(spec batch.Spec) (v view) {
	how := "--ro-bind"
	var pinned, fixed []string
	if spec.Sandbox != batch.Inside {
		how = "--dev-bind"
		pinned, fixed = s.pins(spec)
	}
	protect := func(inOwnFolders bool) {
		isOther := func(dir string) bool { return covers(ownFolders, dir) != inOwnFolders }
		v.bind("--dev-bind", slices.DeleteFunc(slices.Clone(pinned), isOther))
		v.bind("--ro-bind", slices.DeleteFunc(slices.Clone(fixed), isOther))
	}

	v.call("add", how, "/", "/")
	protect(false)
	if spec.Sandbox == batch.Inside { // where jobs can write to shared folders, they need different process ids
		v.call("add", ownProcesses...)
	}
	v.call("add", "--dev", "/dev", "--tmpfs", "/run")
	v.call("show_devices")
	v.call("show", append([]string{"--dev-bind"}, keptDevices...)...)
	v.call("show", append([]string{"--ro-bind"}, keptInRun...)...)
	v.call("private_tmp", "/tmp", "/var/tmp")
	v.call("show", append([]string{how}, s.siteInOwnFolders()...)...)
	protect(true)
	for _, dir := range []string{s.cfg.Scratch, spec.Scratch} {
		if dir != "" && !slices.Contains(ownFolders, dir) {
			v.call("private_tmp", dir)
		}
	}
	v.call("hide_batch_files")
	return v
}

// siteInOwnFolders returns the entries of ownFolders that contain the agent's folders. A site that somebody tries out in
// /tmp has its software and its codes' files next to them.
func (s *Sandbox) siteInOwnFolders() (entries []string) {
	for _, dir := range s.hidden {
		for _, own := range ownFolders {
			if below, found := strings.CutPrefix(dir, own+"/"); found {
				first, _, _ := strings.Cut(below, "/")
				entries = append(entries, filepath.Join(own, first))
			}
		}
	}
	return outermost(entries)
}

// pins returns the folders that a job which can write to the machine must not rename, and those that it must not change.
func (s *Sandbox) pins(spec batch.Spec) (pinned, fixed []string) {
	data := slices.Clone(spec.DataFolders)
	if spec.HiddenDir != "" {
		data = append(data, spec.HiddenDir)
	}
	fixed = slices.Clone(s.fixed)
	for _, dir := range data {
		fixed = append(fixed, linkFolders(dir)...) // a link cannot be a mount point, so its folder must be read-only
	}
	isSpecial := func(dir string) bool { return dir == "/" || dir == "/dev" || slices.Contains(ownFolders, dir) }
	fixed = slices.DeleteFunc(fixed, isSpecial)

	// A mount point cannot be renamed. So no job can replace these folders. Each mount takes time, and none is needed in
	// a folder that is read-only or hidden.
	pinned = parents(slices.Concat(fixed, s.hidden, withoutLinks(data)))
	fixed = slices.DeleteFunc(outermost(fixed), func(dir string) bool { return covers(s.hidden, dir) })
	pinned = slices.DeleteFunc(pinned, func(dir string) bool {
		return covers(fixed, dir) || covers(s.hidden, dir) || isSpecial(dir)
	})
	return pinned, fixed
}

// systemOnly returns the mounts for the program of a stranger. Its root folder begins empty, so it has no files of users,
// and no sockets of other programs. All temporary files are on disk, so that none needs memory.
func (s *Sandbox) systemOnly(spec batch.Spec) (v view) {
	v.call("add", ownProcesses...)
	v.call("add", "--dev", "/dev")
	if spec.Resources.GPUs > 0 {
		v.call("show_devices")
	}
	v.call("private_tmp", "/tmp", "/var/tmp", "/dev/shm")
	for _, dir := range systemFolders {
		if target, err := os.Readlink(dir); err == nil {
			v.call("add", "--symlink", target, dir)
		} else {
			v.call("show", "--ro-bind", dir)
		}
	}
	return v
}
