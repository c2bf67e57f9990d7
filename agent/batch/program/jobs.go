package program

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"consort/agent/batch"
	"consort/shared/lazyregexp"
)

// User returns the name of the agent's account. A static program cannot look it up in LDAP, and USER may be wrong.
func User() (string, error) {
	a := Runner{}.Run(context.Background(), Command{Name: "id", Args: []string{"-un"}})
	if a.Err != nil {
		return "", fmt.Errorf("find the name of the agent's account: %w", a.Err)
	}
	return strings.TrimSpace(a.Out), nil
}

// maxCancels is the greatest number of jobs in one cancel command.
const maxCancels = 500

// CancelByID implements batch.System.Cancel by a command whose arguments are ids. alreadyGone matches the messages with
// which it fails if one of the jobs has ended.
func (r Runner) CancelByID(ctx context.Context, name string, refs []batch.Ref, alreadyGone *lazyregexp.Regexp) error {
	for some := range slices.Chunk(refs, maxCancels) {
		var ids []string
		for _, ref := range some {
			ids = append(ids, ref.ID)
		}
		a := r.Run(ctx, Command{Name: name, Args: ids})
		if a.Err != nil && (!a.IsComplete || !alreadyGone.MatchString(a.Out+a.Message)) {
			return fmt.Errorf("%w: %w", batch.ErrUnavailable, a.Err)
		}
	}
	return ctx.Err()
}

// ArrayIDs returns the ids of whole arrays and single jobs, sorted and each once. separator ends the id of an array in
// the id of its member.
func ArrayIDs(refs []batch.Ref, separator string) (ids []string) {
	for _, r := range refs {
		id, _, _ := strings.Cut(r.ID, separator)
		ids = append(ids, id)
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}
