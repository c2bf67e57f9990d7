package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"consort/shared/atomicfile"
	"consort/shared/definition"
	"consort/shared/userapi"
)

// exportFormats are the formats of provenance documents: the value of --format, the name in ProvSAP, and the ending of
// file names.
var exportFormats = []struct{ name, form, extension string }{
	{"json", "PROV-JSON", "json"},
	{"xml", "PROV-XML", "xml"},
	{"n", "PROV-N", "provn"},
	{"vot", "PROV-VOTABLE", "vot"},
	{"ttl", "PROV-TURTLE", "ttl"},
	{"jsonld", "PROV-JSONLD", "jsonld"},
	{"svg", "PROV-SVG", "svg"},
	{"png", "PROV-PNG", "png"},
	{"rocrate", "RO-CRATE", "crate.zip"},
}

func formatNames() []string {
	var names []string
	for _, f := range exportFormats {
		names = append(names, f.name)
	}
	return names
}

// exportScope has the flags that choose how much provenance a document contains, and where it is written.
type exportScope struct {
	depth        string
	back, forth  bool
	descriptions bool
	model, file  string
	replace      bool
}

func (s *exportScope) flags(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVar(&s.depth, "depth", "1", "number of `steps` to follow, or all; each job and each file is one "+
		"step, so the previous job is 2 steps back")
	flags.BoolVar(&s.back, "back", false, "include what the job or file was made from (default for a result)")
	flags.BoolVar(&s.forth, "forth", false, "include what was made from the job or file (default for a job: "+
		"--back --forth)")
	flags.BoolVar(&s.descriptions, "descriptions", false, "include the descriptions from the job definition")
	flags.StringVar(&s.model, "model", "w3c", "`model` of the document: w3c or ivoa")
	flags.StringVar(&s.file, "to", "", "write to this `file`; - is standard output")
	flags.BoolVar(&s.replace, "replace", false, "overwrite the file if it exists")
	must(cmd.RegisterFlagCompletionFunc("model", fixedWords("w3c", "ivoa")))
	must(cmd.MarkFlagFilename("to"))
}

// refuseForCrate refuses flags that have no effect on an RO-Crate.
func (s *exportScope) refuseForCrate(cmd *cobra.Command) error {
	for _, name := range []string{"depth", "back", "forth", "descriptions", "model"} {
		if cmd.Flags().Changed(name) && (name != "depth" || !strings.EqualFold(s.depth, "all")) {
			return usageError(cmd, "--%s cannot be used with --format rocrate: an RO-Crate describes one whole "+
				"job, or with --depth all the job and all its upstream jobs", name)
		}
	}
	return nil
}

// parameters returns the parameters of the ProvSAP request.
func (s *exportScope) parameters(cmd *cobra.Command, ids []string, form string) (url.Values, error) {
	if _, err := parseDepth(cmd, s.depth); err != nil {
		return nil, err
	}
	if s.model != "w3c" && s.model != "ivoa" {
		return nil, usageError(cmd, "--model %s: unknown model; use w3c or ivoa", s.model)
	}
	if s.forth && namesSweep(ids[0]) {
		return nil, usageError(cmd, "--forth works only for a job or a file; for a sweep, you always get all "+
			"upstream steps, and no later ones")
	}
	values := url.Values{
		"ID": ids, "RESPONSEFORMAT": {form}, "DEPTH": {strings.ToUpper(s.depth)}, "DIRECTION": {"BACK"},
		"MODEL": {strings.ToUpper(s.model)},
	}
	switch {
	case s.back && s.forth, !s.back && !s.forth && strings.HasPrefix(ids[0], "job:"):
		values.Set("DIRECTION", "BOTH")
	case s.forth:
		values.Set("DIRECTION", "FORTH")
	}
	if s.descriptions {
		values.Set("DESCRIPTIONS", "2")
	}
	return values, nil
}

func (a *App) provGraphCommand() *cobra.Command {
	var s exportScope
	var attributes bool
	cmd := command("graph JOB|JOB/RESULT|FILE|sweep:NAME", "Draw the provenance of a job as a graph",
		`Draw what a job used and produced, or where a result or a file on your disk comes from. Files are recognised by their
SHA-256, whatever their name.

The image is written to the file given with --to: SVG, in which nodes are links, or PNG. Without --to, the file is
JOB.svg in the working directory. Its path is printed on standard output.`,
		`  consort prov graph j01ke5nz
  consort prov graph j01ke5nz --depth all --to lineage.svg
  consort prov graph j01ke5nz/cleaned --forth --depth 4 --to uses.png --replace
  consort prov graph j01ke5nz --to - > graph.svg`,
		argumentCount(1, 1), func(cmd *cobra.Command, args []string) error {
			format, err := formatForFile(cmd, s.file)
			if err != nil {
				return err
			}
			extra := url.Values{"ATTRIBUTES": {"0"}}
			if attributes {
				extra.Set("ATTRIBUTES", "1")
			}
			return a.export(cmd, args[0], format, &s, extra)
		})
	s.flags(cmd)
	cmd.Flags().BoolVar(&attributes, "attributes", false, "show the attributes of the nodes")
	return cmd
}

// formatForFile returns the picture format for the name of a file.
func formatForFile(cmd *cobra.Command, file string) (string, error) {
	switch strings.ToLower(filepath.Ext(file)) {
	case ".png":
		return "png", nil
	case ".svg", "":
		return "svg", nil
	}
	return "", usageError(cmd, "--to %s: the file must end in .svg or .png", file)
}

