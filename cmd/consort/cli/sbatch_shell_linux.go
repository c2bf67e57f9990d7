package cli

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	account "consort/agent/login"
	"consort/agent/shellenv"
	"consort/shared/userapi"
)

// This file leaves the environment of the shell for the agent of this account; see package shellenv.

// shellsOf returns the directory of a site in this account, or "". federation is the server's ClusterID.
func (a *App) shellsOf(federation, site string) shellenv.Dir {
	config, err := filepath.EvalSymlinks(a.localSiteFile(federationFolder(federation), site, "agent.toml"))
	if err != nil || !filepath.IsAbs(config) {
		return ""
	}
	return shellenv.In(filepath.Join(filepath.Dir(config), "state"))
}

// localShell implements ownscript.Shell.
type localShell struct {
	run        *scriptRun
	federation string
	dir        shellenv.Dir // set by IsTakenBy
}

func (s *localShell) IsTakenBy(site, store string) bool {
	s.dir = s.run.shellsOf(s.federation, site)
	return s.dir != "" && s.dir.IsOffered(store)
}

func (s *localShell) Seal(text string) string { return s.run.key.Salt(text) }

// offerShell lets the script choose the environment of this shell.
func (r *scriptRun) offerShell(federation string) {
	r.asked.Shell = &localShell{run: r, federation: federation}
}

// shells returns the directory of a script that has chosen that environment.
func (r *scriptRun) shells() shellenv.Dir { return r.asked.Shell.(*localShell).dir }

// submitWithShell stores the environment if the job needs it, and calls submit. Nothing stays of a refused job.
func (r *scriptRun) submitWithShell(ctx context.Context, submit func() error) error {
	if !r.account.HasShell() {
		return submit()
	}

	variables := slices.DeleteFunc(os.Environ(), func(v string) bool {
		name, _, _ := strings.Cut(v, "=")
		return slices.Contains(r.asked.SecretNames, name) // Slurm would store them
	})
	content, err := account.Capture(ctx, variables)
	if err != nil {
		return err
	}

	place := r.account.InPlace
	rows := 0
	if r.asked.Sweep != "" { // a retry also starts the rows of earlier commands
		rows = max(r.script.Rows.Len(), len(strings.Fields(r.signedRows().read(place.Number))))
	}
	undo, err := r.shells().Write(place.Number, place.Shell, rows, content)
	if err != nil {
		return fmt.Errorf("store the environment of this shell for the job: %w", err)
	}

	err = submit()
	if status := httpStatus(err); status >= 400 && status < 500 { // otherwise the job may exist
		undo()
	}
	return err
}

// releaseShell is for a command that has found all rows of its sweep completed, so that no job will remove its file.
func (r *scriptRun) releaseShell(s *userapi.Sweep) {
	if r.account.HasShell() && s.Counts.Completed == s.Counts.Rows {
		_ = r.shells().Remove(r.account.InPlace.Number) // otherwise the file expires
	}
}

// noteShell lets later commands ask about the job or sweep that has got the environment.
func (r *scriptRun) noteShell(id string) {
	if r.account.HasShell() {
		note := shellenv.Note{Number: r.account.InPlace.Number, ID: id, Definition: r.job.Definition}
		_ = r.shells().WriteNote(note) // otherwise the file is gone already, or expires
	}
}
