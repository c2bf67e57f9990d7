package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"consort/coordinator/auth"
	"consort/shared/testenv/relay"
	"consort/shared/userapi"
)

// sitePlan describes a site of a trial.
type sitePlan struct {
	name   string
	cores  int
	taken  int // cores that other people use all the time
	turns  turns
	isSlow bool // see delayFilter

	settings []string // further ones of slurm-up
}

// sleepDefinition needs the value of run.pack.
const sleepDefinition = `format = 2
name = "sleep"
version = "1"
title = "Sleep"
files = ["sleep.sh"]
resources = { cores = 1, memory = "64 MiB" }
parameter = [{ name = "n", type = "int", default = 1 }]
run = { script = "sleep.sh", command = ["/bin/sh", "{script}", "{param.n}"], pack = %t }
output = [{ name = "row", file = "row.txt", main = true }]
`

// sleepScript needs the name of the trial's folder, and the seconds. It logs there, so that every start shows. It does
// not contain the whole path, because a code with a fixed path in /tmp is not packed.
const sleepScript = `#!/bin/sh
logs=${PWD%%/%[1]s/*}/%[1]s
echo "$1 $(date +%%s%%N)" >>"$logs/starts"
sleep %[2]v
echo "$1" >row.txt
echo "$1 $(date +%%s%%N)" >>"$logs/ends"
`

// setUp starts the coordinator, the sites and the jobs of other people. The caller must call tearDown in any case.
func (t *trial) setUp(ctx context.Context) (err error) {
	if t.dir, err = t.bench.scratch("federation"); err != nil {
		return err
	}
	if err := t.writeCode(); err != nil {
		return err
	}
	if err := t.startCoordinator(); err != nil {
		return err
	}

	for _, plan := range t.sites {
		if err := t.startSite(ctx, plan); err != nil {
			return fmt.Errorf("start the site %s: %w", plan.name, err)
		}
	}
	return nil
}

func (t *trial) tearDown() (err error) {
	for _, stop := range slices.Backward(t.stops) {
		err = errors.Join(err, stop())
	}
	return err
}

func (t *trial) codeFolder() string { return filepath.Join(t.dir, "codes", "sleep") }

func (t *trial) writeCode() error {
	if err := os.MkdirAll(t.codeFolder(), 0o700); err != nil {
		return err
	}
	definition := fmt.Appendf(nil, sleepDefinition, !t.work.isUnpacked)
	if err := os.WriteFile(filepath.Join(t.codeFolder(), "definition.toml"), definition, 0o600); err != nil {
		return err
	}
	script := fmt.Appendf(nil, sleepScript, filepath.Base(t.dir), t.work.each.Seconds())
	return os.WriteFile(filepath.Join(t.codeFolder(), "sleep.sh"), script, 0o700)
}

func (t *trial) startCoordinator() (err error) {
	settings := []string{"definitions = ['" + filepath.Dir(t.codeFolder()) + "']"}
	var line *relay.Line
	if t.roundTrip > 0 {
		line = relay.New(t.roundTrip, farBandwidth)
		t.stops = append(t.stops, func() error { line.Close(); return nil })
		sftp, err := sftpBehind(line)
		if err != nil {
			return err
		}
		settings = append(settings, sftp...)
	}

	if t.server, err = t.bench.coordinator(t.dir, auth.HashToken(operator), settings...); err != nil {
		return err
	}
	t.stops = append(t.stops, t.server.stop)

	t.addressForSites = t.server.address
	if line != nil {
		t.addressForSites, err = line.To(t.server.address)
	}
	return err
}

func (t *trial) startSite(ctx context.Context, plan sitePlan) error {
	settings := append([]string{"ACCT=0", "OMIT=JobAcctGatherFrequency"}, plan.settings...)
	if plan.isSlow {
		settings = append(settings, "FILTER="+delayFilter)
	}
	c, err := t.bench.startSlurm(ctx, plan.cores, settings...)
	t.stops = append(t.stops, c.stop)
	if err != nil {
		return err
	}
	t.clusters = append(t.clusters, c)

	join := choose(t.isPersonal, t.connect, t.enrol)
	if err := join(ctx, plan.name, c); err != nil {
		return err
	}
	return c.fill(ctx, plan)
}

// enrol runs "consort-agent enroll", allows the code, and starts the agent.
func (t *trial) enrol(ctx context.Context, name string, c slurmCluster) error {
	invitation, err := t.server.client.AddSite(ctx, userapi.AddSite{Name: name})
	if err != nil {
		return err
	}
	dir := filepath.Join(t.dir, name)
	if err := os.WriteFile(dir+".token", []byte(invitation.Token), 0o600); err != nil {
		return err
	}

	_, err = c.run(ctx, filepath.Join(t.bench.bin, "consort-agent"), "enroll", "--server", "http://"+t.addressForSites,
		"--token-file", dir+".token", "--dir", dir, "--batch", "slurm", "--work", dir+"-work")
	if err != nil {
		return err
	}
	const policy = "format = 1\nallow = [{ definition = 'sleep', version = ['*'] }]\n"
	if err := os.WriteFile(filepath.Join(dir, "policy.toml"), []byte(policy), 0o600); err != nil {
		return err
	}

	agent, err := c.startAgent(t.bench, filepath.Join(dir, "agent.toml"))
	if err != nil {
		return err
	}
	t.stops = append(t.stops, agent.stop)
	return nil
}

// connect runs the command that "consort site connect" runs at a cluster after its login.
func (t *trial) connect(ctx context.Context, name string, c slurmCluster) error {
	if err := t.server.client.LimitPersonalSites(ctx, userapi.PersonalSites{Limit: int32(len(t.sites))}); err != nil {
		return err
	}
	invitation, err := t.server.client.AddSite(ctx, userapi.AddSite{Name: name, Personal: true})
	if err != nil {
		return err
	}
	key, err := t.consort(ctx, "key")
	if err != nil {
		return err
	}

	home := filepath.Join(t.dir, name)
	program := filepath.Join(home, ".consort", "bench", invitation.Site, "consort-agent")
	if err := os.MkdirAll(filepath.Dir(program), 0o700); err != nil {
		return err
	}
	if err := runCommand("cp", filepath.Join(t.bench.bin, "consort-agent"), program); err != nil {
		return err
	}

	profile := "PATH=" + filepath.Join(c.state, "bin") + ":$PATH\n" // has Slurm's commands if slurm-up got a SUITE
	if err := os.WriteFile(filepath.Join(home, ".profile"), []byte(profile), 0o600); err != nil {
		return err
	}

	variables := []string{c.variable(), "HOME=" + home, "CONSORT_SITE_TOKEN=" + invitation.Token}
	t.stops = append(t.stops, func() error {
		_, err := commandOutput(context.WithoutCancel(ctx), home, variables, program, "personal", "stop")
		return err
	})
	_, err = commandOutput(ctx, home, variables, program, "personal", "setup", "--server", "http://"+t.addressForSites,
		"--site", invitation.Site, "--key", strings.TrimSpace(key), "--batch", "slurm", "--work", home, "--restart", "none")
	return err
}

// consort runs the user's command line in the folder of the code.
func (t *trial) consort(ctx context.Context, args ...string) (string, error) {
	variables := []string{
		"CONSORT_SERVER=" + t.server.url(), "CONSORT_TOKEN=" + operator, "HOME=" + t.dir, "XDG_CONFIG_HOME=", "XDG_CACHE_HOME=",
	}
	return commandOutput(ctx, t.codeFolder(), variables, append([]string{filepath.Join(t.bench.bin, "consort")}, args...)...)
}
