package trial

import (
	"context"

	"consort/agent/attempt/observe"
)

// observeReads marks the directory of a prepared job as that of a script. The probes alone show what the site can
// observe, so no other file is needed. Call report after the end of the job.
func (r *run) observeReads(ctx context.Context) (report func() observe.Report, err error) {
	root, err := r.Dir.OpenFolder(string(r.Dir))
	if err != nil {
		return nil, err
	}
	defer root.Close()

	marks, _ := observe.Mark(ctx, root, "meta", nil) // without files, nothing is held
	if r.WatcherDir != "" {
		marks.ListForWatcher(root)
	}
	return func() observe.Report {
		root, err := r.Dir.OpenFolder(string(r.Dir))
		if err != nil {
			return observe.Report{Unobserved: err.Error()}
		}
		defer root.Close()
		return marks.Report(ctx, root, observe.Job{})
	}, nil
}
