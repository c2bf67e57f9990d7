package cli

import (
	"bytes"
	"cmp"
	"context"
	"debug/elf"
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"consort/cmd/consort/cli/ownscript"
	"consort/shared/filelist"
	"consort/shared/ids"
	"consort/shared/lazyregexp"
	"consort/shared/shellword"
	"consort/shared/userapi"
)

// siteConnect is one "consort site connect".
type siteConnect struct {
	ownSite
	shortName, agentFile string
	upgrade              bool
}

// setupFlags are passed to "consort-agent personal setup".
var setupFlags = map[string]string{
	"account":    "`name` of the account to charge for jobs",
	"partition":  "`name` of the default partition",
	"qos":        "`name` of the default quality of service",
	"constraint": "`features` that nodes must have by default, as for sbatch; an empty value removes the default",
	"batch":      "batch `system`, such as slurm, or local for a workstation (default: the one in your PATH)",
	"work":       "`path` for jobs and packages, visible to the compute nodes (default: $SCRATCH, $WORK or your home)",
	"restart":    "`how` the agent is restarted: systemd, scrontab or none (default: what the centre allows)",
}

func (a *App) siteConnectCommand() *cobra.Command {
	o := new(siteConnect)
	cmd := a.ownSiteCommand(&o.ownSite, command("connect [USER@HOST]", "Turn your account on a cluster into your "+
		"own site",
		`Log in once with your own ssh, and set up an agent under your account. Only your jobs run there: your scripts, and the
codes that you allow with "consort site allow". The cluster must be able to reach the server. You need no help from an
administrator. On the cluster itself, leave out USER@HOST: that connects your account on this machine, without ssh.

Repeat the command to restart an agent that has stopped, to change the account or the partition, or to add another
machine's key. You can then give the site's name instead of USER@HOST. The command never starts a second agent.

The agent program is downloaded from the server, so you trust the server with your account. To avoid that, give your own
copy with --agent. Only --upgrade replaces an installed agent.`,
		"  consort site connect ada@login.tycho.example.org\n  consort site connect tycho --upgrade --agent ./consort-agent",
		argumentCount(0, 1), nil), o.connect)
	flags := cmd.Flags()
	flags.StringVar(&o.shortName, "name", "", "`name` of the site (default: derived from the host name)")
	flags.StringVar(&o.agentFile, "agent", "", "install this consort-agent `file` instead of downloading the server's")
	a.addAuthorityFlag(cmd, siteAuthorityUsage)
	flags.BoolVar(&o.upgrade, "upgrade", false, "replace the installed agent program; the site's jobs continue")
	for name, usage := range setupFlags {
		flags.String(name, "", usage)
	}
	return cmd
}

var (
	ofLoginNode = lazyregexp.New(`(^|-)(login|logon|ssh|frontend|front|head|submit|gateway|gw)-?\d*(-|$)`)
	notInSite   = lazyregexp.New(`[^a-z0-9]+`)
)

// nameOfHost returns the first part of a destination that is about the cluster.
func nameOfHost(destination string) string {
	host, _, _ := strings.Cut(destination[strings.LastIndexAny(destination, "@/")+1:], ":")
	for label := range strings.SplitSeq(strings.ToLower(host), ".") {
		name := strings.Trim(ofLoginNode.ReplaceAllString(notInSite.ReplaceAllString(label, "-"), "-"), "-")
		if len(name) > 1 && ids.ValidSite(ids.PersonalSite("", name)) {
			return name
		}
	}
	return "cluster"
}

