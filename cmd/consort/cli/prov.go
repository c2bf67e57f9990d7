package cli

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"consort/shared/ids"
	"consort/shared/prov"
	"consort/shared/script"
	"consort/shared/userapi"
)

// maxLineage limits how many jobs "prov show" reads, and how many "prov lineage" shows by default.
const maxLineage = 200

func (a *App) provCommand() *cobra.Command {
	cmd := commandGroup("prov", "See where results come from and what was made from them",
		`Work with the provenance of jobs and results: see where a result comes from and what was made from it, export this as a
document or a graph, compare jobs, check their records, and run them again.`,
		a.provShowCommand(), a.provLineageCommand(), a.provGraphCommand(), a.provExportCommand(), a.provDiffCommand(),
		a.provFootprintCommand(), a.provCiteCommand(), a.provKeepCommand(),
		a.provVerifyCommand(), a.provRerunCommand(), a.provRetractCommand())
	completeArguments(cmd, a.completeJobs())
	return cmd
}

func (a *App) provShowCommand() *cobra.Command {
	var format, result string
	var ascii bool
	cmd := command("show JOB|FILE|sweep:NAME", "Show what a result was made from",
		`Show what the main result of a job was made from: the job with its parameters and site, and its inputs with their
SHA-256. If an input is a result of another job, that job is shown next, and so on back to the first inputs. A sweep
whose results a job has gathered is shown as one step.

With --format json or n, print the provenance document of this one job instead, as PROV-JSON or PROV-N.`,
		`  consort prov show j01ke5nz
  consort prov show j01ke5nz --result plot --ascii
  consort prov show j01ke5nz --format json > prov.json`,
		argumentCount(1, 1), func(cmd *cobra.Command, args []string) error {
			if format != "tree" && format != userapi.ProvJSON && format != userapi.ProvN {
				return usageError(cmd, "--format %s: unknown format; use tree, json or n", format)
			}
			if a.output == jsonFormat && !cmd.Flags().Changed("format") {
				format = userapi.ProvJSON
			}
			c, err := a.client()
			if err != nil {
				return err
			}
			defer c.Close()
			if namesSweep(args[0]) && result == "" {
				return a.showSweep(cmd.Context(), c, args[0], format, ascii)
			}
			job, made, err := a.findMaker(cmd.Context(), c, args[0])
			if err != nil {
				return err
			}
			if format == "tree" {
				return a.printTree(cmd.Context(), c, job, cmp.Or(made, result), ascii)
			}
			doc, err := c.Provenance(cmd.Context(), job.ID, format)
			if err != nil {
				return err
			}
			return a.printRaw(string(doc))
		})
	flags := cmd.Flags()
	flags.StringVar(&format, "format", "tree", "tree, json (PROV-JSON) or n (PROV-N)")
	flags.StringVar(&result, "result", "", "`id` of the result, or ID/PATH for a file of a collection")
	flags.BoolVar(&ascii, "ascii", false, "draw the tree with ASCII characters (default if the locale is not UTF-8)")
	must(cmd.RegisterFlagCompletionFunc("format", fixedWords("tree", "json", "n")))
	return cmd
}

func (a *App) printTree(ctx context.Context, c *userapi.Client, job *userapi.Job, result string, ascii bool) error {
	graph, jobs, err := a.readEarlierJobs(ctx, c, job)
	if err != nil {
		return err
	}

	root := prov.JobID(job.ID)
	switch {
	case result != "" && result != "result":
		root = prov.ResultID(job.ID, result)
	case len(job.Results) > 0:
		root = prov.ResultID(job.ID, job.Results[0].ID)
	case result == "result":
		return errors.New(whyNoResults(job))
	}

	var tree bytes.Buffer
	tree.WriteString(a.commandHeading(job.OwnCommand()))
	err = prov.WriteTree(&tree, graph, root, a.treeOptions(graph, ascii))
	if errors.Is(err, prov.ErrNotFound) {
		return &advice{
			fmt.Errorf("job %s has no result %q", job.ID, result),
			"List its results with: consort job results ls " + job.ID,
		}
	}
	if err != nil {
		return err
	}
	for _, j := range jobs {
		if len(j.Variables) > 0 {
			fmt.Fprintf(&tree, "Variables of job %s: %s\n", j.ID, safeLine(script.VariablesText(j.Variables)))
		}
	}
	_, err = a.Out.Write(tree.Bytes())
	return err
}

