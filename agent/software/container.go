package software

import (
	"context"
	"fmt"
	"os/user"
	"path/filepath"
	"slices"
	"strings"

	"consort/agent/policy"
)

// The attempt's folder has the same path in all containers. Charliecloud mounts only on folders that the image has.
const (
	innerDir  = "/consort"
	innerWork = innerDir + "/work"
)

// CacheMount is the folder below Job.Dir on which a container mounts the job's cache folder. It must exist.
const CacheMount = "home/.cache"

const innerCache = innerDir + "/" + CacheMount

// setVariables runs in the container, because each runtime has its own rules for commas and quotes in variables. Its
// arguments are the front of PATH, then variables, then --, then a command.
const setVariables = `while [ "$1" != -- ]; do export "$1"; shift; done; shift; export PATH="$0$PATH"; exec "$@"`

// enter returns the command that starts its last arguments in a container.
func enter(ctx context.Context, c policy.Software, job Job) ([]string, error) {
	c.Bind = slices.Compact(slices.Sorted(slices.Values(c.Bind)))
	for _, dir := range append([]string{job.Dir, job.Cache.Path}, c.Bind...) {
		if strings.ContainsAny(dir, ":,") {
			return nil, fmt.Errorf("a container cannot mount %q, because of the colon or comma", dir)
		}
	}

	var check, command, imageEnv []string
	var err error
	switch c.Container {
	case policy.Charliecloud:
		check, command = recheckBundle(c), charliecloud(c, job)
		imageEnv, err = readBundle(c)
	case policy.Apptainer:
		command = apptainer(c, job)
		check, err = checkImageFile(ctx, c)
	case policy.Podman: // it finds the image by its digest
		command = podman(c, job)
	}
	front := strings.Join(slices.Concat(c.Path, []string{""}), ":")
	if hasOtherTmp(job) { // it is a path in the container, and not meant for the runtime
		command = slices.Concat([]string{"TMPDIR=" + job.Dir + "/tmp"}, command)
	}
	return slices.Concat(check, asAccount(), command,
		[]string{"/bin/sh", "-c", setVariables, front}, imageEnv, innerVariables(job), []string{"--"}), err
}

// asAccount sets what runtimes expect from a login. Podman keeps its images in the home folder.
func asAccount() []string {
	account, err := user.Current()
	if err != nil {
		return []string{"/usr/bin/env", "USER=consort"}
	}
	return []string{"/usr/bin/env", "USER=" + account.Username, "HOME=" + account.HomeDir}
}

// innerVariables returns the variables of a job with the paths that its folders have in the container.
func innerVariables(job Job) (all []string) {
	for _, v := range job.Env {
		name, value, _ := strings.Cut(v, "=")
		if below, found := strings.CutPrefix(value, job.Dir+"/"); found {
			value = innerDir + "/" + below
		}
		if value != "" && value == job.Cache.Path {
			value = innerCache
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

func apptainer(c policy.Software, job Job) []string {
	args := []string{"apptainer", "exec", "--no-eval", "--no-mount=home,cwd,tmp", "--pwd=" + innerWork}
	if job.GPUs {
		args = append(args, "--nv")
	}
	return slices.Concat(args, mounts("--bind=", c, job), c.Options, []string{c.From})
}

// podman keeps the container in the control group of the batch job, which limits it and ends it.
func podman(c policy.Software, job Job) []string {
	args := []string{
		"podman", "run", "--rm", "--interactive", "--pull=never", "--cgroups=disabled", "--userns=keep-id", "--pid=host",
		"--ipc=host", "--network=host", "--env-host", "--entrypoint=", "--workdir=" + innerWork,
	}
	if job.GPUs {
		args = append(args, "--device=nvidia.com/gpu=all")
	}
	return slices.Concat(args, mounts("--volume=", c, job), c.Options, []string{c.From + "@" + c.Image})
}

func mounts(option string, c policy.Software, job Job) []string {
	args := []string{option + job.Dir + ":" + innerDir, option + job.Dir + "/tmp:/tmp"}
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
