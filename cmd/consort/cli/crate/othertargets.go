package crate

import (
	"context"
	"maps"
	"os"
	"path"
	"slices"
	"strings"

	"consort/cmd/consort/cli/makefile"
	"consort/cmd/consort/cli/project"
	"consort/cmd/consort/cli/reproduce"
	"consort/shared/rocrate"
	"consort/shared/script"
)

// A crate has whole steps. So if one run of make has built a figure and a manuscript, the crate has both, with their sources.

func (e *Export) reportOtherTargets(ctx context.Context) error {
	results := map[int][]*entry{} // by step
	isWanted := set{}             // by name, because an earlier step can have built another version
	for _, en := range e.entries {
		if en.Kind == rocrate.OfResult && (en.isSubject || e.isPassedOn[en.SHA256]) {
			isWanted[en.Name] = true
		}
		_, isAllWanted := e.subjects[rocrate.Subject{Step: en.step}]
		isOfScript := en.Kind == rocrate.OfResult && e.projects[en.code] != nil
		if isOfScript && en.SHA256 != "" && !isAllWanted && e.study.Steps[en.step].Sweep == "" {
			results[en.step] = append(results[en.step], en)
		}
	}
	isReported := set{}
	for _, step := range slices.Backward(slices.Sorted(maps.Keys(results))) {
		if err := e.reportTargetsOf(ctx, results[step], isWanted, isReported); err != nil {
			return err
		}
	}
	return nil
}

// reportTargetsOf gets the results of one job.
func (e *Export) reportTargetsOf(ctx context.Context, results []*entry, isWanted, isReported set) error {
	p := e.projects[results[0].code]
	command := strings.Fields(p.script.Line)
	if !makefile.IsMake(command) {
		return nil
	}

	wanted := set{}
	others := map[string]*entry{}
	for _, en := range results {
		name := script.ResultPath(p.script.Directory, en.Path)
		switch {
		case isWanted[en.Name]:
			wanted[name] = true
		case en.whyNot != hidden && !en.isAdded && en.Path != p.script.Stdout:
			others[name] = en
		}
	}
	if len(wanted) == 0 || len(others) == 0 || namesOnly(command[1:], wanted) {
		return nil
	}

	rules, err := e.makefilesOf(ctx, p)
	if err != nil {
		return err
	}
	needed := rules.Needs(wanted.sorted(), p.written)
	canBeNamed := !slices.ContainsFunc(wanted.sorted(), func(name string) bool { return !rules.MayBeTarget(name) })
	names := set{}
	for name, en := range others {
		isAvoidable := !needed[name] && (canBeNamed || rules.MayBeTarget(name))
		if isAvoidable && !isReported[en.Name] && !e.isCompiled(en) && !project.IsCode(name, false) { // generated code is no target
			names[en.shown()] = true
			isReported[en.Name] = true
		}
	}
	if len(names) == 0 {
		return nil
	}

	advice := "."
	if canBeNamed {
		advice = ": consort run make -B " + strings.Join(wanted.sorted(), " ")
	}
	e.Warnf(`Warning: "%s" has also built %s, so the crate contains the sources of these files too. To keep them `+
		`out, repeat this step with fewer targets, and then any later steps%s`,
		p.script.Line, project.Some(names.sorted()), advice)
	return nil
}

// namesOnly reports whether the arguments of make have targets, and all of these are wanted. Whatever else such a run
// writes is a by-product, which the author cannot avoid.
func namesOnly(arguments []string, wanted set) bool {
	targets := makefile.Targets(arguments)
	return len(targets) > 0 && !slices.ContainsFunc(targets, func(name string) bool { return !wanted[path.Clean(name)] })
}

func (e *Export) isCompiled(en *entry) bool {
	if makefile.IsBuildFile(en.Path) {
		return true
	}
	f, err := os.Open(e.local(en.paths[0]))
	if err != nil {
		return false
	}
	defer f.Close()
	return reproduce.IsCompiled(f)
}