func (o *siteConnect) connect(ctx context.Context, args []string) error {
	if len(args) == 0 && runtime.GOOS != "linux" {
		return usageError(o.cmd, "name the cluster as USER@HOST; this machine cannot be a site, because a site "+
			"needs Linux")
	}
	if o.shortName != "" {
		if o.name = ids.PersonalSite(o.owner, o.shortName); len(o.shortName) < 2 || !ids.ValidSite(o.name) {
			return usageError(o.cmd, "--name must have 2 to %d characters: lower-case letters, digits and single "+
				"hyphens", ids.MaxPersonalName)
		}
	}
	if setting, err := o.c.PersonalSites(ctx); err == nil && setting.Limit == 0 && len(o.sites) == 0 {
		return &advice{errors.New("this server does not allow personal sites"),
			"An operator can turn them on with: consort site personal --limit 3"}
	}
	if err := o.logIn(ctx, strings.Join(args, "")); err != nil {
		return err
	}
	o.name = cmp.Or(o.name, ids.PersonalSite(o.owner, o.defaultName()))
	if o.hasAgents && !slices.Contains(o.installed, o.name) && !o.upgrade && o.agentFile == "" { // a server can feign that
		return &advice{errors.New("this account already has an agent, but for another site, user or server"),
			"To add another site, use --upgrade, which downloads an agent from the server. " + trustsServer +
				"; to avoid that, install your own copy with --agent FILE."}
	}
	token, err := o.invite(ctx)
	if err != nil {
		return err
	}
	setup, err := o.setupArguments()
	if err == nil {
		err = o.saveNote()
	}
	if err == nil {
		err = o.install(ctx)
	}
	if o.upgrade {
		setup = append(setup, "--upgraded")
	}
	if err == nil {
		err = o.finish(withToken(token, o.agentLine(setup...)), o.name+" is not ready")
	}
	if err != nil {
		return &advice{err, "Repeat the command to continue. To remove what it has set up so far: consort site " +
			"disconnect " + ids.ShortSite(o.name)}
	}
	if o.checkLogout(ctx) {
		o.notify("Run a script there with: consort run --site %s SCRIPT", ids.ShortSite(o.name))
	}
	if o.output == jsonFormat {
		return o.printJSON(map[string]string{"site": o.name})
	}
	return nil
}

// defaultName prefers Slurm's name for the local cluster, because a node often calls itself just "login1".
func (o *siteConnect) defaultName() string {
	if !o.isLocal {
		return nameOfHost(o.destination)
	}
	cluster, _ := o.shell.Run(`scontrol show config 2>/dev/null </dev/null | sed -n 's/^ClusterName *= *//p'`, nil) // or none
	return nameOfHost(cluster + "." + o.destination)
}

// invite returns a token, or "" if the site is enrolled.
func (o *siteConnect) invite(ctx context.Context) (string, error) {
	if s := ownscript.FindSite(o.sites, o.name); s != nil && s.State != "invited" && s.State != "revoked" {
		if _, err := o.shell.Run("test -e "+shellword.Quote(o.file("agent.toml")), nil); err != nil {
			return "", &advice{fmt.Errorf("you already have a site %s, but its files are not in this account on "+
				"the cluster", o.name),
				"To add another site, use --name NAME. If the existing site's files are lost, first run: consort " +
					"site revoke " + o.name}
		}
		return "", nil
	}
	invitation, err := o.c.AddSite(ctx, userapi.AddSite{Name: ids.ShortSite(o.name), Title: o.destination, Personal: true})
	if err != nil {
		return "", err
	}
	return invitation.Token, nil
}

func withToken(token, line string) string {
	return "CONSORT_SITE_TOKEN=" + shellword.Quote(token) + " " + line
}

func (o *ownSite) setupArguments() ([]string, error) {
	key, _, err := o.OpenKey()
	if err != nil {
		return nil, err
	}
	args := []string{"personal", "setup", "--server", o.c.Server(), "--site", o.name, "--key", key.Public()}
	o.cmd.Flags().Visit(func(f *pflag.Flag) {
		if setupFlags[f.Name] != "" {
			args = append(args, "--"+f.Name+"="+f.Value.String())
		}
	})
	return args, nil
}

