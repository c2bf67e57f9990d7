package status

import (
	"context"
	"maps"
	"slices"

	"consort/cmd/consort/cli/history"
)

// The files of "consort run fit.py >>table.txt" and "… | tee table.txt" are no outputs, and no command can update them.
// But they and their readers are doubted when a source of a run that has printed them changes.

// oldPrint is the standard output of a run from before an edit.
type oldPrint struct {
	printer *history.Step
	source  string
}

// oldPrintIn returns the first such text in a file, or nil.
func (p *Project) oldPrintIn(ctx context.Context, path string) *oldPrint {
	if old, isKnown := p.oldPrints[path]; isKnown {
		return old
	}
	p.oldPrints[path] = nil

	for _, s := range p.printers.Of(path) {
		if p.byStep[s] == nil {
			continue
		}
		if _, isSource := p.inputsOf(s)[path]; isSource && s.Table() != path { // as with "head -1 FILE"
			continue
		}
		if source := p.changedSource(ctx, s); source != "" && source != path {
			p.oldPrints[path] = &oldPrint{s, source}
			break
		}
	}
	return p.oldPrints[path]
}

func (p *Project) judgePrinted(ctx context.Context, t *task) {
	for _, in := range t.inputs {
		if in.maker != nil || !in.IsReadData() || p.compare(ctx, in.path, in.Input) != history.Same {
			continue
		}
		if old := p.oldPrintIn(ctx, in.path); old != nil {
			t.find(MaybeOutdated, p.oldDataReason(in.path, old.source))
		}
	}
}

// printedEntries has a line and a warning for each such file that is a table, or that a task has read.
func (p *Project) printedEntries(ctx context.Context) (entries []Entry) {
	for _, s := range p.steps {
		table := s.Table()
		if table == "" || !history.IsWithin(table, p.top) {
			continue
		}
		if _, isOutput := p.record.At(table); !isOutput {
			p.oldPrintIn(ctx, table)
		}
	}

	for _, path := range slices.Sorted(maps.Keys(p.oldPrints)) {
		old := p.oldPrints[path]
		if old == nil {
			continue
		}
		entries = append(entries, p.entry(old.printer, []string{path}, MaybeOutdated, p.oldDataReason(path, old.source)))
		p.notef(`%s has what %s printed before %s changed. Make that file again without the old lines. If these lines `+
			`are still wanted, run "consort status --accept %[3]s".`, p.shown(path), title(old.printer), p.shown(old.source))
	}
	return entries
}
