package status

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"consort/cmd/consort/cli/history"
)

// This file has the warnings and hints of a report. They need the plan.

func (p *Project) warn(shell Shell) {
	isSaid := map[string]bool{}
	for _, t := range p.tasks {
		isInTable := slices.ContainsFunc(t.doubted, func(d doubtedFile) bool { return d.reason == t.obstacle })
		if t.mustRun && t.obstacle != "" && !isInTable && !isSaid[t.obstacle] {
			p.warnf("No command can be suggested for %s, because %s.", title(t.last()), t.obstacle)
		}
		isSaid[t.obstacle] = isSaid[t.obstacle] || t.mustRun
	}
	p.warnOfStaleFiles(shell)
	p.warnOfPrints(shell)
	p.warnOfOverwrites()
}

// warnOfStaleFiles has one line for each command that would use or keep outdated files.
func (p *Project) warnOfStaleFiles(shell Shell) {
	isNamed := map[string]bool{}
	for _, t := range p.tasks {
		if !t.mustRun {
			continue
		}
		paths := slices.DeleteFunc(p.staleFilesOf(t), func(path string) bool { return isNamed[path] })
		if len(paths) == 0 {
			continue
		}
		for _, path := range paths {
			isNamed[path] = true
		}
		p.warnf("These files may be out of date, and a new run of %s may keep them or use them again: %s. Move them "+
			`away or make them anew first, as with "make -B". If they are still right, run "%s". If their old `+
			"content never matters, use --ignore instead.",
			title(t.last()), p.some(paths), p.acceptCommand(shell, paths))
	}
}

// acceptCommand names a job in place of many files, unless that would accept further files too.
func (p *Project) acceptCommand(shell Shell, paths []string) string {
	const mostNamed = 3
	byWriter := map[*history.Step]int{}
	for _, path := range paths {
		byWriter[p.fileAt(path).made.Step]++
	}
	isWhole := map[*history.Step]bool{}
	for s, n := range byWriter {
		isWhole[s] = s != nil && n > mostNamed && n == p.countDoubted(s)
	}

	var words []string
	for _, path := range paths {
		if s := p.fileAt(path).made.Step; isWhole[s] {
			words = append(words, s.ID)
		} else {
			words = append(words, p.shown(path))
		}
	}
	slices.Sort(words)
	return dismissCommand(shell, "--accept", slices.Compact(words))
}

// countDoubted counts the doubted files that --accept with the id of a job or a sweep would clear.
func (p *Project) countDoubted(s *history.Step) (n int) {
	for _, d := range p.byStep[s].doubted {
		if d.path != "" && p.fileAt(d.path).made.Step.ID == s.ID {
			n++
		}
	}
	return n
}

func dismissCommand(shell Shell, option string, words []string) string {
	command := []string{"consort status"}
	for _, word := range words {
		command = append(command, option, shell.quote(word))
	}
	return strings.Join(command, " ")
}

// warnOfPrints is for the files that hold standard output and are no outputs, so that no command updates them.
func (p *Project) warnOfPrints(shell Shell) {
	for _, path := range slices.Sorted(maps.Keys(p.files)) {
		printers := p.files[path].printers
		if printers == nil || p.judge.printed(path, printers).isClean() {
			continue
		}
		isTable := slices.ContainsFunc(printers, func(s *history.Step) bool { return s.Printed.IsTable })
		isInput := func(s *history.Step) bool { _, found := p.inputAt(s, path); return found }
		isRead := func(t *task) bool { return t.done != nil && isInput(t.done) }
		if isTable && history.IsWithin(path, p.top) || slices.ContainsFunc(p.tasks, isRead) {
			p.warnf("%s holds what outdated jobs have printed, so no command updates it. Make it again without their lines. "+
				"If these lines are still right, run: %s", p.shown(path), dismissCommand(shell, "--accept", []string{p.shown(path)}))
		}
	}
}

func (p *Project) warnOfOverwrites() {
	edited := map[string]bool{}
	for _, t := range p.tasks {
		if t.done == nil || t.done.Kind != history.Run || !t.willRun() && t.awaited == nil {
			continue
		}
		for path := range t.done.Outputs {
			if p.fileAt(path).isEdited && p.replaces(t, path) {
				edited[path] = true
			}
		}
	}
	if len(edited) > 0 {
		p.warnf("The commands overwrite your edits of these files, so copy them first: %s", p.some(slices.Sorted(maps.Keys(edited))))
	}
}

// replaces reports whether an output of a task would take the place of the user's version. A job that has already started
// leaves later edits alone.
func (p *Project) replaces(t *task, path string) bool {
	info, err := os.Stat(path)
	if in, isInput := p.inputAt(t.done, path); err != nil || info.Size() == 0 || isInput && in.isCertain() {
		return false
	}
	return t.mustRun || info.ModTime().Before(t.awaited.Started)
}

// hints say how to dismiss the doubts for which the user may want no new run.
func (p *Project) hints(shell Shell) []string {
	hints := []string{}
	var unwanted *task
	var missing string
	isNew := map[string]bool{}
	for _, t := range p.tasks {
		for _, d := range t.doubted {
			if d.root.kind == history.NewData {
				for _, c := range d.causes {
					isNew[c.path] = c.kind == history.NewData
				}
			}
			if missing == "" && d.path != "" && d.root.kind == history.Absent && d.root.path == d.path {
				missing = d.path
			}
		}
		if unwanted == nil && p.mayBeUnwanted(t) {
			unwanted = t
		}
	}

	maps.DeleteFunc(isNew, func(_ string, is bool) bool { return !is })
	if len(isNew) > 0 {
		hints = append(hints, "If the jobs would not read the new files, run: "+
			dismissCommand(shell, "--ignore", p.allShown(filesOrDirs(slices.Sorted(maps.Keys(isNew))))))
	}
	if missing != "" {
		hints = append(hints, "If you no longer need a missing output, dismiss that file or its directory, as in: "+
			dismissCommand(shell, "--ignore", []string{p.shown(missing)}))
	}
	if unwanted != nil {
		hints = append(hints, "If you no longer need "+title(unwanted.last())+", run: "+
			dismissCommand(shell, "--forget", []string{unwanted.last().ID}))
	}
	return hints
}

// filesOrDirs returns a few files, or else their directories.
func filesOrDirs(paths []string) []string {
	const mostNamed = 3
	if len(paths) <= mostNamed {
		return paths
	}
	dirs := map[string]bool{}
	for _, path := range paths {
		dirs[filepath.Dir(path)] = true
	}
	return slices.Sorted(maps.Keys(dirs))
}

// mayBeUnwanted reports whether a command is due although none of its files is left, or although it has failed and the
// user has turned to another one.
func (p *Project) mayBeUnwanted(t *task) bool {
	if t.doubted == nil || t.done == nil || t.done.AtSite != "" || t.isWithheld {
		return false
	}
	isRead := func(reader *task) bool {
		return slices.ContainsFunc(reader.needs, func(n need) bool { return n.task == t && n.isCertain })
	}
	isLeftBehind := t.last().HasFailed && t.last() != p.latestRun
	return (isLeftBehind || !slices.ContainsFunc(t.files, exists)) && !slices.ContainsFunc(p.tasks, isRead)
}
