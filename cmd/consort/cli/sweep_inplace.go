package cli

import (
	"bytes"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/packages/solve"
	"consort/shared/userapi"
)

// A site starts each row of a sweep in place once. So a retry needs the user's key: it signs the next round.

// signedRows has the hashes of the requests that this machine has signed, by the one-time number of their sweep.
func (a *App) signedRows() memory {
	return memory{filepath.Join(a.stateDir(), "signed-rows"), 400 * 24 * time.Hour}
}

// rememberRows adds requests to signedRows.
func (r *scriptRun) rememberRows(number string, requests []string) {
	known := strings.Fields(r.signedRows().read(number))
	all := slices.Compact(slices.Sorted(slices.Values(append(known, requests...))))
	r.signedRows().write(number, strings.Join(all, "\n"))
}

// storedBundle returns the version of a script that a sweep runs.
func storedBundle(ctx context.Context, c *userapi.Client, s *userapi.Sweep) (*definition.Bundle, error) {
	published, err := c.Definition(ctx, s.Definition+"@"+s.DefinitionVersion)
	if err != nil {
		return nil, err
	}
	return c.Bundle(ctx, published)
}

// retryInPlace signs the next round of a sweep, and returns that version. It returns "" for a sweep that needs none.
func (a *App) retryInPlace(ctx context.Context, c *userapi.Client, name string) (version string, _ error) {
	r := &scriptRun{scriptServer: scriptServer{App: a, c: c}}
	s, err := c.Sweep(ctx, name)
	if err != nil || s.Counts.Ended() == s.Counts.Completed || !ids.IsScript(s.Definition) {
		return "", err
	}
	stored, err := storedBundle(ctx, c, s)
	if err != nil || stored.Definition.OwnSite().InPlace == nil {
		return "", nil // the retry reports what matters
	}

	r.asked.Sweep = name
	if ids.ValidSweep(name) {
		r.asked.Sweep = s.Name
	}
	r.asked.StateDir = a.stateDir()
	requests := strings.Fields(a.signedRows().read(stored.Definition.OwnSite().InPlace.Number))
	isOwn := r.signedSweeps().read(r.versionOf(stored.Digest)) != ""
	if !isOwn || len(requests) == 0 || len(stored.Definition.Script.Secrets) > 0 {
		return "", fmt.Errorf("cannot retry this sweep, because it runs in place and either has secrets or was "+
			"submitted on another machine; to run its failed rows again, repeat its command with: --name %s "+
			"--only-failed", r.asked.Sweep)
	}
	next, err := nextRound(stored)
	if err != nil {
		return "", err
	}

	r.key, _, err = a.OpenKey()
	if err != nil {
		return "", err
	}
	ref, err := r.Store(ctx, &solve.Project{Bundle: next})
	if err != nil {
		return "", err
	}
	r.signedSweeps().write(r.versionOf(next.Digest), s.ID)
	return ref, r.Sign(ctx, ref, next.Digest, requests)
}

// nextRound changes nothing else in the text, so that the sweep's command still finds its own definition.
func nextRound(b *definition.Bundle) (*definition.Bundle, error) {
	const line = "\nround = %d\n"
	round := b.Definition.OwnSite().InPlace.Round
	files := b.Contents()
	text := files[definition.MainFile]
	files[definition.MainFile] = bytes.Replace(text, fmt.Appendf(nil, line, round), fmt.Appendf(nil, line, round+1), 1)
	return definition.FromFiles(files)
}

// sweepNumbers has the one-time numbers of the sweeps in place, by numberSubject.
func (r *scriptRun) sweepNumbers() memory {
	return memory{filepath.Join(r.asked.StateDir, "sweep-numbers"), 400 * 24 * time.Hour}
}

func (r *scriptRun) numberSubject() string {
	return fmt.Sprintln(r.asked.Sweep, r.account.Name)
}

// checkRestart keeps a command that continues a sweep from starting all its rows anew, which would overwrite their
// files. stored is nil if the server has no such sweep.
func (r *scriptRun) checkRestart(stored *definition.Bundle) error {
	sharesFiles := r.account.InPlace != nil || r.script.Array != nil
	if stored == nil && r.onlyFailed && sharesFiles {
		return fmt.Errorf(`--only-failed needs an existing sweep, and there is no sweep %s; "consort sweep ls" `+
			"lists the names", r.asked.Sweep)
	}
	if r.account.InPlace == nil || r.flags.replace {
		return nil
	}

	number := ""
	if stored != nil && stored.Definition.OwnSite().InPlace != nil {
		number = stored.Definition.OwnSite().InPlace.Number
	}
	if signed := r.sweepNumbers().read(r.numberSubject()); signed != "" && signed != number {
		return fmt.Errorf("this machine has run a sweep %s in place at %s, but the server no longer has that "+
			"sweep, so it is not known which rows have already run; to run all rows, add --again",
			r.asked.Sweep, r.account.Name)
	}
	return nil
}
