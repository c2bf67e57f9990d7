package status

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"consort/cmd/consort/cli/history"
	"consort/shared/prov"
)

// onlyNodeHints returns one line for all results that are up to date only if no worker on another node has read a file.
func (p *Project) onlyNodeHints(ctx context.Context, shell Shell) []string {
	edited := map[string]bool{}
	isEarlier := map[*task]bool{}
	for _, t := range p.tasks {
		if t.done != nil && (t.state == UpToDate || t.isIntact) && t.awaited == nil {
			p.addEditedUnread(ctx, t, isEarlier, edited)
		}
		isEarlier[t] = true
	}
	if len(edited) == 0 {
		return nil
	}

	paths := slices.Sorted(maps.Keys(edited))
	verb := "was"
	if len(paths) > 1 {
		verb = "were"
	}
	return []string{fmt.Sprintf("%s changed, but %s %s; workers on other nodes would go unseen. If your scripts start "+
		"none, you can dismiss each file, as in: consort status --accept %s",
		p.some(paths), verb, prov.NotReadOnNode, shell.quote(p.shown(paths[0])))}
}

// addEditedUnread leaves out the outputs of the task itself and of later tasks, which every update changes.
func (p *Project) addEditedUnread(ctx context.Context, t *task, isEarlier map[*task]bool, edited map[string]bool) {
	for _, unread := range p.record.LoadInputs(t.done).Unread {
		for path, f := range p.record.UnreadFiles(unread) {
			if edited[path] || p.isPrinted[path] || history.IsLog(path) || p.compare(ctx, path, f) != history.Edited {
				continue
			}
			made, _ := p.record.At(p.withoutLinks(path))
			maker := p.byStep[made.Step]
			isOfLater := maker != nil && maker.isActive && made.Step.Kind == history.Run && !isEarlier[maker]
			if !isOfLater && exists(path) {
				edited[path] = true
			}
		}
	}
}
