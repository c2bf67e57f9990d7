package cli

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"consort/shared/usagetext"
	"consort/shared/userapi"
)

const csvFormat outputFormat = "csv"

// formatOrCSV is the value of --output for a command that can also write CSV.
type formatOrCSV struct{ *outputFormat }

func (f formatOrCSV) Set(s string) error {
	if s == string(csvFormat) {
		*f.outputFormat = csvFormat
	} else if f.outputFormat.Set(s) != nil {
		return fmt.Errorf("unknown format %q; use table, json or csv", s)
	}
	return nil
}

// addSumFlags adds the flags of usage that ask for sums.
func (a *App) addSumFlags(cmd *cobra.Command, q *userapi.UsageQuery) {
	flags := cmd.Flags()
	flags.StringSliceVar(&q.By, "by", nil, "show totals grouped by these `names`: month, user, group, code, site")
	flags.StringVar(&q.After, "after", "", "with --by: from the start of this `month`, such as 2026-01-01")
	flags.StringVar(&q.Before, "before", "", "with --by: until the beginning of this `month`")
	flags.StringVar(&q.User, "user", "", "with --by: only this `user`; the same as NAME")
	flags.StringVar(&q.Group, "group", "", "with --by: only this `group`")
	flags.StringVar(&q.Code, "code", "", "show the totals of only this `code`")
	flags.StringVar(&q.Site, "site", "", "with --by: only at this `site`")
	flags.VarP(formatOrCSV{&a.output}, "output", "o", "`format` of the output: table or json; with --by also csv")
	must(cmd.RegisterFlagCompletionFunc("output", fixedWords("table", "json", "csv")))
	must(cmd.RegisterFlagCompletionFunc("by", fixedWords("month", "user", "group", "code", "site")))
}

// checkSumFlags refuses flags that would be ignored, and takes the user from the arguments.
func (a *App) checkSumFlags(cmd *cobra.Command, q *userapi.UsageQuery, args []string) error {
	if q.Code != "" && !cmd.Flags().Changed("by") {
		q.By = []string{"code"}
	}
	switch {
	case len(q.By) == 0 && (len(q.Values()) > 0 || a.output == csvFormat || cmd.Flags().Changed("by")):
		return usageError(cmd, "these options need --by, with one or more of month, user, group, code and site")
	case len(args) > 0 && q.User != "":
		return usageError(cmd, "NAME and --user cannot be used together")
	case len(args) > 0:
		q.User = args[0]
	}
	return nil
}

func (a *App) printSums(ctx context.Context, c *userapi.Client, q userapi.UsageQuery) error {
	sums, err := c.UsageSums(ctx, q)
	if err != nil {
		return err
	}
	a.warnAll(sums.Notes)
	switch a.output {
	case jsonFormat:
		return a.printJSON(sums)
	case csvFormat:
		return usagetext.WriteCSV(a.Out, sums)
	}
	if len(sums.Rows) == 0 {
		a.notify("Among %s, no ended job matches these options.", sums.Of)
		return nil
	}

	var rows [][]string
	for _, r := range sums.Rows {
		r.Code = a.codeName(r.Code, r.Script)
		rows = append(rows, append(usagetext.Names(&r, sums.By), sumCells(&r.Use)...))
	}
	total := slices.Concat([]string{"(total)"}, make([]string, len(sums.By)-1), sumCells(&sums.Total))
	heading := append(strings.Fields(strings.ToUpper(strings.Join(sums.By, " "))), sumHeadings...)
	if sums.Total.EnergyKWh != nil {
		defer a.notify("%s", sums.Method)
	}
	defer a.notify("\nThese totals cover %s. USED is the CPU time as a share of the core hours.", sums.Of)
	return a.printTable(heading, append(rows, total))
}

var useHeadings = []string{"JOBS", "ATTEMPTS", "CORE HOURS", "USED", "GPU HOURS", "ENERGY", "CO2E"}

// sumHeadings are useHeadings with the columns that a footprint lacks.
var sumHeadings = slices.Concat(useHeadings[:2], []string{"FAILURES", "USERS"}, useHeadings[2:])

func sumCells(u *userapi.Use) []string {
	return slices.Insert(useCells(u), 2, usagetext.Failures(u, wholeText), wholeText(u.Users))
}

func useCells(u *userapi.Use) []string {
	return []string{
		strconv.FormatInt(u.Jobs, 10), strconv.FormatInt(u.Attempts, 10), usagetext.Hours(u.CoreHours), usagetext.Share(u),
		usagetext.Hours(u.GPUHours), usagetext.Energy(u), usagetext.CO2e(u),
	}
}

func (a *App) provFootprintCommand() *cobra.Command {
	var alone bool
	cmd := command("footprint JOB|JOB/RESULT|FILE|sweep:NAME", "Show the core hours, energy and CO2e that went "+
		"into a result",
		`Sum the core hours of all jobs that led to a job, a result or a file on your disk, including their failed attempts.
Each job counts once, and in full. Energy and CO2e are estimated from the factors that the sites have reported.`,
		"  consort prov footprint ./figure.png\n  consort prov footprint j01ke5nz --alone -o json",
		argumentCount(1, 1), a.withClient(func(ctx context.Context, c *userapi.Client, args []string) error {
			node, err := a.findStudy(ctx, c, args[0])
			if err != nil {
				return err
			}
			f, err := footprintOf(ctx, c, node, alone)
			if err != nil {
				return adviseNotFound(err, args[0])
			}
			a.warnAll(f.Notes)
			if a.output == jsonFormat {
				return a.printJSON(f)
			}
			var rows [][]string
			for _, p := range f.Parts {
				rows = append(rows, slices.Concat([]string{p.Site}, useCells(&p.Use), []string{usagetext.Factors(p.Factors)}))
			}
			rows = append(rows, append([]string{"(total)"}, useCells(&f.Total)...))
			heading := slices.Concat([]string{"SITE"}, useHeadings, []string{"FACTORS"})
			if err := a.printTable(heading, rows); err != nil || f.Total.EnergyKWh == nil {
				return err
			}
			return a.printLines(f.Method)
		}))
	cmd.Flags().BoolVar(&alone, "alone", false, "count only this job, or the job that produced this file, without "+
		"upstream jobs")
	return cmd
}
