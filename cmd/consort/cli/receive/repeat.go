package receive

import (
	"cmp"
	"slices"

	"consort/cmd/consort/cli/history"
	"consort/shared/delivery"
)

// This file is about a command with --key that finds the job of an earlier command.

// EditsSince returns the files that differ from those of an earlier job. It leaves out the outputs of jobs, if the earlier
// job has not received the file, or has itself replaced or removed it.
func (o *Origin) EditsSince(first *Origin) (paths []string) {
	for p, sum := range first.Sent {
		_, isOwn := first.Step.Outputs[delivery.WithoutLinks(o.Local(p))]
		if sum != "" && sum != o.Sent[p] && !isOwn {
			paths = append(paths, p)
		}
	}
	for p, sum := range o.Sent {
		if sum != "" && sum != first.Sent[p] && o.MakerOf(p, sum) == nil {
			paths = append(paths, p)
		}
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}

// MakerOf returns the step that has last delivered a path, or nil if that step has delivered another content.
func (o *Origin) MakerOf(p, sha256 string) *history.Step {
	made, _ := o.Record.At(delivery.WithoutLinks(o.Local(p)))
	if made.SHA256 != sha256 {
		return nil
	}
	return made.Step
}

// Repeat takes over the paths that an earlier job has received, because its results and reports refer to them. Today's
// contents stay, so that the delivery does not take the outputs of later jobs for the user's edits.
func (o *Origin) Repeat(first *Origin) {
	sent := map[string]string{}
	for p, sum := range first.Sent {
		sent[p] = cmp.Or(o.Sent[p], sum)
	}
	o.Sent = sent
	o.Directory = first.Directory
	o.LeftOut = first.LeftOut
}
