package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"consort/cmd/consort/cli/news"
	"consort/cmd/consort/cli/ownscript"
	"consort/cmd/consort/cli/project"
	"consort/cmd/consort/cli/receive"
	"consort/cmd/consort/cli/streams"
	"consort/shared/config"
	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/packages"
	"consort/shared/sbatch"
	"consort/shared/script"
	"consort/shared/sweep"
	"consort/shared/userapi"
)

func (r *scriptRun) readRows(ctx context.Context) error {
	if r.flags.rows != "" {
		if err := r.readTable(ctx); err != nil {
			return fmt.Errorf("--rows %s: %w", r.flags.rows, err)
		}
	}
	for _, text := range r.flags.each {
		if err := r.readEach(ctx, text); err != nil {
			return fmt.Errorf("--each %s: %w", truncate(text, 200), err)
		}
	}
	return nil
}

func (r *scriptRun) readEach(ctx context.Context, text string) error {
	text, err := r.withWholeID(ctx, text)
	name, values, _ := strings.Cut(text, "=")
	if values == "" || err != nil {
		return cmp.Or(err, errors.New("expected NAME=VALUES"))
	}
	if name, isList := strings.CutSuffix(name, ":"); isList {
		return r.asked.Rows.AddList(name, values)
	}
	if site, _, _ := strings.Cut(values, ":"); ownscript.LooksLikeSitePath(values) {
		values = "@" + strings.ReplaceAll(values, ","+site+":", ",@"+site+":")
	}
	if !strings.HasPrefix(values, "@") {
		doubt, err := r.asked.Rows.AddValues(ctx, name, values)
		if doubt != "" {
			r.news.Notef("Warning: %s", doubt)
		}
		return err
	}
	var all []string
	for pattern := range strings.SplitSeq(values[1:], ",@") {
		paths, err := r.sitePaths(pattern)
		if paths != nil {
			all = append(all, paths...)
			continue
		} else if err == nil {
			paths, err = matchingFiles(r.system, config.ExpandHome(pattern))
		}
		if err != nil {
			return err
		}
		for _, p := range paths {
			all = append(all, filepath.ToSlash(filepath.Clean(p)))
		}
	}
	return r.asked.Rows.AddFiles(name, all)
}

func (r *scriptRun) readTable(ctx context.Context) error {
	file, size, err := r.openInput(config.ExpandHome(strings.TrimPrefix(r.flags.rows, "@")))
	if err != nil {
		return err
	}
	defer file.Close()
	r.asked.Own = append(r.asked.Own, streams.Stat(file)) // further rows are no edit of the script
	renamed, err := sweep.ParseColumns(r.flags.columns)
	if err != nil {
		return err
	}
	chosen, arguments := slices.Collect(maps.Values(renamed)), r.asked.Templates()
	isUsed := func(name string) bool {
		isChosen := slices.ContainsFunc(chosen, func(column string) bool { return strings.EqualFold(column, name) })
		return isChosen || ownscript.IsUsed(name, arguments)
	}
	table, notes, err := sweep.ReadRows(ctx, io.NewSectionReader(file, 0, size), sweep.Choice{IsUsed: isUsed})
	if err != nil {
		return err
	}
	r.warnAll(notes)
	for _, name := range slices.Sorted(maps.Keys(renamed)) {
		i, err := sweep.FindColumn(table.Columns, renamed[name])
		if err != nil {
			return err
		}
		table.Columns[i] = name
	}
	return r.asked.Rows.AddTable(table, arguments)
}

