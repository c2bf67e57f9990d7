package cli

import (
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"consort/shared/definition"
	"consort/shared/userapi"
)

func (a *App) publishCommand() *cobra.Command {
	var draft, whenAllowed bool
	cmd := command("publish FOLDER", "Publish your code, or a new version of it",
		`Upload definition.toml and the files that it lists. This needs the role author. Whoever publishes a name first is its
author, and other authors cannot change it. NAME@VERSION is printed on standard output. For a code with [packages], the
command updates the lock file if the dependencies have changed, and uploads the packages that the server does not have.

A published version never changes: after a change, set a new version in definition.toml. Sites that have allowed
only earlier versions do not run the new one. With --when-allowed, the new version is published only when one of those
sites has allowed it, and users get the earlier version until then. On a terminal, the command asks whether to wait. To
stop waiting, publish again with --when-allowed=false.

With --draft, only the authors of the code can see and run it, as NAME@draft, and only at sites that have access
("consort definition grant") and allow drafts. You can upload many drafts of one version. A draft without jobs expires
after 30 days. The files of drafts and versions count towards your storage quota.`,
		"  consort definition publish light-curve --draft\n  consort definition publish light-curve",
		argumentCount(1, 1), func(cmd *cobra.Command, args []string) error {
			if draft && whenAllowed {
				return usageError(cmd, "--draft and --when-allowed cannot be used together")
			}
			in, _ := a.In.(*os.File)
			asks := !draft && !cmd.Flags().Changed("when-allowed") && in != nil && isTerminal(in) && isTerminal(a.Err) && !a.quiet
			return a.publish(cmd.Context(), args[0], func(c *userapi.Client, b *definition.Bundle) (*userapi.Publication, error) {
				switch err := a.signCode(cmd.Context(), c, b, draft); {
				case err != nil:
					return nil, err
				case asks:
					return a.offerToWait(cmd.Context(), c, b)
				case whenAllowed:
					return c.PublishWhenAllowed(cmd.Context(), b)
				}
				return c.Publish(cmd.Context(), b, draft)
			})
		})
	cmd.Flags().BoolVar(&draft, "draft", false, "upload a draft, which only you can run")
	cmd.Flags().BoolVar(&whenAllowed, "when-allowed", false, "delay publication until one of the sites that run "+
		"earlier versions has allowed this version")
	return cmd
}

// offerToWait lets a version wait until the user has answered, so that no job is without a site meanwhile.
func (a *App) offerToWait(ctx context.Context, c *userapi.Client, b *definition.Bundle) (*userapi.Publication, error) {
	p, err := c.PublishWhenAllowed(ctx, b)
	if err != nil || len(p.WaitsFor) == 0 {
		return p, err
	}
	answer, err := a.ask(ctx, safeLine(fmt.Sprintf("These sites have not allowed %s yet: %s. Delay publication "+
		"until one of them allows it? [Y/n] ",
		p.Version, strings.Join(p.WaitsFor, ", "))))
	if err != nil || !strings.HasPrefix(strings.ToLower(strings.TrimSpace(answer)), "n") {
		return p, nil
	}
	return c.Publish(ctx, b, false)
}

func (a *App) publish(
	ctx context.Context, folder string, send func(*userapi.Client, *definition.Bundle) (*userapi.Publication, error),
) error {
	own, err := a.openProject(ctx, folder, nil)
	if err != nil {
		return err
	}
	c, err := a.client()
	if err != nil {
		return err
	}
	defer c.Close()
	p, err := send(c, own.Bundle)
	if userapi.IsPackagesMissing(err) { // nothing else is wrong, so they are not sent in vain
		if err = a.sendPackages(ctx, c, own); err == nil {
			p, err = send(c, own.Bundle)
		}
	}
	if err != nil {
		return err
	}

	ref := p.Name + "@" + p.Version
	if p.Notice != "" {
		return &advice{fmt.Errorf("these files are already published, and %s", p.Notice),
			"To offer this version again: consort definition withdraw --undo " + ref}
	}
	if p.Closed != "" {
		a.notify("Uploaded, but the code is closed to new jobs: %s", p.Closed)
		return nil
	}
	a.reportSites(ctx, c, p)
	if own.Bundle.Definition.Lock != nil {
		a.reportRefusedPackages(ctx, c, ref)
	}
	return a.printJSONOrLine(p, safeLine(ref))
}

