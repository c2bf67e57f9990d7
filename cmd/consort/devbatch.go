//go:build linux

package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"consort/agent"
	"consort/agent/personal"
	"consort/cmd/consort/cli"
	"consort/shared/atomicfile"
	"consort/shared/ids"
	"consort/shared/userapi"
)

// devUser has the token of "consort dev".
const devUser = "dev"

const tokenFile = "token"

// prepareForBatch chooses data folder, token and ports for a login node, which has many users.
func (f *serverFlags) prepareForBatch(cmd *cobra.Command) (err error) {
	if f.place.Batch == "" {
		if f.place != (personal.Place{}) {
			return errors.New("--work, --account, --partition, --qos and --constraint need --batch")
		}
		return nil
	}
	f.place.In, f.place.Out = cmd.InOrStdin(), cmd.ErrOrStderr()
	if f.place.Work != "" {
		f.place.Work, _ = filepath.Abs(f.place.Work) // the current folder exists
	}
	if f.data, err = localFolder(f.data, f.place.Batch); err != nil {
		return err
	}
	if f.token, err = f.remembered(tokenFile, f.token, rand.Text()+rand.Text()); err != nil {
		return err
	}
	if !cmd.Flags().Changed("metrics") { // they need no token
		f.metrics = ""
	}
	if !cmd.Flags().Changed("sftp") {
		f.sftp = "127.0.0.1:0"
	}
	if !cmd.Flags().Changed("http") { // the same at each start, for the user's tunnel
		f.http, err = f.remembered("address", "", fmt.Sprint("127.0.0.1:", 10000+mathrand.IntN(10000)))
	}
	return err
}

// remembered returns what the user has given, or else the value of the last start, or else first.
func (f *serverFlags) remembered(name, given, first string) (string, error) {
	last, _ := os.ReadFile(filepath.Join(f.data, name)) // there is none at the first start
	value := cmp.Or(given, strings.TrimSpace(string(last)), first)
	return value, atomicfile.Write(filepath.Join(f.data, name), []byte(value+"\n"), 0o600)
}

// localFolder returns a private data folder on a disk of this machine.
func localFolder(given, batch string) (string, error) {
	first, err := dataDir(given)
	if err != nil {
		return "", err
	}
	all := []string{first}
	if given == "" {
		all[0] += "-" + batch
		for _, parent := range []string{"/local", "/localdisk", "/localscratch", "/var/tmp"} {
			if unix.Access(parent, unix.W_OK) == nil {
				all = append(all, fmt.Sprintf("%s/consort-%d-%s", parent, os.Getuid(), batch))
			}
		}
	}
	var reasons []string
	for _, dir := range all {
		if err = personal.MakePrivate(dir); err == nil {
			err = checkLocal(dir)
		}
		if err == nil {
			return dir, nil
		}
		_ = os.Remove(dir) // if it is empty
		reasons = append(reasons, err.Error())
	}
	return "", fmt.Errorf("the server's database needs a local disk, because it locks and memory-maps its files: "+
		"%s; choose a directory with --data", strings.Join(reasons, "; "))
}

func checkLocal(dir string) error {
	var disk unix.Statfs_t
	if kind := agent.NetworkFileSystem(dir); kind != "" {
		return fmt.Errorf("%s is on the network file system %s", dir, kind)
	} else if strings.HasPrefix(dir, "/var/tmp/") && unix.Statfs(dir, &disk) == nil && disk.Type == unix.TMPFS_MAGIC {
		return fmt.Errorf("%s is in memory, as on a node without a disk", dir)
	}
	return nil
}

// batchSteps is firstSteps for a login node.
func batchSteps(program, address, dir string) string {
	host, _ := os.Hostname() // Linux always has one
	_, port, _ := net.SplitHostPort(address)
	warning := ""
	if strings.HasPrefix(dir, "/var/tmp/") {
		warning = " Clusters often delete old files there; choose a permanent disk with --data."
	}
	return fmt.Sprintf(`The data are in %[1]s, on %[2]s only.%[3]s

You are logged in. In another terminal on %[2]s:
  %[4]s run job.sh

To see the web pages, run this on your own machine (add -J if you reach this node through another host):
  ssh -N -L %[5]s:%[6]s %[7]s
Then open http://127.0.0.1:%[5]s, and log in with the token in %[1]s/%[8]s.

Ctrl-C stops the server. Running jobs continue, and its next start collects their results.
`, dir, host, warning, program, port, address, strings.TrimPrefix(os.Getenv("USER")+"@"+host, "@"), tokenFile)
}

// asPersonal changes the enrolment of the site for --batch, and returns its first policy.
func (s *localSite) asPersonal(e *agent.EnrolConfig) (string, error) {
	large := s.place.LargeFolder("consort-dev-"+strings.ToLower(rand.Text()[:6]), filepath.Join(os.Getenv("HOME"), ".consort"))
	e.Site, e.Batch, e.Work = ids.PersonalSite(devUser, siteName), s.place.Settings(), filepath.Join(large, "jobs")
	return personal.FirstPolicy(large), personal.MakePrivate(large)
}

// allowOwner lets the site run the scripts of a key.
func (s *localSite) allowOwner(ctx context.Context, cfg agent.Config, key string) error {
	switch {
	case cfg.IsPersonal() != (s.place.Batch != ""), cfg.IsPersonal() && cfg.Batch.System != s.place.Batch,
		!strings.HasPrefix(cfg.Work, s.place.Work):
		return errors.New("the data directory was created with another --batch or --work; choose a new one with --data")
	case cfg.IsPersonal():
		return s.place.AllowKey(ctx, cfg, key)
	}
	return allowScripts(cfg.Policy, key)
}

// linkPersonal lets the user's other commands see that a personal site is on this machine.
func linkPersonal(ctx context.Context, client *userapi.Client, cfg agent.Config) error {
	if !cfg.IsPersonal() {
		return nil
	}
	server, err := client.Version(ctx)
	if err != nil {
		return err
	}
	return cli.New("").LinkDevSite(server.ClusterID, cfg.Site, cfg.File)
}
