package software

import (
	"context"
	_ "embed"
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"consort/agent/batch"
	"consort/agent/policy"
)

// The attempt's folder has the same path in all containers. Charliecloud mounts only on folders that the image has.
const (
	innerDir  = "/consort"
	innerWork = innerDir + "/work"
	innerMeta = innerDir + "/meta"
)

// CacheMount is the folder below Job.Dir on which a container mounts the job's cache folder. It must exist.
const CacheMount = "home/.cache"

const innerCache = innerDir + "/" + CacheMount

// setVariables runs in the container, because each runtime has its own rules for commas and quotes in variables. Its
// arguments are the front of PATH, then variables, then --, then a command.
const setVariables = `while [ "$1" != -- ]; do export "$1"; shift; done; shift; export PATH="$0$PATH"; exec "$@"`

// driverFolder is where Apptainer puts the libraries of the GPU driver.
const driverFolder = "/.singularity.d/libs"

var (
	//go:embed apptainer.sh
	apptainerScript string
	//go:embed podman.sh
	podmanScript string
)

// container is a checked image for one job.
type container struct {
	policy.Software
	job      Job
	check    []string // command that checks the image again on the compute node
	imageEnv []string // variables of the image that its runtime does not set
}

// openContainer fails if the image is not the pinned one. Podman itself finds the image by its digest.
func openContainer(ctx context.Context, s policy.Software, job Job) (c container, err error) {
	s.Bind = slices.Compact(slices.Sorted(slices.Values(s.Bind)))
	for _, dir := range append([]string{job.Dir, job.Cache.Path}, s.Bind...) {
		if strings.ContainsAny(dir, ":,") {
			return c, fmt.Errorf("a container cannot mount %q, because the path contains a colon or comma", dir)
		}
	}

	c = container{Software: s, job: job}
	switch s.Container {
	case policy.Charliecloud:
		c.check = recheckBundle(s)
		c.imageEnv, err = readBundle(s)
	case policy.Apptainer:
		c.check, err = checkImageFiles(ctx, s)
	}
	return c, err
}

// enter returns the command that starts its last arguments in the container. sharesNode is as in MPI.
func (c container) enter(sharesNode bool) []string {
	var runtime, first []string
	switch c.Container {
	case policy.Charliecloud:
		runtime = charliecloud(c.Software, c.job)
	case policy.Apptainer:
		runtime = apptainer(c.Software, c.job, sharesNode)
	case policy.Podman:
		runtime, first = podman(c.Software, c.job), batch.InitCommand(innerMeta)
	}
	if hasOtherTmp(c.job) { // it is a path in the container, and not meant for the runtime
		runtime = slices.Concat([]string{"TMPDIR=" + c.job.Dir + "/tmp"}, runtime)
	}
	front := strings.Join(slices.Concat(c.Path, []string{""}), ":")
	return slices.Concat(c.check, asAccount(), runtime,
		[]string{"/bin/sh", "-c", setVariables, front}, c.imageEnv, c.variables(), []string{"--"}, first)
}

// enterTask is enter for one task of a launcher. Signals do not reach all processes in a container of Podman from
// outside, and Apptainer's --sharens needs the launcher as its parent. So their tasks are watched from inside.
func (c container) enterTask() []string {
	task, enter := c.job.MPI.Task, c.enter(c.job.MPI.SharesNode)
	if c.Container == policy.Charliecloud {
		return slices.Concat(task.Command(), enter)
	}
	task.Dir = innerMeta
	return slices.Concat(enter, task.Command())
}

// asAccount sets what runtimes expect from a login. Podman keeps its images in the home folder.
func asAccount() []string {
	account, err := user.Current()
	if err != nil {
		return []string{"/usr/bin/env", "USER=consort"}
	}
	return []string{"/usr/bin/env", "USER=" + account.Username, "HOME=" + account.HomeDir}
}

// variables returns the variables of the job with the paths that its folders have in the container.
func (c container) variables() (all []string) {
	job := c.job
	for _, v := range job.Env {
		name, value, _ := strings.Cut(v, "=")
		if below, found := strings.CutPrefix(value, job.Dir+"/"); found {
			value = innerDir + "/" + below
		}
		if value != "" && value == job.Cache.Path {
			value = innerCache
		}
		if name == "LD_LIBRARY_PATH" && c.Container == policy.Apptainer {
			value = strings.TrimPrefix(value+":"+driverFolder, ":")
		}
		if name != "PATH" && (name != "TMPDIR" || hasOtherTmp(job)) {
			all = append(all, name+"="+value)
		}
	}
	if hasOtherTmp(job) {
		return all
	}
	return append(all, "TMPDIR=/tmp")
}

// hasOtherTmp reports whether the policy or the definition has set TMPDIR.
func hasOtherTmp(job Job) bool {
	return slices.ContainsFunc(job.Env, func(v string) bool {
		return strings.HasPrefix(v, "TMPDIR=") && v != "TMPDIR="+job.Dir+"/tmp"
	})
}

// charliecloud mounts $TMPDIR at /tmp by itself. It has no read-only mounts.
func charliecloud(c policy.Software, job Job) []string {
	args := []string{"ch-run", "--bind=" + job.Dir + ":" + innerDir, "--cd=" + innerWork}
	for _, dir := range c.Bind {
		args = append(args, "--bind="+dir+":"+dir)
	}
	if job.Cache.Path != "" {
		args = append(args, "--bind="+job.Cache.Path+":"+innerCache)
	}
	return slices.Concat(args, c.Options, []string{filepath.Join(c.From, "rootfs"), "--"})
}

// apptainer leaves out --sharens for root: it needs no user namespace, and tasks would leave their control group.
func apptainer(c policy.Software, job Job, sharesNode bool) []string {
	choosesGPU := job.GPUs && !slices.Contains(c.Options, "--nv") && !slices.Contains(c.Options, "--rocm")
	shares := sharesNode && os.Getuid() != 0
	args := []string{
		"/bin/sh", "-c", apptainerScript, "consort", strconv.FormatBool(choosesGPU), strconv.FormatBool(shares),
		"--pwd=" + innerWork,
	}
	args = slices.Concat(args, mounts("--bind=", c, job), c.Options)
	if job.CutNetwork { // the only network that every account may ask for
		args = append(args, "--net", "--network=none")
	}
	return append(args, c.From)
}

func podman(c policy.Software, job Job) []string {
	network := "host"
	if job.CutNetwork {
		network = "none"
	}
	args := []string{
		"/bin/sh", "-c", podmanScript, "consort", strconv.FormatBool(job.GPUs), job.Dir + "/meta", innerMeta,
		"--network=" + network, "--workdir=" + innerWork,
	}
	return slices.Concat(args, mounts("--volume=", c, job), c.Options, []string{c.From + "@" + c.Image})
}

// mounts leaves out /tmp, because only the compute node knows its folder for temporary files.
func mounts(option string, c policy.Software, job Job) []string {
	args := []string{option + job.Dir + ":" + innerDir}
	for _, dir := range c.Bind {
		args = append(args, option+dir+":"+dir+":ro")
	}
	switch {
	case job.Cache.ReadOnly:
		args = append(args, option+job.Cache.Path+":"+innerCache+":ro")
	case job.Cache.Path != "":
		args = append(args, option+job.Cache.Path+":"+innerCache)
	}
	return args
}