// reportSites says where an uploaded version runs, and who gets it.
func (a *App) reportSites(ctx context.Context, c *userapi.Client, p *userapi.Publication) {
	ref := p.Name + "@" + p.Version
	if len(p.WaitsFor) > 0 {
		a.notify("Uploaded. The version will be published when one of these sites has allowed it: %s. Their "+
			"administrators are asked to run: consort-agent allow %s", strings.Join(p.WaitsFor, ", "), ref)
		return
	}
	a.notify("Uploaded. Run it with: consort job submit %s", ref)
	switch {
	case len(p.Sites) > 0:
		a.notify("These sites can run it: %s", strings.Join(p.Sites, ", "))
	case p.OwnSite != "":
		a.notify("The site %s will run this code, if its policy and resources permit. That site allows new codes "+
			"automatically, within seconds.", p.OwnSite)
	default:
		a.notify("Jobs of this version wait until a site allows it. A site's administrator does that with: "+
			"consort-agent allow %s", ref)
	}
	if len(p.SitesBehind) > 0 {
		a.notify("Warning: these sites run an earlier version, but not this one: %s. Their administrators are "+
			"asked to allow it. Use --when-allowed to delay publication until they do.", strings.Join(p.SitesBehind, ", "))
	}
	if len(p.SitesWithoutGrant) > 0 {
		a.notify("These sites have no access to this code: %s. Grant access with: consort definition grant %s "+
			"--site SITE",
			strings.Join(p.SitesWithoutGrant, ", "), p.Name)
	}
	if current, err := c.Definition(ctx, p.Name); err == nil && p.Status != "draft" && current.Version != p.Version {
		a.notify("Users who do not name a version still get version %s, because its number is higher.", current.Version)
	}
}

func (a *App) deprecateCommand() *cobra.Command {
	return a.statusCommand("deprecate", "deprecated", "Mark a version of your code as deprecated, and warn its users",
		"Mark a version of a code as deprecated. It still runs, and its users see your reason.")
}

func (a *App) withdrawCommand() *cobra.Command {
	return a.statusCommand("withdraw", "withdrawn", "Stop accepting jobs for a version of your code",
		`Stop accepting new jobs for a version of a code. Waiting and running jobs continue. Old jobs keep their results and their
provenance, and show your reason. If an operator withdrew the version, only an operator can offer it again.`)
}

// statusCommand makes a command that sets the status of versions.
func (a *App) statusCommand(verb, status, short, long string) *cobra.Command {
	change, undo := userapi.DefinitionStatus{Status: status}, false
	cmd := command(verb+" NAME[@VERSION]", short, long+"\n\nNAME alone means all versions. Users who do not name "+
		"a version get the highest one that is neither deprecated nor\nwithdrawn, if there is one.",
		fmt.Sprintf(`  consort definition %[1]s light-curve@1.0.0 --reason "wrong unit of time; use 1.0.1"
  consort definition %[1]s light-curve@1.0.0 --undo`, verb),
		argumentCount(1, 1), func(cmd *cobra.Command, args []string) error {
			if undo {
				change.Status = "published"
			} else if change.Reason == "" {
				return usageError(cmd, "give a --reason, which the users of the code will read")
			}
			return a.setStatus(cmd.Context(), args[0], change)
		})
	cmd.Flags().StringVar(&change.Reason, "reason", "", "`text` that the code's users will see")
	cmd.Flags().BoolVar(&undo, "undo", false, "offer the version again, without a warning")
	cmd.ValidArgsFunction = a.completeDefinitions()
	return cmd
}

func (a *App) setStatus(ctx context.Context, ref string, change userapi.DefinitionStatus) error {
	c, err := a.client()
	if err != nil {
		return err
	}
	defer c.Close()
	if err := c.SetDefinitionStatus(ctx, ref, change); err != nil {
		return err
	}

	d, err := c.Definition(ctx, nameOfRef(ref))
	if err != nil {
		return err
	}
	if d.Closed == "" {
		a.notify("The default version of %s is now %s.", d.Name, d.Version)
	}
	if change.Status == "withdrawn" {
		a.notify("Waiting and running jobs continue. To keep the waiting jobs from starting: consort definition "+
			"close %s", d.Name)
	}
	if a.output == jsonFormat {
		return a.printJSON(d.Versions)
	}
	return a.printVersions(d)
}
