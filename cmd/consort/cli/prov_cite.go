package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"consort/cmd/consort/cli/citation"
	"consort/shared/definition"
	"consort/shared/flagvalue"
	"consort/shared/rocrate"
	"consort/shared/study"
	"consort/shared/userapi"
)

func namesSweep(text string) bool { return strings.HasPrefix(text, definition.SweepScheme) }

// findStudy returns the identifier of the job, result or sweep that the user has named. For a file on disk, see findFile.
func (a *App) findStudy(ctx context.Context, c *userapi.Client, text string) (string, error) {
	nodes, err := a.findNodes(ctx, c, text)
	if err != nil {
		return "", err
	}
	return nodes[0], nil
}

func (a *App) provCiteCommand() *cobra.Command {
	var bibtex bool
	cmd := command("cite JOB|FILE|sweep:NAME", "Print a paragraph and references for a paper",
		`Print a paragraph for a paper's methods section: the scripts and codes that produced a result, their direct dependencies
with the locked versions, the git commit, the URLs of inputs, the sites, the core hours, and the footprint if it is known.

With --bibtex, print BibTeX entries instead. A script's title and authors come from the project's CITATION.cff. For a
paper that a code asks you to cite, only the DOI or bibcode is printed; look up the rest in ADS.`,
		"  consort prov cite ./figure3.pdf\n  consort prov cite sweep:scan --bibtex >>software.bib",
		argumentCount(1, 1), a.withClient(func(ctx context.Context, c *userapi.Client, args []string) error {
			id, err := a.findStudy(ctx, c, args[0])
			if err != nil {
				return err
			}
			s, err := c.Study(ctx, id)
			if err != nil {
				return err
			}
			if a.warnAll(s.Warnings); !s.Expires.IsZero() {
				a.notify("Warning: some of the files that this result depends on expire on %s UTC. Keep them all "+
					"longer with: consort prov keep %s",
					timeText(s.Expires), a.system.quote(args[0]))
			}
			return a.printCitation(s, args[0], bibtex)
		}))
	cmd.Flags().BoolVar(&bibtex, "bibtex", false, "print BibTeX entries")
	return cmd
}

func (a *App) printCitation(s *userapi.Study, named string, bibtex bool) error {
	hasScript := slices.ContainsFunc(s.Codes, func(c userapi.StudyCode) bool { return c.Command != "" })
	if hasScript && (bibtex || a.output == jsonFormat) {
		project := rocrate.Citation{Licences: []string{}} // BibTeX has no field for them
		citation.Complete(&project, directoryInProject(realPath("."), named), a.notify)
		s.BibTeX = study.BibTeX(s, project.Title, project.Authors)
	}
	if a.output == jsonFormat {
		return a.printJSON(s)
	}

	text := s.Methods + "\n"
	if bibtex {
		text = s.BibTeX
	} else if note := study.SoftwareNote(s); note != "" {
		a.notify("%s", note)
	}
	return a.printText(text)
}

func (a *App) provKeepCommand() *cobra.Command {
	var days int
	var k userapi.KeepStudy
	var cmd *cobra.Command
	cmd = command("keep JOB|FILE|sweep:NAME", "Keep a result, and all files that it depends on, longer",
		`Keep the inputs and results of a job, and of all its upstream jobs, for some days from now, or as long as their codes
allow. The command prints how much of your quota they use. It never makes files expire earlier.`,
		"  consort prov keep ./figure3.pdf\n  consort prov keep j01ke5nz --days 90 --dry-run",
		argumentCount(1, 1), a.withClient(func(ctx context.Context, c *userapi.Client, args []string) (err error) {
			if k.Until = time.Now().AddDate(0, 0, days); days < 1 || days > maxKeepDays {
				return usageError(cmd, "--days must be 1 to %d", maxKeepDays)
			}
			if k.ID, err = a.findStudy(ctx, c, args[0]); err != nil {
				return err
			}
			kept, err := c.KeepStudy(ctx, k)
			if err != nil {
				return err
			}
			if a.warnAll(kept.Warnings); a.output == jsonFormat {
				return a.printJSON(kept)
			}
			text := "Changed " + study.Count(kept.Changed, "job") + "."
			if k.DryRun {
				text = "Without --dry-run, this would change " + study.Count(kept.Changed, "job") + "."
			}
			if !kept.Expires.IsZero() {
				text += " The first files expire on " + timeText(kept.Expires) + " UTC."
			}
			_, err = fmt.Fprintf(a.Out, "%s\n%s\n", text, study.CostText(kept.Bytes, kept.LimitBytes))
			return err
		}))
	cmd.Flags().Var(flagvalue.Whole(&days, 365), "days", "`number` of days from now")
	cmd.Flags().BoolVar(&k.DryRun, "dry-run", false, "change nothing; only show how much storage the files use")
	return cmd
}
