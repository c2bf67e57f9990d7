package local

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"consort/agent/batch"
)

// Sandbox starts jobs with bubblewrap, so that they cannot access the agent's own files, although they run as the
// same account. A job sees the rest of the machine. It cannot change the account's home folder, because files there
// can start programs at the next login, outside the sandbox.
type Sandbox struct {
	program string
	home    string   // of the account; empty: none
	fixed   []string // paths that are read-only for jobs
	hidden  []string // folders that are empty for jobs
	tmp     string   // folder that is private to each job; empty: none
	exposed []string // secret files whose folder cannot be hidden

	cutsNetwork, isolates bool
}

// CutsNetwork reports whether the sandbox supports batch.Spec.CutNetwork. Some machines forbid network namespaces.
func (s *Sandbox) CutsNetwork() bool { return s.cutsNetwork }

// ownNetwork is the option of bubblewrap for a network that has only the loopback interface.
const ownNetwork = "--unshare-net"

// Exposed returns the secret files that a running job can read if they are replaced while it runs. Their folders
// cannot be hidden from jobs, so only the present files are hidden.
func (s *Sandbox) Exposed() []string { return s.exposed }

// bwrap is the program of bubblewrap.
const bwrap = "bwrap"

// probeTimeout limits the check whether the sandbox works.
const probeTimeout = time.Minute

// NewSandbox returns a sandbox after a check that it works, or the reason why there is none.
func NewSandbox(ctx context.Context, protected Protected) (*Sandbox, error) {
	program, err := exec.LookPath(bwrap)
	if err != nil {
		return nil, errors.New("bubblewrap (bwrap) is not installed")
	}
	if info, err := os.Stat(program); err == nil && info.Mode()&fs.ModeSetuid != 0 {
		return nil, fmt.Errorf("%s is setuid, so the agent would not be able to send signals to its processes", program)
	}
	s := &Sandbox{program: program, home: homeDir()}
	if err := s.choosePaths(protected); err != nil {
		return nil, err
	}
	s.isolates = s.probe(ctx, protected, append([]string{ownNetwork}, ownProcesses...)...) == nil
	if s.cutsNetwork = s.isolates || s.probe(ctx, protected, ownNetwork) == nil; s.cutsNetwork {
		return s, nil
	}
	if err := s.probe(ctx, protected); err != nil {
		return nil, err
	}
	return s, nil
}

// choosePaths chooses the paths that are read-only, hidden or private for all jobs.
func (s *Sandbox) choosePaths(protected Protected) (err error) {
	if s.fixed, err = s.chooseFolders(protected); err != nil {
		return err
	}

	// Sockets of the account's other programs are in /tmp, such as those of ssh-agent and tmux.
	tmp, err := realPath("/tmp")
	if err == nil && !slices.ContainsFunc(s.hidden, func(dir string) bool { return within(tmp, dir) }) {
		s.tmp = tmp
	}
	return nil
}

// protectingMounts returns the mounts that protect the agent's files and the paths of a job's data folders. Their order
// matters: a later mount covers an earlier one.
func (s *Sandbox) protectingMounts(data []string) []string {
	fixed := slices.Clone(s.fixed)
	for _, dir := range data {
		fixed = append(fixed, linkFolders(dir)...) // a link cannot be a mount point, so its folder must be read-only
	}
	fixed = slices.DeleteFunc(fixed, func(dir string) bool { return dir == "/" }) // only root can change it

	// A mount point cannot be renamed. So no job can replace these folders. Each mount takes time, and none is needed in
	// a folder that is read-only or hidden.
	pinned := parents(slices.Concat(fixed, s.hidden, withoutLinks(data)))
	fixed = slices.DeleteFunc(outermost(fixed), func(dir string) bool { return covers(s.hidden, dir) })
	pinned = slices.DeleteFunc(pinned, func(dir string) bool { return covers(fixed, dir) || covers(s.hidden, dir) })
	all := mounts("--dev-bind", pinned)
	all = append(all, mounts("--ro-bind", fixed)...)
	for _, file := range s.exposed {
		if file, err := realPath(file); err == nil {
			all = append(all, "--ro-bind", os.DevNull, file)
		}
	}
	for _, dir := range slices.Concat(s.hidden, s.loginFolders()) {
		all = append(all, "--tmpfs", dir)
	}
	return all
}

