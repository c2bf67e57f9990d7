package cli

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"consort/shared/definition"
	"consort/shared/definition/starter"
	"consort/shared/opus"
)

func (a *App) initCommand() *cobra.Command {
	var name, from string
	cmd := command("init FOLDER", "Start a job definition of your own",
		`Write a working job definition into a directory: a Python script that plots a light curve, and an input to try it
with. Then adapt it to your code. No existing file is overwritten.

With --from, the code is your Python script or Jupyter notebook. It is not run, but copied with its own modules. Each
argparse argument, or each variable in the cell tagged "parameters", becomes a parameter, or an input if it names a file
to read. A script's packages come from its PEP 723 metadata, or from an environment.yml or requirements.txt next to it.
The command reports the lines that it could not convert.`,
		"  consort definition init light-curve\n  consort definition init . --name light-curve\n"+
			"  consort definition init my-fit --from fit.py\n  consort definition init my-fit --from fit.ipynb",
		argumentCount(1, 1), func(cmd *cobra.Command, args []string) error {
			dir, err := filepath.Abs(args[0])
			if err != nil {
				return err
			}
			if name == "" {
				name = filepath.Base(dir)
			}
			if from != "" && starter.CheckName(name) == nil {
				return a.initFrom(args[0], name, from)
			}
			files, err := starter.Files(name)
			if err != nil {
				return usageError(cmd, "%v; set it with --name", err)
			}
			if err := a.writeFolder(args[0], files); err != nil {
				return err
			}
			a.notify("%s", afterInit(a.system, args[0]))
			return nil
		})
	cmd.Flags().StringVar(&name, "name", "", "`name` of the code (default: the directory's name)")
	cmd.Flags().StringVar(&from, "from", "", "create the definition from this `file`: a Python script or a notebook")
	return cmd
}

func (a *App) initFrom(dir, name, code string) error {
	source := filepath.Dir(code)
	made, err := starter.From(name, os.DirFS(source), filepath.Base(code))
	if err != nil {
		return fmt.Errorf("%s: %w", code, err)
	}
	for path := range made.Files { // the code can be in the folder already
		isOwn := slices.Contains(made.Copied, path) || slices.Contains(made.Lists, path)
		if isOwn && leadToOneFile(filepath.Join(source, path), filepath.Join(dir, path)) {
			delete(made.Files, path)
		}
	}
	if err := a.writeFolder(dir, made.Files); err != nil {
		return err
	}

	for _, note := range made.Notes {
		a.notify("Note: %s.", safeLine(note))
	}
	switch {
	case a.system != onLinux:
		a.notify("%s", afterInit(a.system, dir))
	case made.HasExample:
		a.notify("Try it with: consort definition try %s --example", a.system.quote(dir))
	default:
		a.notify("Try it with: consort definition try %s", a.system.quote(dir))
	}
	return nil
}

// writeFolder writes files into a folder and prints their paths. If one of them exists, it writes none.
func (a *App) writeFolder(dir string, files map[string][]byte) error {
	if err := os.MkdirAll(dir, 0o777); err != nil {
		return err
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()

	names := slices.AppendSeq([]string{}, maps.Keys(files)) // no files are [] in JSON
	slices.Sort(names)
	local := newLocalNames(dir, a.system, func(string) {})
	for _, name := range names {
		if local.file("", name) != name { // the code would not find its file under another name
			return fmt.Errorf("the file name %q is not allowed in %s, or collides with another name, so nothing "+
				"was written; download this code on Linux", name, dir)
		}
		if _, err := root.Lstat(name); err == nil {
			return fmt.Errorf("%s exists, so nothing was written; choose another directory", filepath.Join(dir, name))
		}
	}
	for i, name := range names {
		mode := os.FileMode(0o666)
		if definition.IsProgram(files[name]) {
			mode = 0o777
		}
		err := errors.Join(root.MkdirAll(filepath.Dir(name), 0o777), root.WriteFile(name, files[name], mode))
		if err != nil {
			return err
		}
		names[i] = filepath.Join(dir, name)
	}
	if a.output == jsonFormat {
		return a.printJSON(names)
	}
	for _, name := range names {
		if err := a.printLine(safeText(name)); err != nil {
			return err
		}
	}
	return nil
}

// readFolder reads a definition. The error has all its problems.
func readFolder(path string) (*definition.Bundle, error) {
	l := lint(path)
	var problems []error
	for _, e := range l.Errors {
		problems = append(problems, errors.New(e.text))
	}
	return l.bundle, errors.Join(problems...)
}

// printRaw prints the text of a file. It is changed only on a terminal.
func (a *App) printRaw(text string) error {
	out, closeOut := a.rawOutput()
	_, err := io.WriteString(out, text)
	return errors.Join(err, closeOut())
}

func (a *App) importCommand() *cobra.Command {
	var inputPrefix string
	cmd := command("import FILE FOLDER", "Create a job definition from an OPUS job description",
		`Convert an OPUS job description (a VOTable) into a job definition in a directory. Anything that could not be converted is
reported on standard error. Nothing is published. If errors remain in the files, the exit status is 1.

For jdl/votable/NAME_vot.xml, the script is jdl/scripts/NAME.sh if there is one, because OPUS runs that file.`,
		"  consort definition import ctbin_vot.xml ctbin",
		argumentCount(2, 2), func(_ *cobra.Command, args []string) error {
			code, err := opus.ConvertFile(args[0], inputPrefix)
			if err != nil {
				return err
			}
			if err := a.writeFolder(args[1], code.Files); err != nil {
				return err
			}
			a.printConversion(code.Report)
			if code.Bundle == nil {
				return &advice{errors.New("the definition has errors"), "Correct them, then run: consort definition lint " + args[1]}
			}
			return nil
		})
	cmd.Flags().StringVar(&inputPrefix, "input-prefix", "", opus.InputPrefixUsage)
	return cmd
}

func (a *App) exportCommand() *cobra.Command {
	return command("export FOLDER|NAME[@VERSION]", "Print a job definition as an OPUS job description",
		`Convert a job definition into an OPUS job description (a VOTable). Anything that could not be converted is reported on
standard error.`,
		"  consort definition export light-curve@1.0.0 > light-curve_vot.xml",
		argumentCount(1, 1), func(cmd *cobra.Command, args []string) error {
			bundle, _, err := a.readVersion(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			text, report, err := opus.Export(bundle)
			if err != nil {
				return err
			}
			defer a.printConversion(report)
			return a.printRaw(string(text))
		})
}

func (a *App) printConversion(report opus.Report) {
	if len(report) == 0 {
		a.notify("Everything was converted.")
		return
	}
	a.notify("These parts could not be converted exactly; check them:")
	for _, line := range report {
		a.notify("  - %s", safeLine(line))
	}
}
