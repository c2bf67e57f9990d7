package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"consort/shared/config"
	"consort/shared/definition"
	"consort/shared/inputschema"
	"consort/shared/packages/solve"
	"consort/shared/userapi"
)

func (a *App) definitionCommand() *cobra.Command {
	cmd := commandGroup("definition", "List the codes that can be run; try and publish your own",
		`A job definition describes a code: its parameters and inputs, how it is started, and its outputs.`,
		a.definitionListCommand(), a.definitionShowCommand(), a.lintCommand(), a.lockCommand(),
		a.definitionCloseCommand(), a.definitionOpenCommand(), a.definitionAdviceCommand(),
		a.initCommand(), a.tryCommand(), a.publishCommand(), a.definitionDiffCommand(), a.deprecateCommand(),
		a.withdrawCommand(), a.definitionRemoveCommand(), a.definitionGrantCommand(), a.freeAliasCommand(),
		a.importCommand(), a.exportCommand(), a.removalCommand("definition", "old-fit"))
	cmd.Aliases = []string{"definitions", "def"}
	return cmd
}

func (a *App) definitionListCommand() *cobra.Command {
	return listCommand("List the codes that can be run",
		`List the published job definitions, each with its newest version. If the server could not publish a definition,
operators see the reason on standard error.`,
		"  consort definition ls\n  consort definition ls -o json",
		a.connected(func(ctx context.Context, c *userapi.Client, _ []string) error {
			list, err := c.Definitions(ctx)
			if err != nil {
				return err
			}
			for _, p := range list.Problems {
				a.notify("Not published by the server: %s", p)
			}
			if a.output == jsonFormat {
				return a.printJSON(list.Definitions)
			}
			rows := make([][]string, len(list.Definitions))
			for i, d := range list.Definitions {
				rows[i] = []string{d.Name, d.Version, timeText(d.Published), d.Title}
			}
			if err := a.printTable([]string{"NAME", "VERSION", "PUBLISHED (UTC)", "TITLE"}, rows); err != nil {
				return err
			}
			for _, d := range list.Definitions {
				if text := cmp.Or(d.Closed, d.Notice); text != "" {
					a.notify("%s.", text)
				}
			}
			return nil
		}))
}

func (a *App) definitionShowCommand() *cobra.Command {
	var source bool
	var files string
	cmd := command("show NAME[@VERSION]", "Show the parameters, inputs and outputs of a code",
		`Show the parameters, inputs and outputs of a code, and its versions. With --source, print its definition.toml.
With --files, write all its files into a directory.`,
		`  consort definition show periodogram
  consort definition show periodogram@1.3.1 --source > definition.toml
  consort definition show periodogram --files periodogram`,
		argumentCount(1, 1), a.connected(func(ctx context.Context, c *userapi.Client, args []string) error {
			d, err := c.Definition(ctx, withoutDirectory(args[0]))
			if userapi.IsNotFound(err) {
				return &advice{err, "List the available codes with: consort definition ls"}
			}
			if err != nil {
				return err
			}
			switch {
			case files != "":
				if present, _ := os.ReadDir(files); len(present) > 0 { // a code could add .profile to a home folder
					return fmt.Errorf("the directory %s is not empty, so nothing was written; choose a new directory", files)
				}
				bundle, err := c.Bundle(ctx, d)
				if err != nil {
					return err
				}
				return a.writeFolder(files, bundle.Contents())
			case source:
				return a.printRaw(d.Source)
			case a.output == jsonFormat:
				return a.printJSON(d)
			}
			return a.printDefinition(d)
		}))
	cmd.Flags().BoolVar(&source, "source", false, "print definition.toml instead")
	cmd.Flags().StringVar(&files, "files", "", "write the code's files into this `directory` instead")
	cmd.MarkFlagsMutuallyExclusive("source", "files")
	cmd.ValidArgsFunction = a.completeDefinitions()
	return cmd
}

// runLimitText returns the default and the longest run limit of a code for the user. ofAccount is in seconds, or 0.
func runLimitText(ofCode definition.DurationRange, ofAccount int64) string {
	if ofAccount == 0 {
		return ofCode.Default.String() + ", at most " + ofCode.Max.String()
	}
	greatest := config.Duration(time.Duration(ofAccount) * time.Second)
	return fmt.Sprintf("%v, at most %v for you (the code allows %v)", min(ofCode.Default, greatest), greatest, ofCode.Max)
}