// compareWithSweep makes the definition, and fails if it differs from that of the sweep without the user's consent.
func (r *scriptRun) compareWithSweep(ctx context.Context) (isKnown bool, _ error) {
	old, err := r.c.Sweep(ctx, r.asked.Sweep)
	isReplaced := false
	if err == nil {
		isReplaced, err = r.compareProjects(old)
	}
	switch {
	case userapi.IsNotFound(err):
		if err := r.checkRestart(nil); err != nil {
			return false, err
		}
		return false, r.makeProject(ctx)
	case err != nil:
		return false, err
	case old.Definition != ids.ScriptName(old.Owner, r.script.Name()):
		return false, fmt.Errorf("the sweep %s already exists and runs %s; choose another name, or delete that "+
			"sweep first", old.Name,
			cmp.Or(old.Script, ids.ShortName(old.Definition)))
	}
	earlier, err := storedBundle(ctx, r.c, old)
	if err == nil {
		err = r.checkRestart(earlier)
	}
	if err != nil {
		return false, err
	}
	folder, err := script.FolderOf(earlier)
	if err != nil {
		return false, err
	}
	r.script.IsEarlierOwn = !isReplaced && r.signedSweeps().read(r.versionOf(earlier.Digest)) != ""
	r.script.Rows.KeepTypes(earlier.Definition)
	changed, err := r.makeNextVersion(ctx, old, earlier, folder)
	hasFailed := old.Counts.Ended() > old.Counts.Completed
	if err == nil && r.project.Bundle.Digest == earlier.Digest && r.account.InPlace != nil && hasFailed {
		r.flags.replace = false
		r.onlyFailed = true
		r.isNextRound = true
		r.script.NextVersion(earlier, true)
		return false, r.makeProject(ctx)
	}
	if err != nil || r.project.Bundle.Digest == earlier.Digest || r.flags.replace || r.onlyFailed {
		return err == nil && r.project.Bundle.Digest == earlier.Digest, err
	}

	changed = append(r.changesBesideFiles(earlier), changed...)
	if r.onlyFailed = isRefinement(changed, earlier); r.onlyFailed {
		return false, nil
	}
	done := old.Counts.Completed + old.Counts.Running
	options := fmt.Sprintf("--only-failed would run %d again, and keep the %d that are completed or running. Both "+
		"options also add new rows.\nIf a changed file does not matter, leave it out with --without.", old.Counts.Rows-done, done)
	if r.isOthersSweep {
		options = "To leave the other project's rows alone, choose another name with --name."
	}
	return false, &advice{
		fmt.Errorf("the sweep %s already exists (%s), and the following has changed: %s", old.Name, countsText(old.Counts),
			project.Some(changed)),
		fmt.Sprintf("Nothing was started. %s would run its %s again. %s", r.script.RerunFlag(), countRows(old.Counts.Rows), options),
	}
}

// makeNextVersion makes the definition for a stored sweep, and returns the files that have changed. The sweep keeps the
// defaults that it was created with, until it gets a new version.
func (r *scriptRun) makeNextVersion(
	ctx context.Context, old *userapi.Sweep, earlier *definition.Bundle, folder script.Folder,
) ([]string, error) {
	if r.again || r.cmd.Flags().Changed("only-failed") || r.keepsRows {
		return r.renew(ctx, earlier, folder)
	}
	aside, err := r.script.Continue(earlier, folder)
	if err != nil {
		return nil, err
	}

	changes := r.script.Compare(folder, r.flags.replace)
	if r.hasNewRows {
		return r.renewForNewRows(ctx, earlier, folder, changes)
	}
	if !r.flags.replace {
		verdict, err := r.script.AskRows(ctx, r.c, old, folder, changes)
		switch {
		case err != nil:
		case !verdict.IsUnread, r.isOthersSweep: // its rows may have looked for files of their project
			changes.Edits = slices.Compact(slices.Sorted(slices.Values(append(changes.Edits, verdict.Read...))))
		case verdict.IsComplete && r.script.IsEarlierOwn: // to download the results needs no new version
			changes = changes.AsUnread()
		default:
			err = r.tryToKeepRows(ctx, earlier, folder, changes)
		}
		if err != nil || r.keepsRows {
			return nil, err
		}
	}
	if changes.Edits == nil {
		r.script.KeepStored(folder, changes)
	}
	if err := r.makeProject(ctx); err != nil {
		return nil, err
	}

	isSame := r.project.Bundle.Digest == earlier.Digest
	if r.flags.replace && aside != nil && r.script.HasExtraFiles() { // its own rules would add these files too
		isSame = false
	}
	if isSame || !r.flags.replace {
		return changes.Edits, nil
	}
	return r.renew(ctx, earlier, folder)
}

