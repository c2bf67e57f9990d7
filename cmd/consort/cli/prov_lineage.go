package cli

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"consort/shared/definition"
	"consort/shared/flagvalue"
	"consort/shared/ids"
	"consort/shared/prov"
	"consort/shared/userapi"
)

// lineageFlags are the flags of prov lineage.
type lineageFlags struct {
	back, forth, same, ascii bool
	depth                    string
	limit                    int
}

func (a *App) provLineageCommand() *cobra.Command {
	var f lineageFlags
	cmd := command("lineage JOB|JOB/RESULT|FILE", "Show where a file comes from, or what was made from it",
		`Show the jobs and files from which a job, a result or a file on your disk was made. With --forth, show what was made
from it instead. This covers the jobs of all users and sites.

Name a result as JOB/RESULT, and a file in a collection as JOB/RESULT/PATH. For a file on your disk, the command starts
from the job that wrote it. If this machine has no record of the file, the file is recognised by its SHA-256.

Each line is a job or a file. The indented lines below it are what it was made from, or with --forth what was made from
it. Jobs and files that you may not read are shown without details.`,
		`  consort prov lineage j01ke5nz
  consort prov lineage j01ke5nz/cleaned --forth
  consort prov lineage ./catalogue.fits --back --forth
  consort prov lineage j01ke5nz --depth 2 -o json`,
		argumentCount(1, 1), func(cmd *cobra.Command, args []string) error {
			if f.limit < 1 || f.limit > 10_000 {
				return usageError(cmd, "--limit must be 1 to 10000")
			}
			depth, err := parseDepth(cmd, f.depth)
			if err != nil {
				return err
			}
			c, err := a.client()
			if err != nil {
				return err
			}
			defer c.Close()
			return a.printLineage(cmd.Context(), c, args[0], depth, &f)
		})
	flags := cmd.Flags()
	flags.BoolVar(&f.back, "back", false, "show what the job or file was made from (default)")
	flags.BoolVar(&f.forth, "forth", false, "show what was made from the job or file; with --back, show both")
	flags.StringVar(&f.depth, "depth", "all", "number of `steps` to follow, or all; each job and each file is one "+
		"step, so the previous job is 2 steps back")
	flags.Var(flagvalue.Whole(&f.limit, maxLineage), "limit", "maximum number of `jobs`")
	flags.BoolVar(&f.same, "same", false, "also follow identical copies of a file (other files with the same SHA-256)")
	flags.BoolVar(&f.ascii, "ascii", false, "draw with ASCII characters (default if the locale is not UTF-8)")
	return cmd
}

