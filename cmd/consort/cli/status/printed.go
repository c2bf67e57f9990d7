package status

import (
	"context"

	"consort/cmd/consort/cli/history"
)

// The file of "consort run fit.py | tee table.txt" is no output, and no command can update it. But its content shows
// which run has printed it.

func (p *Project) judgePrinted(ctx context.Context, t *task) {
	for _, in := range t.inputs {
		printer := p.printers[in.SHA256]
		if printer == nil || in.maker != nil || p.byStep[printer] == t || !in.IsReadData() {
			continue
		}
		source := p.changedSource(ctx, printer)
		if source == "" || p.compare(ctx, in.path, in.Input) != history.Same {
			continue
		}

		t.find(MaybeOutdated, p.oldDataReason(in.path, source))
		if !p.isExplained[in.path] {
			p.isExplained[in.path] = true
			p.notef("%s has what %s printed before %s changed. Run that command again. If you write >%[1]s after the "+
				"command, Consort records the file as an output.", p.shown(in.path), title(printer), p.shown(source))
		}
	}
}
