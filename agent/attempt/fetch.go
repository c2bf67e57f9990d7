package attempt

import (
	"cmp"
	"context"

	"consort/shared/siteapi"
)

// prefetchInputs is prefetch for the inputs, and for the lists of those that are folders.
func (a *Attempt) prefetchInputs(ctx context.Context) {
	var files []siteapi.File
	for _, in := range a.Lease.Inputs {
		if in.URL == "" && !a.rt.Stays.Has(in.SHA256) {
			files = append(files, siteapi.File{SHA256: in.SHA256, Size: cmp.Or(in.ListSize, in.Size)})
		}
	}
	a.Prefetch(ctx, files)
}

// inputBytes returns the size of all inputs, or 0 if a URL makes it unknown.
func (a *Attempt) inputBytes() (total int64) {
	for _, in := range a.Lease.Inputs {
		if in.URL != "" {
			return 0
		}
		total += in.Size + in.ListSize
	}
	return total
}
