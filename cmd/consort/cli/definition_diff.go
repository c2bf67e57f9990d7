package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"consort/shared/definition"
	"consort/shared/filediff"
	"consort/shared/filelist"
	"consort/shared/ids"
	"consort/shared/script"
	"consort/shared/userapi"
)

func (a *App) definitionDiffCommand() *cobra.Command {
	return command("diff [OLD] NEW", "Show how the files of two versions of a code or script differ",
		`Show how two job definitions differ. Each is a directory, or NAME[@VERSION] on the server. Without OLD, compare with the
version that users get now.

NAME can be a script that you have run, such as fit.py. Without OLD, show the most recent edit to the script or its
modules among your runs in this project. "consort definition show fit.py" lists the versions.

The exit status is 0 if all files are the same, and 1 if not.`,
		`  consort definition diff ./light-curve
  consort definition diff light-curve@1.0.0 light-curve@1.0.1
  consort definition diff fit.py
  consort definition diff fit.py@2 fit.py@5`,
		argumentCount(1, 2), func(cmd *cobra.Command, args []string) error {
			diff, err := a.compareDefinitions(cmd.Context(), args)
			if err != nil {
				return err
			}
			if diff == "" {
				return nil
			}
			if err := a.printRaw(diff); err != nil {
				return err
			}
			return &statusError{status: exitFailure}
		})
}

// compareDefinitions returns the differences. If there are none, it prints a message.
func (a *App) compareDefinitions(ctx context.Context, args []string) (diff string, err error) {
	newer := args[len(args)-1]
	after, stored, err := a.readVersion(ctx, newer)
	if err != nil {
		return "", err
	}

	var before *definition.Bundle
	switch {
	case len(args) == 2:
		before, _, err = a.readVersion(ctx, args[0])
	case stored == nil || stored.ScriptVersions == nil:
		before, _, err = a.fetchVersion(ctx, after.Definition.Name)
	default:
		return a.compareLastEdit(ctx, newer, stored)
	}
	if err != nil {
		return "", err
	}

	areScripts := stored != nil && before.Definition.Script != nil && after.Definition.Script != nil
	isForProgram := ids.ValidStoredName(nameOfRef(newer)) && ids.IsScript(newer)
	if areScripts && (isTerminal(a.Out) || !isForProgram) {
		diff, err = script.Compare(before, after)
	} else {
		diff, err = filediff.Compare(before.ByPath(), after.ByPath(), nil)
	}
	if err == nil && diff == "" {
		a.notify("All files are the same.")
	}
	return diff, err
}

func nameOfRef(ref string) string {
	name, _, _ := strings.Cut(ref, "@")
	return name
}

func namesScriptFile(ref string) bool {
	info, err := os.Stat(nameOfRef(ref))
	return err == nil && !info.IsDir() && filepath.Ext(ref) != ".toml"
}

// withoutDirectory turns the path of a script into the name by which the server knows the script.
func withoutDirectory(ref string) string {
	if namesScriptFile(ref) {
		return filepath.Base(ref)
	}
	return ref
}

// noteUnsentEdit says if the local file of a script is not among the files of a stored version.
func (a *App) noteUnsentEdit(file string, stored *userapi.Definition) {
	i := slices.IndexFunc(stored.Files, func(f userapi.DefinitionFile) bool { return path.Base(f.Path) == stored.Script })
	if i < 0 {
		return
	}
	if text, err := os.ReadFile(file); err == nil && filelist.Hash(text) != stored.Files[i].SHA256 {
		a.notify("Note: your file %s differs from version %s. Only versions that you have run are compared.", file, stored.Version)
	}
}

// readVersion reads the definition in a folder. Without such a folder, it fetches the code or script with this name.
func (a *App) readVersion(ctx context.Context, pathOrName string) (*definition.Bundle, *userapi.Definition, error) {
	if namesScriptFile(pathOrName) {
		bundle, stored, err := a.fetchVersion(ctx, filepath.Base(pathOrName))
		if userapi.IsNotFound(err) {
			err = &advice{fmt.Errorf("%s: %w", pathOrName, errUnknownScript), "List your jobs with: consort job ls"}
		}
		return bundle, stored, err
	}

	if _, err := os.Stat(pathOrName); err == nil || strings.Contains(filepath.ToSlash(pathOrName), "/") {
		bundle, err := readFolder(pathOrName)
		return bundle, nil, err
	}
	return a.fetchVersion(ctx, pathOrName)
}

var errUnknownScript = errors.New("the server has no script of yours with this name and version")

func (a *App) fetchVersion(ctx context.Context, ref string) (*definition.Bundle, *userapi.Definition, error) {
	c, err := a.client()
	if err != nil {
		return nil, nil, err
	}
	defer c.Close()

	d, err := c.Definition(ctx, ref)
	if err != nil {
		return nil, nil, err
	}
	bundle, err := c.Bundle(ctx, d)
	return bundle, d, err
}