// checkNewRows begins the command again if it would add rows to a version whose copy of the project is outdated. Only
// the server knows which rows are new.
func (r *scriptRun) checkNewRows(ctx context.Context, request userapi.SubmitSweep) error {
	if r.script.Outdated == nil && r.ignored.postponed == nil {
		return nil
	}
	request.DryRun = true
	trial, err := r.c.SubmitSweep(ctx, request)
	if err != nil {
		return err
	}
	if trial.New > 0 && r.ignored.postponed != nil {
		return r.refuseUndecided(r.ignored.postponed)
	}
	if trial.New > 0 {
		r.hasNewRows = true
		r.onlyFailed = false // the user has not given it, or the files would be today's
		return errScriptChanged
	}
	r.script.WarnOfOutdated()
	return nil
}

// renewForNewRows gives new rows today's files. The other rows stay if the project has only got new files. Otherwise it
// returns the changes, which stop the command.
func (r *scriptRun) renewForNewRows(ctx context.Context, earlier *definition.Bundle, folder script.Folder, changes ownscript.Changes) ([]string, error) {
	differing, err := r.renew(ctx, earlier, folder)
	if err != nil {
		return nil, err
	}
	others := r.changesBesideFiles(earlier)
	isEdited := changes.HasMoreThanLogs() || others != nil && !isRefinement(others, earlier)
	if isEdited || r.isOthersSweep || r.flags.replace {
		return differing, nil
	}
	r.keepRows(differing)
	return nil, nil
}

// renew makes a version with today's files and defaults, and returns the files that differ.
func (r *scriptRun) renew(ctx context.Context, earlier *definition.Bundle, folder script.Folder) ([]string, error) {
	r.script.NextVersion(earlier, r.onlyFailed)
	if r.script.Array != nil && r.account.Results != "" && r.flags.replace {
		var tasks []string
		for row, err := range r.c.SweepRows(ctx, r.asked.Sweep, nil) {
			if err != nil {
				return nil, err
			}
			tasks = append(tasks, row.Name)
		}
		r.script.BeginRound(tasks)
	}
	if err := r.script.Renew(); err != nil {
		return nil, err
	}
	changes := r.script.Compare(folder, true)
	if changes.Edits == nil {
		r.script.KeepStored(folder, changes)
	}
	return changes.Edits, r.makeProject(ctx)
}

// tryToKeepRows acts like --only-failed after changes that no row has read, unless more than files has changed.
func (r *scriptRun) tryToKeepRows(ctx context.Context, earlier *definition.Bundle, folder script.Folder, unread ownscript.Changes) error {
	differing, err := r.renew(ctx, earlier, folder)
	if err != nil {
		return err
	}
	others := r.changesBesideFiles(earlier)
	if others != nil && !isRefinement(others, earlier) {
		_, err := r.script.Continue(earlier, folder)
		return err
	}

	r.news.Say(news.Detail("No row has read these changed files, so the completed rows stay, and other rows get the "+
		"new versions"), unread.All()...)
	r.keepRows(slices.DeleteFunc(differing, unread.Has))
	return nil
}

// keepRows acts like --only-failed. added has the files that the stored rows have not got.
func (r *scriptRun) keepRows(added []string) {
	r.keepsRows = true
	r.onlyFailed = true
	if added := r.script.WithoutOwnOutputs(added); added != nil {
		r.news.Insistf("Warning: the completed rows have run without these files, which other rows get; if the script "+
			"looks for them, add --again: %s", project.Some(added))
	}
}

