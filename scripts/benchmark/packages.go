package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"consort/shared/definition"
	"consort/shared/packages"
	"consort/shared/testenv"
)

// sampler is a definition with a name, a version, and a line that provides its software.
const sampler = `format = 2
name = %q
version = %q
title = "Imports"
%s
output = [{ name = "done", main = true, file = "done" }]
run.command = ["python", "-c", "import astropy.units, emcee; open('done', 'w')"]
`

const samplerPackages = `packages.conda = ["python=3.13", "astropy-base", "matplotlib-base", %s]`

// author publishes and runs codes with the program consort.
type author struct {
	*server
	program, dir string
}

func (a author) command(ctx context.Context, argv ...string) (string, error) {
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.Dir = a.dir
	cmd.Env = slices.Concat(os.Environ(), testenv.ChannelVariables(a.dir),
		[]string{"CONSORT_SERVER=" + a.url(), "HOME=" + a.dir})
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s: %w: %s", argv[0], err, out)
	}
	return string(out), err
}

// publish returns what the program has printed, when the site allows the code.
func (a author) publish(ctx context.Context, name, version, software string) (string, error) {
	dir := filepath.Join(a.dir, name)
	text := fmt.Appendf(nil, sampler, name, version, software)
	if err := errors.Join(os.MkdirAll(dir, 0o700),
		os.WriteFile(filepath.Join(dir, "definition.toml"), text, 0o600)); err != nil {
		return "", err
	}
	first, err := a.command(ctx, a.program, "definition", "publish", name)
	for out := first; err == nil && !strings.Contains(out, "can run it: local"); {
		out, err = a.command(ctx, a.program, "definition", "publish", name)
	}
	return first, err
}

func (a author) timeJob(ctx context.Context, name string) (time.Duration, error) {
	start := time.Now()
	job, err := a.submit(ctx, name, false)
	if err == nil {
		err = a.waitCompleted(ctx, job)
	}
	return time.Since(start), err
}

// timeMicromamba copies the packages of the lock, and installs them as the environment "byhand".
func (a author) timeMicromamba(ctx context.Context) (time.Duration, error) {
	code, err := definition.Load(os.DirFS(a.dir), "brings")
	if err != nil {
		return 0, err
	}
	script, list := "mkdir copies\n", "@EXPLICIT\n"
	for _, p := range code.Definition.Lock.All() {
		if script += fmt.Sprintf("cp consort/packages/%s copies/%s\n", p.SHA256, p.File); p.Kind == packages.Conda {
			list += fmt.Sprintf("file://%s/copies/%s#sha256:%s\n", a.dir, p.File, p.SHA256)
		}
	}
	if err := os.WriteFile(filepath.Join(a.dir, "list.txt"), []byte(list), 0o600); err != nil {
		return 0, err
	}
	syscall.Sync()
	defer syscall.Sync()
	start := time.Now()
	_, err = a.command(ctx, "sh", "-ec", script+"micromamba create --yes --offline --prefix ./byhand --file list.txt")
	return time.Since(start), err
}

// measurePackages needs scripts/sites/channel-install.
func measurePackages(ctx context.Context, b *bench) (err error) {
	var first, byHand time.Duration
	rounds := choose(b.quick, 1, 5)
	for round := 1; round <= rounds && err == nil; round++ {
		err = withAuthor(ctx, b, fmt.Sprint("packages", round), func(a author) error {
			took, err := a.timeMicromamba(ctx)
			if byHand += took / time.Duration(rounds); err != nil {
				return err
			}
			took, err = a.timeJob(ctx, "brings")
			if first += took / time.Duration(rounds); err != nil || round < rounds {
				return err
			}
			addMultiple(&b.table, "first job, mean; ceiling: copy and micromamba create", first, byHand, ms)
			if err := a.compareLaterJobs(ctx, b); err != nil {
				return err
			}
			out, err := a.publish(ctx, "brings", "2", fmt.Sprintf(samplerPackages, "")+"\npackages.pip = ['emcee']")
			b.table.addFigure("after emcee has changed", regexp.MustCompile(`Uploading .*`).FindString(out))
			return err
		})
	}
	return err
}

// withAuthor calls measure with a new server and site, which have the code "brings".
func withAuthor(ctx context.Context, b *bench, name string, measure func(author) error) (err error) {
	a := author{program: filepath.Join(b.bin, "consort")}
	if a.dir, err = b.scratch(name); err != nil {
		return err
	}
	if a.server, err = b.dev(a.dir, "--publish"); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, a.stop(), exec.Command("chmod", "-R", "u+w", a.dir).Run()) }()
	if _, err := a.publish(ctx, "brings", "1", fmt.Sprintf(samplerPackages, `"emcee"`)); err != nil {
		return err
	}
	return measure(a)
}

func (a author) compareLaterJobs(ctx context.Context, b *bench) error {
	_, err := a.command(ctx, "sh", "-ec", `byhand/bin/python -c 'import astropy.units, emcee' # compiles what is missing
		printf '[software.own]\nconda = "%s/byhand"\n' "$PWD" >>agent/policy.toml`)
	if err == nil {
		_, err = a.publish(ctx, "names", "1", `software = [{ name = "own" }]`)
	}
	runs, sums := choose(b.quick, 10, 30), map[string]time.Duration{}
	for i := 0; i < 2*runs && err == nil; i++ {
		var took time.Duration
		name := []string{"brings", "names"}[i%2]
		took, err = a.timeJob(ctx, name)
		sums[name] += took / time.Duration(runs)
	}
	if err == nil {
		addMultiple(&b.table, "later job, mean; ceiling: environment of the policy", sums["brings"], sums["names"], ms)
	}
	return err
}
