// Package software turns the software that a definition names into commands that start its code: with the modules and
// conda environments of the site, or in its container. The site's policy says which. All of that happens on the compute
// node, whose modules may differ from those of the agent's machine.
package software

import (
	"cmp"
	"context"
	_ "embed"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"consort/agent/batch"
	"consort/agent/policy"
	"consort/shared/definition"
)

// Setup is how a site provides all software of one definition. The zero value changes no command.
type Setup struct {
	modulesInit string
	modules     []string
	conda       []string
	container   policy.Software // its Container is empty if there is none
	own         string          // the environment that the code has brought
	account     []string        // steps for what the owner of a personal site has
}

// Choose returns the Setup for the software of a definition, or why the site cannot provide it.
func Choose(p *policy.Policy, needed []definition.Software) (Setup, error) {
	s := Setup{modulesInit: p.ModulesInit}
	var names []string
	for _, need := range needed {
		names = append(names, need.Name)
		has := p.Software[need.Name]
		if err := checkImage(need, has); err != nil {
			return s, err
		}
		s.modules = append(s.modules, has.Modules...)
		if has.Conda != "" && !slices.Contains(s.conda, has.Conda) {
			s.conda = append(s.conda, has.Conda)
		}

		switch {
		case has.Container != "" && s.container.Container == "":
			s.container = has
		case has.Container != "":
			s.container.Path = slices.Concat(has.Path, s.container.Path)
			s.container.Options = slices.Concat(s.container.Options, has.Options)
			s.Mount(has.Bind)
		}
	}
	if inside, outside := p.Images().Conflict(slices.Values(names)); inside != "" {
		return s, fmt.Errorf("the code needs both %s and %s, but the site provides the first in a container that "+
			"does not have the second", inside, outside)
	}
	return s, nil
}

func checkImage(need definition.Software, has policy.Software) error {
	if need.Image != "" && has.Container == "" {
		return fmt.Errorf("the code needs %s in a container, but the site has no container for it", need.Name)
	}
	if wanted := cmp.Or(need.ImageDigest(), has.Image); wanted != has.Image {
		return fmt.Errorf("the code needs the container image %s for the software %s, and the site has the image %s",
			wanted, need.Name, has.Image)
	}
	return nil
}

// Mount adds folders of the site to those that a container gets.
func (s *Setup) Mount(dirs []string) { s.container.Bind = slices.Concat(s.container.Bind, dirs) }

// UseEnvironment puts a code's own environment before all software of the site. A container mounts the folder of all
// environments, because some runtimes need each mount point in the image.
func (s *Setup) UseEnvironment(prefix, folder string) {
	s.conda, s.own = append(s.conda, prefix), prefix
	s.container.Path = slices.Concat([]string{prefix + "/bin"}, s.container.Path)
	s.Mount([]string{folder})
}

// UseImage runs a code in the SIF file that it has brought. That replaces a container of the site.
func (s *Setup) UseImage(file, digest string) {
	s.container = policy.Software{Container: policy.Apptainer, From: file, Image: digest}
}

// Job is what modules and containers must know about a job.
type Job struct {
	Dir  string   // has the folders meta, work and tmp
	Env  []string // of the code, as NAME=value
	Keep []string // names of variables that modules and conda must not change, in addition to CONSORT_*
	GPUs bool
	MPI  *MPI // nil: the code has no launcher
	// CutNetwork leaves the code only the loopback interface, if the node can do that. MPI must be nil.
	CutNetwork bool
	// MustCutNetwork means that the code does not start on any other node.
	MustCutNetwork bool

	Cache policy.Cache // the job's cache folder; a container mounts it on CacheMount
}

// MPI is how the tasks of a job are started.
type MPI struct {
	Launcher   []string
	Task       batch.Task
	SharesNode bool // a node may have several tasks
}

// Launch has the commands that come before that of a code. Each ends by starting its last arguments.
type Launch struct {
	Activate []string // loads modules and conda environments
	Enter    []string // cuts the network, and starts the container
	// tasks replaces Enter for a code with a launcher. The launcher may come from a module, and starts the containers.
	tasks []string
}