// changesBesideFiles names what differs between the definition and an earlier version, except for their folders.
func (r *scriptRun) changesBesideFiles(earlier *definition.Bundle) []string {
	changed := otherChanges(earlier.Definition, r.project.Bundle.Definition)
	if name := r.account.Spooled; earlier.File(name) != nil && earlier.File(name).SHA256 != r.project.Bundle.File(name).SHA256 {
		changed = append(changed, "the job script")
	}
	return changed
}

// isRefinement reports whether only whole numbers were refined, which changes nothing for the script.
func isRefinement(changed []string, earlier *definition.Bundle) bool {
	return slices.Equal(changed, []string{otherTypes}) && len(earlier.Definition.Inputs) == 0
}

const otherTypes = "the types of the values that vary"

// otherChanges names what differs in two versions of a script, except for their folders.
func otherChanges(a, b *definition.Definition) (changed []string) {
	varying := func(d *definition.Definition) []definition.Parameter {
		return slices.DeleteFunc(append([]definition.Parameter{}, d.Parameters...), func(p definition.Parameter) bool { return p.Secret })
	}
	ofSite := "the paths and settings at the site"
	if a.IsLeftToSlurm() || a.OwnSite().InPlace != nil {
		ofSite = "the sbatch options, the directory, or " + ofSite
	}
	changed = ownscript.ChangedVariables(a, b)
	for what, isSame := range map[string]bool{
		"the command": a.Script.Line == b.Script.Line && reflect.DeepEqual(a.Run.Command, b.Run.Command),
		"the packages": slices.EqualFunc(a.Lock.All(), b.Lock.All(),
			func(p, q packages.Package) bool { return p.SHA256 == q.SHA256 }),
		"the software": reflect.DeepEqual(a.Software, b.Software),
		ofSite:         reflect.DeepEqual(ownscript.SiteBesideShell(a), ownscript.SiteBesideShell(b)),
		"your key":     a.Key == b.Key,
		otherTypes:     reflect.DeepEqual(varying(a), varying(b)) && reflect.DeepEqual(a.Inputs, b.Inputs),
	} {
		if !isSame {
			changed = append(changed, what)
		}
	}
	return slices.Sorted(slices.Values(changed))
}

