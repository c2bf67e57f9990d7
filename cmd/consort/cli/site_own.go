package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"consort/cmd/consort/cli/ownscript"
	"consort/cmd/consort/cli/project"
	"consort/cmd/consort/cli/remote"
	"consort/shared/flagvalue"
	"consort/shared/ids"
	"consort/shared/shellword"
	"consort/shared/userapi"
)

// ownSite is a command for a personal site of the user.
type ownSite struct {
	*App
	cmd        *cobra.Command
	sshOptions []string

	c           *userapi.Client
	owner       string
	federation  string // the start of its id
	sites       []userapi.Site
	name        string // the whole one
	destination string // for ssh
	isLocal     bool   // the site is this account, so no ssh is needed
	shell       *remote.Shell
	installed   []string // the user's sites that have a program in this home folder
	hasAgents   bool     // of any site
}

// ownSiteCommand makes such a command, whose first argument is a site or a destination.
func (a *App) ownSiteCommand(o *ownSite, cmd *cobra.Command, run func(context.Context, []string) error) *cobra.Command {
	o.App, o.cmd = a, cmd
	cmd.Flags().StringArrayVar(&o.sshOptions, "ssh", nil, "extra ssh `option`, such as --ssh=-p2222; repeatable")
	cmd.RunE = a.connected(func(ctx context.Context, c *userapi.Client, args []string) error {
		o.c = c
		if err := o.readServer(ctx); err != nil {
			return err
		}
		err := run(ctx, args)
		if o.shell != nil {
			o.shell.Close()
		}
		return err
	})
	return cmd
}

func (o *ownSite) readServer(ctx context.Context) (err error) {
	o.sites, _, err = ownSites(ctx, o.c)
	if err != nil {
		return err
	}
	server, err := o.c.Version(ctx)
	me, meErr := o.c.Account(ctx, "")
	if err := cmp.Or(err, meErr); err != nil {
		return err
	} else if me.Anonymous {
		return &advice{errors.New("you must be logged in to have a personal site"), "Log in with: consort login URL\n" +
			"Without a server, run on a login node: consort dev --batch slurm"}
	}
	o.owner, o.federation = me.Name, federationFolder(server.ClusterID)
	return nil
}

// folder returns the site's folder below the home folder at the cluster.
func (o *ownSite) folder() string { return path.Join(".consort", o.federation, o.name) }

func (o *ownSite) file(name string) string { return path.Join(o.shell.Home, o.folder(), name) }

// noteFile has the destination and the options of ssh for a site. A server must not choose where the user logs in.
func (o *ownSite) noteFile(site string) string {
	return filepath.Join(filepath.Dir(o.loginsFile()), "sites", o.federation+"-"+allowedName(site)+".json")
}

func (o *ownSite) saveNote() error {
	note := append([]string{o.destination}, o.sshOptions...)
	if o.isLocal {
		note = []string{""}
	}
	text, _ := json.Marshal(note) // they are texts
	return writePrivateFile(o.noteFile(o.name), text)
}

// openShell uses ssh, unless target is empty or names a site of this account that was not connected from here by ssh.
// Clusters can share a home folder, so such a site may be at another one.
func (o *ownSite) openShell(ctx context.Context, target string) (err error) {
	var note []string
	named := ids.PersonalSite(o.owner, strings.TrimSuffix(target, ids.PersonalSite(o.owner, "")))
	if text, _ := os.ReadFile(o.noteFile(named)); json.Unmarshal(text, &note) == nil && len(note) > 0 {
		o.name = cmp.Or(o.name, named)
		target = note[0]
		if o.sshOptions == nil {
			o.sshOptions = note[1:]
		}
	} else if _, err := os.Stat(o.localSiteFile(o.federation, named, agentName)); err == nil {
		o.name = cmp.Or(o.name, named)
		target = ""
	}

	o.isLocal = target == ""
	if o.isLocal {
		o.destination, _ = os.Hostname() // only for names and messages
		o.shell, err = remote.OpenLocal(ctx, o.Getenv, o.Err)
	} else {
		o.destination = target
		o.shell, err = remote.Open(ctx, target, o.sshOptions, o.Err)
	}
	if err != nil {
		return &advice{err, "Name the cluster as you would for ssh, such as USER@HOST."}
	}
	return nil
}

// logIn takes the name of a site, a destination, or "" for this machine. Unless name is set, it sets it to the site that
// is there.
func (o *ownSite) logIn(ctx context.Context, target string) error {
	if err := o.openShell(ctx, target); err != nil {
		return err
	}
	found, err := o.shell.Run(`for f in "$HOME"/.consort/*/*/consort-agent; do [ ! -e "$f" ] || echo "$f"; done`, nil)
	for line := range strings.SplitSeq(found, "\n") {
		federation, name := path.Split(path.Dir(line))
		o.hasAgents = o.hasAgents || path.Base(line) == agentName
		if path.Base(federation) == o.federation && ids.ValidSite(name) && ids.IsSiteOf(name, o.owner) {
			o.installed = append(o.installed, name)
		}
	}
	if o.name == "" && len(o.installed) > 1 {
		return fmt.Errorf("that account has the sites %s; give the name of one of them, or first run: consort "+
			"site connect %s --name NAME",
			project.Some(o.installed), target)
	}
	o.name = cmp.Or(o.name, strings.Join(o.installed, ""))
	return err
}

