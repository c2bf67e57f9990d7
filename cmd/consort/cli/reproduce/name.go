package reproduce

import (
	"context"
	"strings"

	"consort/shared/script"
	"consort/shared/usertext"
)

// DefaultName returns how the names of a reproduction's sweeps begin, such as re-paper-0a312edf09. Only the hash
// identifies the reproduction, so it continues if its crate was renamed, or if its sweeps lack the name of the crate.
func (r *Run) DefaultName(ctx context.Context, crate, hash string) (string, error) {
	const page, longest = 500, 20

	for cursor := "0"; cursor != ""; {
		list, err := r.Client.Sweeps(ctx, cursor, page)
		if err != nil {
			return "", err
		}
		for _, s := range list.Sweeps {
			start, _, hasHash := strings.Cut(s.Name, "-"+hash+".")
			if !hasHash || !strings.HasPrefix(s.Name, script.ReproductionPrefix) {
				continue
			}
			if own, err := r.Client.Sweep(ctx, s.Name); err == nil && own.ID == s.ID { // the list has shared sweeps too
				return start + "-" + hash, nil
			}
		}
		cursor = list.Next
	}
	return script.ReproductionPrefix + usertext.Clip(notInName.ReplaceAllString(crate, "_"), longest) + "-" + hash, nil
}
