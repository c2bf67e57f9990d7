package cli

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"consort/cmd/consort/cli/history"
	"consort/shared/script"
	"consort/shared/userapi"
)

// This file finds the last edit of a script. The server numbers the fit.py of all of a user's projects in one series.

// compareLastEdit is compareDefinitions for FILE[@VERSION].
func (a *App) compareLastEdit(ctx context.Context, ref string, stored *userapi.Definition) (string, error) {
	file, wanted, _ := strings.Cut(ref, "@")
	versions, err := a.versionsRunHere(ctx, file, stored)
	if err != nil {
		return "", err
	}

	place := "This project"
	isWanted := func(v userapi.ScriptVersion) bool { return wanted == "" || v.Version == wanted }
	if !slices.ContainsFunc(versions, isWanted) {
		a.notify("Note: this project has no record of running %s, so these versions may come from other projects.", ref)
		place = "The server"
		versions = stored.ScriptVersions
	}
	versions = versions[max(0, slices.IndexFunc(versions, isWanted)):]

	newer := versions[0]
	after, stored, err := a.fetchVersion(ctx, stored.Name+"@"+newer.Version)
	if err != nil {
		return "", err
	}
	a.noteUnsentEdit(ref, stored)

	older, found := beforeLastEdit(versions)
	if !found {
		a.notify("%s has no version of %s before version %s.", place, stored.Script, newer.Version)
		return "", nil
	}
	a.notify("Comparing %s@%s with %[1]s@%[3]s, uploaded %s and %s UTC.",
		stored.Script, older.Version, newer.Version, timeText(older.Published), timeText(newer.Published))

	before, _, err := a.fetchVersion(ctx, stored.Name+"@"+older.Version)
	if err != nil {
		return "", err
	}
	diff, err := script.Compare(before, after)
	if err == nil && diff == "" {
		a.notify("All files are the same.")
	}
	return diff, err
}

// beforeLastEdit returns the first version whose source differs from that of versions[0]. Other arguments or data make
// a version too, so if the source was never edited, it returns the first other version.
func beforeLastEdit(versions []userapi.ScriptVersion) (_ userapi.ScriptVersion, found bool) {
	i := slices.IndexFunc(versions, func(v userapi.ScriptVersion) bool { return v.Source != versions[0].Source })
	if i < 0 {
		i = slices.IndexFunc(versions, func(v userapi.ScriptVersion) bool { return v.Version != versions[0].Version })
	}
	return versions[max(0, i)], i >= 0
}

// versionsRunHere returns the stored version of each recorded run of a file, beginning with the last run.
func (a *App) versionsRunHere(ctx context.Context, file string, stored *userapi.Definition) (run []userapi.ScriptVersion, _ error) {
	c, err := a.client()
	if err != nil {
		return nil, err
	}
	defer c.Close()
	server, err := c.Version(ctx)
	if err != nil {
		return nil, err
	}

	for _, step := range slices.Backward(a.openHistory(".", "").Steps()) {
		if step.Federation != server.ClusterID || !hasRunFile(step, file) {
			continue
		}
		version, err := versionOfStep(ctx, c, step)
		if err != nil {
			return nil, err
		}
		if i := slices.IndexFunc(stored.ScriptVersions, func(v userapi.ScriptVersion) bool { return v.Version == version }); i >= 0 {
			run = append(run, stored.ScriptVersions[i])
		}
	}
	return run, nil
}

// hasRunFile also accepts fit.py for scripts/fit.py, if the step was started in the working directory.
func hasRunFile(step *history.Step, file string) bool {
	if filepath.Base(step.Main) != filepath.Base(file) {
		return false
	}
	if namesScriptFile(file) {
		return leadToOneFile(step.Main, file)
	}
	return leadToOneFile(step.Dir, ".")
}

func leadToOneFile(a, b string) bool {
	first, err := os.Stat(a)
	if err != nil {
		return false
	}
	second, err := os.Stat(b)
	return err == nil && os.SameFile(first, second)
}

// versionOfStep asks the server about a job whose version is not in the record. It returns "" for a deleted job.
func versionOfStep(ctx context.Context, c *userapi.Client, step *history.Step) (string, error) {
	if step.Version != "" || step.Sweep != "" {
		return step.Version, nil
	}
	job, err := c.Job(ctx, step.ID)
	if userapi.IsNotFound(err) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	return job.DefinitionVersion, nil
}
