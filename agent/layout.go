package agent

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"
	"golang.org/x/sys/unix"

	"consort/agent/journal"
	"consort/agent/policy"
	"consort/shared/atomicfile"
	"consort/shared/lazyregexp"
	"consort/shared/shellword"
)

// ProtectionAdvice returns what the administrator can do so that jobs cannot read the key or change the policy.
func (c *Config) ProtectionAdvice() string {
	if c.Batch.System == systemLocal {
		return SandboxAdvice
	}

	const page = `see "Protect the key and the policy" in docs/sites/security.md`
	dir, needsRoot := privateFolder(privateFolderCandidates(), c.Work)
	if dir == "" {
		return "this machine seems to have no disk that is hidden from the compute nodes; " + page
	}
	program, _ := os.Executable() // Linux always knows it
	command := shellword.Join([]string{program, "move", "--config", c.File, dir})
	if needsRoot {
		command = `sudo install -d -m 700 -o "$(id -un)" ` + shellword.Quote(dir) + " && " + command
	}
	return "stop the agent if it is running, and move its files to a local disk: " + command
}

// privateFolderCandidates returns the usual places for an account's files on a login node, and then the mount points.
// Folders that the system empties, such as /var/tmp, would lose the key.
func privateFolderCandidates() []string {
	all := []string{"/local", "/localdisk", "/var/local", "/var/lib", "/srv", "/opt"}
	mounts, _ := os.ReadFile("/proc/self/mounts") // without it, only the usual places are tried
	for line := range strings.Lines(string(mounts)) {
		if f := strings.Fields(line); len(f) > 1 && !unfitMount.MatchString(f[1]) {
			all = append(all, f[1])
		}
	}
	return all
}

var unfitMount = lazyregexp.New(`^/$|^/(boot|dev|etc|proc|run|snap|sys|usr|var)(/|$)|(?i)tmp|scratch|\\`)

// diskFileSystems are the types in statfs(2) of lasting file systems on a disk of this machine; the last is ZFS.
var diskFileSystems = []uint32{
	unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.BTRFS_SUPER_MAGIC, unix.F2FS_SUPER_MAGIC, 0x2fc12fc1,
}

// isDisk reports whether a folder is on a disk of this machine on which the agent could live.
func isDisk(dir string) bool {
	var disk unix.Statfs_t
	return unix.Statfs(dir+"/", &disk) == nil && slices.Contains(diskFileSystems, uint32(disk.Type)) &&
		disk.Flags&(unix.ST_RDONLY|unix.ST_NOEXEC) == 0
}

// privateFolder proposes a folder, below one of some parents, that the compute nodes probably do not see. It prefers
// one that this account can create. It is empty if there is none.
func privateFolder(parents []string, work string) (dir string, needsRoot bool) {
	name := fmt.Sprintf("consort-%s", cmp.Or(os.Getenv("USER"), fmt.Sprint(os.Getuid())))
	for _, parent := range parents {
		if !isDisk(parent) || isShared(parent, work) {
			continue
		}
		next := filepath.Join(parent, name)
		if isWritable(next) || isWritable(parent) {
			return next, false
		}
		dir = cmp.Or(dir, next)
	}
	return dir, dir != ""
}

// Moved is the result of Move.
type Moved struct {
	Program, ConfigFile string   // their new paths
	Left                []string // old files that could not be removed
}

// Move moves agent.toml, the key, the policy, the state and this program into dir. The work folder stays where it is.
// The old files are removed only after the new ones are complete.
func Move(cfg Config, dir string) (*Moved, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, fmt.Errorf("find the directory: %w", err)
	}
	program, _ := os.Executable() // Linux always knows it
	if err := cfg.checkMove(dir); err != nil {
		return nil, err
	}
	lock, err := journal.Open(journal.Config{
		Dir: filepath.Join(cfg.State, "journal"), Cluster: cfg.Cluster, Site: cfg.Site,
	})
	if errors.Is(err, journal.ErrLocked) {
		return nil, fmt.Errorf("stop the agent first (its jobs keep running): %w", err)
	} else if err != nil {
		return nil, err
	}
	defer lock.Close()

	if err := makeEmptyFolder(dir); err != nil {
		return nil, err
	}
	places := cfg.movedFiles(program)
	if err := copyAll(places, dir); err != nil {
		return nil, err
	}
	moved := &Moved{Program: filepath.Join(dir, "consort-agent"), ConfigFile: filepath.Join(dir, "agent.toml")}
	if err := cfg.writeMoved(moved.ConfigFile, places); err != nil {
		return nil, errors.Join(err, removeCopies(places, dir))
	}

	_ = lock.Close() // NFS keeps an open file, and so its folder
	for _, p := range append(places, place{from: cfg.File}) {
		// A program or an authority in another folder may be there for others, too.
		if (p.from == program || p.key == "ca") && filepath.Dir(p.from) != filepath.Dir(cfg.File) {
			continue
		}
		for _, path := range slices.Compact([]string{withoutLinks(p.from), p.from}) {
			if os.RemoveAll(path) != nil {
				moved.Left = append(moved.Left, path)
			}
		}
	}
	return moved, nil
}