// mounts returns the arguments that mount directories at their own paths, parents first.
func mounts(how string, dirs []string) (args []string) {
	for _, dir := range slices.Compact(slices.Sorted(slices.Values(dirs))) {
		args = append(args, how, dir, dir)
	}
	return args
}

// linkFolders returns the folders of all links that are followed on the way to a path.
func linkFolders(path string) (dirs []string) {
	for todo := []string{path}; len(todo) > 0 && len(dirs) < maxLinks; todo = todo[1:] {
		for part := filepath.Clean(todo[0]); part != filepath.Dir(part); part = filepath.Dir(part) {
			target, err := os.Readlink(part)
			if err != nil {
				continue
			}
			dir, err := realPath(filepath.Dir(part))
			if err != nil {
				continue
			}
			if !filepath.IsAbs(target) {
				target = filepath.Join(dir, target)
			}
			dirs, todo = append(dirs, dir), append(todo, target)
		}
	}
	return dirs
}

// maxLinks ends the search in a loop of links.
const maxLinks = 255

func withoutLinks(paths []string) []string {
	return slices.DeleteFunc(slices.Clone(paths), func(path string) bool { return len(linkFolders(path)) > 0 })
}

// loginFolders returns the folders by which a job could start processes outside the sandbox or log in elsewhere. It
// is called for each job, because they are created and deleted while the agent runs.
func (s *Sandbox) loginFolders() []string {
	all := []string{"/run/user", "/run/screen"}
	if s.home != "" {
		all = append(all, filepath.Join(s.home, ".ssh"))
	}
	var existing []string
	for _, dir := range all {
		if dir, err := realPath(dir); err == nil && isDir(dir) && !covers(s.hidden, dir) {
			existing = append(existing, dir)
		}
	}
	return existing
}

// jobView is what the sandbox of one job has in addition. All fields may be empty.
type jobView struct {
	options []string // of bubblewrap
	folders []string // of the attempt; the job can change them
	hidden  []string // empty for the job
	inPlace []string // cannot be renamed, like data
	data    []string // read-only
	cache   string
	root    []string // mounts in place of the whole machine
}

// command returns the arguments that run a program in the sandbox.
func (s *Sandbox) command(job jobView, argv ...string) []string {
	// The user namespace prevents the job from reading the agent's files through /proc/PID/root.
	root := job.root
	if root == nil {
		root = append([]string{"--dev-bind", "/", "/"}, s.protectingMounts(slices.Concat(job.data, job.inPlace))...)
		job.data = withoutLinks(job.data)
	}
	all := slices.Concat([]string{s.program, "--unshare-user", "--cap-drop", "ALL"}, root, job.options,
		mounts("--bind", job.folders))
	for _, dir := range job.hidden {
		all = append(all, "--tmpfs", dir)
	}
	all = append(all, mounts("--ro-bind", job.data)...)
	if job.cache != "" {
		caches := filepath.Dir(job.cache)
		all = append(all, "--tmpfs", caches, "--bind", job.cache, job.cache, "--remount-ro", caches)
	}
	for _, dir := range slices.Concat(s.hidden, job.hidden) { // a file that is written there would vanish with the job
		all = append(all, "--remount-ro", dir)
	}
	if job.root != nil {
		all = append(all, "--remount-ro", "/dev", "--remount-ro", "/")
	}
	return slices.Concat(all, []string{"--"}, argv)
}