func (a *App) treeOptions(graph *prov.Graph, ascii bool) prov.TreeOptions {
	options := prov.TreeOptions{ASCII: ascii || !a.hasUnicodeLocale()}
	if isTerminal(a.Out) {
		options.Scripts = prov.NewScriptNames(graph)
	}
	return options
}

// commandHeading returns the line with which the tree of a script begins on a terminal.
func (a *App) commandHeading(command string) string {
	if command == "" || !isTerminal(a.Out) {
		return ""
	}
	return "$ " + safeLine(command) + "\n"
}

// earlierJob is a job whose results another one used; given says how.
type earlierJob struct{ job, given string }

// earlierJobs lists the jobs whose results j used, except rows that the graph has as one step.
func earlierJobs(j *userapi.Job, graph *prov.Graph) []earlierJob {
	var from []earlierJob
	if j.ReusedFrom != "" {
		from = append(from, earlierJob{j.ReusedFrom, "results were reused"})
	}
	isOfSweep := map[prov.QName]bool{}
	for made := range graph.Statements(prov.Generation) {
		if ids.ValidSweep(made.Ref(1).Local) {
			isOfSweep[made.Ref(0)] = true
		}
	}
	for _, input := range j.Inputs {
		if input.FromJob != "" && !isOfSweep[prov.ResultID(input.FromJob, input.FromResult)] {
			from = append(from, earlierJob{input.FromJob, "result was used as " + input.Name})
		}
	}
	for _, input := range j.GoneInputs {
		if input.FromJob != "" {
			from = append(from, earlierJob{input.FromJob, "result was used as " + input.Name})
		}
	}
	for use := range graph.Statements(prov.Usage) {
		if use.Ref(0) != prov.JobID(j.ID) || isOfSweep[use.Ref(1)] {
			continue
		}
		if job, role, ok := use.ProjectSource(); ok {
			from = append(from, earlierJob{job, "output is " + role})
		}
	}
	return from
}

// readEarlierJobs reads the provenance of a job, of the jobs whose results it used, and so on, into one graph. If a job
// cannot be read, it prints a message and continues with the others. It also returns the jobs that it has read.
func (a *App) readEarlierJobs(ctx context.Context, c *userapi.Client, job *userapi.Job) (*prov.Graph, []*userapi.Job, error) {
	graph, err := a.readGraph(ctx, c, job.ID)
	if err != nil {
		return nil, nil, err
	}
	seen := map[string]bool{job.ID: true}
	jobs := []*userapi.Job{job}
	for next := 0; next < len(jobs); next++ {
		for _, source := range earlierJobs(jobs[next], graph) {
			if seen[source.job] {
				continue
			}
			if len(seen) >= maxLineage {
				a.notify("This result has more than %d upstream jobs; the rest are not shown.", maxLineage)
				return graph, jobs, nil
			}
			seen[source.job] = true
			earlier, err := a.mergeJob(ctx, c, graph, source.job)
			if ctx.Err() != nil {
				return nil, nil, err
			}
			if err != nil {
				a.notify("Cannot read job %s, whose %s: %v", source.job, source.given, err)
				continue
			}
			jobs = append(jobs, earlier)
		}
	}
	return graph, jobs, nil
}

// mergeJob reads the provenance of a job and adds it to graph.
func (a *App) mergeJob(ctx context.Context, c *userapi.Client, graph *prov.Graph, id string) (*userapi.Job, error) {
	part, err := a.readGraph(ctx, c, id)
	if err != nil {
		return nil, err
	}
	if err := graph.Merge(part); err != nil {
		return nil, err
	}
	return c.Job(ctx, id)
}

func (a *App) readGraph(ctx context.Context, c *userapi.Client, id string) (*prov.Graph, error) {
	doc, err := c.ProvenanceBySteps(ctx, id)
	if err != nil {
		return nil, err
	}
	return parseGraph(doc)
}

func parseGraph(doc []byte) (*prov.Graph, error) {
	limits := prov.DefaultLimits()
	limits.Bytes, limits.Statements = int64(len(doc)), 1_000_000 // the document is from our server, and collections are large
	return prov.ReadJSON(bytes.NewReader(doc), limits)
}

// hasUnicodeLocale reports whether the locale's character set is UTF-8.
func (a *App) hasUnicodeLocale() bool {
	locale := strings.ToLower(cmp.Or(a.Getenv("LC_ALL"), a.Getenv("LC_CTYPE"), a.Getenv("LANG")))
	return strings.Contains(locale, "utf-8") || strings.Contains(locale, "utf8")
}
