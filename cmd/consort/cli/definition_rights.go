package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"consort/shared/ids"
	"consort/shared/userapi"
)

func (a *App) definitionRemoveCommand() *cobra.Command {
	var unused, onlyPackages bool
	cmd := command("rm NAME@VERSION...", "Delete drafts of your code",
		`Delete drafts and their files, which count towards your storage quota. A draft cannot be deleted while a job uses it,
even an archived job. A draft without jobs expires after 30 days. Published versions cannot be deleted; withdraw them.
With --packages, delete only the packages of a withdrawn version. Publishing the same files again brings them back.`,
		`  consort definition rm light-curve@1.0.0-draft2
  consort definition rm light-curve --unused`,
		argumentCount(1, -1), a.withClient(func(ctx context.Context, c *userapi.Client, refs []string) (err error) {
			if unused {
				if refs, err = unusedDrafts(ctx, c, refs); err != nil {
					return err
				}
			}
			if len(refs) == 0 {
				a.notify("There are no unused drafts.")
			}
			var failures []error
			remove, done := c.DeleteDraft, "%s is deleted."
			if onlyPackages {
				remove, done = c.DeletePackages, "The packages of %s are deleted, except those that other "+
					"versions use."
			}
			for _, ref := range refs {
				if err := remove(ctx, ref); err != nil {
					failures = append(failures, err)
					continue
				}
				a.notify(done, ref)
			}
			return errors.Join(failures...)
		}))
	cmd.Flags().BoolVar(&unused, "unused", false, "delete all drafts of NAME that no job uses; give NAME without "+
		"a version")
	cmd.Flags().BoolVar(&onlyPackages, "packages", false, "delete only the packages of a withdrawn version")
	cmd.MarkFlagsMutuallyExclusive("unused", "packages")
	cmd.Aliases = []string{"delete"}
	cmd.ValidArgsFunction = a.completeDefinitions()
	return cmd
}

func unusedDrafts(ctx context.Context, c *userapi.Client, names []string) (refs []string, err error) {
	for _, name := range names {
		if strings.Contains(name, "@") {
			return nil, fmt.Errorf("%s: with --unused, give the name of a code without a version", name)
		}
		d, err := c.Definition(ctx, name)
		if err != nil {
			return nil, err
		}
		for _, v := range d.Versions {
			if ids.IsDraft(v.Version) && !v.Expires.IsZero() {
				refs = append(refs, d.Name+"@"+v.Version)
			}
		}
	}
	return refs, nil
}

func (a *App) definitionGrantCommand() *cobra.Command {
	var sites []string
	var undo bool
	cmd := command("grant NAME --site SITE", "Let a site read the drafts of your code, or a restricted code",
		`A site can read and run a draft, or a code that only some users may use, after you grant it access. The access covers
all drafts and versions of the code. The site's administrator must still allow the code. "consort access ls" lists the
sites that have access. Operators and the authors of the code can do this.`,
		`  consort definition grant light-curve --site meudon
  consort definition grant light-curve --site meudon --undo`,
		argumentCount(1, 1), nil)
	cmd.RunE = a.withClient(func(ctx context.Context, c *userapi.Client, args []string) error {
		if len(sites) == 0 {
			return usageError(cmd, `give a --site; "consort site ls" lists them`)
		}
		for _, site := range sites {
			if err := c.GrantSite(ctx, args[0], site, !undo); err != nil {
				return err
			}
			if undo {
				a.notify("The site %s has no access to %s any more. Jobs that are already at the site continue.", site, args[0])
			} else {
				a.notify("The site %s has access to %s.", site, args[0])
			}
		}
		return nil
	})
	cmd.Flags().StringSliceVar(&sites, "site", nil, "`name` of the site; repeatable")
	cmd.Flags().BoolVar(&undo, "undo", false, "revoke the access")
	cmd.ValidArgsFunction = a.completeDefinitions()
	return cmd
}

func (a *App) freeAliasCommand() *cobra.Command {
	cmd := command("free-alias ALIAS", "Remove an alias from a code, so that another code can use that name",
		`Remove an alias from a code. URLs with the alias stop working, and the authors of that code cannot use the alias again.
Only operators can do this.`,
		"  consort definition free-alias ctbin",
		argumentCount(1, 1), a.changeNamed((*userapi.Client).FreeAlias, "The name %s is free."))
	cmd.ValidArgsFunction = cobra.NoFileCompletions
	return cmd
}