// install copies the files that the site lacks.
func (o *siteConnect) install(ctx context.Context) error {
	if o.caFile != "" || !slices.Contains(o.installed, o.name) {
		if err := o.copyAuthority(); err != nil {
			return err
		}
	}
	if slices.Contains(o.installed, o.name) && !o.upgrade {
		if o.agentFile != "" {
			o.notify("The site already has an agent. To replace it, add --upgrade.")
		}
		return nil
	}
	program, err := o.readAgent(ctx)
	if err != nil {
		return err
	}
	if !bytes.HasPrefix(program, []byte(elf.ELFMAG)) {
		return errors.New("that agent file is not a Linux program")
	}
	return o.shell.Put(o.file(agentName), program, `chmod 700 "$new" && { "$new" personal run --help </dev/null | `+
		`grep -q 'consort-agent personal run' || ! echo 'that is no consort-agent with personal sites' >&2; }`)
}

func (o *siteConnect) copyAuthority() error {
	authority, err := o.siteAuthority(o.c.Server())
	if err != nil {
		return err
	}
	if authority == nil && o.caFile == noAuthority { // an earlier try may have copied the login's authority
		_, err := o.shell.Run("test -e "+shellword.Quote(o.file("agent.toml"))+" || rm -f "+shellword.Quote(o.file(siteCAFile)), nil)
		return err
	}
	if authority == nil {
		return nil
	}
	return o.shell.Put(o.file(siteCAFile), authority, "true")
}

func (o *siteConnect) readAgent(ctx context.Context) ([]byte, error) {
	machine, isLinux := strings.CutPrefix(o.shell.System, "Linux ")
	if !isLinux {
		return nil, fmt.Errorf("a site needs Linux, but %s runs %s", o.destination, o.shell.System)
	} else if o.agentFile != "" {
		o.notify("Copying the agent %s.", o.agentFile)
		return os.ReadFile(o.agentFile)
	}
	program, err := o.c.Agent(ctx, "linux-"+strings.NewReplacer("x86_64", "amd64", "aarch64", "arm64").Replace(machine))
	if err != nil {
		return nil, fmt.Errorf("%w; give the program with --agent FILE", err)
	}
	o.notify("Copying the agent from %s, with the SHA-256 %s.\n"+trustsServer+"; to avoid that, install your "+
		"own copy with --agent FILE.",
		o.c.Server(), filelist.Hash(program))
	return program, nil
}

const trustsServer = "This trusts the server with your account on the cluster"

// addOwnSite is "consort site add --personal". Only the token of its lines comes from the server.
func (a *App) addOwnSite(cmd *cobra.Command, c *userapi.Client, name, title string, authority []byte) error {
	o := &ownSite{App: a, cmd: cmd, c: c}
	if err := o.readServer(cmd.Context()); err != nil {
		return err
	}
	o.name = ids.PersonalSite(o.owner, name)
	setup, err := o.setupArguments()
	if err != nil {
		return err
	}
	i, err := c.AddSite(cmd.Context(), userapi.AddSite{Name: name, Title: title, Personal: true})
	if err != nil {
		return err
	} else if i.Site != o.name || shellword.Quote(i.Token) != i.Token {
		return errors.New("this server does not allow personal sites")
	}
	i.Command = strings.Join([]string{
		fmt.Sprintf("(umask 077 && mkdir -p ~/%s) && cd ~/%[1]s", o.folder()),
		fmt.Sprintf(`{ [ -x %s ] || curl -fsS -o %[1]s %s"$(uname -m | sed 's/x86_64/amd64/; s/aarch64/arm64/')"; }`,
			agentName, shellword.Quote(c.Server()+userapi.AgentPath+"linux-")),
		"chmod 700 " + agentName,
		withToken(i.Token, "./"+agentName+" "+shellword.Join(setup)),
	}, " &&\n")
	i.Command = linesWithAuthority(i.Command, authority, true)
	if a.output == jsonFormat {
		return a.printJSON(i)
	}
	a.notify("Paste these lines into bash on the cluster before %s UTC. They download the agent, unless you have "+
		"already put it in the directory that they name. "+trustsServer+".", timeText(i.Expires))
	return a.printLine(i.Command)
}