// IsEmpty reports whether the code needs no modules, no conda, no container, and keeps its network.
func (l Launch) IsEmpty() bool { return len(l.Activate)+len(l.Enter) == 0 }

// Command returns the whole command line.
func (l Launch) Command(argv []string) []string {
	if l.tasks != nil {
		return slices.Concat(l.Activate, l.tasks, argv)
	}
	return slices.Concat(l.Activate, l.Enter, argv)
}

// Report is Command for a program that prints a version. Only its own messages are kept, because those of modules and
// runtimes have versions too.
func (l Launch) Report(argv []string) []string {
	if l.IsEmpty() {
		return argv
	}
	redirect := func(to string) []string { return []string{"/bin/sh", "-c", `exec "$@" 2>` + to, "consort"} }
	return slices.Concat(redirect("/dev/null"), l.Activate, l.Enter, redirect("&1"), argv)
}

// Launch returns the commands for a job. It fails if the image is not the pinned one.
func (s Setup) Launch(ctx context.Context, job Job) (l Launch, err error) {
	l.Activate, l.Enter = s.activate(job.Keep), s.cutNetwork(job)
	if s.container.Container == "" {
		if job.MPI != nil {
			l.tasks = slices.Concat(job.MPI.Launcher, job.MPI.Task.Command())
		}
		return l, nil
	}

	c, err := openContainer(ctx, s.container, job)
	if err != nil {
		return l, err
	}
	l.Enter = append(l.Enter, c.enter(false)...)
	if job.MPI != nil {
		l.tasks = slices.Concat(job.MPI.Launcher, c.enterTask())
	}
	return l, nil
}

//go:embed activate.bash
var activateScript string

func (s Setup) activate(keep []string) []string {
	steps := slices.Clone(s.account)
	if len(s.modules) > 0 {
		steps = append(steps, "init", s.modulesInit)
	}
	for _, name := range s.modules {
		steps = append(steps, "load", name)
	}
	for _, prefix := range s.conda {
		steps = append(steps, condaSteps(prefix)...)
	}
	if s.own != "" {
		steps = append(steps, "own", s.own)
	}
	if len(steps) == 0 {
		return nil
	}

	command := []string{"/bin/bash", "--norc", "-c", activateScript, "consort"}
	for _, name := range keep {
		command = append(command, "keep", name)
	}
	return slices.Concat(command, steps, []string{"--"})
}

func condaSteps(prefix string) (steps []string) {
	variables := condaVariables(prefix)
	for _, name := range slices.Sorted(maps.Keys(variables)) {
		steps = append(steps, "set", name+"="+variables[name])
	}
	return append(steps, "conda", prefix)
}

// condaVariables returns what packages and "conda env config vars" have set. Most environments have none.
func condaVariables(prefix string) map[string]string {
	var state struct {
		Variables map[string]string `json:"env_vars"`
	}
	files, _ := filepath.Glob(filepath.Join(prefix, "etc/conda/env_vars.d/*"))
	for _, file := range files {
		_ = readJSON(file, &state.Variables)
	}
	_ = readJSON(filepath.Join(prefix, "conda-meta/state"), &state)
	maps.DeleteFunc(state.Variables, func(_, value string) bool { return value == "***unset***" })
	return state.Variables
}

func readJSON(path string, into any) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(text, into); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

// NetworkFile in the folder meta has the reason why a compute node could not cut the network.
const NetworkFile = "network-not-cut"

//go:embed network.sh
var networkScript string

// cutNetwork returns the command that starts its last arguments without a network, if the job needs one. Podman and
// Apptainer have an option for that, and cannot map their user ids inside another user namespace.
func (s Setup) cutNetwork(job Job) []string {
	if runtime := s.container.Container; !job.CutNetwork || runtime == policy.Podman || runtime == policy.Apptainer {
		return nil
	}
	report := filepath.Join(job.Dir, "meta", NetworkFile)
	return []string{"/bin/sh", "-c", networkScript, "consort", report, strconv.FormatBool(job.MustCutNetwork)}
}
