// Package systemd runs an agent as a service of systemd. It writes the unit of a shared site, and has what package
// personal needs for the unit of a personal site.
package systemd

import (
	"fmt"
	"strconv"
	"strings"

	"consort/shared/lazyregexp"
)

// Unit describes the service of one site's agent.
type Unit struct {
	Site, Cluster       string
	Program, ConfigFile string   // absolute paths
	Host                string   // the only machine that starts the service
	User                string   // the account of a system service; empty for a user service
	Environment         []string // as NAME=VALUE; only the variables that an agent needs are written
}

// neededVariable matches the variables by which an agent finds its batch system, its modules and the coordinators.
var neededVariable = lazyregexp.New(`^(PATH|LD_LIBRARY_PATH|MODULEPATH|MODULESHOME|LMOD_CMD|SSL_CERT_(FILE|DIR)|` +
	`SLURM_CONF(_SERVER)?|CONDOR_CONFIG|PBS_(CONF_FILE|SERVER|DEFAULT)|SGE_(ROOT|CELL|QMASTER_PORT)|OARCONFFILE|` +
	`(?i:(https?|all|no)_proxy))=.`)

// firstLine marks a file as the unit of this site, which a later command may replace.
func (u Unit) firstLine() string {
	return fmt.Sprintf("# Written by \"consort-agent service\" for the site %s of the cluster %s.\n", u.Site, u.Cluster)
}

const unitText = `# To change a setting, use "systemctl edit", because the next "consort-agent service" replaces this file.

[Unit]
Description=Consort agent of the site %s
# Login nodes often share a home directory, and only one of them may run the agent.
ConditionHost=%s
%s
[Service]
%sExecStart=%s run --config %s
Restart=on-failure
RestartSec=30
# Status 3 means that another agent has replaced this one. Restarting both would stop each in turn.
RestartPreventExitStatus=3
# Stop only the agent. Running jobs continue, and the next start collects their results.
KillMode=process
OOMPolicy=continue
TimeoutStopSec=10

[Install]
WantedBy=%s
`

// Text returns the unit file.
func (u Unit) Text() string {
	var order, settings string
	target := "default.target"
	if u.User != "" {
		order = "Wants=network-online.target\nAfter=network-online.target remote-fs.target nss-user-lookup.target\n"
		settings = "User=" + u.User + "\n"
		target = "multi-user.target"
	}

	for _, variable := range u.Environment {
		if neededVariable.MatchString(variable) {
			settings += "Environment=" + Quote(variable) + "\n"
		}
	}

	config := strings.ReplaceAll(u.ConfigFile, "$", "$$") // systemd expands variables in arguments
	return u.firstLine() + fmt.Sprintf(unitText, u.Site, u.Host, order, settings, Quote(u.Program), Quote(config), target)
}

// Quote returns a string as one word of a unit file.
func Quote(word string) string { return strconv.Quote(strings.ReplaceAll(word, "%", "%%")) }