func (r *scriptRun) runSweep(ctx context.Context) error {
	isKnown, err := r.compareWithSweep(ctx)
	if err == nil && !isKnown && r.ignored.postponed != nil {
		return r.refuseUndecided(r.ignored.postponed)
	}
	var outdated []string
	if isRefined := r.onlyFailed && !r.cmd.Flags().Changed("only-failed"); (isKnown || isRefined || r.again && err == nil) && r.account.InPlace == nil {
		outdated, err = r.outdatedRows(ctx)
	}
	if err == nil {
		err = r.checkAwaited()
	}
	if err == nil && (!isKnown || r.flags.dryRun) { // to fetch results needs no site
		err = r.checkSites(ctx)
	}
	if err != nil {
		return err
	}
	var change *userapi.SweepChange
	err = r.send(ctx, func() (err error) {
		ctx, stop := r.submitContext(ctx)
		defer stop()
		request := userapi.SubmitSweep{
			Name: r.asked.Sweep, Definition: r.job.Definition, Each: r.script.Rows.Each, Rows: r.script.Rows.Table,
			Files: r.script.RowFiles(), Values: fieldValues(r.job.Fields), Settings: userapi.SettingTexts(r.job.Settings),
			Replace: r.flags.replace, OnlyFailed: r.onlyFailed, Reuse: r.flags.reuse, Key: r.flags.key,
			SweepLimits: readLimitFlags(r.cmd), Outdated: outdated, Sources: r.job.Sources,
			OnlySlurmArray: r.needsSlurmArray(), AllowRetracted: r.job.AllowRetracted,
		}
		if err := r.checkNewRows(ctx, request); err != nil {
			return err
		}
		change, err = r.c.SubmitSweep(ctx, request)
		return err
	})
	if err != nil {
		return err
	} else if r.flags.dryRun {
		r.script.WarnOfOutdated()
		r.notify("This command would submit %s to the sweep. Nothing was created.", countRows(r.script.Rows.Len()))
		return nil
	}
	r.tie.set(tied{Sweep: change.Sweep.ID})
	r.noteShell(change.Sweep.ID)
	r.releaseShell(change.Sweep)
	r.signedSweeps().write(r.versionOf(r.project.Bundle.Digest), change.Sweep.ID)
	if place := r.account.InPlace; place != nil {
		r.sweepNumbers().write(r.numberSubject(), place.Number)
	}
	if r.isNextRound || r.keepsRows { // the rows have read the same files in both versions
		change.Notes = slices.DeleteFunc(change.Notes, func(note string) bool { return note == userapi.EarlierRowsNote })
	}
	r.warnAll(change.Notes)
	r.notify("Sweep %s: %s.", r.asked.Sweep, changeText(change))
	if r.script.Array != nil && change.Jobs() > 0 && !change.Sweep.SlurmArray {
		r.sayNoArray(change.NoSlurmArray)
	}
	if r.flags.replace && !r.again && change.Jobs() == 0 {
		r.notify("No change was found, so no row runs again. To run the rows anyway, add --again.")
	}
	if r.again && change.Kept > 0 {
		r.insist("Warning: --again has kept %s that had not ended yet. If a row has started before your change, repeat "+
			"the command when the sweep has ended.", countRows(change.Kept))
	}
	origin := &r.script.Origin
	if origin.IsArray {
		r.arrayNames().write(r.project.Bundle.Definition.Run.Environment[sbatch.ArrayIDVariable], change.Sweep.ID)
	}
	origin.Rows = receive.SubmittedRows{
		Version: change.Sweep.DefinitionVersion, Count: r.script.Rows.Len(), Replaces: r.flags.replace,
	}
	if !change.RowsFollow {
		origin.Rows.Where = change.Where
	}
	_, version, _ := strings.Cut(r.job.Definition, "@")
	r.warnIfUnrecorded(change.Sweep.ID, origin.SaveSweep(change, version))
	if r.isSbatch {
		return r.finishSbatchArray(ctx, change)
	}

	r.sayGrant(change)
	switch {
	case r.python != nil:
		r.python.answer.Sweep = change.Sweep.ID
		r.python.answer.Where = change.Where
		r.python.answer.HasOtherRows = change.Where == "" && !change.RowsFollow && change.Sweep.Counts.Rows > r.script.Rows.Len()
		return r.leaveToPython(change.Sweep.ID)
	case !r.detach:
		return r.finishRows(ctx, change, origin)
	case origin.IsArray:
		r.notify("Wait for its tasks and get their files with: consort run --attach %s", r.asked.Sweep)
	default:
		r.notify("To download the sweep's files, repeat the command without --detach.")
	}
	return r.printID(change.Sweep.ID, change)
}

func (r *scriptRun) sayGrant(change *userapi.SweepChange) {
	d := r.project.Bundle.Definition
	asked, _ := d.Resources(fieldValues(r.job.Fields))
	if change.Jobs() > 0 && r.script.Rows.FirstResources() == nil {
		grant := r.grantText(&userapi.Job{
			Resources:       userapi.Resources{Cores: asked.Cores, Tasks: asked.Tasks, MemoryBytes: asked.MemoryBytes},
			RunLimitSeconds: *cmp.Or(r.job.Settings.RunLimit, new(int64(d.Duration.Default.Std().Seconds()))),
		})
		r.news.Say(news.Aside("Each row requests " + grant + "."))
	}
}