func (a *App) printDefinition(d *userapi.Definition) error {
	content, err := decodeContent(d)
	if err != nil {
		return &advice{err, "Upgrade this program, or use --source or -o json."}
	}

	name := a.codeName(d.Name, d.Script)
	jobList := d.URL
	if name != d.Name && d.Script != "" {
		jobList = "consort job ls --definition " + a.system.quote(name)
	}
	err = a.printFacts([][2]string{
		{"definition", name + " " + d.Version},
		{"title", d.Title},
		{"status", d.Status},
		{"closed", d.Closed},
		{"description", content.Description},
		{"aliases", strings.Join(d.Aliases, ", ")},
		{"documentation", content.Doc},
		{"cite", strings.Join(content.Cite, ", ")},
		{"published", timeText(d.Published)},
		{"digest", d.Digest},
		{"run limit", runLimitText(content.Duration, d.AccountRunLimitSeconds)},
		{"kept for", content.Retention.Default.String()},
		{"job list", jobList},
	})
	if err != nil {
		return err
	}

	var parameters, inputs, outputs [][]string
	for _, p := range content.Parameters {
		value := strings.Join(p.Default, ", ")
		if p.Required {
			value = "(required)"
		}
		parameters = append(parameters, []string{p.Name, string(p.Type), value, p.Unit, allowedValues(&p), p.Description})
	}
	for _, i := range content.Inputs {
		from := make([]string, len(i.From))
		for n, s := range i.From {
			from[n] = string(s)
		}
		types := strings.Join(i.ContentType, ", ")
		if i.Example != "" {
			i.Description = strings.TrimSpace(i.Description + " (example: " + i.Example + ")")
		}
		inputs = append(inputs, []string{i.Name, howMany(&i), strings.Join(from, ", "), types, i.Description})
	}
	for _, o := range content.Outputs {
		name := o.Name
		if o.Main {
			name += " (main)"
		}
		if o.Values {
			name += " (values)"
		}
		outputs = append(outputs, []string{name, o.Multiplicity.String(), o.ContentType, o.Description})
	}

	parameterHeading := []string{"NAME", "TYPE", "DEFAULT", "UNIT", "ALLOWED", "DESCRIPTION"}
	return errors.Join(
		a.printSection("Parameters (-p NAME=VALUE)", parameterHeading, parameters),
		a.printSection("Inputs (-f NAME=@FILE)", []string{"NAME", "HOW MANY", "FROM", "TYPE", "DESCRIPTION"}, inputs),
		a.printSection("Outputs", []string{"NAME", "HOW MANY", "TYPE", "DESCRIPTION"}, outputs),
		a.printDescribedValues(content),
		a.printVersions(d),
		a.printInstallations(d.Installations),
	)
}

func (a *App) printVersions(d *userapi.Definition) error {
	var rows [][]string
	if d.ScriptVersions != nil {
		for _, v := range d.ScriptVersions {
			rows = append(rows, []string{v.Version, timeText(v.Published), v.Title})
		}
		return a.printSection("Versions", []string{"VERSION", "UPLOADED (UTC)", "COMMAND"}, rows)
	}

	for _, v := range d.Versions {
		reason := v.Reason
		if reason == "" && !v.Expires.IsZero() {
			reason = "no job uses this draft; it expires " + timeText(v.Expires)
		}
		rows = append(rows, []string{v.Version, v.Status, timeText(v.Published), reason})
	}
	return a.printSection("Versions", []string{"VERSION", "STATUS", "UPLOADED (UTC)", "REASON"}, rows)
}

// howMany returns the number of files that an input accepts, such as "1..5". For optional inputs this includes 0.
func howMany(i *definition.Input) string {
	m := i.Multiplicity
	switch {
	case i.Required || m.Min == 0:
		return m.String()
	case m.Min == 1:
		return definition.Multiplicity{Min: 0, Max: m.Max}.String()
	}
	return "0 or " + m.String()
}

// decodeContent converts the content of a definition from the server's JSON.
func decodeContent(d *userapi.Definition) (*definition.Definition, error) {
	text, err := json.Marshal(d.Content)
	if err != nil {
		return nil, fmt.Errorf("read the definition: %w", err)
	}
	content := new(definition.Definition)
	if err := json.Unmarshal(text, content); err != nil {
		return nil, fmt.Errorf("this program is too old to read the definition: %w", err)
	}
	return content, nil
}