// finish runs a line at the cluster, which explains its errors itself.
func (o *ownSite) finish(line, failure string) error {
	out, closeOut := forRawBytes(o.Err)
	isDone, err := o.shell.Finish(line, o.In, out)
	if err = errors.Join(err, closeOut()); err == nil && !isDone {
		return errors.New(failure)
	}
	return err
}

func (o *ownSite) agentLine(args ...string) string {
	return shellword.Join(append([]string{o.file(agentName)}, args...))
}

const agentName = "consort-agent"

func (a *App) siteAllowCommand() *cobra.Command {
	o := new(ownSite)
	cmd := a.ownSiteCommand(o, command("allow SITE CODE [OPTION...]", "Allow a published code at your own site",
		`Run "consort-agent allow" at your site, over ssh if necessary, with all arguments after SITE. It shows the code and
asks for confirmation. The code then runs under your account on the cluster.`,
		"  consort site allow tycho periodogram\n  consort site allow tycho fold@1.2 --partition gpu --yes",
		argumentCount(2, -1), nil), func(ctx context.Context, args []string) error {
		if err := o.logIn(ctx, args[0]); err != nil {
			return err
		} else if !slices.Contains(o.installed, o.name) {
			return fmt.Errorf("you have no site at %s; create one with: consort site connect %[1]s", o.destination)
		}
		return o.finish(o.agentLine(append([]string{"allow", "--config", o.file("agent.toml")}, args[1:]...)...), "the code was not allowed")
	})
	cmd.Flags().SetInterspersed(false)
	return cmd
}

func (a *App) siteDisconnectCommand() *cobra.Command {
	o := new(ownSite)
	return a.ownSiteCommand(o, command("disconnect NAME", "Remove your own site",
		`Stop the agent, over ssh if necessary, and remove its service, its directories and the site. Results on the server are
kept, and so are the files that your scripts have written elsewhere. If you cannot log in to the cluster any more, use
"consort site revoke".`,
		"  consort site disconnect tycho", argumentCount(1, 1), nil), o.disconnect)
}

func (o *ownSite) disconnect(ctx context.Context, args []string) (err error) {
	if err := o.logIn(ctx, args[0]); err != nil {
		return err
	} else if o.name == "" {
		return fmt.Errorf("you have no site at %s", o.destination)
	}
	if o.sites, _, err = ownSites(ctx, o.c); err != nil { // a login can take minutes
		return err
	}
	site := ownscript.FindSite(o.sites, o.name)
	if site != nil && site.State != "revoked" {
		if jobs := *cmp.Or(site.Running, new(int)); jobs > 0 {
			return &advice{fmt.Errorf("the site %s still has jobs: %d", o.name, jobs),
				"Wait for the jobs or abort them while the agent is still running. To abandon them instead: " +
					"consort site revoke " + o.name}
		}
		if err := o.c.RevokeSite(ctx, o.name); err != nil {
			return err
		}
	}
	line := fmt.Sprintf(`rm -rf %s && { cd && rmdir -p %s 2>/dev/null; true; }`, shellword.Quote(o.file("")), path.Dir(o.folder()))
	if slices.Contains(o.installed, o.name) {
		line = o.agentLine("personal", "remove") + " && " + line
	}
	if err := o.finish(line, "some of the site's files could not be removed; repeat the command"); err != nil {
		return err
	}
	o.notify("The site %s is removed.", o.name)
	return os.RemoveAll(o.noteFile(o.name))
}

func (a *App) sitePersonalCommand() *cobra.Command {
	var limit int
	cmd := command("personal", "Read or set how many sites each user may have",
		`Print how many personal sites each user may have. Operators change that with --limit. With 0, no personal site gets
new jobs. Lowering the limit does not remove existing sites; use "consort site revoke" for that.`,
		"  consort site personal\n  consort site personal --limit 3", argumentCount(0, 0), nil)
	cmd.RunE = a.withClient(func(ctx context.Context, c *userapi.Client, _ []string) error {
		if cmd.Flags().Changed("limit") {
			if err := c.LimitPersonalSites(ctx, userapi.PersonalSites{Limit: int32(max(-1, min(limit, math.MaxInt32)))}); err != nil {
				return err
			}
		}
		now, err := c.PersonalSites(ctx)
		if err != nil {
			return err
		} else if a.output == jsonFormat {
			return a.printJSON(now)
		}
		return a.printFacts([][2]string{{"sites of each user", fmt.Sprint(now.Limit)}})
	})
	cmd.Flags().Var(flagvalue.Whole(&limit, 0), "limit", "`number` of personal sites for each user; 0 turns "+
		"personal sites off")
	return cmd
}