// parseDepth reads --depth.
func parseDepth(cmd *cobra.Command, text string) (int, error) {
	if strings.EqualFold(text, "all") {
		return userapi.AllDepth, nil
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 0 {
		return 0, usageError(cmd, `--depth %s: must be "all", or a whole number, 0 or higher`, text)
	}
	return n, nil
}

// direction returns the direction as the JSON API names it.
func (f *lineageFlags) direction() string {
	switch {
	case f.back && f.forth:
		return "both"
	case f.forth:
		return "forth"
	}
	return "back"
}

func (a *App) printLineage(ctx context.Context, c *userapi.Client, text string, depth int, f *lineageFlags) error {
	if namesSweep(text) {
		return &advice{errors.New("this command works for single jobs and files, not for sweeps"), "See the steps with: consort prov show " + text}
	}
	roots, err := a.findRoots(ctx, c, text)
	if err != nil {
		return err
	}
	all := &userapi.Lineage{Focus: roots[0], Nodes: []userapi.ProvNode{}, Edges: []userapi.ProvEdge{}}
	for i, root := range roots {
		focus, err := a.addLineage(ctx, c, all, root, depth, f)
		if err != nil {
			return adviseNotFound(err, text)
		}
		roots[i] = focus
	}
	all.Focus = roots[0]
	if f.forth && !f.same && namesFile(text) {
		defer a.noteOtherMakers(ctx, c, all)
	}
	if all.Truncated {
		defer a.notify("There are more jobs. Show them with a higher --limit.")
	}
	if a.output == jsonFormat {
		return a.printJSON(all)
	}
	for _, n := range all.Nodes {
		if n.Job != nil {
			n.Job.Definition = a.codeName(n.Job.Definition, n.Job.Script)
		}
	}
	t := &lineageTree{lineage: all, style: unicodeStyle, width: 0}
	if f.ascii || !a.hasUnicodeLocale() {
		t.style = asciiStyle
	}
	if isTerminal(a.Out) {
		t.width = a.terminalWidth(a.Out)
	}
	_, err = io.WriteString(a.Out, t.draw(roots, f.direction()))
	return err
}

// noteOtherMakers says if the lineage of a file lacks other results with its content, as after a repeated run.
func (a *App) noteOtherMakers(ctx context.Context, c *userapi.Client, l *userapi.Lineage) {
	shown := map[string]*userapi.ProvFile{}
	for _, n := range l.Nodes {
		shown[n.ID] = n.File
	}
	if shown[l.Focus] == nil {
		return
	}

	same, err := c.Content(ctx, shown[l.Focus].SHA256, "", maxCandidates)
	if err == nil && slices.ContainsFunc(same.Entities, func(n userapi.ProvNode) bool { return shown[n.ID] == nil }) {
		a.notify("Other results have the same content as this file. Add --same to see what was made from them.")
	}
}

// addLineage reads the lineage of a node and adds it to all. It returns the server's identifier of the node.
func (a *App) addLineage(
	ctx context.Context, c *userapi.Client, all *userapi.Lineage, id string, depth int, f *lineageFlags,
) (string, error) {
	q := userapi.LineageQuery{ID: id, Direction: f.direction(), Depth: depth, Limit: f.limit, Same: f.same}
	page, err := c.Lineage(ctx, q)
	if err != nil {
		return "", err
	}
	have := map[string]bool{}
	for _, n := range all.Nodes {
		have[n.ID] = true
	}
	for _, n := range page.Nodes {
		if !have[n.ID] {
			all.Nodes = append(all.Nodes, n)
		}
	}
	hasEdge := map[userapi.ProvEdge]bool{}
	for _, e := range all.Edges {
		hasEdge[e] = true
	}
	all.Edges = append(all.Edges, slices.DeleteFunc(page.Edges, func(e userapi.ProvEdge) bool { return hasEdge[e] })...)
	all.Truncated = all.Truncated || page.Truncated
	return page.Focus, nil
}

// findNodes returns the provenance identifiers for what the user named: a job, a result, a file on disk, or such an
// identifier. A file on disk can have several, as jobs may also have received it as an upload.
func (a *App) findNodes(ctx context.Context, c *userapi.Client, text string) ([]string, error) {
	if namesSweep(text) {
		id, err := a.findSweep(ctx, c, text)
		return []string{definition.SweepScheme + id}, err
	}
	if info, err := os.Stat(text); err == nil && !ids.ValidJob(text) {
		if info.IsDir() {
			return nil, fmt.Errorf("%s is a directory: name one file", text)
		}
		return a.findFileNodes(ctx, c, text)
	}
	node, err := a.findNode(ctx, c, text)
	return []string{node}, err
}

// findNode returns the identifier of a job or a result for the JSON API. Provenance identifiers are returned unchanged.
func (a *App) findNode(ctx context.Context, c *userapi.Client, text string) (string, error) {
	isAddress := strings.Contains(text, "://") && strings.Contains(text, "/id/")
	if strings.HasPrefix(text, "sha256:") || isQualifiedName(text) || isAddress {
		return text, nil
	}

	text = strings.TrimPrefix(text, "consort:")
	job, result, ok := strings.Cut(text, "/")
	if !ok || strings.Contains(text, "://") {
		found, err := a.findJobOrExplain(ctx, c, text)
		if err != nil {
			return "", err
		}
		return prov.JobID(found.ID).String(), nil
	}
	id, err := c.FindID(ctx, job)
	if err != nil {
		return "", fmt.Errorf("%s is neither a file on your disk nor a result of a job: %w", text, err)
	}
	if result == "result" {
		found, err := a.findJob(ctx, c, id)
		if err != nil {
			return "", err
		}
		if len(found.Results) == 0 {
			return "", errors.New(whyNoResults(found))
		}
		result = found.Results[0].ID
	}
	return "consort:" + id + "/" + result, nil
}

// isQualifiedName reports whether text is a short provenance identifier, such as "ent:…".
func isQualifiedName(text string) bool {
	prefix, _, ok := strings.Cut(text, ":")
	switch prefix {
	case "job", "ent", "data", "agt", "jdl":
		return ok
	}
	return false
}

// hashFile returns the SHA-256 of a file, and shows its progress.
func (a *App) hashFile(ctx context.Context, name string) (string, error) {
	f, err := os.Open(name)
	if err != nil {
		return "", err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return "", err
	}
	m := a.newMeter()
	m.total = info.Size()
	defer m.clear()
	sum := sha256.New()
	_, err = io.Copy(io.MultiWriter(sum, meterWriter{m}), &contextReader{ctx, f})
	if err != nil {
		return "", fmt.Errorf("read %s: %w", name, err)
	}
	return hex.EncodeToString(sum.Sum(nil)), nil
}

// meterWriter shows the bytes written to it as progress.
type meterWriter struct{ *meter }

func (m meterWriter) Write(p []byte) (int, error) {
	m.add(int64(len(p)))
	return len(p), nil
}

// contextReader returns an error when its context has ended.
type contextReader struct {
	ctx context.Context
	io.Reader
}

func (r *contextReader) Read(p []byte) (int, error) {
	if err := r.ctx.Err(); err != nil {
		return 0, err
	}
	return r.Reader.Read(p)
}

// adviseNotFound adds to a "not found" error how to list the results of a job.
func adviseNotFound(err error, text string) error {
	if userapi.IsNotFound(err) {
		return &advice{fmt.Errorf("%s: %w", text, err), "List the results of a job with: consort job results ls JOB"}
	}
	return err
}