// wrap returns the arguments that run a job's wrapper in the sandbox.
func (s *Sandbox) wrap(spec batch.Spec, argv ...string) ([]string, error) {
	job := jobView{data: spec.DataFolders, cache: spec.CacheDir}
	for _, dir := range []string{filepath.Dir(spec.WorkDir), spec.Dir} {
		dir, err := realPath(dir)
		if err != nil {
			return nil, err
		}
		job.folders = append(job.folders, dir)
	}
	job.folders = outermost(job.folders) // a single mount, so that a job can rename its temporary files to outputs
	if spec.ReadOnlyDir != "" {
		dir, err := realPath(spec.ReadOnlyDir)
		if err != nil {
			return nil, err
		}
		job.hidden = []string{dir}
	}
	if spec.HiddenDir != "" && !covers(s.hidden, spec.HiddenDir) {
		job.hidden, job.inPlace = append(job.hidden, spec.HiddenDir), []string{spec.HiddenDir}
	}
	if s.tmp != "" && spec.TmpDir != "" {
		job.options = []string{"--bind", spec.TmpDir, s.tmp}
	}
	if spec.Isolate {
		job.root, job.options = s.isolatingMounts(spec.TmpDir, spec.Resources.GPUs > 0), nil
		job.folders = outermost(append(job.folders, filepath.Dir(spec.WorkDir), spec.Dir)) // their paths may have links
		job.data = slices.DeleteFunc(slices.Clone(job.data), func(dir string) bool {
			return covers(systemFolders, dir) && len(linkFolders(dir)) > 0
		})
	} else if spec.CutNetwork {
		job.options = append(job.options, ownNetwork)
	}
	if spec.TmpDir != "" && (s.tmp != "" || spec.Isolate) {
		_ = os.Symlink(filepath.Dir(spec.TmpDir), filepath.Join(spec.TmpDir, batch.TmpLink)) // otherwise the wrapper makes one
	}
	return s.command(job, argv...), nil
}

// isSandboxed reports whether a process has a user namespace of its own, as all jobs in a sandbox have. The process
// of bubblewrap, which waits outside for the job, counts as the job.
func isSandboxed(pid int) bool {
	if nameOf(pid) == bwrap {
		return true
	}
	own, err := os.Readlink("/proc/self/ns/user")
	if err != nil {
		return false
	}
	other, err := os.Readlink(filepath.Join("/proc", strconv.Itoa(pid), "ns", "user"))
	return err == nil && other != own
}

// probe checks that the kernel allows the sandbox, that jobs cannot read secrets, and that they cannot replace the
// agent's files.
func (s *Sandbox) probe(ctx context.Context, protected Protected, options ...string) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	// The arguments are a number n and files. The script fails if a file is writable. For the first n files, the
	// secrets, it also fails if the file is readable or its folder writable.
	const script = `secrets=$1
shift
for f do
	[ ! -f "$f" ] || [ ! -w "$f" ] || exit 3
	[ "$secrets" -gt 0 ] || continue
	secrets=$((secrets - 1))
	[ ! -w "${f%/*}" ] && ! cat "$f" "/proc/$PPID/root$f" >/dev/null 2>&1 || exit 3
done`
	files := append([]string{strconv.Itoa(len(protected.Secrets))},
		append(slices.Clone(protected.Secrets), protected.ReadOnly...)...)
	argv := s.command(jobView{options: options}, append([]string{shell, "-c", script, shell}, files...)...)
	out, err := exec.CommandContext(ctx, argv[0], argv[1:]...).CombinedOutput()
	for try := 1; try < sandboxTries && err != nil && isSandboxError(out); try++ {
		out, err = exec.CommandContext(ctx, argv[0], argv[1:]...).CombinedOutput()
	}
	if err != nil {
		return fmt.Errorf("bubblewrap does not work here: %w: %.300q", err, strings.TrimSpace(string(out)))
	}
	return nil
}
