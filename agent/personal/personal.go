// Package personal sets up, starts and removes the agent of a personal site. "consort site connect" runs it over ssh.
//
// All its files are in one folder that the login nodes share, except for the large ones; see Setup.
//
//   - setup.go: enrolment and checks; place.go: batch system, account and folders; rule.go: the owner's rule
//   - claim.go: which process is the agent; run.go: its start and its end; restart.go, scrontab.go: its restart
package personal

import (
	"os"
	"path/filepath"
	"strings"

	"consort/shared/atomicfile"
)

// Folder has the program, agent.toml, the key, the policy and the state of a site.
type Folder string

func (f Folder) file(name string) string { return filepath.Join(string(f), name) }
func (f Folder) program() string         { return f.file("consort-agent") }
func (f Folder) config() string          { return f.file("agent.toml") }
func (f Folder) log() string             { return f.file("agent.log") }

// setting returns a word that Setup has stored, or "".
func (f Folder) setting(name string) string {
	text, _ := os.ReadFile(f.file(name))
	return strings.TrimSpace(string(text))
}

func (f Folder) set(name, value string) error {
	return atomicfile.Write(f.file(name), []byte(value+"\n"), 0o600)
}

// The names of settings.
const (
	clusterFile = "slurm-cluster"
	largeFile   = "large-folder"
	restartFile = "restart"
	checkedFile = "checked"
)

func host() string {
	name, _ := os.Hostname() // Linux always has one
	return name
}