func (c *Config) checkMove(dir string) error {
	switch {
	case c.Batch.System == systemLocal:
		return errors.New(`with the batch system "local", jobs can see every disk of this machine; ` +
			c.ProtectionAdvice())
	case isBelow(c.Work, c.State):
		return fmt.Errorf("the work directory %s is inside the state directory; first set work in agent.toml to "+
			"another directory", c.Work)
	case isBelow(dir, c.Work) || isBelow(dir, c.State):
		return fmt.Errorf("%s is inside the work directory or the state directory; choose another directory", dir)
	}
	return nil
}

func makeEmptyFolder(dir string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("create the directory: %w", err)
	}
	if entries, err := os.ReadDir(dir); err != nil {
		return err
	} else if len(entries) > 0 {
		return fmt.Errorf("%s is not empty; choose a new directory", dir)
	}
	return nil
}

func isBelow(path, dir string) bool {
	return strings.HasPrefix(withoutLinks(path)+"/", withoutLinks(dir)+"/")
}

// withoutLinks resolves the links in the part of an absolute path that exists.
func withoutLinks(path string) string {
	if real, err := filepath.EvalSymlinks(path); err == nil || path == "/" {
		return cmp.Or(real, path)
	}
	return filepath.Join(withoutLinks(filepath.Dir(path)), filepath.Base(path))
}

// place is a file or folder that Move moves.
type place struct {
	from, name string // its old path, and its name in the new folder
	key        string // of agent.toml that has its path; empty: none
}

func (c *Config) movedFiles(program string) []place {
	pins := filepath.Join(filepath.Dir(c.Policy), policy.PinsFile)
	if !isWritable(filepath.Dir(c.Policy)) {
		pins = filepath.Join(c.State, policy.PinsFile) // see openPolicy
	}
	return slices.DeleteFunc([]place{
		{c.KeyFile, "agent.key", "key"}, {c.Policy, "policy.toml", "policy"}, {pins, policy.PinsFile, ""},
		{c.CAFile, "ca.pem", "ca"}, {program, "consort-agent", ""}, {c.State, "state", "state"},
	}, func(p place) bool {
		_, err := os.Stat(p.from)
		return p.from == "" || p.from == pins && errors.Is(err, fs.ErrNotExist)
	})
}

// copyAll copies the files with their rights and times, and waits for the disk. After an error, dir is empty again.
func copyAll(places []place, dir string) error {
	for _, p := range places {
		copier := exec.Command("cp", "-RHp", "--", p.from, filepath.Join(dir, p.name))
		if out, err := copier.CombinedOutput(); err != nil {
			return errors.Join(fmt.Errorf("copy %s: %w: %s", p.from, err, strings.TrimSpace(string(out))),
				removeCopies(places, dir))
		}
	}
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer f.Close()
	return unix.Syncfs(int(f.Fd()))
}

func removeCopies(places []place, dir string) error {
	errs := []error{os.RemoveAll(filepath.Join(dir, "agent.toml"))}
	for _, p := range places {
		errs = append(errs, os.RemoveAll(filepath.Join(dir, p.name)))
	}
	return errors.Join(errs...)
}

// writeMoved writes agent.toml with the new paths. All other lines stay as they are.
func (c *Config) writeMoved(path string, places []place) error {
	text, err := os.ReadFile(c.File)
	if err != nil {
		return err
	}
	text = setPath(text, "work", c.Work)
	for _, p := range places {
		if p.key != "" {
			text = setPath(text, p.key, filepath.Join(filepath.Dir(path), p.name))
		}
	}
	if err := atomicfile.Create(path, text, 0o600); err != nil {
		return err
	}
	if _, err := LoadConfig(path); err != nil {
		return fmt.Errorf("change the paths in agent.toml: %w; nothing was moved", err)
	}
	return nil
}

var firstTable = lazyregexp.New(`(?m)^[ \t]*\[|\z`)

// setPath sets a key before the first table of a TOML file.
func setPath(text []byte, key, path string) []byte {
	line, _ := toml.Marshal(map[string]string{key: path}) // a map of texts always has a form
	end := firstTable.FindIndex(text)[0]
	if at := regexp.MustCompile(`(?m)^[ \t]*` + key + `[ \t]*=.*\n?`).FindIndex(text[:end]); at != nil {
		return slices.Concat(text[:at[0]], line, text[at[1]:])
	}
	return slices.Concat(text[:end], line, text[end:])
}