func (a *App) provExportCommand() *cobra.Command {
	var (
		s      exportScope
		format string
		crate  = crateExport{App: a}
	)
	cmd := command("export JOB|JOB/RESULT|FILE|sweep:NAME", "Write the provenance of a job as a document",
		`Write the provenance of a job, a result or a file on your disk as a document for other tools, to standard output or
to the file given with --to.

Formats:
  json, xml, n, ttl, jsonld  W3C PROV: PROV-JSON, PROV-XML, PROV-N, Turtle, JSON-LD
  vot                        VOTable
  svg, png                   an image with all attributes ("consort prov graph" draws a simpler one)
  rocrate                    RO-Crate: a zip file for repositories such as Zenodo; with --data it contains the results

--depth, --back and --forth choose how many jobs the document covers. An RO-Crate describes one whole job.

With --depth all, or for a sweep, the RO-Crate contains all upstream steps, so that "consort reproduce" can run them again:
the codes with their lock files, all values, the sweeps' tables, and the sites' signatures. The command first says how
large the crate will be, and what is left out. It chooses the files, and asks for confirmation, as "consort crate"
does. With --data, a crate of one job lacks the hidden outputs, and the outputs and logs with a secret.`,
		`  consort prov export j01ke5nz --format ttl
  consort prov export j01ke5nz --format xml --depth all --to lineage.xml
  consort prov export j01ke5nz --format json --model ivoa --descriptions
  consort prov export j01ke5nz --format rocrate --data
  consort prov export ./figure3.pdf --format rocrate --depth all --data --packages --to figure3.crate.zip`,
		argumentCount(1, 1), func(cmd *cobra.Command, args []string) error {
			if crate.export.Data && format != "rocrate" {
				return usageError(cmd, "--data can only be used with --format rocrate")
			}
			if format == "rocrate" {
				if err := s.refuseForCrate(cmd); err != nil {
					return err
				}
			}
			if isStudy, err := crate.asksForStudy(cmd, format, args[0], &s); err != nil {
				return err
			} else if isStudy {
				crate.file = s.file
				crate.replace = s.replace
				return crate.run(cmd.Context(), args)
			}
			if s.file == "" && format != "rocrate" && format != "png" {
				s.file = "-"
			}
			extra := url.Values{}
			if crate.export.Data {
				extra.Set("DATA", "1")
			}
			return a.export(cmd, args[0], format, &s, extra)
		})
	s.flags(cmd)
	flags := cmd.Flags()
	flags.StringVar(&format, "format", "json", strings.Join(formatNames(), ", "))
	flags.BoolVar(&crate.export.Data, "data", false, "include the results in the RO-Crate; with --depth all, "+
		"include the inputs too")
	crate.addFlags(cmd)
	must(cmd.RegisterFlagCompletionFunc("format", fixedWords(formatNames()...)))
	return cmd
}

// export writes one document.
func (a *App) export(cmd *cobra.Command, text, format string, s *exportScope, extra url.Values) error {
	form, extension := "", ""
	for _, f := range exportFormats {
		if f.name == format {
			form, extension = f.form, f.extension
		}
	}
	if form == "" {
		return usageError(cmd, "--format %s: unknown format; use one of %s", format, strings.Join(formatNames(), ", "))
	}

	c, err := a.client()
	if err != nil {
		return err
	}
	defer c.Close()
	ctx := cmd.Context()
	roots, err := a.findRoots(ctx, c, text)
	if err != nil {
		return err
	}
	parameters, err := s.parameters(cmd, roots, form)
	if err != nil {
		return err
	}
	maps.Copy(parameters, extra)

	download := func(w io.Writer) error { return a.writeDocument(ctx, c, parameters, w) }
	write := download
	if format == "rocrate" {
		write = func(w io.Writer) error { return a.searchWhileWriting(extension, w, download) }
	}
	return adviseNotFound(a.saveDocument(cmp.Or(s.file, fileNameFor(text, roots[0])+"."+extension), form, s.replace, write), text)
}

// saveDocument writes to standard output for "-". Otherwise it writes a file, and prints its name.
func (a *App) saveDocument(name, form string, replace bool, write func(io.Writer) error) error {
	if name == "-" {
		out, closeOut := a.rawOutput()
		return errors.Join(write(out), closeOut())
	}
	if err := writeDocumentFile(name, replace, write); err != nil {
		return err
	}
	return a.printJSONOrLine(map[string]string{"path": name, "format": form}, name)
}

// fileNameFor returns the name for a document without --to, from the job, the job and its result, or the file on disk.
func fileNameFor(text, node string) string {
	if namesSweep(text) {
		node = strings.TrimPrefix(text, definition.SweepScheme)
	}
	if strings.HasPrefix(node, "ent:") && text != node {
		return filepath.Base(text)
	}
	return userapi.SafeName(strings.NewReplacer("job:", "", "consort:", "", "/", "-").Replace(node))
}

// writeDocument copies a document from the server to w.
func (a *App) writeDocument(ctx context.Context, c *userapi.Client, parameters url.Values, w io.Writer) error {
	complete, warnings, err := c.ProvSAP(ctx, parameters, w)
	for _, warning := range warnings {
		a.insist("Warning: %s", warning)
	}
	if err == nil && !complete {
		return errors.New("the document is incomplete, because it is larger than the server's limit; use a smaller --depth")
	}
	return err
}

// writeDocumentFile writes a document to a file. The file gets its name when it is complete.
func writeDocumentFile(name string, replace bool, write func(io.Writer) error) error {
	if _, err := os.Lstat(name); err == nil && !replace {
		return &advice{fmt.Errorf("%s already exists", name), "Name another file with --to, or overwrite it with --replace."}
	}
	return atomicfile.Replace(name, write)
}