// allowedValues describes the values that a parameter accepts, such as "0.001 to 1000".
func allowedValues(p *definition.Parameter) string {
	var parts []string
	if len(p.Options) > 0 {
		values := make([]string, len(p.Options))
		for i, o := range p.Options {
			values[i] = o.Value
		}
		parts = append(parts, strings.Join(values, " | "))
	} else if form := p.Form(); form != "" {
		parts = append(parts, form)
	}
	switch {
	case p.Min != "" && p.Max != "":
		parts = append(parts, string(p.Min)+" to "+string(p.Max))
	case p.Min != "":
		parts = append(parts, "from "+string(p.Min))
	case p.Max != "":
		parts = append(parts, "up to "+string(p.Max))
	}
	if p.Pattern != "" {
		parts = append(parts, p.Pattern)
	}
	if p.Multiplicity.Many() {
		parts = append(parts, "repeatable: "+p.Multiplicity.String())
	}
	return strings.Join(parts, ", ")
}

// lintResult is the result of lint for one definition.
type lintResult struct {
	Path    string      `json:"path"`
	Name    string      `json:"name,omitempty"`
	Version string      `json:"version,omitempty"`
	Digest  string      `json:"digest,omitempty"`
	Errors  []lintError `json:"errors,omitempty"`
	// Warnings do not prevent publication.
	Warnings []string `json:"warnings,omitempty"`

	bundle *definition.Bundle // nil if there are errors
}

type lintError struct {
	File    string `json:"file"`
	Line    int    `json:"line,omitempty"`
	Key     string `json:"key,omitempty"`
	Problem string `json:"problem"`
	text    string
}

func (a *App) lintCommand() *cobra.Command {
	return command("lint PATH...", "Check your own job definitions",
		`Check job definitions and all files that they name, without a server. PATH is the directory of a definition, or its
definition.toml.

Each error is printed with file, line and key, and the exit status is 1. For a correct definition, its version and
digest are printed. You get warnings about features that only some sites support, files that are left out, Windows line
endings, and behaviour that a newer format would change.`,
		"  consort definition lint examples/periodogram\n  consort definition lint */definition.toml",
		argumentCount(1, -1), func(_ *cobra.Command, args []string) error {
			var all []lintResult
			bad := 0
			for _, p := range a.system.expand(args) {
				l := lint(p)
				if len(l.Errors) > 0 {
					bad++
				}
				all = append(all, l)
			}
			if err := a.printLinted(all); err != nil {
				return err
			}
			if bad > 0 {
				return fmt.Errorf("%d of %d definitions have errors", bad, len(all))
			}
			return nil
		})
}

func (a *App) printLinted(all []lintResult) error {
	if a.output == jsonFormat {
		return a.printJSON(all)
	}
	var text strings.Builder
	for _, l := range all {
		for _, e := range l.Errors {
			fmt.Fprintln(&text, safeText(e.text))
		}
		if len(l.Errors) > 0 {
			continue
		}
		fmt.Fprintf(&text, "%s: %s %s is correct, digest %s\n", safeLine(l.Path), l.Name, l.Version, l.Digest)
		for _, w := range l.Warnings {
			fmt.Fprintf(&text, "%s: warning: %s\n", safeLine(l.Path), w)
		}
	}
	_, err := io.WriteString(a.Out, text.String())
	return err
}

// lint checks the definition at a path that the user gave: a folder, or the definition.toml in it.
func lint(given string) lintResult {
	l := lintResult{Path: given}
	dir := folderOf(given)
	var ofPackages []string
	bundle, err := loadDefinition(dir)
	if err == nil {
		ofPackages, err = (&solve.Project{Dir: dir, Bundle: bundle}).Lint()
	}
	if err == nil {
		l.Name, l.Version, l.Digest = bundle.Definition.Name, bundle.Definition.Version, bundle.Digest
		l.Warnings, l.bundle = slices.Concat(bundle.Definition.Warnings(), bundle.Warnings, ofPackages), bundle
		return l
	}
	if errors.Is(err, fs.ErrNotExist) {
		err = fmt.Errorf("%s does not exist", filepath.Join(dir, definition.MainFile))
	}
	list := config.List(err)
	for _, e := range list {
		here := *e
		here.File = filepath.Join(dir, e.File)
		l.Errors = append(l.Errors, lintError{here.File, here.Line, here.Key, here.Problem, here.Error()})
	}
	if len(list) == 0 {
		l.Errors = append(l.Errors, lintError{File: given, Problem: err.Error(), text: given + ": " + err.Error()})
	}
	return l
}

func loadDefinition(dir string) (*definition.Bundle, error) {
	info, err := os.Stat(dir)
	if err != nil {
		return nil, err
	}
	if !info.IsDir() {
		return nil, fmt.Errorf("is neither a directory nor a %s", definition.MainFile)
	}
	bundle, err := definition.Load(os.DirFS(dir), ".")
	if err != nil {
		return nil, err
	}
	return bundle, inputschema.CheckBundle(context.Background(), bundle)
}
